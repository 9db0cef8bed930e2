// The one form of all settings: the fields of any message of the configuration's schema.
import type { DescField, DescMessage } from "@bufbuild/protobuf";
import { Plus } from "lucide-react";
import { type ReactNode, useState } from "react";
import { messagesOf, type Settings, textsOf } from "@/features/policy/values";
import { Button, Field, Notice, Prose } from "@/ui";
import { ScalarControl } from "./controls";
import { fieldsNamed, hintOf, labelOf, nounOf } from "./describe";
import { LAYOUTS } from "./layouts";

/** An error, and the fields that lead to its place. */
export interface Problem {
  path: { name: string; index: number }[];
  text: ReactNode;
}

const within = (problems: Problem[], name: string, index?: number): Problem[] =>
  problems
    .filter(({ path: [step] }) => step?.name === name && (index ?? step.index) === step.index)
    .map(({ path, text }) => ({ path: path.slice(1), text }));

const errorOf = (problems: Problem[]) =>
  problems.length > 0 &&
  [...problems.entries()].map(([key, { text }]) => <div key={key}>{text}</div>);

interface NestedProps {
  field: DescField;
  type: DescMessage;
  values: Settings[];
  onChange: (values: Settings[]) => void;
  problems: Problem[];
}

/** An empty message differs from none, so a checkbox decides. */
function OptionalMessage({ field, type, values: [value], onChange, problems }: NestedProps) {
  const [hidden, setHidden] = useState<Settings>();
  function toggle(on: boolean) {
    setHidden(value);
    onChange(on ? [hidden ?? {}] : []);
  }
  return (
    <div>
      <Field
        type="checkbox"
        label={labelOf(field)}
        hint={<Prose>{hintOf(field)}</Prose>}
        value={Boolean(value)}
        onChange={toggle}
      />
      {value && (
        <fieldset className="settings-nested" aria-label={`${labelOf(field)} settings`}>
          <SchemaFields
            type={type}
            value={value}
            onChange={(edited) => onChange([edited])}
            problems={within(problems, field.name)}
          />
        </fieldset>
      )}
    </div>
  );
}

function MessageList({ field, type, values, onChange, problems }: NestedProps) {
  // The controls keep what was typed, so they must start anew when the entries move up.
  const [removals, setRemovals] = useState(0);
  function remove(index: number) {
    setRemovals(removals + 1);
    onChange(values.filter((_, at) => at !== index));
  }
  return (
    <div className="stack" key={removals}>
      <h3>{labelOf(field)}</h3>
      {[...values.entries()].map(([index, value]) => (
        <fieldset
          key={index}
          className="settings-nested stack"
          aria-label={`${nounOf(type)} ${index + 1}`}
        >
          <SchemaFields
            type={type}
            value={value}
            onChange={(edited) => onChange(values.map((one, at) => (at === index ? edited : one)))}
            problems={within(problems, field.name, index)}
          />
          <div className="row">
            <Button kind="danger" className="small" onClick={() => remove(index)}>
              Remove this {nounOf(type)}
            </Button>
          </div>
        </fieldset>
      ))}
      <div className="row">
        <Button icon={Plus} onClick={() => onChange([...values, {}])}>
          Add {nounOf(type)}
        </Button>
      </div>
    </div>
  );
}

interface SchemaFieldsProps {
  type: DescMessage;
  /** Default: all. The values of other fields are passed through. */
  fields?: DescField[];
  value: Settings;
  onChange: (value: Settings) => void;
  problems: Problem[];
}

export function SchemaFields({
  type,
  fields = type.fields,
  value,
  onChange,
  problems,
}: SchemaFieldsProps) {
  const groups = LAYOUTS[type.name]?.groups ?? { "": fields.map(({ name }) => name) };
  const others = fields.filter(({ name }) => !Object.values(groups).flat().includes(name));
  const [opened, setOpened] = useState(others.some(({ name }) => value[name]?.length));
  const isOpen = opened || others.some(({ name }) => within(problems, name).length > 0);
  const own = errorOf(
    problems.filter(({ path }) => !fields.some(({ name }) => name === path[0]?.name)),
  );

  const warning = LAYOUTS[type.name]?.warning?.(value);

  function control(field: DescField) {
    const { name, message } = field;
    const set = (values: string[] | Settings[]) => onChange({ ...value, [name]: values });
    if (!message) {
      // Further errors of one value only follow from the first.
      const errors = within(problems, name).slice(0, field.fieldKind === "list" ? undefined : 1);
      return (
        <ScalarControl
          key={name}
          field={field}
          values={textsOf(value, name)}
          onChange={set}
          error={errorOf(errors)}
        />
      );
    }
    const Nested = field.fieldKind === "list" ? MessageList : OptionalMessage;
    return (
      <Nested
        key={name}
        field={field}
        type={message}
        values={messagesOf(value, name)}
        onChange={set}
        problems={problems}
      />
    );
  }

  return (
    <div className="settings-form stack">
      {Object.entries(groups).map(([heading, names]) => (
        <div key={heading} className="fields">
          {heading && <h3>{heading}</h3>}
          {fieldsNamed(type, names).map(control)}
        </div>
      ))}
      {others.length > 0 && (
        <details open={isOpen} onToggle={({ currentTarget }) => setOpened(currentTarget.open)}>
          <summary>More settings</summary>
          <div className="fields">{others.map(control)}</div>
        </details>
      )}
      {warning && <Notice tone="attention">{warning}</Notice>}
      {own && (
        <div className="field-error" role="alert">
          {own}
        </div>
      )}
    </div>
  );
}
