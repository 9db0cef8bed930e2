import { Admin, type DestinationUse, PlaceKind } from "@proto/admin_pb";
import { useRead } from "@/api";
import { count, duration, to } from "@/lib";
import {
  Card,
  type Column,
  DestinationLink,
  Empty,
  Loaded,
  NodeLink,
  None,
  Table,
  TextLink,
  Time,
} from "@/ui";

function place({ kind, destination }: DestinationUse) {
  // The row of a pause may name a pattern or a sender.
  if (/^\.|[ *]/.test(destination)) return destination;
  if (kind === PlaceKind.DESTINATION) return <DestinationLink name={destination} />;
  return <TextLink href={to.queue({ "next-hop": destination })}>{destination}</TextLink>;
}

const COLUMNS: Column<DestinationUse>[] = [
  { title: "Name", cell: place },
  { title: "Kind", cell: ({ kind }) => (kind === PlaceKind.NEXT_HOP ? "Next hop" : "Destination") },
  { title: "Running", kind: "number", cell: (use) => use.running },
  { title: "Wanted", kind: "number", cell: (use) => use.wanted },
  { title: "Node's share", kind: "number", optional: true, cell: (use) => use.share },
  {
    title: "Limit",
    kind: "number",
    cell: (use) => (use.limitPerAddress ? `${use.limit} per address` : use.limit || <None />),
  },
  {
    title: "Rate limit",
    kind: "number",
    optional: true,
    cell: (use) =>
      use.rateLimit ? `${count(use.rateLimit)} in ${duration(use.ratePeriodSeconds)}` : <None />,
  },
  { title: "Waits for", kind: "grow", cell: (use) => use.waitsFor || use.lastDeferral },
  { title: "Until", optional: true, cell: (use) => <Time at={use.waitsUntil} /> },
];

export function Connections() {
  const query = useRead(Admin.method.destinationList, { rowsMax: 200 });
  return (
    <Loaded query={query}>
      {({ nodeId, destinations }) => (
        <Card
          title={
            <>
              Attempts of <NodeLink id={nodeId} />
            </>
          }
          note="each node has its own share of the cluster's limits"
        >
          <Table
            label="Connections"
            rows={destinations}
            columns={COLUMNS}
            rowKey={(use) => `${use.kind} ${use.destination}`}
            empty={
              <Empty title="This node is not delivering anything">
                Connections appear here while mail is sent.
              </Empty>
            }
          />
        </Card>
      )}
    </Loaded>
  );
}
