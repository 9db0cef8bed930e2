import {
  Fragment,
  type ReactElement,
  type ReactNode,
  useEffect,
  useId,
  useLayoutEffect,
  useRef,
} from "react";
import { createStore } from "@/lib";
import { Button, type ButtonProps } from "./Button";
import { Form, type FormProps } from "./Form";
import type { Fields } from "./fieldSpecs";
import { Text } from "./Text";

const current = createStore<ReactElement | undefined>(undefined);
let opened = 0;

/** Shows a Dialog outside the page, so that it outlives a row that a refresh removes. */
export const openDialog = (dialog: ReactElement) =>
  current.set(<Fragment key={++opened}>{dialog}</Fragment>);
export const closeDialog = () => current.set(undefined);

/** A dialog stays open while its outcome is pending. */
const isBusy = () => document.querySelector('dialog form[aria-busy="true"]') !== null;

export function DialogHost() {
  useEffect(() => {
    const leave = () => isBusy() || closeDialog();
    addEventListener("hashchange", leave);
    return () => removeEventListener("hashchange", leave);
  }, []);
  return current.useValue();
}

interface DialogProps {
  title: string;
  wide?: boolean;
  onClose?: () => void;
  children: ReactNode;
}

/** Modal for as long as it is rendered. */
export function Dialog({ title, wide, onClose = closeDialog, children }: DialogProps) {
  const id = useId();
  const element = useRef<HTMLDialogElement>(null);
  useLayoutEffect(() => {
    const dialog = element.current;
    dialog?.showModal();
    dialog?.querySelector<HTMLElement>(".field :is(input, textarea, select)")?.focus();
    return () => dialog?.close();
  }, []);
  return (
    <dialog
      ref={element}
      className={wide ? "wide" : undefined}
      aria-labelledby={id}
      onCancel={(event) => {
        // A file input also fires this event.
        if (event.target !== event.currentTarget) return;
        event.preventDefault();
        if (!isBusy()) onClose();
      }}
      // Browsers do not let a page prevent a second Escape.
      onClose={() => element.current?.showModal()}
    >
      <h2 id={id}>
        <Text>{title}</Text>
      </h2>
      <div className="stack">{children}</div>
    </dialog>
  );
}

type FormDialogProps<F extends Fields> = FormProps<F> & Pick<DialogProps, "title" | "wide">;

export function FormDialog<const F extends Fields>({
  title,
  wide,
  onClose = closeDialog,
  ...form
}: FormDialogProps<F>) {
  return (
    <Dialog title={title} wide={wide} onClose={onClose}>
      <Form {...form} onClose={onClose} />
    </Dialog>
  );
}

type ActionProps<F extends Fields> = Omit<FormDialogProps<F>, "title" | "submit"> &
  Pick<ButtonProps, "kind" | "icon"> & { label: string; title?: string; submit?: string };

/** A button that opens a FormDialog, with the properties that it had at the click. */
export function Action<const F extends Fields>({
  label,
  kind,
  icon,
  disabled,
  ...dialog
}: ActionProps<F>) {
  return (
    <Button
      kind={kind}
      icon={icon}
      method={dialog.method}
      disabled={disabled}
      onClick={() => openDialog(<FormDialog title={label} submit={label} {...dialog} />)}
    >
      {label}
    </Button>
  );
}
