import { type ReactNode, useEffect, useId, useRef } from "react";
import { useZone, visible } from "@/lib";
import type {
  CheckboxSpec,
  FileSpec,
  MultipleSpec,
  NumberSpec,
  Options,
  TextSpec,
} from "./fieldSpecs";

type Bound<Spec, Value> = Spec & { value: Readonly<Value>; onChange: (value: Value) => void };

export type FieldProps = {
  name?: string;
  /** Shown below the control, which takes the focus when an error appears. */
  error?: ReactNode;
} & (
  | Bound<TextSpec, string>
  | Bound<NumberSpec, number | undefined>
  | Bound<CheckboxSpec, boolean>
  | Bound<MultipleSpec, string[]>
  | Bound<FileSpec, File | undefined>
);

/** What a control does not use itself becomes attributes of its element. */
type ControlProps<P = FieldProps> = P extends unknown ? Omit<P, "label"> & { id: string } : never;

function TextControl({
  type,
  options,
  useOptions,
  suggestions,
  useSuggestions = () => suggestions ?? [],
  onChange,
  ...rest
}: ControlProps<Bound<TextSpec, string>>) {
  const offered = useSuggestions();
  const bound = {
    autoComplete: "off",
    ...rest,
    onChange: ({ target }: { target: { value: string } }) => onChange(target.value),
  };
  if (options || useOptions) {
    const { placeholder, ...attributes } = bound;
    return (
      <select {...attributes}>
        {placeholder && <option value="">{placeholder}</option>}
        <OptionList {...{ options, useOptions }} value={rest.value} />
      </select>
    );
  }
  if (type === "textarea") return <textarea rows={5} spellCheck={false} {...bound} />;
  const list = offered.length > 0 ? `${rest.id}-list` : undefined;
  return (
    <>
      <input type={type} list={list} spellCheck={false} autoCapitalize="off" {...bound} />
      {list && (
        <datalist id={list}>
          {offered.map((text) => (
            <option key={text} value={text} />
          ))}
        </datalist>
      )}
    </>
  );
}

/** A value that is not among the options is listed too, because it is still submitted. */
function including(options: Options, values: readonly string[]) {
  const others = values.filter((value) => value && !Object.hasOwn(options, value));
  return [...Object.entries(options), ...others.map((value) => [value, value] as const)];
}

function OptionList({
  options,
  useOptions = () => ({}),
  value,
}: Pick<TextSpec, "options" | "useOptions"> & { value: string }) {
  return including({ ...options, ...useOptions() }, [value]).map(([key, title]) => (
    <option key={key} value={key}>
      {visible(title)}
    </option>
  ));
}

function Checkboxes({
  type: _,
  options,
  required,
  value,
  onChange,
  ...rest
}: ControlProps<Bound<MultipleSpec, string[]>>) {
  return (
    <fieldset className="checkboxes" aria-labelledby={`${rest.id}-label`} {...rest}>
      {including(options, value).map(([key, title]) => (
        <label key={key}>
          <input
            type="checkbox"
            required={required && value.length === 0}
            checked={value.includes(key)}
            onChange={({ target }) =>
              onChange(target.checked ? [...value, key] : value.filter((one) => one !== key))
            }
          />
          {visible(title)}
        </label>
      ))}
    </fieldset>
  );
}

function Control(props: ControlProps) {
  switch (props.type) {
    case "multiple":
      return <Checkboxes {...props} />;
    case "checkbox": {
      const { value, onChange, ...rest } = props;
      return (
        <input {...rest} checked={value} onChange={({ target }) => onChange(target.checked)} />
      );
    }
    case "file": {
      const { value: _, onChange, ...rest } = props;
      return <input {...rest} onChange={({ target }) => onChange(target.files?.[0])} />;
    }
    case "number":
      return (
        <input
          {...props}
          value={props.value ?? ""}
          onChange={({ target }) => props.onChange(target.value ? target.valueAsNumber : undefined)}
        />
      );
    default:
      return <TextControl {...props} />;
  }
}

export function Field({ label, initial: _, hint, above, half, error, ...control }: FieldProps) {
  const id = useId();
  const zone = useZone();
  const element = useRef<HTMLDivElement>(null);
  const invalid = Boolean(error);
  useEffect(() => {
    if (invalid) element.current?.querySelector<HTMLElement>("input, select, textarea")?.focus();
  }, [invalid]);
  const notes = [invalid && `${id}-error`, hint && `${id}-hint`].filter(Boolean);
  return (
    <div
      ref={element}
      className={`field ${control.type === "checkbox" ? "check" : ""} ${half ? "half" : ""}`}
    >
      {above}
      <label id={`${id}-label`} htmlFor={id}>
        {label}
        {control.type === "datetime-local" && <span className="soft"> ({zone})</span>}
      </label>
      <Control
        {...control}
        id={id}
        aria-invalid={invalid || undefined}
        aria-describedby={notes.join(" ") || undefined}
      />
      {invalid && (
        <div id={`${id}-error`} className="field-error" role="alert">
          {error}
        </div>
      )}
      {hint && <small id={`${id}-hint`}>{hint}</small>}
    </div>
  );
}
