import type { DescMethod } from "@bufbuild/protobuf";
import {
  type ReactElement,
  type ReactNode,
  type SyntheticEvent,
  useEffect,
  useRef,
  useState,
} from "react";
import { errorText, OutcomeUnknown, refresh } from "@/api";
import { Button } from "./Button";
import { Field, type FieldProps } from "./Field";
import { type Fields, type FieldValue, readFields, type Values } from "./fieldSpecs";
import { ErrorNotice } from "./Notice";
import { Copyable, Text } from "./Text";
import { toast } from "./Toast";

/** Thrown by a form's `run`, and shown at the field of that name. */
export class FieldError extends Error {
  constructor(
    readonly field: string,
    message: string,
  ) {
    super(message);
  }
}

export interface Task {
  /** Shows how far a long task is, and offers Stop. The text stays after an error. */
  progress: (text: string) => void;
  /** Aborted by Stop, and when the form is closed. Check it between calls. */
  signal: AbortSignal;
}

export interface FormProps<F extends Fields> {
  fields?: F;
  submit: string;
  danger?: boolean;
  disabled?: boolean;
  method?: DescMethod;
  /** A text that must be typed first, such as a count. */
  confirm?: string;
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
}

function useSubmission<F extends Fields>({ run, onClose }: FormProps<F>) {
  const [state, setState] = useState<Submission>({});
  const running = useRef<AbortController>(undefined);
  useEffect(() => () => running.current?.abort(), []);

  async function start(values: Values<F>) {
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

function useFields<F extends Fields>(fields: F | undefined, error: unknown) {
  const [edits, setEdits] = useState<Record<string, FieldValue>>({});
  const { shown, input, values } = readFields(fields, edits);
  const named = error instanceof FieldError ? error.field : "";
  const [invalid] =
    shown.find(([name, spec]) => name === named || spec.errorsOf?.includes(named)) ?? [];
  const controls = shown.map(([name, { when: _, errorsOf: __, ...spec }]) => {
    const onChange = (value: FieldValue) => setEdits((before) => ({ ...before, [name]: value }));
    const props = { ...spec, name, value: input[name], onChange } as FieldProps;
    return (
      <Field key={name} {...props} error={name === invalid && <Text>{errorText(error)}</Text>} />
    );
  });
  return { values, controls, invalid };
}

/** The input stays after an error. Every submission refreshes the data on the screen. */
export function Form<const F extends Fields>(props: FormProps<F>) {
  const { submit, danger, method, confirm, command, onClose, children } = props;
  const { busy, progress, error, result, start, stop } = useSubmission(props);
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
      {!invalid && <ErrorNotice error={error} />}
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
