import type { NodeLook } from "@proto/overview_pb";
import { bytes, to } from "@/lib";
import { Badge, Meter, NodeLink, None, Status, Table, Text, toneOf } from "@/ui";
import "./overview.css";

function Load({ node: { loadPermille, loadPart } }: { node: NodeLook }) {
  const text = `${Math.round(loadPermille / 10)}%`;
  return (
    <span className="node-load">
      <Meter
        label={`Load: ${text} ${loadPart}`}
        total={1000}
        parts={{ [loadPermille > 1000 ? "attention" : "info"]: loadPermille }}
      />
      <span>{text}</span>
    </span>
  );
}

const rate = (value?: number) => (value === undefined ? <None /> : Math.round(value));

export function NodeTable({ nodes, selected }: { nodes: NodeLook[]; selected?: string }) {
  return (
    <Table
      label="Nodes"
      rows={nodes}
      rowKey={({ nodeId }) => String(nodeId)}
      rowHref={({ nodeId }) => to.node(nodeId)}
      selected={selected}
      columns={[
        {
          title: "Node",
          cell: ({ nodeId }) => <NodeLink id={nodeId} />,
        },
        {
          title: "ID",
          optional: true,
          cell: ({ nodeId, answers }) => (
            <>
              {nodeId} {answers && <Badge>This node</Badge>}
            </>
          ),
        },
        {
          title: "State",
          kind: "grow",
          cell: ({ mood, state }) => (
            <Status tone={toneOf(mood)}>
              <Text clip>{state}</Text>
            </Status>
          ),
        },
        { title: "Groups led", kind: "number", optional: true, cell: (node) => node.groupsLed },
        { title: "In/min", kind: "number", cell: (node) => rate(node.accepted) },
        { title: "Out/min", kind: "number", cell: (node) => rate(node.delivered) },
        {
          title: "Load",
          cell: (node) => (node.version ? <Load node={node} /> : <None />),
        },
        {
          title: "Disk free",
          kind: "number",
          optional: true,
          cell: (node) => (node.version ? bytes(node.diskFreeBytes) : <None />),
        },
        { title: "Version", optional: true, cell: (node) => node.version },
      ]}
    />
  );
}
