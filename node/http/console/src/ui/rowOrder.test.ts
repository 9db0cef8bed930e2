import assert from "node:assert/strict";
import { test } from "node:test";
import { keepOrder } from "./rowOrder";

test("rows under the pointer keep their order, and new ones follow", () => {
  assert.deepEqual(keepOrder(["y", "x", "b", "a"], String, ["a", "b"]), ["a", "b", "y", "x"]);
});
