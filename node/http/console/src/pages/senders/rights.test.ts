import assert from "node:assert/strict";
import { test } from "node:test";
import { holdfast } from "@/lib/command";
import { type RightsText, rightsChange, rightsOptions, rightsText } from "./rights";

const before = {
  ...rightsText(),
  senders: "@a.example",
  limit: "10/1h",
  size: 5,
  connections: 2,
};
const options = (edits: Partial<RightsText>) =>
  holdfast("user change", [], rightsOptions(rightsChange(before, { ...before, ...edits })));

test("only edited fields are sent", () => {
  assert.equal(options({ size: 0.5 }), "holdfast user change --message-bytes-max 524288");
});

test("an emptied field lifts its restriction", () => {
  assert.equal(
    options(rightsText()),
    "holdfast user change --rate-limit none --message-bytes-max 0 --connections-max 0 --any-sender",
  );
});
