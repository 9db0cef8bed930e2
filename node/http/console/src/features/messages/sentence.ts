import type { Timestamp } from "@bufbuild/protobuf/wkt";
import type { MailEvent, TracedMessage } from "@proto/history_pb";
import { count, fullTime, plural } from "@/lib";
import { decidingEvent, hostOf, isRejection, replyOf, worstFirst } from "./outcomes";

const ORDINALS = ["first", "second", "third", "fourth", "fifth"];

function describe(event: MailEvent, zone: string): string {
  const moment = (time?: Timestamp) => `${fullTime(time ?? 0, zone).slice(0, 16)} ${zone}`;
  const at = `at ${moment(event.time)}`;
  const host = hostOf(event.remote);
  const agent = event.actor || (event.code ? host : "");
  const by = agent && ` by ${agent}`;
  const why = replyOf(event) && `: “${replyOf(event)}”`;
  const attempts = plural(event.attempts, "attempt");
  const ordinal = ORDINALS[event.attempts - 1];
  switch (event.type) {
    case "delivered":
      return `Delivered${host && ` to ${host}`} ${at}, ${ordinal ? `on the ${ordinal} attempt` : `after ${attempts}`}.`;
    case "bounced":
      return `Bounced${by} ${at}${event.late ? ", after it had been passed on" : ""}${why}.`;
    case "deferred":
      return `Not delivered yet, after ${attempts}. Deferred${by} ${at}${why}.${event.nextAttempt ? ` The next attempt is due at ${moment(event.nextAttempt)}.` : ""}`;
    case "expired":
      return `Not delivered: it expired ${at}, after ${attempts}${why}.`;
    case "suppressed":
      return `Not sent ${at}, because the address was suppressed${why}.`;
    case "removed":
      return `Removed from the queue${by} ${at}${why}.`;
    case "held":
      return `Not delivered yet. Held${by} ${at}${why}.`;
    case "rejected":
      return `Rejected${event.code < 500 ? " temporarily" : ""} ${at}, when ${hostOf(event.client)} tried to send it${why}.`;
    case "login_failed":
      return `A login${event.user && ` as ${event.user}`} from ${hostOf(event.client)} failed ${at}${why}.`;
    default:
      return `Accepted ${at}, and waiting for its first attempt.`;
  }
}

/** What became of a message, to paste into a ticket. */
export function sentence(message: TracedMessage, zone: string): string {
  const recipients = isRejection(message) ? [] : worstFirst(message);
  const [worst] = recipients;
  const event = (worst && decidingEvent(message, worst)) ?? message.events[0];
  if (!event) return "";
  if (!worst || recipients.length === 1) return describe(event, zone);
  const counts = new Map<string, number>();
  for (const { outcome } of recipients) counts.set(outcome, (counts.get(outcome) ?? 0) + 1);
  const summary = [...counts].map(([outcome, number]) => `${count(number)} ${outcome}`).join(", ");
  return `${plural(recipients.length, "recipient")}: ${summary}. For ${worst.address}: ${describe(event, zone)}`;
}
