// Turns the sources into the files that a browser loads.
import { readFileSync } from "node:fs";
import { relative } from "node:path";
import { dialogNames } from "./dialogs.mjs";

/** @satisfies {import("esbuild").BuildOptions} */
export const options = {
  entryPoints: ["src/main.tsx"],
  outdir: "assets",
  entryNames: "[name]-[hash]",
  bundle: true,
  splitting: true,
  format: "esm",
  target: "es2022",
  loader: { ".svg": "dataurl" },
  // Keeps the cache's path out of the hashes.
  preserveSymlinks: true,
  plugins: [dialogNames],
  legalComments: "none",
  metafile: true,
  write: false,
};

/**
 * Returns all files by path, and the paths that the first page loads.
 * @param {import("esbuild").BuildResult<typeof options>} result
 */
export function siteOf({ outputFiles, metafile: { outputs } }) {
  const main = Object.keys(outputs).find((path) => outputs[path]?.entryPoint === "src/main.tsx");
  const style = main && outputs[main]?.cssBundle;
  if (!main || !style) throw new Error("the bundle lacks its script or its stylesheet");

  const scripts = new Set([main]);
  for (const script of scripts) {
    for (const { kind, path } of outputs[script]?.imports ?? []) {
      if (kind === "import-statement") scripts.add(path);
    }
  }
  const tags = [
    `<link rel="icon" href="data:image/svg+xml;base64,${readFileSync("src/icon.svg", "base64")}">`,
    `<link rel="stylesheet" href="${style}">`,
    `<script type="module" src="${main}"></script>`,
  ];
  const page = readFileSync("src/index.html", "utf8").replace("<!-- assets -->", tags.join(""));

  const files = new Map([["index.html", new TextEncoder().encode(page)]]);
  for (const file of outputFiles) {
    const path = relative(".", file.path);
    // The main stylesheet includes those of the pages that load on demand.
    if (path === style || !path.endsWith(".css")) files.set(path, new Uint8Array(file.contents));
  }
  return { files, firstPage: ["index.html", style, ...scripts] };
}
