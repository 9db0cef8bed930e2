import { type ClusterNode, type NodeDrainResponse, NodeState } from "@proto/admin_pb";
import {
  Maintenance,
  type NodeMaintainResponse,
  NodeMaintainRequest_Action as Verb,
} from "@proto/maintenance_pb";
import { useQuery } from "@tanstack/react-query";
import { CircleOff, Play, RotateCw } from "lucide-react";
import { change, read, useNodeName } from "@/api";
import { holdfast, plural } from "@/lib";
import { Action, Button, ErrorText, FormDialog, Loading, Notice, openDialog, REASON } from "@/ui";

const { nodeMaintain } = Maintenance.method;
/** The longest that a node accepts; a drain ends earlier, at the node's drain_deadline. */
const SLOW = { timeoutMs: 300_000 };

interface Props {
  node: ClusterNode;
  /** This node serves the console. */
  serving: boolean;
}

/** The node's own verdict, when the dialog opens. It checks again before it acts. */
function useForecast(nodeId: bigint, action: Verb) {
  return useQuery({
    queryKey: ["node forecast", String(nodeId), action],
    queryFn: ({ signal }) =>
      read(nodeMaintain, { nodeId, action, dryRun: true }, { signal, timeoutMs: 30_000 }),
    staleTime: "static",
    gcTime: 0,
  });
}

function Tolerance({ of }: { of: NodeMaintainResponse }) {
  const { failuresBefore, failuresDuring, warning } = of;
  if (failuresDuring < 0)
    return (
      <Notice tone="trouble" title="Mail stops.">
        The other nodes cannot both accept and deliver it.
      </Notice>
    );
  if (warning)
    return (
      <Notice tone="trouble" title="Do not stop this node.">
        Mail flows while it is drained, but {warning}.
      </Notice>
    );
  const title =
    failuresDuring < failuresBefore
      ? `Fault tolerance falls from ${failuresBefore} to ${failuresDuring}.`
      : `Fault tolerance stays at ${failuresDuring}.`;
  return (
    <Notice tone={failuresDuring > 0 ? "well" : "attention"} title={title}>
      {failuresDuring > 0
        ? `Mail keeps flowing if ${plural(failuresDuring, "more node")} should fail.`
        : "Until the node is back, the failure of another one can stop mail."}
    </Notice>
  );
}

function Forecast({ query: { data, error, refetch } }: { query: ReturnType<typeof useForecast> }) {
  if (data) return <Tolerance of={data} />;
  if (!error) return <Loading />;
  return (
    <Notice
      tone="trouble"
      title="This is not possible now."
      actions={<Button onClick={() => refetch()}>Check again</Button>}
    >
      <ErrorText error={error} />
    </Notice>
  );
}

function NotIdle({ left: { groupsLed, attemptsRunning, sessions } }: { left: NodeDrainResponse }) {
  return (
    <Notice tone="attention" title="The node refuses new mail, but is not idle yet.">
      It leads {plural(groupsLed, "group")}, and has {plural(attemptsRunning, "delivery attempt")}{" "}
      and {plural(sessions, "session")}. Stopping it now can cause duplicate deliveries.
    </Notice>
  );
}

function DrainDialog({ node: { nodeId }, serving }: Props) {
  const name = useNodeName()(nodeId);
  const action = Verb.DRAIN;
  const forecast = useForecast(nodeId, action);
  const needsForce = forecast.data?.needsForce;
  return (
    <FormDialog
      title={`Drain ${name}`}
      submit="Drain"
      danger={needsForce}
      disabled={!forecast.data}
      fields={{
        force: {
          type: "checkbox",
          label: "Drain it although mail stops",
          required: true,
          when: () => needsForce,
        },
        reason: REASON,
      }}
      command={({ force }) => holdfast("node drain", [], { node: nodeId, force })}
      run={async (values) => {
        const { drain } = await change(nodeMaintain, { nodeId, action, ...values }, SLOW);
        return drain && !drain.done ? <NotIdle left={drain} /> : `${name} is drained.`;
      }}
    >
      <div className="stack">
        <p>
          It refuses new mail, hands its groups to the other nodes and finishes its deliveries. It
          still stores mail and votes; stopping it then counts as a failure.
          {serving && " It also continues to serve this console."}
        </p>
        <Forecast query={forecast} />
      </div>
    </FormDialog>
  );
}

function RestartDialog({ node: { nodeId, hostname }, serving }: Props) {
  const name = useNodeName()(nodeId);
  const action = Verb.RESTART;
  const forecast = useForecast(nodeId, action);
  return (
    <FormDialog
      title={`Restart ${name}`}
      submit="Restart"
      disabled={!forecast.data}
      fields={{ reason: REASON }}
      command={() => holdfast("node restart", [], { context: "NAME", address: hostname })}
      run={async (values) => {
        await change(nodeMaintain, { nodeId, action, ...values }, SLOW);
        return `${name} is restarting.`;
      }}
    >
      <div className="stack">
        <p>
          It is drained first, which can take a minute, and returns to service by itself.
          {serving &&
            " It serves this console, which reconnects when the node is back. If you came by a login link, you may need a new one."}
        </p>
        <Forecast query={forecast} />
      </div>
    </FormDialog>
  );
}

export function NodeActions(props: Props) {
  const { nodeId, state } = props.node;
  const name = useNodeName()(nodeId);
  return (
    <div className="row">
      {state === NodeState.DRAINING ? (
        <Action
          label="Undrain"
          title={`Undrain ${name}`}
          kind="primary"
          icon={Play}
          method={nodeMaintain}
          fields={{ reason: REASON }}
          command={() => holdfast("node undrain", [], { node: nodeId })}
          run={async (values) => {
            await change(nodeMaintain, { nodeId, action: Verb.UNDRAIN, ...values });
            return `${name} is back in service.`;
          }}
        >
          It accepts mail again, and takes back its share of the groups.
        </Action>
      ) : (
        <Button
          icon={CircleOff}
          method={nodeMaintain}
          onClick={() => openDialog(<DrainDialog {...props} />)}
        >
          Drain
        </Button>
      )}
      <Button
        icon={RotateCw}
        method={nodeMaintain}
        onClick={() => openDialog(<RestartDialog {...props} />)}
      >
        Restart
      </Button>
    </div>
  );
}
