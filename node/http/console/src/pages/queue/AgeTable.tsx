import {
  Admin,
  type MessageState,
  type QueueSummaryResponse,
  type QueueSummaryRow,
} from "@proto/admin_pb";
import { useOverview, useRead } from "@/api";
import { ageText, type Conditions } from "@/features/queue/filter";
import { QueueButton } from "@/features/queue/QueueButton";
import { count, here, navigate, plural, useParams } from "@/lib";
import { Card, type Column, CountLink, Incomplete, Loaded, Segments, Table, TextLink } from "@/ui";

const OLD_MINUTES = 60;
const AGE_COLUMNS_MIN = 4;

function ageColumns(
  { ageMinutes, rows }: QueueSummaryResponse,
  mailOf: (row: QueueSummaryRow) => Conditions,
): Column<QueueSummaryRow>[] {
  const largest = Math.max(...rows.flatMap(({ counts }) => counts.map(Number)));
  const used = rows.map(({ counts }) => counts.map(Boolean).lastIndexOf(true) + 1);
  return [0, ...ageMinutes].slice(0, Math.max(AGE_COLUMNS_MIN, ...used)).map((from, index) => {
    const ages = { "older-than": ageText(from), "newer-than": ageText(ageMinutes[index]) };
    return {
      title: ages["newer-than"] ? `<${ages["newer-than"]}` : "Older",
      kind: "number",
      optional: true,
      cell: (row) => {
        const value = Number(row.counts[index]);
        if (!value) return <span className="soft">·</span>;
        return (
          <a
            className="age-cell"
            data-tone={from >= OLD_MINUTES ? "attention" : "info"}
            style={{ ["--share" as string]: value / largest }}
            href={here({ ...mailOf(row), ...ages })}
          >
            {count(value)}
          </a>
        );
      },
    };
  });
}

/** Queued recipients by destination or sender, and by age. */
export function AgeTable({ state }: { state?: MessageState }) {
  const params = useParams();
  const bySender = params.by === "sender";
  const query = useRead(Admin.method.queueSummary, { state, bySender, rowsMax: 200 });
  const { total, rowsOmitted } = query.data ?? {};
  const mailOf = ({ destination }: QueueSummaryRow): Conditions => ({
    state: params.state,
    ...(bySender
      ? { sender: destination === "<>" ? destination : `@${destination}` }
      : { destination }),
  });
  const looks = useOverview().data?.destinations;
  const isPaused = ({ destination }: QueueSummaryRow) =>
    !bySender && looks?.some((one) => one.destination === destination && one.pausedUntil);
  function reasonOf({ destination, waitsFor }: QueueSummaryRow): string {
    const look = looks?.find((one) => one.destination === destination);
    if (look?.pauseReason) return `Paused: ${look.pauseReason}`;
    return (look?.oldest && look.lastAnswer) || waitsFor;
  }
  if (query.data?.rows.length === 0) return null;
  return (
    <Card
      title="By age"
      note={
        total &&
        plural(total.total, "recipient") +
          (rowsOmitted ? `; ${plural(rowsOmitted, "smaller domain")} not listed` : "")
      }
      actions={
        <Segments
          label="Group by"
          options={{ "": "Destination", sender: "Sender" }}
          value={params.by ?? ""}
          onChange={(by) => navigate(here({ by }))}
        />
      }
    >
      <Loaded query={query}>
        {(summary) => (
          <>
            {/* The list below names the late groups. */}
            <Incomplete of={{ partial: summary.partial }} />
            <Table
              label="Recipients by age"
              rows={summary.rows}
              pageRows={8}
              rowKey={(row) => row.destination}
              rowHref={(row) => here(mailOf(row))}
              columns={[
                {
                  title: bySender ? "Sender" : "Destination",
                  kind: bySender ? "grow" : undefined,
                  cell: (row) => <TextLink href={here(mailOf(row))}>{row.destination}</TextLink>,
                },
                {
                  title: "Total",
                  kind: "number",
                  cell: (row) => <CountLink value={row.total} href={here(mailOf(row))} />,
                },
                ...ageColumns(summary, mailOf),
                !bySender && { title: "Last problem", kind: "grow", cell: reasonOf },
                {
                  title: "Actions",
                  kind: "actions",
                  cell: (row) => !isPaused(row) && <QueueButton verb="retry" mail={mailOf(row)} />,
                },
              ]}
            />
          </>
        )}
      </Loaded>
    </Card>
  );
}
