# With a site that needs attention, the command prints its list and exits with 2. Before the first real run, --check finds
# no group.
- name: List the group's sites
  ansible.builtin.command:
    argv: [kmsctl, site, list, --json, "--group={{ hostvars[kms_renewer].kms_group }}"]
  delegate_to: "{{ kms_renewer }}"
  environment: "{{ kms_renewer_environment }}"
  check_mode: false
  register: kms_site_list
  changed_when: false
  failed_when: >-
    kms_site_list.stdout == "" and not (ansible_check_mode and not hostvars[kms_renewer].kms_is_set_up | default(true))
