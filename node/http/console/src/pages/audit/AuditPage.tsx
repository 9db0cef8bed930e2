import { Audit, type AuditLine, type AuditListResponse } from "@proto/audit_pb";
import { ScrollText } from "lucide-react";
import { allPages, usePages } from "@/api";
import { ADMINISTRATOR_TABS } from "@/features/tabs";
import { here, isoTime, navigate, to, useParams } from "@/lib";
import {
  type Column,
  Empty,
  ExportButton,
  Incomplete,
  Loaded,
  Page,
  SearchBox,
  Segments,
  Table,
  Tabs,
  Text,
  TextLink,
  Time,
} from "@/ui";
import { changesText, Detail } from "./Detail";

const { auditList } = Audit.method;
const PERIODS = { "1d": "Day", "7d": "Week", "30d": "30 days", "": "All" };

const next = ({ nextBeforeLine }: AuditListResponse) =>
  nextBeforeLine ? { beforeLine: nextBeforeLine } : undefined;

/** A local caller states its own name, whereas the user comes from the kernel. */
function actorOf({ actor, uid, uidName }: AuditLine): string {
  return uid === undefined || actor === `local:${uidName}`
    ? actor
    : `${actor} (as ${uidName || uid})`;
}

const columnsFor = (object: string): Column<AuditLine>[] => [
  { title: "Time", cell: ({ time }) => <Time at={time} full /> },
  {
    title: "Who",
    cell: (line) => <TextLink href={here({ actor: line.actor })}>{actorOf(line)}</TextLink>,
  },
  {
    title: "Command",
    cell: ({ verb }) => (
      <TextLink href={here({ verb })} mono>
        {verb}
      </TextLink>
    ),
  },
  { title: "Detail", kind: "wrap", cell: (line) => <Detail line={line} wanted={object} /> },
  { title: "Reason", kind: "wrap", cell: ({ reason }) => reason && <Text>{reason}</Text> },
];

export default function AuditPage() {
  const { actor, verb, object = "", since = "" } = useParams();
  const days = /^(\d{1,5})d$/.exec(since)?.[1] ?? 0;
  const filter = { actor, verb, object, sinceSeconds: BigInt(days) * 86_400n };
  const log = usePages(
    auditList,
    { ...filter, linesMax: 100 },
    { rows: ({ lines }) => lines, next },
  );

  async function* exported(signal: AbortSignal) {
    for await (const { lines } of allPages(auditList, filter, next, signal)) {
      yield lines.map((one) => [
        one.line,
        isoTime(one.time),
        actorOf(one),
        one.verb,
        one.detail,
        one.reason,
        changesText(one),
      ]);
    }
  }
  return (
    <Page
      title="Audit log"
      description="The last 10,000 changes and readings of mail. Logins are in each node's log."
      actions={
        <ExportButton
          file="audit.csv"
          header={["line", "time", "actor", "command", "detail", "reason", "changes"]}
          pages={exported}
        />
      }
    >
      <Tabs tabs={ADMINISTRATOR_TABS} />
      <div className="row">
        <SearchBox
          label="Who"
          placeholder="Who, such as anna"
          value={actor}
          onSearch={(actor) => navigate(here({ actor }))}
        />
        <SearchBox
          label="Command"
          placeholder="Command, such as queue or user add"
          value={verb}
          onSearch={(verb) => navigate(here({ verb }))}
        />
        <SearchBox
          label="Object"
          placeholder="Object, such as a user or domain"
          value={object}
          onSearch={(object) => navigate(here({ object }))}
        />
        <Segments
          label="Period"
          options={PERIODS}
          value={since}
          onChange={(since) => navigate(here({ since }))}
        />
      </div>
      <Incomplete of={log.pages} />
      <Loaded query={log}>
        {(lines) => (
          <Table
            label="Audit log"
            rows={lines}
            rowKey={({ line }) => String(line)}
            more={log.more}
            columns={columnsFor(object)}
            empty={
              <Empty title="No entry matches" icon={ScrollText}>
                Names and commands must be whole words. <a href={to.audit()}>Show all entries</a>
              </Empty>
            }
          />
        )}
      </Loaded>
    </Page>
  );
}
