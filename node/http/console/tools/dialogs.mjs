// Gives each dialog and form in the sources a `source`, such as "dialog@pages/a/B.tsx:AddUser:1".
// The browser tests find these names in the bundle, and fail for each that no story has used.
import { readFile } from "node:fs/promises";
import { relative } from "node:path";

const COMPONENTS = ["Action", "Dialog", "Form", "FormDialog"];
const FUNCTION_OR_TAG = new RegExp(
  `^(?:export )?(?:default )?(?:function|const) (\\w+)|(?<!\\w)<(${COMPONENTS.join("|")})\\b`,
  "gm",
);
const UI_IMPORT = /^import ([^;]*) from "(?:@\/ui|[^"]*\/(?:Dialog|Form))";/gm;

/** @type {(text: string, file: string) => string} */
function nameDialogs(text, file) {
  const imported = [...text.matchAll(UI_IMPORT)].flatMap(([, names = ""]) => names.split(/[\s,]+/));
  const unnamed = new Set([...COMPONENTS, "*"].filter((name) => imported.includes(name)));
  let owner = "";
  let number = 0;
  const named = text.replace(FUNCTION_OR_TAG, (match, declared, component) => {
    if (declared) {
      [owner, number] = [declared, 0];
      return match;
    }
    if (!imported.includes(component)) return match;
    unnamed.delete(component);
    return `${match} source="dialog@${file}:${owner}:${++number}"`;
  });
  // A component that is renamed or passed around gets a name that no story can use.
  return (
    named +
    [...unnamed].map((name) => `\nconsole.debug("dialog@${file}:indirect:${name}");`).join("")
  );
}

/** @type {import("esbuild").Plugin} */
export const dialogNames = {
  name: "dialog-names",
  setup(build) {
    build.onLoad({ filter: /\.tsx$/ }, async ({ path }) => {
      const file = relative("src", path);
      if (file === "ui/Dialog.tsx") return undefined;
      return { contents: nameDialogs(await readFile(path, "utf8"), file), loader: "tsx" };
    });
  },
};
