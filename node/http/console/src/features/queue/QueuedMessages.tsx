import { Admin, MessageState, type QueueEntry } from "@proto/admin_pb";
import { type ReactNode, useState } from "react";
import { usePages } from "@/api";
import { causeOf, isPause } from "@/features/destinations/delays";
import { count, here, plural, toMs, useParams } from "@/lib";
import {
  AddressLink,
  Age,
  Badge,
  Button,
  Card,
  type Column,
  Incomplete,
  Loaded,
  None,
  Table,
  TextLink,
} from "@/ui";
import { type Conditions, filterOf } from "./filter";
import { QueueButton } from "./QueueButton";
import { useDelays } from "./useDelays";
import type { Verb } from "./verbs";

function StateBadge({ state, quarantined, delay }: QueueEntry) {
  if (quarantined) return <Badge tone="trouble">Quarantined</Badge>;
  if (state === MessageState.HELD) return <Badge>Held</Badge>;
  if (delay && state !== MessageState.IN_DOUBT)
    return <Badge tone="attention">{isPause(delay) ? "Paused" : "Delayed"}</Badge>;
  if (state === MessageState.ACTIVE) return <Badge tone="info">Active</Badge>;
  return (
    <Badge tone="attention">{state === MessageState.IN_DOUBT ? "In doubt" : "Deferred"}</Badge>
  );
}

function NextAttempt({ state, nextAttempt, delay }: QueueEntry) {
  if (state === MessageState.HELD || !nextAttempt) return <None />;
  if (delay?.outage) return "on the primary's return";
  const next = Math.max(toMs(nextAttempt), toMs(delay?.until ?? 0));
  if (next > Date.now()) return <Age at={next} />;
  return delay ? "waiting" : "due";
}

function reasonOf(entry: QueueEntry) {
  const { heldReason, recipientsHeld, recipientsOpen, delay, stateReason, lastStatus } = entry;
  if (recipientsHeld > 0 && recipientsHeld < recipientsOpen)
    return `${plural(recipientsHeld, "recipient")} held: ${heldReason}`;
  if (heldReason) return heldReason;
  if (delay) return (!isPause(delay) && lastStatus) || delay.reason || causeOf(delay);
  return stateReason || lastStatus || <span className="soft">No attempt yet</span>;
}

/** The row names the first of several recipients, who need not be the one that is looked for. */
const open = ({ queueId, recipient, recipientsOpen }: QueueEntry) =>
  here({ id: queueId, for: recipientsOpen === 1 ? recipient : undefined });

const COLUMNS: Column<QueueEntry>[] = [
  {
    title: "Recipient",
    cell: (row) => (
      <TextLink href={open(row)}>
        {(row.recipient || row.queueId) +
          (row.recipientsOpen > 1 ? ` +${row.recipientsOpen - 1}` : "")}
      </TextLink>
    ),
  },
  {
    title: "Sender",
    kind: "grow",
    optional: true,
    cell: (row) => <AddressLink address={row.sender} from />,
  },
  { title: "Subject", kind: "wrap", optional: true, cell: (row) => row.subject },
  {
    title: "Reason",
    kind: "grow",
    cell: reasonOf,
  },
  { title: "Age", kind: "number", cell: (row) => <Age at={row.accepted} bare /> },
  {
    title: "Next try",
    kind: "number",
    optional: true,
    cell: (row) => <NextAttempt {...row} />,
  },
];

interface QueuedMessagesProps {
  conditions: Conditions;
  verbs: Verb[];
  empty: ReactNode;
}

/** The buttons act on the ticked messages, or else on all that match. */
export function QueuedMessages({ conditions, verbs, empty }: QueuedMessagesProps) {
  const { id } = useParams();
  const [ticked, setTicked] = useState<string[]>([]);
  const query = usePages(
    Admin.method.queueList,
    { filter: filterOf(conditions), oldestFirst: true },
    {
      rows: (page) => page.messages,
      next: ({ nextPageToken }) => (nextPageToken ? { pageToken: nextPageToken } : undefined),
    },
  );
  const rows = useDelays(query.data);
  const clear = () => setTicked([]);
  const choice: Column<QueueEntry> = {
    title: "State",
    cell: (row) => (
      <label className="queue-choice">
        <input
          type="checkbox"
          aria-label={`Select ${row.queueId}`}
          checked={ticked.includes(row.queueId)}
          onChange={({ target }) =>
            setTicked(
              target.checked
                ? [...ticked, row.queueId]
                : ticked.filter((one) => one !== row.queueId),
            )
          }
        />
        <StateBadge {...row} />
      </label>
    ),
  };
  const hasSubjects = query.data?.some((row) => row.subject);
  const columns = [choice, ...COLUMNS.filter(({ title }) => hasSubjects || title !== "Subject")];
  const actions = (
    <>
      {ticked.length > 0 && (
        <Button kind="quiet" onClick={clear}>
          Clear selection
        </Button>
      )}
      <span className="soft">
        {ticked.length > 0 ? `${count(ticked.length)} selected:` : "All that match:"}
      </span>
      {verbs.map((verb) => (
        <QueueButton
          key={verb}
          verb={verb}
          mail={ticked.length > 0 ? ticked : conditions}
          onDone={clear}
        />
      ))}
    </>
  );
  return (
    <Card title="Messages" note="oldest first" actions={Boolean(query.data?.length) && actions}>
      <Incomplete of={query.pages} />
      <Loaded query={query}>
        {() => (
          <Table
            label="Queued messages"
            rows={rows}
            columns={columns}
            rowKey={(row) => row.queueId}
            rowHref={open}
            selected={id}
            more={query.more}
            pageRows={50}
            empty={empty}
          />
        )}
      </Loaded>
    </Card>
  );
}
