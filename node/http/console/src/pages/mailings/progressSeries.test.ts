import assert from "node:assert/strict";
import { test } from "node:test";
import { create } from "@bufbuild/protobuf";
import { MailingProgressSchema } from "@proto/mailing_pb";
import { progressSeries } from "./progressSeries";

const point = (seconds: bigint, delivered: number) =>
  create(MailingProgressSchema, { at: { seconds }, delivered });

test("a mailing's chart shows each interval, and the pause between them", () => {
  const { points, total } = progressSeries([
    point(640n, 0),
    point(704n, 5),
    point(768n, 5),
    point(771n, 7),
  ]);
  assert.deepEqual(
    points.slice(0, 4).map(({ counts }) => counts?.delivered),
    [5n, 0n, 2n, 0n],
  );
  assert.equal(total?.counts?.delivered, 7n);
});
