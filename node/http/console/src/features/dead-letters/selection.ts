import { create } from "@bufbuild/protobuf";
import { timestampFromMs } from "@bufbuild/protobuf/wkt";
import { type KeptCopy, type KeptSelection, KeptSelectionSchema } from "@proto/kept_pb";
import type { Conditions } from "@/features/queue/filter";
import { isoTime, parseDuration } from "@/lib/time";

export const KINDS = {
  "": "All",
  unreported: "Unreported",
  failed: "Failed",
  removed: "Removed",
  quarantined: "Quarantine",
};

/** Throws a message for the user. */
export function selectionOf(conditions: Conditions, now = Date.now()): KeptSelection {
  const { kind = "", domain, recipient, sender, user, cause, job, since } = conditions;
  if (!Object.hasOwn(KINDS, kind)) throw new Error(`There is no kind "${kind}".`);
  const unreported = kind === "unreported";
  return create(KeptSelectionSchema, {
    failed: !kind || unreported || kind === "failed",
    removed: !kind || kind === "removed",
    quarantined: !kind || unreported || kind === "quarantined",
    unreported,
    all: !domain && !recipient,
    domains: domain ? [domain] : [],
    recipient,
    sender,
    user,
    cause,
    job,
    since: since ? timestampFromMs(Math.max(0, now - 1000 * parseDuration(since))) : undefined,
  });
}

/** Of one message's copies, the undelivered ones if there are any. */
export function selectionOfCopies(copies: KeptCopy[]): KeptSelection {
  const has = (...outcomes: string[]) => copies.some(({ outcome }) => outcomes.includes(outcome));
  const delivered = copies.every(({ outcome }) => outcome === "delivered");
  const recipients = [...new Set(copies.map(({ recipient }) => recipient))];
  return create(KeptSelectionSchema, {
    queueIds: copies.slice(0, 1).map(({ queueId }) => queueId),
    recipient: recipients.length === 1 ? recipients[0] : "",
    failed: has("bounced", "expired", "failed"),
    removed: has("removed"),
    quarantined: has("quarantined"),
    delivered,
    // Delivered copies are indexed by domain, but not by id.
    domains: delivered ? [...new Set(recipients.map((one) => one.replace(/.*@/, "")))] : [],
  });
}

/** For the CLI. The queue ids are its operands. */
export function optionsOf(selection: KeptSelection) {
  const {
    failed,
    removed,
    quarantined,
    unreported,
    all,
    domains,
    recipient,
    sender,
    user,
    cause,
    job,
    since,
  } = selection;
  return {
    delivered: selection.delivered,
    failed,
    removed,
    quarantined,
    unreported,
    all,
    domain: domains,
    recipient,
    sender,
    user,
    cause,
    job,
    since: isoTime(since),
  };
}
