/**
 * Modal dialogs. A dialog is open for as long as it is rendered. The focus stays inside it, and returns to the previous element afterwards.
 */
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
  /**
   * If set, Escape and the close button call this instead of `onClose`, and the dialog stays open. A dialog sets it while its work is still
   * running, so that it is not closed by accident.
   */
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
  /**
   * Called when the form is submitted. If it throws, the dialog shows the error. Otherwise the dialog closes, unless the result is false.
   */
  onSubmit: () => unknown;
  danger?: boolean | undefined;
  canSubmit?: boolean;
  /** Additional buttons, which are shown between Cancel and the submit button. */
  actions?: ComponentChildren;
}

export function FormDialog({ submitLabel, onSubmit, danger, canSubmit = true, actions, children, ...dialog }: FormDialogProps) {
  const action = useAction();
  const submit = (event: Event) => {
    event.preventDefault();
    void action.run(async () => (await onSubmit()) !== false && dialog.onClose());
  };
  return (
    // A request that was sent cannot be taken back, so nothing may look like a way to cancel it.
    <Dialog {...dialog} onKeep={action.isBusy ? () => {} : dialog.onKeep}>
      <form class="stack" onSubmit={submit}>
        {children}
        <ErrorNotice error={action.error} />
        <div class="dialog-actions">
          <Button onClick={dialog.onClose} disabled={action.isBusy}>
            Cancel
          </Button>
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
  /** A name that the user must type to confirm. It is meant for actions that lose data. */
  typeToConfirm?: string;
}

/** A dialog that asks for confirmation before a destructive action. */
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
