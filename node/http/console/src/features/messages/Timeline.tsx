import type {
  MailEvent,
  TracedMessage,
  TracedRecipient,
  TracedRedelivery,
} from "@proto/history_pb";
import { useState } from "react";
import { useNodeName } from "@/api";
import { here, label, plural, to } from "@/lib";
import { AddressLink, Badge, Button, StatusIcon, Text, Time } from "@/ui";
import { AddressSuppressions } from "./AddressSuppressions";
import { ReplyCause } from "./Cause";
import {
  decidingEvent,
  eventsOf,
  foldDeferrals,
  hostOf,
  isWaiting,
  outcomeTone,
  replyOf,
  type Step,
  stateOf,
  worstFirst,
} from "./outcomes";

const RECIPIENTS_AT_ONCE = 10;

function circumstances(event: MailEvent, node: string): string {
  return [
    event.client && `from ${event.clientName || hostOf(event.client)}`,
    event.nodeId && `on ${node}`,
    event.remote,
    event.actor && `by ${event.actor}`,
    (event.tls || event.clientTls).replace(/ .*/, "").replace("TLSv", "TLS "),
    event.local && `sent from ${event.local}`,
    event.dkim && `DKIM ${event.dkim.replace(/\..*/, "")}`,
    event.late && "reported by a DSN",
    event.dsnWithheld && "the sender was not told",
  ]
    .filter(Boolean)
    .join(" · ");
}

function StepItem({ event, earlier }: Step) {
  const nameOf = useNodeName();
  return (
    <li>
      <StatusIcon tone={outcomeTone(event.type)} />
      <div>
        <div className="row">
          <strong>
            {label(event.type)}
            {earlier.length > 0 && ` ${earlier.length + 1} times`}
          </strong>
          <span className="soft push">
            <Time at={event.time} />
          </span>
        </div>
        {replyOf(event) && (
          <p>
            <Text mono>{replyOf(event)}</Text>
          </p>
        )}
        <small>
          <Text>{circumstances(event, nameOf(event.nodeId))}</Text>
        </small>
        {earlier.length > 0 && (
          <details>
            <summary className="soft">{plural(earlier.length, "earlier attempt")}</summary>
            {earlier.map((one) => (
              <p key={one.id}>
                <Time at={one.time} /> <Text mono>{replyOf(one)}</Text>
              </p>
            ))}
          </details>
        )}
      </div>
    </li>
  );
}

function RedeliveryItem({ queueId, time, to: address, outcome }: TracedRedelivery) {
  return (
    <li>
      <StatusIcon tone={outcomeTone(outcome)} />
      <div>
        <div className="row">
          <strong>{outcome === "delivered" ? "Redelivered" : `Redelivery ${outcome}`}</strong>
          <span className="soft push">
            <Time at={time} />
          </span>
        </div>
        to{" "}
        <a href={here({ id: queueId, for: address })}>
          <Text>{address}</Text>
        </a>
      </div>
    </li>
  );
}

function RecipientTimeline({
  message,
  recipient,
}: {
  message: TracedMessage;
  recipient: TracedRecipient;
}) {
  const { address, original, redirectedFrom, outcome } = recipient;
  const events = eventsOf(message, address);
  const failure =
    ["bounced", "deferred", "expired"].includes(stateOf(recipient)) &&
    decidingEvent(message, recipient);
  return (
    <section className="message-section stack tight">
      <div className="row">
        <h3>
          <AddressLink address={address} />
        </h3>
        {original && !redirectedFrom.includes(original) && (
          <span className="soft">
            sent to <AddressLink address={original} />
          </span>
        )}
        <span className="push">
          <Badge tone={outcomeTone(stateOf(recipient))}>{label(stateOf(recipient))}</Badge>
        </span>
      </div>
      {redirectedFrom.length > 0 && (
        <p className="soft">
          <Text>{`A rule redirected it from ${redirectedFrom.join(", ")}.`}</Text>
        </p>
      )}
      <ol className="message-timeline">
        {foldDeferrals(events).map((step) => (
          <StepItem key={(step.earlier[0] ?? step.event).id} {...step} />
        ))}
        {recipient.redeliveries.map((one) => (
          <RedeliveryItem key={one.queueId} {...one} />
        ))}
      </ol>
      {failure && <ReplyCause event={failure} />}
      {isWaiting(recipient) && (
        <a href={to.destination(address.replace(/.*@/, "").toLowerCase())}>Show the destination</a>
      )}
      {(outcome === "suppressed" || events.some((event) => event.suppresses)) && (
        <AddressSuppressions address={address} />
      )}
    </section>
  );
}

/** One for each recipient: those that need attention come first. */
export function Timelines({ message, only }: { message: TracedMessage; only?: TracedRecipient }) {
  const [limit, setLimit] = useState(RECIPIENTS_AT_ONCE);
  const recipients = only ? [only] : worstFirst(message);
  return (
    <>
      {recipients.slice(0, limit).map((one) => (
        <RecipientTimeline key={one.address} message={message} recipient={one} />
      ))}
      {recipients.length > limit && (
        <Button onClick={() => setLimit(limit * 4)}>
          Show more of {plural(recipients.length, "recipient")}
        </Button>
      )}
      {message.eventsLeftOut > 0 && (
        <p className="soft">Not shown: {plural(message.eventsLeftOut, "event")}.</p>
      )}
    </>
  );
}
