import type { InputHTMLAttributes, ReactNode } from "react";

/** Titles by value. */
export type Options = Readonly<Record<string, string>>;

export const optionsOf = (names: readonly string[] = []): Options =>
  Object.fromEntries(names.map((name) => [name, name]));

type Attributes<K extends keyof InputHTMLAttributes<never>> = Pick<InputHTMLAttributes<never>, K>;

interface Common<Value> {
  label: string;
  initial?: Value;
  required?: boolean;
  hint?: ReactNode;
  /** Instructions before the label. */
  above?: ReactNode;
  /** Shares its line with a neighbour. */
  half?: boolean;
}

/** A text or, with `options` or `useOptions`, a choice. */
export interface TextSpec
  extends Common<string>,
    Attributes<
      "autoComplete" | "inputMode" | "pattern" | "maxLength" | "min" | "max" | "readOnly"
    > {
  type?: "text" | "password" | "url" | "date" | "datetime-local" | "textarea";
  /** In a choice, the title of "". */
  placeholder?: string;
  options?: Options;
  /** A hook that loads the options while the field is shown. The field starts at "". */
  useOptions?: () => Options;
  /** Offered while typing. Any other text is accepted too. */
  suggestions?: readonly string[];
  useSuggestions?: () => readonly string[];
}

export interface NumberSpec
  extends Common<number>,
    Attributes<"placeholder" | "min" | "max" | "step" | "readOnly"> {
  type: "number";
}

export interface CheckboxSpec extends Common<boolean> {
  type: "checkbox";
}

export interface MultipleSpec extends Common<readonly string[]> {
  type: "multiple";
  options: Options;
}

export interface FileSpec extends Common<never>, Attributes<"accept"> {
  type: "file";
}

export type FieldSpec = TextSpec | NumberSpec | CheckboxSpec | MultipleSpec | FileSpec;
export type FieldValue = string | number | boolean | readonly string[] | File | undefined;
type AnyValues = Record<string, FieldValue>;

export type Fields = Record<
  string,
  FieldSpec & {
    /** The field is shown only while this holds. Otherwise its value is empty. */
    when?: (values: AnyValues) => unknown;
    /** The request's fields whose errors are shown here, besides the one of the same name. */
    errorsOf?: readonly string[];
  }
>;

type Key<O> = `${Exclude<keyof O, symbol>}`;
type ValuesByType = { checkbox: boolean; number: number | undefined; file: File | undefined };

export type ValueOf<S> = S extends { type: infer T extends keyof ValuesByType }
  ? ValuesByType[T]
  : S extends { type: "multiple"; options: infer O }
    ? Key<O>[]
    : S extends { options: infer O; useOptions?: undefined }
      ? Key<O> | (S extends { when: unknown } | { placeholder: string } ? "" : never)
      : string;

export type Values<F> = { -readonly [K in keyof F]: ValueOf<F[K]> };

export const REASON: TextSpec = {
  label: "Reason",
  hint: "Recorded in the audit log.",
  maxLength: 200,
};

function emptyValue({ type }: FieldSpec): FieldValue {
  if (type === "number" || type === "file") return undefined;
  if (type === "multiple") return [];
  return type === "checkbox" ? false : "";
}

function initialValue(spec: FieldSpec): FieldValue {
  const first = !spec.type && !spec.placeholder ? Object.keys(spec.options ?? {})[0] : undefined;
  return spec.initial ?? first ?? emptyValue(spec);
}

/** The fields that are `shown`, the `input` in their controls, and the `values` to submit. */
export function readFields<F extends Fields>(fields: F | undefined, edits: AnyValues) {
  const specs = Object.entries<Fields[string]>(fields ?? {});
  const input = Object.fromEntries(
    specs.map(([name, spec]) => [name, name in edits ? edits[name] : initialValue(spec)]),
  );
  const shown = specs.filter(([, { when }]) => !when || when(input));
  const values = Object.fromEntries(specs.map(([name, spec]) => [name, emptyValue(spec)]));
  for (const [name, { type }] of shown) {
    const value = input[name];
    const verbatim = typeof value !== "string" || type === "password" || type === "textarea";
    values[name] = verbatim ? value : value.trim();
  }
  return { shown, input, values: values as Values<F> };
}
