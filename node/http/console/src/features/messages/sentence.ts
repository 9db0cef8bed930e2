import type { Timestamp } from "@bufbuild/protobuf/wkt";
import type {
  MailEvent,
  TracedMessage,
  TracedRecipient,
  TracedRedelivery,
} from "@proto/history_pb";
import { causeOf, endOfPause, isPause } from "@/features/destinations/delays";
import { count, fullTime, plural, toMs } from "@/lib";
import {
  addresseesOf,
  decidingEvent,
  hostOf,
  isRejection,
  isWaiting,
  recipientOf,
  replyOf,
  stateOf,
} from "./outcomes";
import type { Pending } from "./useQueued";

const ORDINALS = ["first", "second", "third", "fourth", "fifth"];
const ADDRESS = /(?:"[^"@]*"|[^\s<>()[\],;:"@]+)@[\p{L}\d-]+(?:\.[\p{L}\d-]+)*/gu;

type Moment = (time?: Timestamp | number) => string;

/** One reply can answer several recipients, and name any of them. */
function quote(event: MailEvent, recipient?: TracedRecipient): string {
  const own = [event.sender, recipient?.address, recipient?.original].map((one) =>
    one?.toLowerCase(),
  );
  return replyOf(event).replace(ADDRESS, (address) =>
    own.includes(address.toLowerCase()) ? address : "[another address]",
  );
}

function describe(event: MailEvent, moment: Moment, recipient?: TracedRecipient): string {
  const at = `at ${moment(event.time)}`;
  const host = hostOf(event.remote);
  // An administrator's name and reason are internal.
  const isManual = event.actor !== "" && !recipient?.quarantined;
  const agent = isManual ? "an operator" : event.code ? host : "";
  const by = agent && ` by ${agent}`;
  const why = replyOf(event) && !isManual ? `: “${quote(event, recipient)}”` : "";
  const attempts = plural(event.attempts, "attempt");
  const ordinal = ORDINALS[event.attempts - 1];
  switch (event.type) {
    case "delivered":
      return `Delivered${host && ` to ${host}`} ${at}, ${ordinal ? `on the ${ordinal} attempt` : `after ${attempts}`}.`;
    case "bounced":
      return `Bounced${by} ${at}${event.late ? ", after it had been passed on" : ""}${why}.`;
    case "deferred":
      return `Not delivered yet, after ${attempts}. Deferred${by} ${at}${why}.`;
    case "expired":
      return `Not delivered: it expired ${at}, after ${attempts}${why}.`;
    case "suppressed":
      return `Not sent ${at}, because the address was suppressed${why}.`;
    case "removed":
      return `Removed from the queue${by} ${at}${why}.`;
    case "held":
      return `Not delivered yet. ${recipient?.quarantined ? "Quarantined" : `Held${by}`} ${at}${why}. It waits for an operator to release it.`;
    case "rejected":
      return `Rejected${event.code < 500 ? " temporarily" : ""} ${at}, when ${hostOf(event.client)} tried to send it${why}.`;
    case "login_failed":
      return `A login${event.user && ` as ${event.user}`} from ${hostOf(event.client)} failed ${at}${why}.`;
    default:
      return `Not delivered yet. Accepted ${at}.`;
  }
}

/** What holds a queued recipient back now, and what happens next. */
function outlook({ status, delay }: Pending, moment: Moment, now: number): string {
  if (status.outcome === "in doubt") return "An attempt was interrupted, so it may have arrived.";
  const due = toMs(status.nextAttempt ?? 0);
  const end = endOfPause(delay);
  const cause = delay ? `${causeOf(delay)}${end ? ` until ${moment(end)}` : ""}. ` : "";
  if (isPause(delay) && !(end && due > toMs(end) + 1000)) {
    return `${cause}It is sent when ${delay?.automatic ? "a trial delivery succeeds" : "the pause ends"}.`;
  }
  const last = status.finalAfter ?? status.expires;
  const limit = last && toMs(last) > now ? ` Attempts continue until ${moment(last)}.` : "";
  if (delay?.outage) return `${cause}It is sent when that server returns.${limit}`;
  const next = Math.max(due, toMs(delay?.until ?? 0));
  const when =
    next > now ? `${delay ? "not before" : "due at"} ${moment(next)}` : "made as soon as possible";
  return `${cause}The ${status.attempts ? "next" : "first"} attempt is ${when}.${limit}`;
}

function describeRedelivery(one: TracedRedelivery, moment: Moment): string {
  const what = `to ${one.to} at ${moment(one.time)}`;
  if (one.outcome === "delivered") return `Sent again ${what}, and delivered.`;
  return isWaiting(one)
    ? `Queued again for delivery ${what}, and not delivered yet.`
    : `A redelivery ${what} did not arrive (${one.outcome}).`;
}

/** The address that an alias or a rule has replaced with this recipient, if any. */
function addressedTo({ address, original, redirectedFrom }: TracedRecipient): string {
  const given = redirectedFrom.length > 1 ? "several addresses" : (redirectedFrom[0] ?? original);
  return given.toLowerCase() === address.toLowerCase() ? "" : given;
}

interface Circumstances {
  /** The recipient whom the reader asks about. */
  address?: string;
  pending?: Pending[];
  now?: number;
}

/** What became of one recipient's mail, to paste into a ticket. The others are only counted. */
export function sentence(
  message: TracedMessage,
  zone: string,
  { address, pending = [], now = Date.now() }: Circumstances = {},
): string {
  const moment: Moment = (time) => `${fullTime(time ?? 0, zone).slice(0, 16)} ${zone}`;
  const [first] = message.events;
  if (!first) return "";
  const recipient = recipientOf(message, address);
  if (isRejection(message)) return describe(first, moment, recipient);
  const others = addresseesOf(message).filter((one) => one !== recipient);
  if (!recipient) {
    const states = others.map(stateOf);
    const counts = [...new Set(states)].map(
      (state) => `${count(states.filter((one) => one === state).length)} ${state}`,
    );
    const [alias, another] = new Set(others.map((one) => addressedTo(one) || one.address));
    const prefix = alias && !another ? `Mail for ${alias} goes to ` : "";
    return `${prefix}${plural(others.length, "recipient")}: ${counts.join(", ")}.`;
  }
  const { outcome, redeliveries } = recipient;
  const queued =
    isWaiting(recipient) &&
    outcome !== "held" &&
    pending.find(({ status }) => status.address === recipient.address);
  const arrived = redeliveries.filter((one) => one.outcome === "delivered").at(-1);
  return [
    addressedTo(recipient)
      ? `Mail for ${addressedTo(recipient)} goes to ${recipient.address}.`
      : others.length > 0 && `For ${recipient.address}:`,
    describe(decidingEvent(message, recipient) ?? first, moment, recipient),
    queued && outlook(queued, moment, now),
    ...[...new Set([arrived, redeliveries.at(-1)])].map(
      (one) => one && describeRedelivery(one, moment),
    ),
    ["bounced", "expired"].includes(outcome) &&
      redeliveries.length === 0 &&
      "It is not tried again.",
    others.length > 0 && `The message has ${plural(others.length, "other recipient")}.`,
  ]
    .filter(Boolean)
    .join(" ");
}
