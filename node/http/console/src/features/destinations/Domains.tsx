import { type DestinationLook, Mood, Overview } from "@proto/overview_pb";
import { useRead } from "@/api";
import { count, navigate, percent, to } from "@/lib";
import {
  Age,
  Badge,
  Card,
  type Column,
  CountLink,
  DestinationLink,
  Empty,
  Loaded,
  Meter,
  SearchBox,
  Table,
  toneOf,
} from "@/ui";

export const useDestinations = () => useRead(Overview.method.look, { destinationsMax: 200 });

export const lastHour = (destination: string, status: string) =>
  to.search({ to: `@${destination}`, status, since: "1h" });

export function DomainBadge({ pausedUntil, mood, waiting, bounced }: DestinationLook) {
  if (pausedUntil) return <Badge tone="attention">Paused</Badge>;
  if (mood !== Mood.WELL)
    return <Badge tone={toneOf(mood)}>{bounced > waiting ? "Bouncing" : "Delayed"}</Badge>;
  return waiting ? <Badge tone="info">Queued</Badge> : <Badge tone="well">OK</Badge>;
}

function Outcomes({ delivered, deferred, bounced }: DestinationLook) {
  const total = Number(delivered + deferred + bounced);
  const parts = { well: Number(delivered), attention: Number(deferred), trouble: Number(bounced) };
  return (
    total > 0 && (
      <Meter
        label={`${percent(delivered, total)} of attempts delivered`}
        total={total}
        parts={parts}
      />
    )
  );
}

const outcome = (
  title: string,
  status: "delivered" | "deferred" | "bounced",
): Column<DestinationLook> => ({
  title,
  kind: "number",
  optional: status === "deferred",
  sort: (row) => row[status],
  cell: (row) => <CountLink value={row[status]} href={lastHour(row.destination, status)} />,
});

const COLUMNS: Column<DestinationLook>[] = [
  {
    title: "Destination",
    sort: (row) => row.destination,
    cell: (row) => <DestinationLink name={row.destination} />,
  },
  { title: "State", cell: (row) => <DomainBadge {...row} /> },
  {
    title: "Queued",
    kind: "number",
    sort: (row) => row.waiting,
    cell: ({ waiting, destination }) => (
      <CountLink value={waiting} href={to.queue({ destination })} />
    ),
  },
  { title: "Oldest", kind: "number", optional: true, cell: (row) => <Age at={row.oldest} bare /> },
  outcome("Delivered", "delivered"),
  outcome("Deferred", "deferred"),
  outcome("Bounced", "bounced"),
  { title: "Attempts", optional: true, cell: (row) => <Outcomes {...row} /> },
  {
    title: "Last problem",
    kind: "grow",
    optional: true,
    cell: (row) => row.pauseReason || row.lastAnswer,
  },
];

export function Domains({ selected }: { selected?: string }) {
  const query = useDestinations();
  const { destinations = [], destinationsTotal = 0 } = query.data ?? {};
  const part =
    destinationsTotal > destinations.length
      ? `; ${destinations.length} of ${count(destinationsTotal)}`
      : "";
  return (
    <Card
      title="Last hour"
      note={`problems first${part}`}
      actions={
        <SearchBox
          label="Look up a domain"
          onSearch={(text) => navigate(to.destination(text.replace(/.*@/, "").toLowerCase()))}
        />
      }
    >
      <Loaded query={query}>
        {() => (
          <Table
            label="Destinations"
            rows={destinations}
            columns={COLUMNS}
            rowKey={(row) => row.destination}
            rowHref={(row) => to.destination(row.destination)}
            selected={selected}
            empty={
              <Empty title="No mail in the last hour">
                Look up a domain to see and test its route.
              </Empty>
            }
          />
        )}
      </Loaded>
    </Card>
  );
}
