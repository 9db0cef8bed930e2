import { type ClusterNode, type ClusterStatusResponse, NodeState } from "@proto/admin_pb";
import { ConcernTarget_Kind as Kind } from "@proto/overview_pb";
import { useNodeName, useOverview } from "@/api";
import { RemedyButton } from "@/features/actions/RemedyButton";
import { bytes, count, duration, href, plural, to } from "@/lib";
import {
  Age,
  Copyable,
  Empty,
  Facts,
  Notice,
  Panel,
  Prose,
  Status,
  Text,
  TextLink,
  toneOf,
} from "@/ui";
import { asSentence } from "@/ui/prose";
import { NodeActions } from "./NodeActions";

/** Remedies that this panel has anyway. */
const OWN_VERBS = ["node undrain", "node restart", "cluster status", "status"];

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
      {concerns?.map(({ mood, text, advice, remedy }) => (
        <Notice key={text.replace(/\d+/g, "")} tone={toneOf(mood)}>
          <div className="stack tight">
            <strong>
              <Prose>{asSentence(text)}</Prose>
            </strong>
            {advice && (
              <p>
                <Prose>{advice}</Prose>
              </p>
            )}
            {remedy && !OWN_VERBS.includes(remedy.verb) && <RemedyButton remedy={remedy} />}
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
          "Node ID": node.nodeId,
          "Cluster address": node.address,
          Console: /^https?:\/\//.test(url) && <TextLink href={url}>{url}</TextLink>,
          "Last heartbeat": node.heardMsAgo ? `${duration(node.heardMsAgo / 1000n)} ago` : "",
          ...(node.version && reportedFacts(node)),
        }}
      />
    </>
  );
}

export function NodePanel({ id, cluster }: { id: string; cluster: ClusterStatusResponse }) {
  const { nodes } = cluster;
  const nameOf = useNodeName();
  const node = nodes.find(({ nodeId }) => String(nodeId) === id);
  return (
    <Panel title={<Text>{nameOf(id)}</Text>} close={href("cluster")}>
      {node && nodes.length > 1 && node.state !== NodeState.SILENT && (
        <NodeActions node={node} serving={node.nodeId === cluster.nodeId} />
      )}
      {node ? <Details node={node} /> : <Empty title="The cluster has no such node" />}
      {nodes.length === 1 && (
        <div className="stack tight">
          <p className="soft">
            Clients must wait while the only node restarts. To restart it, run on its machine:
          </p>
          <Copyable>holdfast node restart</Copyable>
        </div>
      )}
    </Panel>
  );
}
