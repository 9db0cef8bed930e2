import type { MailEvent, TracedMessage, TracedRecipient, TraceResponse } from "@proto/history_pb";
import type { Tone } from "@/ui";

/** Of outcomes and events, those that need attention first. */
const TONES: Record<string, Tone> = {
  rejected: "trouble",
  login_failed: "trouble",
  bounced: "trouble",
  expired: "trouble",
  complained: "trouble",
  quarantined: "trouble",
  unreported: "attention",
  held: "attention",
  deferred: "attention",
  suppressed: "neutral",
  removed: "neutral",
  queued: "info",
  accepted: "info",
  redelivered: "well",
  delivered: "well",
  opened: "well",
  clicked: "well",
};
const ORDER = Object.keys(TONES);

export const outcomeTone = (outcome: string): Tone => TONES[outcome] ?? "neutral";

export const isWaiting = ({ outcome }: { outcome: string }) =>
  ["queued", "deferred", "held"].includes(outcome);

export const isRejection = ({ events: [first] }: TracedMessage) =>
  first?.type === "rejected" || first?.type === "login_failed";

export function worstFirst({ recipients }: TracedMessage): TracedRecipient[] {
  return [...recipients].sort((a, b) => ORDER.indexOf(stateOf(a)) - ORDER.indexOf(stateOf(b)));
}

export function stateOf({ outcome, quarantined, redeliveries }: TracedRecipient): string {
  if (quarantined) return "quarantined";
  const failed = outcome !== "delivered" && !isWaiting({ outcome });
  return failed && redeliveries.some((one) => one.outcome === "delivered")
    ? "redelivered"
    : outcome;
}

/** Without the archive copies that rules add. */
export const addresseesOf = (message: TracedMessage) =>
  worstFirst(message).filter(({ address }) => !message.events[0]?.archiveCopies.includes(address));

/** The recipient with this address, or else the only one. "*" stands for all, with archive copies. */
export function recipientOf(message: TracedMessage, address?: string) {
  if (address === "*" && message.recipients.length > 1) return undefined;
  const [only, second] = addresseesOf(message);
  return message.recipients.find((one) => one.address === address) ?? (second ? undefined : only);
}

/**
 * The node narrows a result's recipients by addresses and status, but not by plain words, nor by
 * an `exact` address that is also the sender's.
 */
export function narrowedTo(text: string, message: TracedMessage, exact = ""): TracedMessage {
  const named = message.recipients.filter(({ address, original }) =>
    [address, original].some((one) => one && one.toLowerCase() === exact.toLowerCase()),
  );
  if (named.length > 0) return { ...message, recipients: named };
  const words = text.toLowerCase().match(/[^\s"]+/g) ?? [];
  const hits = message.recipients.map(
    ({ address, original }) =>
      words.filter((word) => `${address} ${original}`.toLowerCase().includes(word)).length,
  );
  const most = Math.max(...hits);
  return { ...message, recipients: message.recipients.filter((_, at) => hits[at] === most) };
}

export function outcomeOf(message: TracedMessage): string {
  const [worst] = worstFirst(message);
  return worst ? stateOf(worst) : (message.events[0]?.type ?? "");
}

/** Accepted and rejected mail in one list, newest first. */
export function resultsOf({ messages, rejections }: TraceResponse): TracedMessage[] {
  return [...messages, ...rejections].sort((a, b) => (a.queueId < b.queueId ? 1 : -1));
}

/** "550 5.1.1 No such user". */
export function replyOf({ code, enhanced, text }: MailEvent): string {
  // A refusal that is deferred has the status 4.x.x, although its text begins with 5.x.x.
  // A reply without an enhanced code has the status X.0.0.
  const omitted = /^[245]\.\d+\.\d+/.test(text) || (code !== 0 && enhanced.endsWith(".0.0"));
  return [code, !omitted && enhanced, text].filter(Boolean).join(" ");
}

/** The name in "mx1.big.example [192.0.2.1]:25", or the address in "192.0.2.7:50112". */
export function hostOf(endpoint: string): string {
  return endpoint.replace(/ .*|:\d+$/, "").replace(/^\[|\]$/g, "");
}

/** The events of the whole message, and those of one recipient. */
export function eventsOf(message: TracedMessage, address: string): MailEvent[] {
  return message.events.filter(
    ({ queueId, type, recipients: [only] }) =>
      queueId === message.queueId &&
      (type === "accepted" || !only || only.toLowerCase() === address.toLowerCase()),
  );
}

/** The event that gave a recipient its outcome. */
export function decidingEvent(message: TracedMessage, { address, outcome }: TracedRecipient) {
  return eventsOf(message, address)
    .reverse()
    .find(({ type }) => type === outcome);
}

export interface Step {
  event: MailEvent;
  earlier: MailEvent[];
}

/** Consecutive deferrals become one step, which shows the last. */
export function foldDeferrals(events: MailEvent[]): Step[] {
  const steps: Step[] = [];
  for (const event of events) {
    const last = steps.at(-1);
    if (event.type === "deferred" && last?.event.type === "deferred") {
      last.earlier.push(last.event);
      last.event = event;
    } else {
      steps.push({ event, earlier: [] });
    }
  }
  return steps;
}
