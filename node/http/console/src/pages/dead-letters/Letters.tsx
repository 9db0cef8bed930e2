import { Kept, type KeptCopy, type KeptSelection } from "@proto/kept_pb";
import { Send, Trash2 } from "lucide-react";
import { usePages, useRead } from "@/api";
import { nextPage, useMayRedeliverAny } from "@/features/dead-letters/calls";
import { RedeliverButton } from "@/features/dead-letters/RedeliverButton";
import { RedeliverDialog } from "@/features/dead-letters/RedeliverDialog";
import { CAUSES } from "@/features/destinations/causes";
import { bytes, here, href, label, plural, useParams } from "@/lib";
import {
  AddressLink,
  Age,
  Badge,
  Button,
  Card,
  type Column,
  Empty,
  Loaded,
  openDialog,
  Status,
  Table,
  TextLink,
  Time,
} from "@/ui";
import { EraseDialog } from "./EraseDialog";

const { keptList, keptShow, keptPurge, redeliverBegin } = Kept.method;
/** A count reads every dead letter. */
const COUNT_EVERY_MS = 30_000;
const TOLD: Record<string, string> = {
  delivered: "Yes",
  pending: "Pending",
  declined: "Not wanted",
  "": "Unknown",
};

function Recovery({ copy }: { copy: KeptCopy }) {
  if (copy.redelivery) return <a href={here({ id: copy.redelivery })}>Queued again</a>;
  return <RedeliverButton copies={[copy]} />;
}

const open = (copy: KeptCopy) => here({ id: copy.queueId, for: copy.recipient });

const COLUMNS: Column<KeptCopy>[] = [
  { title: "Ended", optional: true, cell: (copy) => <Time at={copy.ended} /> },
  {
    title: "Outcome",
    cell: ({ outcome }) => (
      <Badge tone={outcome === "removed" ? "neutral" : "trouble"}>{label(outcome)}</Badge>
    ),
  },
  {
    title: "Recipient",
    cell: (copy) => <TextLink href={open(copy)}>{copy.recipient}</TextLink>,
  },
  {
    title: "Sender",
    kind: "grow",
    optional: true,
    cell: (copy) => <AddressLink address={copy.sender} from />,
  },
  {
    title: "Reason",
    kind: "wrap",
    cell: (copy) =>
      copy.redirectedTo
        ? `Redelivered to ${copy.redirectedTo}`
        : (CAUSES[copy.cause] ?? copy.reason),
  },
  {
    title: "Sender told",
    optional: true,
    cell: (copy) =>
      copy.unreported ? <Status tone="attention">No</Status> : (TOLD[copy.dsn] ?? "No"),
  },
  {
    title: "Kept for",
    kind: "number",
    optional: true,
    cell: (copy) => <Age at={copy.keptUntil} bare />,
  },
  { title: "Actions", kind: "actions", cell: (copy) => <Recovery copy={copy} /> },
];

const keyOf = (copy: KeptCopy) => `${copy.queueId} ${copy.recipient}`;

export function Letters({ selection }: { selection: KeptSelection }) {
  const { id, for: address } = useParams();
  const unrestricted = useMayRedeliverAny();
  const query = usePages(keptList, { selection }, { rows: (page) => page.copies, next: nextPage });
  const { data: total } = useRead(
    keptShow,
    { selection },
    { every: COUNT_EVERY_MS, enabled: Boolean(query.more) },
  );
  const listed = query.data?.length ?? 0;
  // Removed and quarantined mail was stopped on purpose, so it is redelivered only from its own list.
  const recoverable = selection.failed
    ? { ...selection, removed: false, quarantined: false }
    : selection;
  const shown = query.data?.find((copy) => copy.queueId === id && copy.recipient === address);
  return (
    <Card
      title={
        query.data
          ? plural(query.more && total ? total.copies : listed, "dead letter")
          : "Dead letters"
      }
      note={`${query.more && total ? `${bytes(total.bytes)}, ` : ""}oldest first`}
      actions={
        listed > 0 &&
        unrestricted && (
          <>
            <Button
              icon={Send}
              method={redeliverBegin}
              onClick={() => openDialog(<RedeliverDialog selection={recoverable} />)}
            >
              {selection.failed ? "Redeliver all failed" : "Redeliver all"}
            </Button>
            <Button
              icon={Trash2}
              method={keptPurge}
              onClick={() => openDialog(<EraseDialog selection={selection} />)}
            >
              Erase all
            </Button>
          </>
        )
      }
    >
      <Loaded query={query}>
        {(rows) => (
          <Table
            label="Dead letters"
            rows={rows}
            columns={COLUMNS}
            rowKey={keyOf}
            rowHref={open}
            selected={shown && keyOf(shown)}
            more={query.more}
            empty={
              <Empty title="No dead letters match">
                The <a href={href("settings", { field: "dead_letters" })}>settings</a> say how long
                failed and removed mail is kept.
              </Empty>
            }
          />
        )}
      </Loaded>
    </Card>
  );
}
