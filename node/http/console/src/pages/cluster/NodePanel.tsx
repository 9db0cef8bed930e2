import { type ClusterNode, NodeState } from "@proto/admin_pb";
import { ConcernTarget_Kind as Kind } from "@proto/overview_pb";
import { useOverview } from "@/api";
import { bytes, count, duration, href, plural, to } from "@/lib";
import { Age, Copyable, Empty, Facts, Notice, Panel, Status, Text, TextLink, toneOf } from "@/ui";

/** From its last status heartbeat. */
function reportedFacts(node: ClusterNode) {
  return {
    Version: `${node.version}${node.programReplaced ? "; a new program awaits a restart" : ""}`,
    Started: <Age at={node.started} />,
    Leads: `${plural(node.groupsLed, "queue group")}${node.leadsControl ? " and the control group" : ""}`,
    "Since its start": `${plural(node.messagesAccepted, "message")} accepted, ${plural(node.recipientsDelivered, "recipient")} delivered`,
    Load: `${Math.round(node.loadPermille / 10)}%${node.loadReason && ` (${node.loadReason})`}`,
    Disk: `${bytes(node.diskFreeBytes)} free; mail is refused below ${bytes(node.diskReserveBytes)}`,
    "Clock offset": `${count(node.clockAheadMs)} ms`,
    Policy: <a href={to.policyVersion(node.policyVersion)}>Version {node.policyVersion}</a>,
    "Feature levels": `${node.featureLevelMin} to ${node.featureLevel}`,
    "Last overload": node.handedOver && (
      <>
        <Age at={node.handedOver} />: <Text>{node.handedOverReason}</Text>
      </>
    ),
  };
}

function Details({ node }: { node: ClusterNode }) {
  const { data } = useOverview();
  const look = data?.nodes.find(({ nodeId }) => nodeId === node.nodeId);
  const concerns = data?.concerns.filter(
    ({ target }) => target?.kind === Kind.NODE && target.name === String(node.nodeId),
  );
  const url = look?.consoleUrl ?? "";
  return (
    <>
      {concerns?.map(({ mood, text, advice, command }) => (
        <Notice key={text.replace(/\d+/g, "")} tone={toneOf(mood)}>
          <div className="stack tight">
            <strong>
              <Text>{text}</Text>
            </strong>
            {advice && <Text>{advice}</Text>}
            {command && <Copyable>{command}</Copyable>}
          </div>
        </Notice>
      ))}
      <Facts
        items={{
          State: look && (
            <Status tone={toneOf(look.mood)}>
              <Text>{look.state}</Text>
            </Status>
          ),
          "Host name": node.hostname,
          "Cluster address": node.address,
          Console: /^https?:\/\//.test(url) && <TextLink href={url}>{url}</TextLink>,
          "Last heartbeat": node.heardMsAgo ? `${duration(node.heardMsAgo / 1000n)} ago` : "",
          ...(node.version && reportedFacts(node)),
        }}
      />
      {node.state !== NodeState.SILENT && (
        <div className="stack tight">
          <p className="soft">To restart it without interrupting mail, run on that node:</p>
          <Copyable>holdfast node restart</Copyable>
        </div>
      )}
    </>
  );
}

export function NodePanel({ id, nodes }: { id: string; nodes: ClusterNode[] }) {
  const node = nodes.find(({ nodeId }) => String(nodeId) === id);
  return (
    <Panel title={<Text>{`Node ${id}`}</Text>} close={href("cluster")}>
      {node ? <Details node={node} /> : <Empty title="The cluster has no such node" />}
    </Panel>
  );
}
