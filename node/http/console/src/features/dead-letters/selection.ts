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

export function selectionOfCopy({ outcome, recipient, queueId }: KeptCopy): KeptSelection {
  const kind = outcome === "removed" || outcome === "quarantined" ? outcome : "failed";
  return { ...selectionOf({ kind, recipient }), queueIds: [queueId] };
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
