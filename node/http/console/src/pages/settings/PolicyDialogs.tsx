// A form's change is merged into the newest policy, so that it undoes nobody else's.
import type { DescField, DescMessage } from "@bufbuild/protobuf";
import { Admin, type PolicyProblem } from "@proto/admin_pb";
import { PolicySchema } from "@proto/config_pb";
import { Secrets } from "@proto/secrets_pb";
import { type ReactNode, useRef, useState } from "react";
import { change, read } from "@/api";
import { RouteTest } from "@/features/destinations/RouteTest";
import { ApplyDialog, ProblemText } from "@/features/policy/Changes";
import { rewrite } from "@/features/policy/rewrite";
import { locator, readSettings } from "@/features/policy/syntax";
import { fieldNamed, merge, type Settings, same } from "@/features/policy/values";
import { closeDialog, Dialog, ErrorNotice } from "@/ui";
import { fieldsNamed, labelOf, withLabels } from "./describe";
import { probeOf } from "./input";
import { ReplaceSecrets, storeSecrets } from "./ReplaceSecrets";
import type { Problem } from "./SchemaFields";
import { SettingsDialog } from "./SettingsDialog";
import { type Named, withNewNames, withPresentNames } from "./secrets";
import { usePolicy } from "./usePolicy";

const { secretList, secretRemove } = Secrets.method;

const textWith = (text: string, base: Settings, edited: Settings) =>
  rewrite(PolicySchema, text, merge(PolicySchema, base, edited, readSettings(text)));

export function ReviewDialog({
  base,
  edited,
  after,
  back = closeDialog,
}: {
  base: Settings;
  edited: Settings;
  after?: ReactNode;
  /** If `isSent`, the outcome of the change is unknown. */
  back?: (isSent: boolean) => void;
}) {
  const current = usePolicy().data;
  // Once the change is sent, a newer policy may be its own result.
  const [sent, setSent] = useState<typeof current>();
  const isApplied = useRef(false);
  const policy = sent ?? current;
  if (!policy) return null;
  let text: string;
  try {
    text = textWith(policy.text, base, edited);
  } catch (error) {
    return (
      <Dialog title="Apply the policy" onClose={() => back(false)}>
        <ErrorNotice error={error} />
      </Dialog>
    );
  }
  return (
    <ApplyDialog
      text={text}
      base={policy.version}
      after={after}
      onStage={(stage) => {
        setSent(stage === "refused" ? undefined : policy);
        isApplied.current = stage === "applied";
      }}
      onClose={() => (isApplied.current ? closeDialog() : back(Boolean(sent)))}
    />
  );
}

interface PolicyDialogProps {
  title: string;
  /** The policy as it was shown. */
  base: Settings;
  /** The message to edit, or to add if there is none at `index`. */
  entry?: { field: DescField; index: number; initial: Settings };
  /** Without `entry`: the policy's own fields to edit. */
  fields?: DescField[];
}

export function PolicyDialog({ title, base, entry, fields }: PolicyDialogProps) {
  function policyWith(value: Settings): Settings {
    if (!entry) return value;
    const values = [...(base[entry.field.name] ?? [])];
    if (entry.field.fieldKind !== "list" && same([value], [{}])) values.pop();
    else values[entry.index] = value;
    return { ...base, [entry.field.name]: values };
  }

  async function check({ settings: value, secrets }: Named): Promise<Problem[]> {
    const current = await read(Admin.method.policyShow, {});
    const policyText = textWith(current.policyText, base, policyWith(value));
    const locate = locator(policyText);
    const { problems } = await read(Admin.method.policyCheck, { policyText });
    const isToBeStored = ({ detail }: PolicyProblem) =>
      detail?.remedy?.verb === "secret set" &&
      secrets.some(({ name }) => name === detail.remedy?.operands[0]);
    return problems
      .filter((one) => !isToBeStored(one))
      .map((problem) => {
        const path = locate(problem);
        const [top] = fieldsNamed(PolicySchema, [path[0]?.name ?? ""]);
        const type = path.reduce<DescMessage>(
          (outer, { name }) => fieldNamed(outer, name)?.message ?? outer,
          PolicySchema,
        );
        const text = (
          <ProblemText
            key={problem.text}
            of={{ ...problem, text: withLabels(type, problem.text) }}
          />
        );
        const isHere = entry
          ? top === entry.field &&
            (top.fieldKind !== "list" || same([value], [path[0]?.value ?? ""]))
          : top && fields?.includes(top);
        if (isHere) return { path: path.slice(entry ? 1 : 0), text };
        return {
          path: [],
          text: (
            <>
              {top && `${labelOf(top)}: `}
              {text}
            </>
          ),
        };
      });
  }

  async function review(typed: Settings, back: () => void) {
    const probe = entry && probeOf(entry.field, typed);
    const after = probe && <RouteTest {...probe} />;
    const kept = withPresentNames(typed);
    const stored = kept?.secrets.length === 0 ? [] : (await read(secretList, {})).secrets;
    if (kept?.secrets.length && same([policyWith(kept.settings)], [base]))
      return <ReplaceSecrets secrets={kept.secrets} stored={stored} after={after} back={back} />;

    // New names, so that the old host never gets the new password, and a rollback has the old one.
    const named = withNewNames(
      typed,
      stored.map(({ name }) => name),
    );
    const problems = await check(named);
    if (problems.length > 0) return problems;
    // A node compares only policies whose secrets exist.
    await storeSecrets(named.secrets);
    function cancel(isSent: boolean) {
      // One that cannot be removed is listed as unused.
      if (!isSent)
        void Promise.allSettled(named.secrets.map(({ name }) => change(secretRemove, { name })));
      back();
    }
    return (
      <ReviewDialog base={base} edited={policyWith(named.settings)} after={after} back={cancel} />
    );
  }

  return (
    <SettingsDialog
      title={title}
      type={entry?.field.message ?? PolicySchema}
      fields={fields}
      initial={entry?.initial ?? base}
      review={review}
    />
  );
}
