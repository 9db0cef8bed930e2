import { create } from "@bufbuild/protobuf";
import { Admin } from "@proto/admin_pb";
import { ServicesSchema } from "@proto/cluster_file_pb";
import { ListenerSchema } from "@proto/config_pb";
import { type MemberListResponse, MemberSettingsSchema, Members } from "@proto/members_pb";
import { Pencil } from "lucide-react";
import { useEffect, useRef, useState } from "react";
import { read, refresh, useMayCall, useRead } from "@/api";
import { Diff } from "@/features/policy/Changes";
import { messagesOf, type Settings, textOf } from "@/features/policy/values";
import { href, plural } from "@/lib";
import {
  Button,
  Card,
  closeDialog,
  Facts,
  FormDialog,
  Loaded,
  Notice,
  openDialog,
  REASON,
  Text,
} from "@/ui";
import { labelOf, summary, valuesText } from "./describe";
import { type Member, type PortPlan, planPorts, reportOf, servicesIn } from "./portPlan";
import { checkPorts, requestCheck, rollOut } from "./portRollout";
import type { Problem } from "./SchemaFields";
import { SettingsDialog } from "./SettingsDialog";
import { usePolicy } from "./usePolicy";

const { memberList, memberSet } = Members.method;
const MEMBER_SETTINGS_LEVEL = 5;
const NEEDS_POSTMASTER = (
  <>
    A listener for other machines requires a{" "}
    <a href={href("settings", { field: "postmaster_address" })}>postmaster address</a>.
  </>
);

/** A node's own check names no field, and does not look at the policy. */
function addressProblems(services: Settings, hasPostmaster: boolean): Problem[] {
  return ["listeners", "api", "console"].flatMap((name) =>
    messagesOf(services, name).flatMap((service, index): Problem[] => {
      const address = textOf(service, "address");
      const path = [
        { name, index },
        { name: "address", index: 0 },
      ];
      if (!/^([\d.]+|\[.+\]):\d+$/.test(address)) {
        return [{ path, text: "Enter an IP address and a port, such as 0.0.0.0:587 or [::]:587." }];
      }
      if (name !== "listeners" || hasPostmaster || /^(127\.|\[::1\])/.test(address)) return [];
      return [{ path, text: NEEDS_POSTMASTER }];
    }),
  );
}

function RolloutDialog({ plan, back }: { plan: PortPlan; back: () => void }) {
  const isDone = useRef(false);
  return (
    <FormDialog
      wide
      title="Apply the ports"
      submit="Apply and restart"
      method={memberSet}
      disabled={!plan.diff}
      fields={{ reason: REASON }}
      onClose={() => (isDone.current ? closeDialog() : back())}
      run={async ({ reason }, task) => {
        await rollOut(plan, reason, task);
        isDone.current = true;
        return `Changed the ports of ${plural(plan.steps.length, "node")}.`;
      }}
    >
      <p>
        The nodes restart one at a time; keep this page open. With fewer than three nodes, mail
        pauses meanwhile. A node that cannot start returns to its present ports.
      </p>
      <Diff diff={plan.diff} />
      {plan.steps.some(({ adopts }) => adopts) && (
        <Notice>These values replace those in the node file, until that file is edited.</Notice>
      )}
      {plan.changesConsole && (
        <Notice tone="attention">
          This page may lose its connection during the last restart. Open the console's new address
          then.
        </Notice>
      )}
    </FormDialog>
  );
}

interface PortsProps {
  members: Member[];
  base: Settings;
  isAll: boolean;
}

function PortsDialog({ members, base, isAll }: PortsProps) {
  const [plan, setPlan] = useState<PortPlan>();
  const policy = usePolicy();
  async function check(edited: Settings) {
    const problems = addressProblems(edited, Boolean(policy.data?.settings.postmaster_address));
    if (problems.length > 0) return problems;
    const planned = planPorts(await read(memberList, {}), members, base, edited, isAll);
    await checkPorts(planned);
    setPlan(planned);
    return [];
  }
  return (
    <SettingsDialog
      title={`Ports of ${isAll ? "all nodes" : members[0]?.hostname}`}
      type={ServicesSchema}
      initial={base}
      check={check}
      review={(_, back) => plan && <RolloutDialog plan={plan} back={back} />}
    />
  );
}

function factsOf(services: Settings): Record<string, string> {
  const listeners = messagesOf(services, "listeners").map((one, index) => [
    `Listener ${index + 1}`,
    summary(ListenerSchema, one),
  ]);
  const others = ServicesSchema.fields
    .filter(({ name }) => name !== "listeners")
    .map((field) => [
      labelOf(field),
      messagesOf(services, field.name)
        .map((one) => summary(field.message, one))
        .join() || valuesText(field, services[field.name]),
    ]);
  return Object.fromEntries([["Listener 1", "Default"], ...listeners, ...others]);
}

function NodeCards({
  list,
  members,
  serving,
}: {
  list: MemberListResponse;
  members: Member[];
  serving: bigint;
}) {
  // Without TLS between the nodes, they report only after the first request.
  const asks = useMayCall(memberSet) && members.length > 1 && list.reports.length < 2;
  useEffect(() => {
    if (asks)
      void requestCheck([create(MemberSettingsSchema, { nodeId: serving })]).then(refresh, refresh);
  }, [asks, serving]);

  function editButton(label: string, chosen: Member[]) {
    const base = servicesIn(reportOf(list, chosen.at(-1)?.nodeId ?? 0n)?.running);
    const isAll = chosen.length > 1 || members.length === 1;
    return (
      <Button
        icon={Pencil}
        method={memberSet}
        disabled={chosen.some(({ nodeId }) => !reportOf(list, nodeId))}
        onClick={() => openDialog(<PortsDialog members={chosen} base={base} isAll={isAll} />)}
      >
        {label}
      </Button>
    );
  }
  // The node that serves this page restarts last.
  const relays = members
    .filter(({ nodeId }) => !reportOf(list, nodeId)?.storeOnly)
    .sort((a, b) => Number(a.nodeId === serving) - Number(b.nodeId === serving));
  return (
    <>
      {relays.length > 1 && <div className="row">{editButton("Edit all nodes", relays)}</div>}
      {members.map((member) => {
        const report = reportOf(list, member.nodeId);
        return (
          <Card
            key={member.nodeId}
            title={<Text>{member.hostname}</Text>}
            actions={editButton("Edit", [member])}
          >
            {report ? (
              <Facts
                items={{
                  ...factsOf(servicesIn(report.running)),
                  "Change refused": report.error,
                  "Change waits": report.waiting,
                }}
              />
            ) : (
              <p>It has not reported its ports yet.</p>
            )}
          </Card>
        );
      })}
    </>
  );
}

export function Ports() {
  const list = useRead(memberList, {}, { every: 2000 });
  return (
    <Loaded query={useRead(Admin.method.clusterStatus, {})}>
      {({ nodes, nodeId, featureLevel }) =>
        featureLevel < MEMBER_SETTINGS_LEVEL ? (
          <Notice>
            Below feature level {MEMBER_SETTINGS_LEVEL}, ports are set in each node's file.
          </Notice>
        ) : (
          <Loaded query={list}>
            {(data) => (
              <NodeCards
                list={data}
                serving={nodeId}
                members={nodes.map((node) => ({
                  ...node,
                  hostname: node.hostname || `Node ${node.nodeId}`,
                }))}
              />
            )}
          </Loaded>
        )
      }
    </Loaded>
  );
}
