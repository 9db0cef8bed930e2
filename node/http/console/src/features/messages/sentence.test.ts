import assert from "node:assert/strict";
import { test } from "node:test";
import { create } from "@bufbuild/protobuf";
import { TracedMessageSchema } from "@proto/history_pb";
import { eventsOf, foldDeferrals } from "./outcomes";
import { sentence } from "./sentence";

const attempt = (type: string, to: string, attempts: number, code: number) => ({
  type,
  attempts,
  code,
  recipients: [to],
  text: "Text",
  remote: "mx1.big.example [192.0.2.1]:25",
  time: { seconds: 33_540n },
});
const events = [
  { type: "accepted", recipients: ["bob@b", "jane@b"] },
  attempt("deferred", "jane@b", 1, 451),
  attempt("bounced", "bob@b", 1, 550),
  attempt("deferred", "jane@b", 2, 451),
  attempt("delivered", "jane@b", 3, 250),
];
const jane = { address: "jane@b", outcome: "delivered" };
const both = create(TracedMessageSchema, {
  events,
  recipients: [jane, { address: "bob@b", outcome: "bounced" }],
});

test("a delivery names the host, the time with its zone, and the attempt", () => {
  assert.equal(
    sentence(create(TracedMessageSchema, { events, recipients: [jane] }), "Europe/Berlin"),
    "Delivered to mx1.big.example at 1970-01-01 10:19 Europe/Berlin, on the third attempt.",
  );
});

test("a delivery to one recipient does not hide the bounce of another", () => {
  assert.equal(
    sentence(both, "UTC"),
    "2 recipients: 1 bounced, 1 delivered. For bob@b: Bounced by mx1.big.example at 1970-01-01 09:19 UTC: “550 Text”.",
  );
});

test("a recipient's repeated deferrals are folded", () => {
  assert.deepEqual(
    foldDeferrals(eventsOf(both, "jane@b")).map(
      ({ event, earlier }) => `${event.type} ${earlier.length}`,
    ),
    ["accepted 0", "deferred 1", "delivered 0"],
  );
});
