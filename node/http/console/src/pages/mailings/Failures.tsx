import { type ListMailingFailuresResponse, type MailingFailure, Mailings } from "@proto/mailing_pb";
import { allPages, usePages } from "@/api";
import { isoTime, label, to } from "@/lib";
import {
  Badge,
  type Column,
  ExportButton,
  Incomplete,
  Loaded,
  Table,
  Text,
  TextLink,
  Time,
} from "@/ui";

const { listMailingFailures } = Mailings.method;
const next = (page: ListMailingFailuresResponse) => (page.next ? { after: page.next } : undefined);

const COLUMNS: Column<MailingFailure>[] = [
  {
    title: "Recipient",
    cell: ({ address, queueId }) => (
      <TextLink href={queueId ? to.message(queueId) : to.search({ to: address })}>
        {address}
      </TextLink>
    ),
  },
  { title: "Outcome", cell: ({ outcome }) => <Badge tone="trouble">{label(outcome)}</Badge> },
  { title: "Reason", optional: true, cell: ({ reason }) => label(reason) },
  {
    title: "Reply",
    kind: "grow",
    cell: ({ reply }) => (
      <Text mono clip>
        {reply}
      </Text>
    ),
  },
  { title: "Time", optional: true, cell: ({ at }) => <Time at={at} /> },
];

export function Failures({ id }: { id: string }) {
  const list = usePages(
    listMailingFailures,
    { id, limit: 100 },
    { rows: ({ failures }) => failures, next },
  );
  return (
    <>
      <Incomplete of={list.pages} />
      <Loaded query={list}>
        {(rows) => (
          <Table
            label="Failures"
            columns={COLUMNS}
            rows={rows}
            rowKey={(row) => row.queueId + row.address}
            more={list.more}
            empty="No recipient has failed"
          />
        )}
      </Loaded>
    </>
  );
}

export function ExportFailures({ id }: { id: string }) {
  async function* pages(signal: AbortSignal) {
    for await (const {
      failures,
      lateGroups: [late],
    } of allPages(listMailingFailures, { id }, next, signal)) {
      if (late)
        throw new Error(`The list may be incomplete. Queue group ${late.group}: ${late.reason}`);
      yield failures.map((row) => [
        row.address,
        row.outcome,
        row.reason,
        row.reply,
        row.queueId,
        isoTime(row.at),
      ]);
    }
  }
  const header = ["address", "outcome", "reason", "reply", "queue_id", "time"];
  return (
    <ExportButton
      label="Export failures"
      file={`failures-${id}.csv`}
      header={header}
      pages={pages}
    />
  );
}
