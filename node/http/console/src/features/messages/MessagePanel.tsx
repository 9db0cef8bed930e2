import { History, type TracedMessage } from "@proto/history_pb";
import { useRead } from "@/api";
import { DelayNotice } from "@/features/destinations/DelayNotice";
import { here, navigate, useParams, useZone, visible } from "@/lib";
import { CopyButton, Incomplete, Loaded, Notice, Panel, Select, Text } from "@/ui";
import { RejectionCause } from "./Cause";
import { MessageActions } from "./MessageActions";
import { MessageFacts } from "./MessageFacts";
import {
  isRejection,
  isWaiting,
  outcomeOf,
  outcomeTone,
  recipientOf,
  resultsOf,
  stateOf,
  worstFirst,
} from "./outcomes";
import { sentence } from "./sentence";
import { Timelines } from "./Timeline";
import { type Pending, useQueued } from "./useQueued";
import "./messages.css";

const TITLES: Record<string, string> = { rejected: "Rejected mail", login_failed: "Failed login" };

interface SummaryProps {
  message: TracedMessage;
  address?: string;
  asked?: string[];
  pending: Pending[];
}

function Summary({ message, address, asked, pending }: SummaryProps) {
  const recipient = recipientOf(message, address);
  const recipients = message.recipients.filter(
    (one) => recipient || !asked || asked.includes(one.address),
  );
  const described = { ...message, recipients };
  const isPart = recipients.length < message.recipients.length;
  const text = visible(sentence(described, useZone(), { address, pending }));
  const choices = worstFirst(message).map((one) => [
    one.address,
    `${visible(one.address)} (${stateOf(one)})`,
  ]);
  return (
    <>
      {choices.length > 1 && (
        <Select
          label="Recipient"
          options={{
            ...(isPart && { "": "Matching recipients" }),
            "*": "All recipients",
            ...Object.fromEntries(choices),
          }}
          value={recipient?.address ?? (isPart ? "" : "*")}
          onChange={(chosen) => navigate(here({ for: chosen }))}
        />
      )}
      <div
        className="message-summary"
        data-tone={outcomeTone(recipient ? stateOf(recipient) : outcomeOf(described))}
      >
        <p>{text}</p>
        <CopyButton text={text} label="Copy for a ticket" />
      </div>
    </>
  );
}

function Delays({ pending, address }: Omit<SummaryProps, "message">) {
  const shown = pending.filter(({ status }) => !address || status.address === address);
  const delays = new Map(shown.map(({ status, delay }) => [status.destination, delay]));
  return [...delays].map(
    ([destination, delay]) =>
      delay && <DelayNotice key={destination} delay={delay} destination={destination} />,
  );
}

interface Props {
  id: string;
  /** The recipient to describe, unless the route names one in `for`. */
  recipient?: string;
  /** Without a single one: those that the search has matched, such as the members of an alias. */
  among?: string[];
}

/** One message, rejection or failed login: what became of it, why, and what can be done. */
export function MessagePanel({ id, recipient: searched, among }: Props) {
  const query = useRead(History.method.trace, { queueId: id, withRejections: true });
  const message = query.data && resultsOf(query.data)[0];
  const queued = useQueued(id, message ? message.recipients.some(isWaiting) : query.isFetched);
  const { for: address = searched } = useParams();
  const recipient = message && recipientOf(message, address);
  const asked = recipient ? [recipient.address] : address ? undefined : among;
  const first = message?.events[0];
  const rejection = message && isRejection(message) && first;
  return (
    <Panel
      key={id}
      title={<Text clip>{first?.subject || TITLES[first?.type ?? ""] || `Message ${id}`}</Text>}
      close={here({ id: undefined, for: undefined })}
    >
      <Loaded query={query}>
        {(response) => (
          <>
            {message ? (
              <Summary message={message} asked={asked} address={address} pending={queued.pending} />
            ) : (
              <Notice tone="neutral">This node's history has no message with this ID.</Notice>
            )}
            {!rejection && <Incomplete of={response} also={response.warnings} />}
          </>
        )}
      </Loaded>
      {rejection && <RejectionCause event={rejection} />}
      {!rejection && query.isFetched && (
        <>
          <MessageActions
            id={id}
            message={message}
            recipient={recipient}
            asked={asked}
            queued={queued}
          />
          <Incomplete of={queued.shown} />
          <Delays pending={queued.pending} address={recipient?.address} />
          {message && (
            <Timelines message={message} only={address === "*" ? undefined : recipient} />
          )}
        </>
      )}
      {message && <MessageFacts message={message} />}
    </Panel>
  );
}
