import type { DescMethod } from "@bufbuild/protobuf";
import {
  createContext,
  type ReactElement,
  type ReactNode,
  type SyntheticEvent,
  useContext,
  useEffect,
  useRef,
  useState,
} from "react";
import { fieldOf, OutcomeUnknown, overrideOf, refresh } from "@/api";
import { camelCase } from "@/lib";
import { Button } from "./Button";
import { Field, type FieldProps } from "./Field";
import { type Fields, type FieldValue, readFields, type Values } from "./fieldSpecs";
import { ErrorNotice, ErrorText } from "./Notice";
import { Copyable } from "./Text";
import { toast } from "./Toast";
import { type Named, reportUse } from "./usage";

const UNCONFIRMED_COUNT_MAX = 100;

/** The `confirm` of a form that destroys so many items. */
export const countToConfirm = (total: number | bigint = 0) =>
  total > UNCONFIRMED_COUNT_MAX ? String(total) : undefined;

/** Tells the enclosing dialog whether an outcome is pending. */
export const BusyContext = createContext<(busy: boolean) => void>(() => {});

export interface Task {
  /** Shows how far a long task is, and offers Stop. The text stays after an error. */
  progress: (text: string) => void;
  /** Aborted by Stop, and when the form is closed. Check it between calls. */
  signal: AbortSignal;
  /** Those of the form's `overrides` that the user has chosen. Spread them into the request. */
  overrides: Record<string, true>;
}

export interface FormProps<F extends Fields> extends Named {
  fields?: F;
  submit: string;
  danger?: boolean;
  disabled?: boolean;
  method?: DescMethod;
  /** A text that must be typed first, such as a count. */
  confirm?: string;
  /** By a request's boolean field: the label of a button, after a refusal that this field overrides. */
  overrides?: Record<string, string>;
  /** The equivalent command, from holdfast(). */
  command?: (values: NoInfer<Values<F>>) => string;
  /** Returns a confirmation, or an element that replaces the form. What it throws is shown. */
  run: (
    values: NoInfer<Values<F>>,
    task: Task,
  ) => Promise<string | ReactElement | undefined> | Promise<void>;
  /** Called by Cancel, by Done and after a confirmation. */
  onClose?: () => void;
  children?: ReactNode;
}

interface Submission {
  busy?: boolean;
  progress?: string;
  error?: unknown;
  result?: ReactElement;
  /** What was sent before the error. */
  sent?: { values: string; overrides: Task["overrides"] };
}

function useSubmission<F extends Fields>({ run, onClose, source }: FormProps<F>) {
  const setBusy = useContext(BusyContext);
  const [state, setState] = useState<Submission>({});
  const running = useRef<AbortController>(undefined);
  useEffect(() => () => running.current?.abort(), []);

  async function start(values: Values<F>, overrides: Task["overrides"] = {}) {
    if (running.current) return;
    running.current = new AbortController();
    const { signal } = running.current;
    setState({ busy: true });
    setBusy(true);
    try {
      const result = await run(values, {
        signal,
        overrides,
        progress: (progress) => setState({ busy: true, progress }),
      });
      reportUse(source);
      if (typeof result === "object") return setState({ result });
      setState({});
      if (result) toast(result);
      onClose?.();
    } catch (error) {
      const stopped = signal.aborted && !(error instanceof OutcomeUnknown);
      const sent = { values: JSON.stringify(values), overrides };
      setState(({ progress }) => ({ progress, sent, error: stopped ? "Stopped." : error }));
    } finally {
      running.current = undefined;
      setBusy(false);
      void refresh();
    }
  }
  return { ...state, start, stop: () => running.current?.abort() };
}

function useFields<F extends Fields>(fields: F | undefined, error: unknown) {
  const [edits, setEdits] = useState<Record<string, FieldValue>>({});
  const { shown, input, values } = readFields(fields, edits);
  const named = fieldOf(error) ?? "";
  const [invalid] =
    shown.find(([name, spec]) =>
      [name, camelCase(name), ...(spec.errorsOf ?? [])].includes(named),
    ) ?? [];
  const controls = shown.map(([name, { when: _, errorsOf: __, ...spec }]) => {
    const onChange = (value: FieldValue) => setEdits((before) => ({ ...before, [name]: value }));
    const props = { ...spec, name, value: input[name], onChange } as FieldProps;
    return <Field key={name} {...props} error={name === invalid && <ErrorText error={error} />} />;
  });
  return { values, controls, invalid };
}

/** The input stays after an error. Every submission refreshes the data on the screen. */
export function Form<const F extends Fields>(props: FormProps<F>) {
  const { submit, danger, method, confirm, command, onClose, children } = props;
  const { busy, progress, error, result, sent, start, stop } = useSubmission(props);
  const { values, controls, invalid } = useFields(props.fields, error);
  const [confirmation, setConfirmation] = useState("");
  if (result) {
    return (
      <div className="form stack">
        {result}
        {onClose && (
          <div className="form-buttons">
            <Button kind="primary" autoFocus onClick={onClose}>
              Done
            </Button>
          </div>
        )}
      </div>
    );
  }

  const unconfirmed = Boolean(confirm) && confirmation.trim() !== confirm;
  // Repeating the change takes a new dialog, so that a second Enter cannot do it.
  const unknown = Boolean(onClose) && error instanceof OutcomeUnknown;
  // An override applies only to the input whose refusal the user has read.
  const override = sent?.values === JSON.stringify(values) && overrideOf(error);
  const onSubmit = (event: SyntheticEvent) => {
    event.preventDefault();
    void start(values);
  };
  return (
    <form className="form stack" method="post" aria-busy={busy} onSubmit={onSubmit}>
      {children && <div className="form-intro">{children}</div>}
      <div className="fields">
        {controls}
        {confirm && (
          <Field
            label={`Type ${confirm} to confirm`}
            value={confirmation}
            onChange={setConfirmation}
          />
        )}
      </div>
      {command && (
        <details className="form-command">
          <summary>Equivalent command</summary>
          <Copyable label="Copy the command">{command(values)}</Copyable>
        </details>
      )}
      {progress && <p role="status">{progress}</p>}
      {!invalid && <ErrorNotice error={error} />}
      <div className="form-buttons">
        {busy && progress && <Button onClick={stop}>Stop</Button>}
        {onClose && (
          <Button disabled={busy} onClick={onClose}>
            {unknown ? "Close" : "Cancel"}
          </Button>
        )}
        {override && props.overrides?.[override] && (
          <Button
            kind="danger"
            disabled={props.disabled || unconfirmed}
            onClick={() => start(values, { ...sent.overrides, [override]: true })}
          >
            {props.overrides[override]}
          </Button>
        )}
        <Button
          type="submit"
          kind={danger ? "danger" : "primary"}
          method={method}
          aria-disabled={busy}
          disabled={props.disabled || unconfirmed || unknown}
        >
          {submit}
        </Button>
      </div>
    </form>
  );
}
