import { X } from "lucide-react";
import {
  createContext,
  type ReactElement,
  type ReactNode,
  useContext,
  useEffect,
  useEffectEvent,
  useId,
  useLayoutEffect,
  useRef,
  useState,
} from "react";
import { useMayCall } from "@/api";
import { createStore, here, navigate, parseRoute } from "@/lib";
import { Button, type ButtonProps } from "./Button";
import { BusyContext, Form, type FormProps } from "./Form";
import type { Fields } from "./fieldSpecs";
import { Text } from "./Text";
import { type Named, reportUse } from "./usage";

const current = createStore<{ key: number; dialog: ReactElement } | undefined>(undefined);
const InHost = createContext(false);
let opened = 0;

/** Shows a Dialog outside the page, so that it outlives a row that a refresh removes. */
export const openDialog = (dialog: ReactElement) => current.set({ key: ++opened, dialog });
export const closeDialog = () => current.set(undefined);

export function DialogHost() {
  const { key, dialog } = current.useValue() ?? {};
  return (
    <InHost key={key} value>
      {dialog}
    </InHost>
  );
}

interface DialogProps extends Named {
  title: string;
  wide?: boolean;
  /** It cannot be closed. */
  mandatory?: boolean;
  onClose?: () => void;
  children: ReactNode;
}

/** Modal for as long as it is rendered. It stays open while its form's outcome is pending. */
export function Dialog({
  title,
  wide,
  mandatory,
  source,
  onClose = closeDialog,
  children,
}: DialogProps) {
  const [busy, setBusy] = useState(false);
  const endsWithRoute = useContext(InHost) && !busy;
  useEffect(() => {
    if (!endsWithRoute) return;
    addEventListener("hashchange", closeDialog);
    return () => removeEventListener("hashchange", closeDialog);
  }, [endsWithRoute]);
  useEffect(() => reportUse(source), [source]);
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
        if (!busy && !mandatory) onClose();
      }}
      // Browsers do not let a page prevent a second Escape.
      onClose={() => element.current?.showModal()}
    >
      <div className="dialog-head">
        <h2 id={id}>
          <Text>{title}</Text>
        </h2>
        {!mandatory && (
          <Button
            kind="quiet"
            icon={X}
            aria-label="Close dialog"
            disabled={busy}
            onClick={onClose}
          />
        )}
      </div>
      <div className="stack">
        <BusyContext value={setBusy}>{children}</BusyContext>
      </div>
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

/** Calls `open` if the page was reached by `to.dialog` with this label. */
export function useDialogLink(label: string | false, open: () => void) {
  const follow = useEffectEvent(() => {
    if (parseRoute(location.hash).params.dialog !== label) return;
    navigate(here({ dialog: undefined }), { replace: true });
    open();
  });
  useEffect(() => follow(), []);
}

type ActionProps<F extends Fields> = Omit<FormDialogProps<F>, "title" | "submit"> &
  Pick<ButtonProps, "kind" | "icon"> & { label: string; title?: string; submit?: string };

/**
 * A button that opens a FormDialog. The open dialog follows the button's properties for as long as
 * its title is the same, so that it never turns into another action. A text to `confirm` stays.
 */
export function Action<const F extends Fields>({
  label,
  title = label,
  kind,
  icon,
  disabled,
  ...form
}: ActionProps<F>) {
  const [click, setClick] = useState<{ key: number; title: string; confirm?: string }>();
  const dialogWith = (confirm = form.confirm) => (
    <FormDialog title={title} submit={label} {...form} confirm={confirm} />
  );
  function open() {
    openDialog(dialogWith());
    setClick({ key: opened, title, confirm: form.confirm });
  }

  const dialog = click?.title === title && dialogWith(click.confirm);
  useEffect(() => {
    if (dialog && current.get()?.key === click.key) current.set({ key: click.key, dialog });
  }, [dialog, click]);

  useDialogLink(useMayCall(form.method) && kind === "primary" && !disabled && label, open);

  return (
    <Button kind={kind} icon={icon} method={form.method} disabled={disabled} onClick={open}>
      {label}
    </Button>
  );
}
