import assert from "node:assert/strict";
import { test } from "node:test";
import { create } from "@bufbuild/protobuf";
import { RemedySchema } from "@proto/problems_pb";
import { partsOf } from "./remedy";

test("the pause of all mail has the destination *", () => {
  const options = [{ name: "all" }, { name: "source", value: "::1" }];
  assert.deepEqual(partsOf(create(RemedySchema, { verb: "destination resume", options })), {
    verb: "destination resume",
    operand: "*",
    options: { source: "::1" },
  });
});

test("a node that sends no remedy gets no button", () => {
  assert.equal(partsOf(undefined).verb, "");
});
