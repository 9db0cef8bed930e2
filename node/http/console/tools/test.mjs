// Runs src/**/*.test.ts with Node.js's test runner, in one process.
import { spawnSync } from "node:child_process";
import { readdirSync } from "node:fs";
import { build } from "esbuild";

const tests = readdirSync("src", { recursive: true, encoding: "utf8" }).filter((path) =>
  /\.test\.tsx?$/.test(path),
);
const { outputFiles } = await build({
  stdin: { contents: tests.map((path) => `import "./src/${path}";`).join("\n"), resolveDir: "." },
  bundle: true,
  platform: "node",
  mainFields: ["module", "main"],
  loader: { ".css": "empty", ".svg": "empty" },
  write: false,
});
const { status } = spawnSync(process.execPath, [], {
  input: outputFiles[0]?.contents,
  stdio: ["pipe", "inherit", "inherit"],
});
process.exit(status ?? 1);
