// Runs src/**/*.test.ts with Node.js's test runner, in one process.
import { spawnSync } from "node:child_process";
import { globSync } from "node:fs";
import { build } from "esbuild";

const tests = globSync("src/**/*.test.{ts,tsx}").sort();
const { outputFiles } = await build({
  stdin: { contents: tests.map((path) => `import "./${path}";`).join("\n"), resolveDir: "." },
  bundle: true,
  platform: "node",
  mainFields: ["module", "main"],
  loader: { ".css": "empty", ".svg": "empty" },
  write: false,
});

/** @type {(...flags: string[]) => import("node:child_process").SpawnSyncReturns<string>} */
const run = (...flags) =>
  spawnSync(process.execPath, ["--test-reporter=tap", ...flags], {
    input: outputFiles[0]?.contents,
    stdio: ["pipe", "pipe", "inherit"],
    encoding: "utf8",
  });

// From `ops/dev test --only`.
const only = (process.env.HOLDFAST_ONLY ?? "").replace(/[^\w ]/g, ".");
const { status, stdout } = only ? run(`--test-name-pattern=/${only}/i`) : run();
if (only && /^# tests 0$/m.test(stdout)) {
  // `ops/dev test` suggests these names. Node.js does not report the tests that it leaves out.
  for (const [, name] of run().stdout.matchAll(/^# Subtest: (.*)/gm)) console.log(`other ${name}`);
}
// The last line is what `ops/dev test` counts.
const [, passed = 0, failed = 1] = /^# pass (\d+)\n# fail (\d+)$/m.exec(stdout) ?? [];
console.log(`${stdout}${passed} passed, ${failed} failed`);
process.exit(status ?? 1);
