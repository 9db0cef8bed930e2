import assert from "node:assert/strict";
import { test } from "node:test";
import { create } from "@bufbuild/protobuf";
import { QueueActionResponseSchema } from "@proto/admin_pb";
import { tally } from "./tally";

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

test("a dry run keeps what each of its calls has selected", async () => {
  const pages = [
    { counted: { messages: [{ queueId: "A" }], more: true }, nextCursor: "more" },
    { counted: { messages: [{ queueId: "B" }] } },
  ];
  const sum = await tally(async (_cursor, _sum, index) =>
    create(QueueActionResponseSchema, pages[index]),
  );
  assert.deepEqual(
    sum.pages.map(({ messages }) => messages[0]?.queueId),
    ["A", "B"],
  );
});
