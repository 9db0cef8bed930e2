import type { DescField, DescMessage } from "@bufbuild/protobuf";
import { type ReactElement, useState } from "react";
import { messagesOf, type Settings, same } from "@/features/policy/values";
import { FormDialog, Loading } from "@/ui";
import { layoutOf } from "./describe";
import { type Problem, SchemaFields } from "./SchemaFields";

interface SettingsDialogProps {
  title: string;
  type: DescMessage;
  fields?: DescField[];
  initial: Settings;
  /** Returns what is wrong, or else the dialog that shows the difference and applies it. */
  review: (value: Settings, back: () => void) => Promise<Problem[] | ReactElement>;
}

/** All values of the innermost field of a path. */
function valuesAt(settings: Settings, [step, ...rest]: Problem["path"]): Settings[string] {
  if (!step || rest.length === 0) return step && settings[step.name];
  return valuesAt(messagesOf(settings, step.name)[step.index] ?? {}, rest);
}

/** A form that leads to a review, and keeps its input if the review is cancelled. */
export function SettingsDialog({
  title,
  type,
  fields = type.fields,
  initial,
  review,
}: SettingsDialogProps) {
  const defaults = fields
    .filter(({ name }) => !initial[name]?.length)
    .map((field) => [field.name, layoutOf(field).initial] as const);
  const [shown, setShown] = useState<Settings>({ ...initial, ...Object.fromEntries(defaults) });
  const untouched = defaults.filter(([name, values]) => same(values, shown[name]));
  const value = { ...shown, ...Object.fromEntries(untouched.map(([name]) => [name, []])) };
  const [problems, setProblems] = useState<Problem[]>([]);
  const [reviewed, setReviewed] = useState<ReactElement>();
  if (reviewed) return reviewed;

  function edit(edited: Settings) {
    setShown(edited);
    setProblems(problems.filter(({ path }) => same(valuesAt(shown, path), valuesAt(edited, path))));
  }

  async function run() {
    setProblems([]);
    const found = await review(value, () => setReviewed(undefined));
    if (Array.isArray(found)) {
      setProblems(found);
      throw new Error("Correct the errors above. The settings are unchanged.");
    }
    setReviewed(found);
    return <Loading />;
  }
  return (
    <FormDialog wide title={title} submit="Review changes" run={run}>
      <SchemaFields type={type} fields={fields} value={shown} onChange={edit} problems={problems} />
    </FormDialog>
  );
}
