import assert from "node:assert/strict";
import { test } from "node:test";
import { PolicySchema } from "@proto/config_pb";
import { suggestions } from "./completion";

const after = (text: string) => suggestions(PolicySchema, text).map(({ label }) => label);

test("the editor offers the fields of the enclosing message", () => {
  assert.deepEqual(after('page_login { user: "}" # }\n'), ["user", "password_secret"]);
  assert.ok(after("page_login { } ").includes("keep_subjects"));
  assert.deepEqual(after("keep_subjects: "), ["true", "false"]);
});

test("the editor offers nothing in strings, comments and unknown messages", () => {
  for (const text of ['a: "b ', "# ", "nonsense { "]) assert.deepEqual(after(text), []);
});
