import assert from "node:assert/strict";
import { test } from "node:test";
import { Admin } from "@proto/admin_pb";
import { OutcomeUnknown } from "./errors";
import { change } from "./transport";

const answer = (status: number, type: string, body: string) => async () =>
  new Response(body, { status, headers: { "content-type": type } });

const CASES: [name: string, unknown: boolean, fetch: () => Promise<Response>][] = [
  ["a lost connection", true, () => Promise.reject(new TypeError("Failed to fetch"))],
  ["a proxy's error", true, answer(502, "text/html", "Bad Gateway")],
  ["a proxy's own page", true, answer(200, "text/html", "")],
  ["a deadline", true, answer(504, "application/json", '{"code":"deadline_exceeded"}')],
  ["a refusal", false, answer(409, "application/json", '{"code":"aborted"}')],
];

for (const [name, unknown, fetch] of CASES) {
  test(`after ${name}, a change is ${unknown ? "unknown" : "refused"} and not repeated`, async (t) => {
    const { mock } = t.mock.method(globalThis, "fetch", fetch);
    await assert.rejects(
      change(Admin.method.queueRetry, {}),
      (error) => error instanceof OutcomeUnknown === unknown,
    );
    assert.equal(mock.callCount(), 1);
  });
}
