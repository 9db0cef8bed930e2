import {
  type PoolAddressState,
  type PoolReceiverState,
  type PoolState,
  Pools,
} from "@proto/pools_pb";
import { useRead } from "@/api";
import { ResumeButton } from "@/features/destinations/pauses";
import { DESTINATION_TABS } from "@/features/tabs";
import { count, here, href, to, useParams } from "@/lib";
import {
  Badge,
  Card,
  type Column,
  Empty,
  Facts,
  Loaded,
  NodeLink,
  Page,
  Panel,
  Table,
  Tabs,
  Text,
  TextLink,
} from "@/ui";

/** The worst state at any of these receivers. */
function StateBadge({ at }: { at: PoolReceiverState[] }) {
  const rate = Math.min(...at.map((one) => one.ratePercent));
  if (at.some((one) => one.pausedUntil)) return <Badge tone="trouble">Paused</Badge>;
  if (rate < 100) return <Badge tone="attention">Throttled to {rate}%</Badge>;
  if (at.some((one) => one.allowanceToday)) return <Badge tone="info">Warming up</Badge>;
  return <Badge tone="well">OK</Badge>;
}

function problemOf({ problem, receivers }: PoolAddressState): string {
  const worst = receivers.find((one) => one.reason);
  return problem || (worst ? `${worst.receiver}: ${worst.reason}` : "");
}

const COLUMNS: Column<PoolAddressState>[] = [
  {
    title: "Address",
    cell: ({ ip }) => (
      <TextLink href={here({ ip })} mono>
        {ip}
      </TextLink>
    ),
  },
  {
    title: "State",
    cell: (row) =>
      row.problem ? <Badge tone="trouble">Not used</Badge> : <StateBadge at={row.receivers} />,
  },
  { title: "EHLO name", cell: (row) => row.ehloName },
  {
    title: "Nodes",
    optional: true,
    cell: (row) =>
      row.nodeIds.map((id, index) => (
        <span key={id}>
          {index > 0 && ", "}
          <NodeLink id={id} />
        </span>
      )),
  },
  { title: "Sent", kind: "number", cell: (row) => row.sentToday },
  { title: "Deferred", kind: "number", cell: (row) => row.deferredToday },
  { title: "Problem", kind: "wrap", optional: true, cell: problemOf },
];

function AddressPanel({ ip, ehloName, problem, receivers }: PoolAddressState) {
  return (
    <Panel title={ip} close={here({ ip: undefined })}>
      <Facts items={{ "EHLO name": ehloName, Problem: problem }} />
      <Card title="Receivers">
        <Table
          label="Receivers"
          rows={receivers}
          rowKey={(row) => row.receiver}
          empty="This address has sent nothing today"
          columns={[
            {
              title: "Receiver",
              kind: "wrap",
              cell: ({ receiver, reason }) => (
                <>
                  <TextLink href={to.queue({ "next-hop": receiver })}>{receiver}</TextLink>
                  {reason && (
                    <p className="soft">
                      <Text>{reason}</Text>
                    </p>
                  )}
                </>
              ),
            },
            { title: "State", cell: (row) => <StateBadge at={[row]} /> },
            {
              title: "Sent",
              kind: "number",
              cell: (row) =>
                count(row.sentToday) +
                (row.allowanceToday ? ` of ${count(row.allowanceToday)}` : ""),
            },
            {
              title: "Actions",
              kind: "actions",
              cell: ({ receiver, pausedUntil }) =>
                pausedUntil && <ResumeButton scope={{ "next-hop": receiver, source: ip }} />,
            },
          ]}
        />
      </Card>
    </Panel>
  );
}

function describe({ streams, fallbackPool }: PoolState): string {
  const parts = [
    streams.length > 0 && `streams: ${streams.join(", ")}`,
    fallbackPool && `falls back to ${fallbackPool}`,
  ];
  return parts.filter(Boolean).join("; ");
}

export default function PoolsPage() {
  const { ip } = useParams();
  const query = useRead(Pools.method.poolList, { receiversMax: 100 });
  const pools = query.data?.pools.filter((pool) => pool.addresses.length > 0) ?? [];
  const shown = pools.flatMap((pool) => pool.addresses).find((address) => address.ip === ip);
  return (
    <Page
      title="IP pools"
      description="The addresses that mail is sent from. Counts are those of today (UTC), in the whole cluster."
      panel={shown && <AddressPanel {...shown} />}
    >
      <Tabs tabs={DESTINATION_TABS} />
      <Loaded query={query}>
        {() =>
          pools.length === 0 ? (
            <Card>
              <Empty title="No IP pools">
                To send streams from separate addresses, add a pool in the{" "}
                <a href={href("settings", { field: "pools" })}>settings</a>.
              </Empty>
            </Card>
          ) : (
            pools.map((pool) => (
              <Card
                key={pool.name}
                title={pool.name || "The nodes' own addresses"}
                note={describe(pool)}
              >
                <Table
                  label={`Addresses of ${pool.name || "the nodes"}`}
                  rows={pool.addresses}
                  columns={COLUMNS}
                  rowKey={(row) => row.ip}
                  rowHref={(row) => here({ ip: row.ip })}
                  selected={ip}
                />
              </Card>
            ))
          )
        }
      </Loaded>
    </Page>
  );
}
