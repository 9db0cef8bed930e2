import assert from "node:assert/strict";
import { test } from "node:test";
import { create } from "@bufbuild/protobuf";
import { Delay_Kind, DelaySchema, RecipientStatusSchema } from "@proto/admin_pb";
import { MailEventSchema, TracedMessageSchema } from "@proto/history_pb";
import { eventsOf, foldDeferrals, narrowedTo, replyOf } from "./outcomes";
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

test("other recipients are only counted", () => {
  assert.equal(sentence(both, "UTC"), "2 recipients: 1 bounced, 1 delivered.");
  assert.match(
    sentence(both, "UTC", { address: "jane@b" }),
    /^For jane@b: Delivered [^@“]* The message has 1 other recipient\.$/,
  );
  assert.match(sentence(narrowedTo("Jane invoice", both), "UTC"), /^Delivered/);
  assert.match(sentence(narrowedTo("", both, "Jane@b"), "UTC"), /^Delivered/);
});

test("an alias and a redirection are named", () => {
  const recipients = both.recipients.map((one) => ({ ...one, original: "team@b" }));
  assert.match(sentence({ ...both, recipients }, "UTC"), /^Mail for team@b goes to 2 recipients: /);
  const redirected = create(TracedMessageSchema, {
    events,
    recipients: [{ ...jane, redirectedFrom: ["boss@b"] }],
  });
  assert.match(sentence(redirected, "UTC"), /^Mail for boss@b goes to jane@b\. Delivered/);
});

test("an operator's name and reason stay internal", () => {
  for (const type of ["removed", "held", "bounced"]) {
    const message = create(TracedMessageSchema, {
      events: [{ type, actor: "web:olivia", text: "fraud" }],
      recipients: [{ ...jane, outcome: type }],
    });
    assert.match(sentence(message, "UTC"), /by an operator at [^“]*$/);
  }
});

const deferred = create(TracedMessageSchema, {
  events: [
    { ...attempt("deferred", "jane@b", 1, 554), enhanced: "4.7.1", text: "5.7.1 <Jane@b>, bob@b." },
  ],
  recipients: [{ address: "jane@b", outcome: "deferred" }],
});

test("a reply keeps its own status, and loses other people's addresses", () => {
  assert.ok(sentence(deferred, "UTC").endsWith("“554 5.7.1 <Jane@b>, [another address].”."));
});

test("queued mail has its present delay, and no time in the past", () => {
  const status = create(RecipientStatusSchema, {
    address: "jane@b",
    attempts: 1,
    nextAttempt: { seconds: 60n },
  });
  const told = (kind?: Delay_Kind, automatic = false) => {
    const delay = kind
      ? create(DelaySchema, { kind, automatic, until: { seconds: 600n }, reason: "bob@b" })
      : undefined;
    return sentence(deferred, "UTC", { pending: [{ status, delay }], now: 120_000 }).replace(
      /.*”\. /,
      "",
    );
  };
  assert.equal(told(), "The next attempt is made as soon as possible.");
  assert.equal(
    told(Delay_Kind.PAUSE),
    "Delivery is paused until 1970-01-01 00:10 UTC. It is sent when the pause ends.",
  );
  assert.match(told(Delay_Kind.PAUSE, true), /^\D*a trial delivery succeeds\.$/);
  assert.match(told(Delay_Kind.BACKOFF), /^The receiving server [^@]* not before 1970-01-01 00:10/);
});

test("mail for a primary leaves on its return, not at the next retry", () => {
  const status = create(RecipientStatusSchema, {
    address: "jane@b",
    nextAttempt: { seconds: 900n },
  });
  const delay = create(DelaySchema, { kind: Delay_Kind.BACKOFF, outage: "the primary is down" });
  assert.match(
    sentence(deferred, "UTC", { pending: [{ status, delay }], now: 120_000 }),
    /primary server is unreachable\. It is sent when that server returns\.$/,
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

test("a reply has no status that the receiver did not send", () => {
  const event = create(MailEventSchema, { code: 554, enhanced: "4.0.0", text: "Failed" });
  assert.equal(replyOf(event), "554 Failed");
});
