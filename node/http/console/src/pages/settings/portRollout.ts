// Carries out a PortPlan with the calls, and in the order, of `holdfast apply`.
import { Admin, NodeState } from "@proto/admin_pb";
import { Maintenance } from "@proto/maintenance_pb";
import { type MemberReport, type MemberSettings, Members } from "@proto/members_pb";
import { change, errorText, OutcomeUnknown, read } from "@/api";
import type { Task } from "@/ui";
import { type Member, type PortPlan, type PortStep, reportOf } from "./portPlan";

const { memberList, memberSet } = Members.method;
const POLL_MS = 500;
const HEALTH_SECONDS = 10;
const CHECK_SECONDS = 20;
const RESTART_SECONDS = 180;
const LOCK_SECONDS = 20;
const LOCK_RENEWAL_MS = 3000;

const random = () => (crypto.getRandomValues(new BigUint64Array(1))[0] ?? 0n) | 1n;

/** Polls until `obstacle` returns none. Failed calls are repeated: the serving node restarts too. */
async function until(seconds: number, obstacle: () => Promise<string>): Promise<void> {
  const deadline = Date.now() + 1000 * seconds;
  for (;;) {
    const found = await obstacle().catch(errorText);
    if (!found) return;
    if (Date.now() > deadline) throw new Error(found);
    await new Promise((resume) => setTimeout(resume, POLL_MS));
  }
}

async function awaitReport(
  { nodeId, hostname }: Member,
  seconds: number,
  isReady: (report: MemberReport) => boolean,
) {
  let report: MemberReport | undefined;
  await until(seconds, async () => {
    report = reportOf(await read(memberList, {}), nodeId);
    return report && isReady(report) ? "" : `${hostname}: ${report?.waiting || "no answer"}.`;
  });
  return report;
}

async function nodeOutOfService(): Promise<string> {
  const { nodes } = await read(Admin.method.clusterStatus, {});
  const node = nodes.find(({ state, storeOnly }) =>
    storeOnly ? state === NodeState.SILENT : state !== NodeState.UP,
  );
  return node
    ? `${node.hostname || `Node ${node.nodeId}`} is not in service, so no node can restart.`
    : "";
}

/** Asks all nodes for a report on these settings, and returns the number that it will carry. */
export async function requestCheck(settings: MemberSettings[]): Promise<bigint> {
  const revision = random();
  await change(memberSet, {
    checkOnly: true,
    settings: settings.map((one) => ({ ...one, revision })),
  });
  return revision;
}

/** Throws why a node cannot make its change. */
export async function checkPorts({ steps }: PortPlan): Promise<void> {
  if (steps.length === 0) return;
  await until(HEALTH_SECONDS, nodeOutOfService);
  const revision = await requestCheck(steps.map(({ after }) => after));
  for (const step of steps) {
    const report = await awaitReport(
      step,
      CHECK_SECONDS,
      ({ checkedRevision }) => checkedRevision === revision,
    );
    if (report?.checkError) throw new Error(`${step.hostname}: ${report.checkError}`);
  }
}

async function restartWith(step: PortStep, token: string, reason: string): Promise<void> {
  const { before, after, hostname } = step;
  await change(memberSet, { settings: [{ ...after, token }], reason });
  try {
    const report = await awaitReport(
      step,
      RESTART_SECONDS,
      ({ revision }) => revision >= after.revision,
    );
    if (report?.error) throw new Error(`${hostname}: ${report.error}`);
  } catch (error) {
    // Otherwise the node could restart with it later, when nobody watches.
    await change(memberSet, {
      settings: [{ ...before, revision: after.revision + 1n }],
      reason,
    }).catch(() => {
      throw new OutcomeUnknown(
        `${errorText(error)} The change of ${hostname} may still take effect.`,
      );
    });
    throw error;
  }
}

/** Stops at the first node that fails. The nodes before it keep the change. */
export async function rollOut({ steps, services }: PortPlan, reason: string, task: Task) {
  const token = random().toString(16);
  async function lock(seconds: number) {
    const { granted, lock: holder } = await change(Maintenance.method.restartLock, {
      token,
      seconds,
    });
    if (!granted)
      throw new Error(`${holder?.actor} is restarting nodes. Wait until that has ended.`);
  }
  // A renewal may fail while a node restarts, and a lock that is not released expires.
  const tryLock = (seconds: number) => lock(seconds).catch(() => {});
  await lock(LOCK_SECONDS);
  const renewal = setInterval(() => tryLock(LOCK_SECONDS), LOCK_RENEWAL_MS);
  const warn = (event: Event) => event.preventDefault();
  addEventListener("beforeunload", warn);
  try {
    for (const [done, step] of steps.entries()) {
      task.progress(`${done} of ${steps.length} nodes are changed. Restarting ${step.hostname}.`);
      task.signal.throwIfAborted();
      await lock(LOCK_SECONDS);
      // The last node may take the console's port with it.
      if (services !== undefined && done === steps.length - 1)
        await change(memberSet, { services, reason });
      await restartWith(step, token, reason);
      await until(RESTART_SECONDS, nodeOutOfService);
    }
    if (services !== undefined && steps.length === 0) await change(memberSet, { services, reason });
  } finally {
    removeEventListener("beforeunload", warn);
    clearInterval(renewal);
    await tryLock(0);
  }
}
