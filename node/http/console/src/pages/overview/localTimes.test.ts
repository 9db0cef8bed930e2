import assert from "node:assert/strict";
import { test } from "node:test";
import { zone } from "@/lib/time";
import { localTimes } from "./localTimes";

test("a node's times are shown in the console's zone", () => {
  zone.set("Asia/Tokyo");
  assert.equal(
    localTimes(
      "23:33 UTC, 2026-01-02 10:00 UTC, 99:99 UTC, 01:02:03 UTC",
      Date.parse("2026-01-02T23:40Z"),
    ),
    "08:33, 2026-01-02 19:00, 99:99 UTC, 01:02:03 UTC",
  );
});
