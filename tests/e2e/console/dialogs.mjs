// Which dialogs exist, and which the stories have used. node/http/console/tools/dialogs.mjs names them.
import assert from "node:assert/strict";

const used = new Set();

export async function recordDialogs(context) {
  await context.exposeFunction("recordDialog", (name) => void used.add(name));
  await context.addInitScript(() =>
    addEventListener("dialog-used", ({ detail }) => window.recordDialog(detail)),
  );
}

/** Reads all scripts of the console at `url`, including those that no story has loaded. */
async function allDialogs(url) {
  const files = new Set([url]);
  const names = new Set();
  for (const file of files) {
    const response = await fetch(file);
    assert.ok(response.ok, `${file}: ${response.status}`);
    const text = await response.text();
    for (const [, path] of text.matchAll(/"((?:\.|assets)\/[^"/]+\.js)"/g))
      files.add(new URL(path, file).href);
    for (const [name] of text.matchAll(/dialog@[^"]+/g)) names.add(name);
  }
  return [...names].sort();
}

export async function checkDialogs(url) {
  const all = await allDialogs(url);
  assert.ok(
    used.size > 0 && [...used].every((name) => all.includes(name)),
    "the names of dialogs were not found in the scripts",
  );
  const unused = all.filter((name) => !used.has(name));
  assert.ok(
    unused.length === 0,
    `no story has submitted ${unused.length} of ${all.length} dialogs:\n${unused.join("\n")}`,
  );
}
