import type { DescMethod } from "@bufbuild/protobuf";
import {
  type ReactElement,
  type ReactNode,
  type SyntheticEvent,
  useEffect,
  useRef,
  useState,
} from "react";
import { OutcomeUnknown, refresh } from "@/api";
import { Button } from "./Button";
import { Field, type FieldSpec } from "./Field";
import { ErrorNotice } from "./Notice";
import { Copyable } from "./Text";
import { toast } from "./Toast";

export type Values<K extends string> = Record<K, string>;

export interface Task {
  /** Shows how far a long task is, and offers Stop. The text stays after an error. */
  progress: (text: string) => void;
  /** Aborted by Stop, and when the form is closed. Check it between calls. */
  signal: AbortSignal;
}

export interface FormProps<K extends string> {
  /** A field with `when` is shown only while that holds; otherwise its value is "". */
  fields?: Record<K, FieldSpec & { when?: (values: Values<string>) => unknown }>;
  submit: string;
  danger?: boolean;
  disabled?: boolean;
  method?: DescMethod;
  /** A text that must be typed first, such as a count. */
  confirm?: string;
  /** The equivalent command, from holdfast(). */
  command?: (values: Values<NoInfer<K>>) => string;
  /** Returns a confirmation, or an element that replaces the form. What it throws is shown. */
  run: (
    values: Values<NoInfer<K>>,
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
}

function useSubmission<K extends string>({ run, onClose }: FormProps<K>) {
  const [state, setState] = useState<Submission>({});
  const running = useRef<AbortController>(undefined);
  useEffect(() => () => running.current?.abort(), []);

  async function start(values: Values<K>) {
    if (running.current) return;
    running.current = new AbortController();
    const { signal } = running.current;
    setState({ busy: true });
    try {
      const result = await run(values, {
        signal,
        progress: (progress) => setState({ busy: true, progress }),
      });
      if (typeof result === "object") return setState({ result });
      setState({});
      if (result) toast(result);
      onClose?.();
    } catch (error) {
      const stopped = signal.aborted && !(error instanceof OutcomeUnknown);
      setState(({ progress }) => ({ progress, error: stopped ? "Stopped." : error }));
    } finally {
      running.current = undefined;
      void refresh();
    }
  }
  return { ...state, start, stop: () => running.current?.abort() };
}

function useValues<K extends string>(fields: FormProps<K>["fields"]) {
  const [edits, setEdits] = useState<Partial<Values<string>>>({});
  const specs = Object.entries<NonNullable<typeof fields>[K]>(fields ?? {});
  const typed = Object.fromEntries(
    specs.map(([name, { initial, options = {} }]) => [
      name,
      edits[name] ?? initial ?? Object.keys(options)[0] ?? "",
    ]),
  );
  const values: Values<string> = {};
  const controls = specs.map(([name, { when, ...spec }]) => {
    const shown = !when || Boolean(when(typed));
    const value = (shown && typed[name]) || "";
    values[name] = spec.type === "password" || spec.type === "textarea" ? value : value.trim();
    const onChange = (text: string) => setEdits((before) => ({ ...before, [name]: text }));
    return shown && <Field key={name} {...spec} name={name} value={value} onChange={onChange} />;
  });
  return { values: values as Values<K>, controls };
}

/** The input stays after an error. Every submission refreshes the data on the screen. */
export function Form<K extends string = never>(props: FormProps<K>) {
  const { submit, danger, method, confirm, command, onClose, children } = props;
  const { values, controls } = useValues(props.fields);
  const { busy, progress, error, result, start, stop } = useSubmission(props);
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
        <div className="field">
          <small>Equivalent command</small>
          <Copyable label="Copy the command">{command(values)}</Copyable>
        </div>
      )}
      {progress && <p role="status">{progress}</p>}
      <ErrorNotice error={error} />
      <div className="form-buttons">
        {busy && progress && <Button onClick={stop}>Stop</Button>}
        {onClose && (
          <Button disabled={busy} onClick={onClose}>
            {unknown ? "Close" : "Cancel"}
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
