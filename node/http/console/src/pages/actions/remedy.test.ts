import assert from "node:assert/strict";
import { test } from "node:test";
import { parseRemedy } from "./remedy";

test("a quoted sender stays one value", () => {
  assert.deepEqual(
    parseRemedy(
      String.raw`holdfast destination resume '*' --sender '"o'\''neil --user x"@a.example'`,
    ),
    {
      verb: "destination resume",
      operand: "*",
      options: { sender: `"o'neil --user x"@a.example` },
    },
  );
});

test("a command may have options only", () => {
  const { options } = parseRemedy("holdfast destination resume --next-hop mx.example --source ::1");
  assert.deepEqual(options, { "next-hop": "mx.example", source: "::1" });
});
