// The choice of a group in a form. "New group…" is one of the choices, so nobody has to leave a half-filled form:
//
//   const group = await groupPicker();
//   field("Group", …) is made already: put `group.element` into the form, and call `await group.id()` when it is sent.
import { ask } from "./api.js";
import { h } from "./dom.js";
import { field, select } from "./parts.js";
import { isAdministrator, missingRole, ownGroups } from "./people.js";

const fresh = "new";
const lastOne = "kmsd last group";

/**
 * At first the one that was used last is chosen, or the only one.
 * @param {object} options
 * @param {string | null} [options.selected]  id of a group
 * @param {string[]} [options.without]
 */
export async function groupPicker({ selected, without = [] } = {}) {
  const groups = (await ownGroups()).filter(({ group_id: id }) => !without.includes(id));
  if (groups.length === 0 && !isAdministrator()) throw new Error(missingRole());
  const name = h("input", { autocomplete: "off", placeholder: "for example web" });
  const naming = field("Name of the new group", name);
  const known = [selected, localStorage.getItem(lastOne)].find((wanted) => groups.some(({ group_id: id }) => id === wanted));
  const first = known ?? (groups.length > 1 ? "" : groups[0]?.group_id ?? fresh);
  const choice = select({ required: true, change: look }, [
    ...(first ? [] : [/** @type {[string, string]} */ (["", "Choose a group…"])]),
    ...groups.map((group) => /** @type {[string, string]} */ ([group.group_id, group.name])),
    ...(isAdministrator() ? [/** @type {[string, string]} */ ([fresh, "New group…"])] : []),
  ], first);

  function look() {
    naming.hidden = choice.value !== fresh;
    name.required = !naming.hidden;
  }

  look();
  return {
    element: h("div", { class: "fields" },
      field("Group", choice, "Apps can use the objects in their groups."), naming),
    /** The id of the chosen group, which is made first if it is a new one. */
    async id() {
      if (choice.value === fresh) {
        const group = await ask("POST", "/sys/v1/groups", { body: { name: name.value } });
        // Whatever fails after this does not make it twice.
        choice.prepend(h("option", { value: group.group_id }, group.name));
        choice.value = group.group_id;
        look();
      }
      localStorage.setItem(lastOne, choice.value);
      return choice.value;
    },
  };
}
