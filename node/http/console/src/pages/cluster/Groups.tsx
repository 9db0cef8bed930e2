import {
  Admin,
  type ClusterGroup,
  type ClusterNode,
  type ClusterStatusResponse,
  NodeState,
} from "@proto/admin_pb";
import { change, useNodeName } from "@/api";
import { count, holdfast } from "@/lib";
import { Action, Badge, type Column, None, Status, Table } from "@/ui";

const nameOf = ({ group }: ClusterGroup) => (group === 0 ? "Control" : `Queue ${group}`);

function Replica({ group, node }: { group: ClusterGroup; node: ClusterNode }) {
  const member = group.members.find(({ nodeId }) => nodeId === node.nodeId);
  const silent = node.state === NodeState.SILENT;
  if (group.leaderNodeId === node.nodeId && !silent) return <Badge tone="info">Leader</Badge>;
  if (member ? !member.active : silent) return <Badge tone="trouble">Unreachable</Badge>;
  if (!member) return <None />;
  if (member.storeDamaged) return <Badge tone="trouble">Damaged</Badge>;
  const lag = member.entriesBehind ? `, ${count(member.entriesBehind)} behind` : "";
  if (member.stalled) return <Badge tone="attention">Stalled{lag}</Badge>;
  return (
    <span className="soft">
      {member.learner ? "Learner" : "Follower"}
      {lag}
    </span>
  );
}

function MoveLeader({ group, nodes }: { group: ClusterGroup; nodes: ClusterNode[] }) {
  const nodeName = useNodeName();
  const candidates = nodes.filter(
    ({ nodeId, storeOnly }) =>
      !storeOnly &&
      nodeId !== group.leaderNodeId &&
      group.members.some((one) => one.nodeId === nodeId && one.active && !one.learner),
  );
  const options = Object.fromEntries(candidates.map(({ nodeId }) => [nodeId, nodeName(nodeId)]));
  return (
    <Action
      label="Transfer"
      title={`Transfer the leadership of group ${group.group}`}
      method={Admin.method.clusterTransfer}
      disabled={candidates.length === 0}
      fields={{ node: { label: "New leader", options } }}
      command={({ node }) => holdfast("cluster transfer", [], { group: group.group, node })}
      run={async ({ node }) => {
        const { leaderNodeId } = await change(Admin.method.clusterTransfer, {
          group: group.group,
          toNodeId: BigInt(node),
        });
        return `${nodeName(leaderNodeId)} leads group ${group.group}.`;
      }}
    >
      The cluster balances its leaders, so the group may move back later.
    </Action>
  );
}

export function Groups({ cluster: { groups, nodes } }: { cluster: ClusterStatusResponse }) {
  const nodeName = useNodeName();
  const replicas = nodes.map(
    (node): Column<ClusterGroup> => ({
      title: nodeName(node.nodeId),
      kind: "number",
      cell: (group) => (
        <span className="cluster-replica">
          <Replica group={group} node={node} />
        </span>
      ),
    }),
  );
  return (
    <Table
      label="Groups"
      rows={groups}
      rowKey={nameOf}
      columns={[
        {
          title: "Group",
          kind: "wrap",
          cell: (group) =>
            group.leaderNodeId ? (
              nameOf(group)
            ) : (
              <Status tone="trouble">{nameOf(group)}: no leader</Status>
            ),
        },
        ...replicas,
        {
          title: "Messages",
          kind: "number",
          optional: true,
          cell: (group) => (group.group ? group.messages : <None />),
        },
        { title: "Term", kind: "number", optional: true, cell: (group) => group.term },
        {
          title: "Commit index",
          kind: "number",
          optional: true,
          cell: (group) => group.commitIndex,
        },
        {
          title: "Actions",
          kind: "actions",
          cell: (group) => <MoveLeader group={group} nodes={nodes} />,
        },
      ]}
    />
  );
}
