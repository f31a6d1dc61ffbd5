// Saves what a page shows as a file:
//
//   save("audit.csv", csv([["time", "message"], …rows]), "text/csv")
//   exportMenu("audit", ["time", "message"], () => records)     a button for CSV and JSON lines
import { h } from "./dom.js";
import { menu } from "./dialog.js";

/**
 * @param {string} name
 * @param {string} text
 * @param {string} [type]
 */
export function save(name, text, type = "text/plain") {
  const link = h("a", { href: URL.createObjectURL(new Blob([text], { type })), download: name });
  link.click();
  setTimeout(() => URL.revokeObjectURL(link.href), 10_000);
}

/**
 * A spreadsheet runs a cell that begins like a formula, and others choose the names in it: an apostrophe makes it text.
 * @param {unknown} value
 */
const cell = (value) => `"${String(value ?? "").replace(/^[=+\-@\t\r]/, "'$&").replaceAll('"', '""')}"`;

/** @param {unknown[][]} rows */
export const csv = (rows) => `\uFEFF${rows.map((row) => `${row.map(cell).join(",")}\r\n`).join("")}`;

/**
 * @param {string} name       of the file, without its ending
 * @param {string[]} fields   columns of the CSV, by their names in the records
 * @param {() => Promise<Record<string, unknown>[]> | Record<string, unknown>[]} records
 */
export const exportMenu = (name, fields, records) => menu("Export", [
  { title: "CSV, for spreadsheets", async act() {
    const rows = (await records()).map((record) => fields.map((field) => record[field]));
    save(`${name}.csv`, csv([fields, ...rows]), "text/csv");
  } },
  { title: "JSON Lines, for scripts", async act() {
    save(`${name}.jsonl`, (await records()).map((record) => `${JSON.stringify(record)}\n`).join(""), "application/jsonl");
  } },
], "save");
