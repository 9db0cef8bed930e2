// What a change of services means for each node (docs/design/member-settings.md).
import { create } from "@bufbuild/protobuf";
import { ServicesSchema } from "@proto/cluster_file_pb";
import { NodeConfigSchema } from "@proto/config_pb";
import {
  type MemberListResponse,
  type MemberSettings,
  MemberSettingsSchema,
} from "@proto/members_pb";
import { rewrite } from "@/features/policy/rewrite";
import { readSettings } from "@/features/policy/syntax";
import { Conflict, changedFields, merge, type Settings, same } from "@/features/policy/values";
import { fieldsNamed, labelOf, valuesText } from "./describe";

export interface Member {
  nodeId: bigint;
  hostname: string;
}

export interface PortStep extends Member {
  before: MemberSettings;
  after: MemberSettings;
  /** The change replaces a value in its node file. */
  adopts: boolean;
}

export interface PortPlan {
  steps: PortStep[];
  /** The services of new nodes, if they change. */
  services?: string;
  diff: string;
  changesConsole: boolean;
}

export const servicesIn = (text = ""): Settings => ({ ...readSettings(text), hostname: [] });

export const reportOf = ({ reports }: MemberListResponse, id: bigint) =>
  reports.find(({ nodeId }) => nodeId === id);

const print = (settings: Settings) => rewrite(NodeConfigSchema, "", settings).trimStart();

function diffOf(name: string, before: Settings, after: Settings): string {
  const only = (sign: string, one: Settings, other: Settings) =>
    fieldsNamed(ServicesSchema, changedFields(before, after)).flatMap((field) =>
      (one[field.name] ?? [])
        .filter((value) => !other[field.name]?.some((known) => same([known], [value])))
        .map((value) => `${sign} ${labelOf(field)} ${valuesText(field, [value])}\n`),
    );
  return [`@ ${name}\n`, ...only("-", before, after), ...only("+", after, before)].join("");
}

/** Makes the change from `base` to `edited` on each member, and keeps what a member has otherwise. */
export function planPorts(
  list: MemberListResponse,
  members: Member[],
  base: Settings,
  edited: Settings,
  forNewNodes: boolean,
): PortPlan {
  const changesConsole = ["console", "http_address"].some(
    (name) => !same(base[name], edited[name]),
  );
  const plan: PortPlan = { steps: [], diff: "", changesConsole };
  function changed(name: string, present: Settings): Settings | undefined {
    try {
      const wanted = merge(ServicesSchema, base, edited, present);
      if (same([wanted], [present])) return undefined;
      plan.diff += diffOf(name, present, wanted);
      return wanted;
    } catch (error) {
      if (!(error instanceof Conflict)) throw error;
      throw new Error(
        `The value that you changed is different for ${name}. Edit each node by itself.`,
      );
    }
  }
  for (const { nodeId, hostname } of members) {
    const report = reportOf(list, nodeId);
    if (!report) throw new Error(`${hostname} has not reported its ports yet.`);
    const running = servicesIn(report.running);
    const wanted = changed(hostname, running);
    if (!wanted) continue;
    const before =
      list.settings.find((one) => one.nodeId === nodeId) ??
      create(MemberSettingsSchema, { nodeId });
    const file = readSettings(report.file);
    const adopted = readSettings(before.adopted);
    const overriding = changedFields(running, wanted).filter(
      (name) => file[name] && !same(file[name], adopted[name]),
    );
    const after = {
      ...before,
      revision: before.revision > report.revision ? before.revision + 1n : report.revision + 1n,
      services: print(wanted),
      adopted: print({
        ...adopted,
        ...Object.fromEntries(overriding.map((name) => [name, file[name]])),
      }),
    };
    plan.steps.push({ nodeId, hostname, before, after, adopts: overriding.length > 0 });
  }
  // Without such a record, a new node copies a member's services.
  const common =
    forNewNodes && list.services !== undefined && changed("new nodes", servicesIn(list.services));
  return common ? { ...plan, services: print(common) } : plan;
}
