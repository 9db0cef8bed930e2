import assert from "node:assert/strict";
import { test } from "node:test";
import { create } from "@bufbuild/protobuf";
import { QueueActionResponseSchema } from "@proto/admin_pb";
import { exceeds, tally } from "./tally";

test("an action continues past an empty page, and keeps the time of the first", async () => {
  const pages = [
    { messagesTouched: 1000n, nextCursor: "1", asOf: { seconds: 7n } },
    { nextCursor: "2", lateGroups: [{ group: 3 }] },
    { messagesTouched: 5n, asOf: { seconds: 9n } },
  ];
  const sum = await tally(async (cursor) =>
    create(QueueActionResponseSchema, pages[Number(cursor)]),
  );
  assert.deepEqual([sum.messages, sum.lateGroups.length, sum.asOf?.seconds], [1005, 1, 7n]);
});

test("a second count may fluctuate, but neither jump nor add a mailing", () => {
  const agreed = { messages: 500, mailings: ["A"] };
  assert.equal(exceeds({ messages: 510, mailings: ["A"] }, agreed), false);
  assert.equal(exceeds({ messages: 600, mailings: ["A"] }, agreed), true);
  assert.equal(exceeds({ messages: 500, mailings: ["B"] }, agreed), true);
});
