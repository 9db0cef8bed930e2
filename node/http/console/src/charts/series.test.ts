import assert from "node:assert/strict";
import { test } from "node:test";
import { create } from "@bufbuild/protobuf";
import { TrafficDaySchema } from "@proto/overview_pb";
import { DELIVERIES, fitted, POINTS_MIN, seriesOfDay, stacked } from "./series";

test("a missing interval is a gap, and a quiet one is zero", () => {
  const day = create(TrafficDaySchema, {
    accepted: [0, 0, 5],
    delivered: [0, 0, 4],
    bounced: [0, 0, 1],
    missing: [0, 2],
  });
  assert.deepEqual(stacked(DELIVERIES, seriesOfDay(day).points).at(-1), [null, 0, 5]);
});

test("a chart begins with its data", () => {
  const shown = (unknown: number) =>
    fitted(
      seriesOfDay(
        create(TrafficDaySchema, {
          accepted: Array(144).fill(0),
          missing: [...Array(unknown).keys()],
        }),
      ).points,
    ).length;
  assert.deepEqual([0, 100, 143].map(shown), [144, 44, POINTS_MIN]);
});
