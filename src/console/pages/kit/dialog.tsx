/** Modal dialogs. One is open while it is rendered. The browser keeps the focus inside, and returns it afterwards. */
import type { ComponentChildren } from "preact";
import { useId, useLayoutEffect, useRef, useState } from "preact/hooks";
import { Button, type ButtonProps, IconButton } from "./buttons.tsx";
import { TextField } from "./fields.tsx";
import { useAction } from "./hooks.ts";
import { ErrorNotice } from "./states.tsx";
import { toVisibleText, UserText } from "./user-text.tsx";

interface DialogProps {
  title: string;
  onClose: () => void;
  /** While work is under way: Escape and the close button call this, and the dialog stays open. */
  onKeep?: (() => void) | undefined;
  wide?: boolean | undefined;
  children?: ComponentChildren;
}

export function Dialog({ title, onClose, onKeep, wide, children }: DialogProps) {
  const dialog = useRef<HTMLDialogElement>(null);
  const id = useId();
  useLayoutEffect(() => {
    const [element, opener] = [dialog.current, document.activeElement];
    element?.showModal();
    if (!element?.querySelector("[autofocus]"))
      element?.querySelector<HTMLElement>("input:enabled, select:enabled, textarea:enabled")?.focus();
    return () => {
      element?.close();
      if (opener instanceof HTMLElement) opener.focus();
    };
  }, []);
  return (
    <dialog
      ref={dialog}
      class={wide ? "wide-dialog" : undefined}
      aria-labelledby={id}
      onCancel={(event) => {
        if (onKeep !== undefined) event.preventDefault();
        onKeep?.();
      }}
      onClose={(event) => event.currentTarget.isConnected && onClose()}
    >
      <div class="dialog-head">
        <h2 id={id}>
          <UserText text={title} />
        </h2>
        <IconButton icon="close" label="Close" onClick={onKeep ?? onClose} />
      </div>
      <div class="stack">{children}</div>
    </dialog>
  );
}

interface FormDialogProps extends DialogProps {
  submitLabel: string;
  /** What it throws is shown. Otherwise the dialog closes, unless it answers false. */
  onSubmit: () => unknown;
  danger?: boolean | undefined;
  canSubmit?: boolean;
  /** More buttons. */
  actions?: ComponentChildren;
}

export function FormDialog({ submitLabel, onSubmit, danger, canSubmit = true, actions, children, ...dialog }: FormDialogProps) {
  const action = useAction();
  const submit = (event: Event) => {
    event.preventDefault();
    void action.run(async () => (await onSubmit()) !== false && dialog.onClose());
  };
  return (
    <Dialog {...dialog}>
      <form class="stack" onSubmit={submit}>
        {children}
        <ErrorNotice error={action.error} />
        <div class="dialog-actions">
          <Button onClick={dialog.onClose}>Cancel</Button>
          {actions}
          <Button type="submit" kind={danger ? "danger" : "primary"} busy={action.isBusy} disabled={!canSubmit}>
            {submitLabel}
          </Button>
        </div>
      </form>
    </Dialog>
  );
}

interface ConfirmDialogProps extends DialogProps {
  confirmLabel: string;
  onConfirm: () => unknown;
  /** For a loss of data: the user must type this name. */
  typeToConfirm?: string;
}

/** Before a destructive action. */
export function ConfirmDialog({ confirmLabel, onConfirm, typeToConfirm, children, ...dialog }: ConfirmDialogProps) {
  const [typed, setTyped] = useState("");
  return (
    <FormDialog {...dialog} danger submitLabel={confirmLabel} onSubmit={onConfirm} canSubmit={typed === (typeToConfirm ?? "")}>
      {children}
      {typeToConfirm && <TextField label={`Type ${toVisibleText(typeToConfirm)} to confirm`} value={typed} onChange={setTyped} mono />}
    </FormDialog>
  );
}

/** A button that opens a dialog. */
export function DialogButton({ dialog, ...button }: ButtonProps & { dialog: (onClose: () => void) => ComponentChildren }) {
  const [isOpen, setOpen] = useState(false);
  return (
    <>
      <Button {...button} onClick={() => setOpen(true)} />
      {isOpen && dialog(() => setOpen(false))}
    </>
  );
}
