export type Cell = string | number | bigint | undefined;

function csvCell(cell: Cell): string {
  if (typeof cell !== "string") return String(cell ?? "");
  // Many locales split at semicolons, and then ignore the quotes around a cell.
  const text = cell
    .replace(/^(?=\s*[=+\-@＝＋－＠]|[\t\r\n])/, "'")
    .replace(/([;\t\r\n][ "]*)(?=[=+\-@＝＋－＠])/g, "$1'");
  return /[",;\t\r\n]/.test(text) ? `"${text.replaceAll('"', '""')}"` : text;
}

/** Begins a CSV file, so that Excel reads it as UTF-8. */
export const BYTE_ORDER_MARK = "\uFEFF";

/** RFC 4180. A cell that a spreadsheet would run as a formula gets a leading apostrophe. */
export function csv(rows: readonly (readonly Cell[])[]): string {
  return rows.map((row) => `${row.map(csvCell).join(",")}\r\n`).join("");
}

/** Saves a file under a type that no browser displays. */
export function download(name: string, ...parts: (string | Uint8Array | ArrayBuffer)[]): void {
  const link = document.createElement("a");
  link.href = URL.createObjectURL(
    new Blob(parts as BlobPart[], { type: "application/octet-stream" }),
  );
  link.download = name;
  link.click();
  setTimeout(() => URL.revokeObjectURL(link.href), 60_000);
}
