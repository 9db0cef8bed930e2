import { type Delay, Delay_Kind as Kind } from "@proto/admin_pb";

export const isPause = (delay?: Delay) =>
  delay?.kind === Kind.PAUSE || delay?.kind === Kind.MAILING_PAUSE;

/** A limit delays only mail that is due. An idle node reports one when it has no share of it. */
export const forMail = (delay: Delay | undefined, isDue: boolean) =>
  isDue || (delay?.kind !== Kind.CONNECTION_LIMIT && delay?.kind !== Kind.RATE_LIMIT)
    ? delay
    : undefined;

const CAUSES: Partial<Record<Kind, string>> = {
  [Kind.PAUSE]: "Delivery is paused",
  [Kind.MAILING_PAUSE]: "Its mailing is paused",
  [Kind.BACKOFF]: "The receiving server is not taking mail at the moment",
  [Kind.RATE_LIMIT]: "A rate limit is slowing delivery",
  [Kind.CONNECTION_LIMIT]: "All allowed connections to the receiver are in use",
  [Kind.SOURCE_ADDRESSES]: "The sending IP addresses are paused or at their limit",
  [Kind.TLS_POLICY]: "No receiving server meets its domain's own TLS policy",
};

/** Without a full stop. It omits the subject and the reason, which may concern other people. */
export function causeOf({ kind, automatic, outage }: Delay): string {
  if (outage) return "The domain's primary server is unreachable";
  if (automatic) return "Delivery was paused automatically after repeated failures";
  return CAUSES[kind] ?? "Delivery is delayed";
}

/** An automatic pause has only the time of its next trial. */
export const endOfPause = (delay?: Delay) =>
  isPause(delay) && !delay?.automatic ? delay?.until : undefined;
