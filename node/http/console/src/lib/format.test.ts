import assert from "node:assert/strict";
import { test } from "node:test";
import { bytes, duration, percent } from "./format";
import { visible } from "./text";
import { fullTime, parseDuration } from "./time";

test("a percentage is 0 or 100 only if it is exact", () => {
  assert.deepEqual(
    [0, 1, 99_999, 100_000].map((part) => percent(part, 100_000)),
    ["0%", "<0.1%", "99.9%", "100%"],
  );
});

test("sizes and durations take the largest unit", () => {
  assert.deepEqual([0, 1536, 1n << 30n].map(bytes), ["0 B", "1.5 KiB", "1 GiB"]);
  assert.deepEqual([59, 60, 3660, 86_400].map(duration), ["59 s", "1 min", "1 h 1 min", "1 d"]);
});

test("a time is shown in the named zone", () => {
  assert.equal(fullTime(Date.UTC(2026, 11, 31, 23, 5), "Europe/Berlin"), "2027-01-01 00:05:00");
});

test("a typed duration needs units", () => {
  assert.equal(parseDuration("1h30m"), 5400);
  assert.throws(() => parseDuration("90"), /not a duration/);
});

test("bidirectional controls become visible", () => {
  assert.equal(visible("a\u202eb\u2066ü\n"), "a<U+202E>b<U+2066>ü\n");
});
