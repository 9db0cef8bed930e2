// Only `holdfast apply` changes ports, because it restarts the nodes and can undo a failed change.

import type { DescField } from "@bufbuild/protobuf";
import { Admin, type ClusterNode } from "@proto/admin_pb";
import { ClusterFileSchema, ServicesSchema } from "@proto/cluster_file_pb";
import { type MemberReport, Members } from "@proto/members_pb";
import { useMayCall, useNodeName, useRead } from "@/api";
import { rewrite } from "@/features/policy/rewrite";
import { readSettings } from "@/features/policy/syntax";
import { messagesOf, type Settings, textOf, textsOf } from "@/features/policy/values";
import { Card, type Column, Copyable, Loaded, Notice, Table, Text } from "@/ui";
import { labelOf } from "./describe";
import { Summary } from "./Summary";

const COMMANDS =
  "holdfast export > cluster.textproto\n$EDITOR cluster.textproto\nholdfast apply cluster.textproto";

interface Port {
  field: DescField;
  address: string;
  settings: Settings;
}

const DEFAULTS: Settings = {
  listeners: [{ address: ["127.0.0.1:2525"] }],
  http_address: ["127.0.0.1:7080"],
};

function portsOf(services: Settings): Port[] {
  const unset = { roles: ["MX", "SUBMISSION"], tls: [services.tls ? "STARTTLS" : "NONE"] };
  const listeners = messagesOf(services, "listeners").map((one) => ({ ...unset, ...one }));
  const inEffect = { ...services, listeners };
  return ServicesSchema.fields.flatMap((field) =>
    [
      ...messagesOf(inEffect, field.name),
      ...textsOf(inEffect, field.name).map((one) => ({ address: [one] })),
    ]
      .map((one) => ({ field, address: textOf(one, "address"), settings: { ...one, address: [] } }))
      .filter(({ address }) => address && address !== "off"),
  );
}

const COLUMNS: Column<Port>[] = [
  { title: "Service", cell: ({ field }) => labelOf(field) },
  { title: "Address", cell: ({ address }) => <Text mono>{address}</Text> },
  {
    title: "Settings",
    kind: "wrap",
    cell: ({ field, settings }) => <Summary type={field.message} settings={settings} />,
  },
];

/** Nodes with the same ports. */
interface Group {
  nodes: ClusterNode[];
  ports: Port[];
  /** Their block of the cluster file. Empty if only their status heartbeats are known. */
  block: string;
}

function groupOf(node: ClusterNode, report: MemberReport | undefined): Group {
  if (!report) {
    const addresses = node.listeners.map(
      ({ ip, port }) => `${ip.includes(":") ? `[${ip}]` : ip}:${port}`,
    );
    const field = ServicesSchema.field.listeners;
    const ports = [...new Set(addresses)].map((address) => ({ field, address, settings: {} }));
    return { nodes: [node], ports, block: "" };
  }
  const services = { ...readSettings(report.running), hostname: [] };
  const block = rewrite(ClusterFileSchema, "", { services: [services] }).trim();
  return { nodes: [node], ports: portsOf({ ...DEFAULTS, ...services }), block };
}

function NodeCards({ nodes, reports }: { nodes: ClusterNode[]; reports: MemberReport[] }) {
  const nameOf = useNodeName();
  const current = reports.filter((one) => nodes.some(({ nodeId }) => nodeId === one.nodeId));
  const groups: Group[] = [];
  for (const node of nodes) {
    const own = groupOf(
      node,
      current.find(({ nodeId }) => nodeId === node.nodeId),
    );
    const equal = groups.find(({ block }) => block && block === own.block);
    if (equal) equal.nodes.push(node);
    else groups.push(own);
  }
  return (
    <>
      {current
        .filter(({ error, waiting }) => error || waiting)
        .map(({ nodeId, error, waiting }) => (
          <Notice
            key={nodeId}
            tone="attention"
            title={`A change of ${nameOf(nodeId)} ${waiting ? "waits" : "was refused"}:`}
          >
            <Text>{waiting || error}</Text>
          </Notice>
        ))}
      {current
        .filter(({ next }) => next !== undefined)
        .map(({ nodeId }) => (
          <Notice key={nodeId}>
            Other settings are stored for the next start of {nameOf(nodeId)}.
          </Notice>
        ))}
      {groups.map(({ nodes: members, ports, block }) => {
        const names = members.map(({ nodeId }) => nameOf(nodeId)).join(", ");
        return (
          <Card
            key={names}
            title={<Text>{`Ports of ${names}`}</Text>}
            note={!block && "Only its SMTP ports are known."}
          >
            <Table
              label={`Ports of ${names}`}
              columns={COLUMNS}
              rows={ports}
              rowKey={({ field, address }) => `${field.name} ${address}`}
              empty="It has reported no port"
            />
            {block && (
              <details className="settings-lines">
                <summary>
                  Lines for the cluster file{groups.length > 1 && ", in the node's members block"}
                </summary>
                <Copyable label="Copy the lines">{block}</Copyable>
              </details>
            )}
          </Card>
        );
      })}
    </>
  );
}

function Instructions() {
  if (!useMayCall(Members.method.memberSet)) return null;
  return (
    <Card title="Open, move or close a port" note="On the command line of any node">
      <p>
        Edit the <code>services</code> block of the cluster file. The nodes check the change, and
        then restart one at a time. A node without a supervisor makes it at its next start.
      </p>
      <Copyable label="Copy the commands">{COMMANDS}</Copyable>
    </Card>
  );
}

export function Ports() {
  const list = useRead(Members.method.memberList, {});
  return (
    <Loaded query={useRead(Admin.method.clusterStatus, {})}>
      {({ nodes }) => (
        <>
          <Loaded query={list}>
            {({ reports }) => <NodeCards nodes={nodes} reports={reports} />}
          </Loaded>
          <Instructions />
        </>
      )}
    </Loaded>
  );
}
