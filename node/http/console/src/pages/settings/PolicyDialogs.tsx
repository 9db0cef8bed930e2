// A form's change is merged into the newest policy, so that it undoes nobody else's.
import type { DescField, DescMessage } from "@bufbuild/protobuf";
import { Admin } from "@proto/admin_pb";
import { PolicySchema } from "@proto/config_pb";
import { useRef, useState } from "react";
import { read } from "@/api";
import { ApplyDialog, ProblemText } from "@/features/policy/Changes";
import { rewrite } from "@/features/policy/rewrite";
import { locator, readSettings } from "@/features/policy/syntax";
import { fieldNamed, merge, type Settings, same } from "@/features/policy/values";
import { closeDialog, Dialog, ErrorNotice } from "@/ui";
import { fieldsNamed, labelOf, withLabels } from "./describe";
import type { Problem } from "./SchemaFields";
import { SettingsDialog } from "./SettingsDialog";
import { usePolicy } from "./usePolicy";

const textWith = (text: string, base: Settings, edited: Settings) =>
  rewrite(PolicySchema, text, merge(PolicySchema, base, edited, readSettings(text)));

export function ReviewDialog({
  base,
  edited,
  back = closeDialog,
}: {
  base: Settings;
  edited: Settings;
  back?: () => void;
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
      <Dialog title="Apply the policy" onClose={back}>
        <ErrorNotice error={error} />
      </Dialog>
    );
  }
  return (
    <ApplyDialog
      text={text}
      base={policy.version}
      onStage={(stage) => {
        setSent(stage === "refused" ? undefined : policy);
        isApplied.current = stage === "applied";
      }}
      onClose={() => (isApplied.current ? closeDialog() : back())}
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

  async function check(value: Settings): Promise<Problem[]> {
    const current = await read(Admin.method.policyShow, {});
    const policyText = textWith(current.policyText, base, policyWith(value));
    const locate = locator(policyText);
    return (await read(Admin.method.policyCheck, { policyText })).problems.map((problem) => {
      const path = locate(problem);
      const [top] = fieldsNamed(PolicySchema, [path[0]?.name ?? ""]);
      const type = path.reduce<DescMessage>(
        (outer, { name }) => fieldNamed(outer, name)?.message ?? outer,
        PolicySchema,
      );
      const text = (
        <ProblemText key={problem.text} of={{ ...problem, text: withLabels(type, problem.text) }} />
      );
      const isHere = entry
        ? top === entry.field && (top.fieldKind !== "list" || same([value], [path[0]?.value ?? ""]))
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

  return (
    <SettingsDialog
      title={title}
      type={entry?.field.message ?? PolicySchema}
      fields={fields}
      initial={entry?.initial ?? base}
      check={check}
      review={(value, back) => <ReviewDialog base={base} edited={policyWith(value)} back={back} />}
    />
  );
}
