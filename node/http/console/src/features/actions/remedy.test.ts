import assert from "node:assert/strict";
import { test } from "node:test";
import { create } from "@bufbuild/protobuf";
import { RemedySchema } from "@proto/problems_pb";
import { commandOf, partsOf, viewOf } from "./remedy";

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

test("a remedy leads to its object, by its verb or its command group", () => {
  const route = (verb: string, ...operands: string[]) =>
    viewOf(create(RemedySchema, { verb, operands }))?.[1];
  assert.equal(route("webhook change", "a&b"), "#/webhooks?name=a%26b");
  assert.equal(route("secret set", "ses"), "#/settings?tab=secrets");
  for (const verb of ["secret key add", "hosted convert", "constructor"])
    assert.equal(route(verb), undefined);
});

test("a remedy without a view is a command that is safe to paste", () => {
  const options = [{ name: "api" }, { name: "file", value: "a b" }, { name: "file", value: "-c" }];
  assert.equal(
    commandOf(create(RemedySchema, { verb: "setup", options })),
    "holdfast setup --api --file 'a b' --file=-c",
  );
});
