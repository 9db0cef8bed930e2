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
// From `ops/dev test --only`.
const only = (process.env.HOLDFAST_ONLY ?? "").replace(/[^\w ]/g, ".");
const flags = ["--test-reporter=tap", ...(only ? [`--test-name-pattern=/${only}/i`] : [])];
const { status, stdout } = spawnSync(process.execPath, flags, {
  input: outputFiles[0]?.contents,
  stdio: ["pipe", "pipe", "inherit"],
  encoding: "utf8",
});
// The last line is what `ops/dev test` counts.
const [, passed = 0, failed = 1] = /^# pass (\d+)\n# fail (\d+)$/m.exec(stdout) ?? [];
if (only) console.log(stdout.replace(/^ok \d+ - (.*) # SKIP.*$/gm, "other $1"));
console.log(`${only ? "" : stdout}${passed} passed, ${failed} failed`);
process.exit(status ?? 1);
