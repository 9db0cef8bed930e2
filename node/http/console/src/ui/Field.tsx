import { type InputHTMLAttributes, type ReactNode, useId } from "react";
import { useZone } from "@/lib";

export interface FieldSpec
  extends Pick<
    InputHTMLAttributes<never>,
    | "required"
    | "placeholder"
    | "autoComplete"
    | "inputMode"
    | "pattern"
    | "maxLength"
    | "min"
    | "max"
    | "readOnly"
  > {
  label: string;
  /** The value of a checkbox is "on" or "". */
  type?:
    | "text"
    | "password"
    | "number"
    | "url"
    | "date"
    | "datetime-local"
    | "checkbox"
    | "textarea";
  /** Makes it a choice: titles by value. */
  options?: Record<string, string>;
  initial?: string;
  hint?: ReactNode;
  /** Instructions before the label. */
  above?: ReactNode;
  /** Shares its line with a neighbour. */
  half?: boolean;
}

export const REASON: FieldSpec = {
  label: "Reason",
  hint: "Recorded in the audit log.",
  maxLength: 200,
};

interface FieldProps extends FieldSpec {
  name?: string;
  value: string;
  onChange: (value: string) => void;
}

export function Field({
  label,
  type,
  options,
  initial: _,
  hint,
  above,
  half,
  value,
  onChange,
  ...rest
}: FieldProps) {
  const id = useId();
  const zone = useZone();
  const common = {
    id,
    "aria-describedby": hint ? `${id}-hint` : undefined,
    autoComplete: "off",
    ...rest,
  };
  const bound = {
    ...common,
    value,
    onChange: ({ target }: { target: { value: string } }) => onChange(target.value),
  };

  function control() {
    if (options) {
      return (
        <select {...bound}>
          {Object.entries(options).map(([key, title]) => (
            <option key={key} value={key}>
              {title}
            </option>
          ))}
        </select>
      );
    }
    if (type === "textarea") return <textarea rows={5} spellCheck={false} {...bound} />;
    if (type !== "checkbox")
      return <input type={type} spellCheck={false} autoCapitalize="off" {...bound} />;
    return (
      <input
        type={type}
        {...common}
        checked={value !== ""}
        onChange={({ target }) => onChange(target.checked ? "on" : "")}
      />
    );
  }

  return (
    <div className={`field ${type === "checkbox" ? "check" : ""} ${half ? "half" : ""}`}>
      {above}
      <label htmlFor={id}>
        {label}
        {type === "datetime-local" && <span className="soft"> ({zone})</span>}
      </label>
      {control()}
      {hint && <small id={`${id}-hint`}>{hint}</small>}
    </div>
  );
}
