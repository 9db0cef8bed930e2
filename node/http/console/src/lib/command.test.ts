import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { test } from "node:test";
import { holdfast, quote } from "./command";

test("bash reads each quoted word back unchanged", () => {
  const words = [
    "",
    "a b",
    "it's",
    "$(echo x)",
    "`echo x`",
    "a;b",
    "*",
    "~",
    "!!",
    "\\",
    "a\n1",
    "\u202eü\u001b",
  ];
  const line = words.map(quote).join(" ");
  assert.doesNotMatch(line, /[\p{Cc}\u202e]/u);
  const printed = execFileSync("bash", ["-c", `printf '%s\\0' ${line}`], { encoding: "utf8" });
  assert.deepEqual(printed.split("\0").slice(0, -1), words);
});

test("a value cannot become an option", () => {
  assert.equal(holdfast("x", ["--all"], { note: "--yes" }), "holdfast x --note=--yes -- --all");
});

test("empty options are left out, and lists repeat", () => {
  assert.equal(
    holdfast("x", [3n], { a: "", b: false, c: true, d: [0, 1] }),
    "holdfast x 3 --c --d 0 --d 1",
  );
});
