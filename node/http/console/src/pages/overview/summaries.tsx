import type { Mailing } from "@proto/mailing_pb";
import type { DestinationLook, HostedSummary, OverviewResponse } from "@proto/overview_pb";
import { DomainBadge, lastHour } from "@/features/destinations/Domains";
import { countsOf, nameOf, ProgressBar, StateBadge } from "@/features/mailings/progress";
import { shownState } from "@/features/overview/primaries";
import { count, href, label, plural, to } from "@/lib";
import {
  Age,
  Badge,
  Card,
  type Column,
  CountLink,
  DestinationLink,
  Empty,
  MailingLink,
  Table,
  TextLink,
  toneOf,
} from "@/ui";

const DESTINATIONS_SHOWN = 8;
const PRIMARIES_SHOWN = 6;

const outcomeColumn = (status: "delivered" | "deferred" | "bounced"): Column<DestinationLook> => ({
  title: label(status),
  kind: "number",
  optional: status === "deferred",
  cell: (row) => <CountLink value={row[status]} href={lastHour(row.destination, status)} />,
});

export function Destinations({
  overview: { destinations, destinationsTotal },
}: {
  overview: OverviewResponse;
}) {
  return (
    <Card
      title="Destinations"
      note={`Last hour, problems first${destinationsTotal > destinations.length ? `; ${destinations.length} of ${count(destinationsTotal)}` : ""}`}
      actions={<a href={href("destinations")}>All destinations</a>}
    >
      <Table
        label="Destinations"
        rows={destinations}
        pageRows={DESTINATIONS_SHOWN}
        rowKey={(row) => row.destination}
        empty={
          <Empty title="No mail in the last hour">
            To send some, add <a href={href("senders")}>a user</a> or{" "}
            <a href={href("hosted")}>a hosted domain</a>.
          </Empty>
        }
        columns={[
          { title: "Destination", cell: (row) => <DestinationLink name={row.destination} /> },
          { title: "State", cell: (row) => <DomainBadge {...row} /> },
          {
            title: "Queued",
            kind: "number",
            cell: ({ waiting, destination }) => (
              <CountLink value={waiting} href={to.queue({ destination })} />
            ),
          },
          {
            title: "Oldest",
            kind: "number",
            optional: true,
            cell: (row) => <Age at={row.oldest} bare />,
          },
          ...(["delivered", "deferred", "bounced"] as const).map(outcomeColumn),
          {
            title: "Last problem",
            kind: "grow",
            optional: true,
            cell: (row) => row.pauseReason || row.lastAnswer,
          },
        ]}
      />
    </Card>
  );
}

export function Primaries({ hosted }: { hosted: HostedSummary }) {
  return (
    <Card
      title="Primaries"
      note={`${count(hosted.primariesDown)} of ${count(hosted.primariesTotal)} down`}
      actions={<a href={href("hosted")}>{plural(hosted.domains, "hosted domain")}</a>}
    >
      <Table
        label="Primaries"
        rows={hosted.primaries}
        pageRows={PRIMARIES_SHOWN}
        rowKey={(row) => row.primary}
        columns={[
          {
            title: "Primary",
            kind: "grow",
            cell: ({ primary }) => (
              <TextLink href={href("hosted", { primary })}>{primary}</TextLink>
            ),
          },
          {
            title: "State",
            cell: (row) => (
              <Badge tone={toneOf(row.mood)}>
                {label(shownState(row.state, row.waitingMessages))}
              </Badge>
            ),
          },
          {
            title: "Queued",
            kind: "number",
            cell: ({ waitingMessages, primary }) => (
              <CountLink value={waitingMessages} href={href("hosted", { primary })} />
            ),
          },
          { title: "First expiry", kind: "number", cell: (row) => <Age at={row.firstExpiry} /> },
        ]}
      />
    </Card>
  );
}

export function Mailings({ mailings }: { mailings: Mailing[] }) {
  return (
    <Card title="Mailings" actions={<a href={href("mailings")}>All mailings</a>}>
      <Table
        label="Mailings"
        rows={mailings}
        rowKey={(row) => row.id}
        columns={[
          {
            title: "Mailing",
            kind: "grow",
            cell: (row) => <MailingLink id={row.id} name={nameOf(row)} />,
          },
          { title: "State", cell: (row) => <StateBadge state={row.state} /> },
          { title: "Progress", cell: (row) => <ProgressBar of={countsOf(row)} /> },
          {
            title: "Delivered",
            kind: "number",
            cell: (row) => `${count(countsOf(row).delivered)} of ${count(countsOf(row).accepted)}`,
          },
        ]}
      />
    </Card>
  );
}
