/** Buttons, and links that look like them. */
import type { ComponentChildren } from "preact";
import { Icon, type IconName } from "./icons.tsx";
import { toast } from "./toast.tsx";

interface Look {
  kind?: "primary" | "danger" | "quiet" | undefined;
  small?: boolean | undefined;
  icon?: IconName | undefined;
  /** The name for screen readers. A button with only an icon needs one. */
  label?: string | undefined;
  children?: ComponentChildren;
}

export interface ButtonProps extends Look {
  onClick?: (() => unknown) | undefined;
  type?: "button" | "submit";
  disabled?: boolean | undefined;
  /** Whether the button shows a spinner. It then ignores clicks, but keeps the focus. */
  busy?: boolean | undefined;
  pressed?: boolean | undefined;
  expanded?: boolean | undefined;
}

function classOf({ kind, small, children }: Look): string {
  return ["button", kind, small && "small", children === undefined && "icon-only"].filter(Boolean).join(" ");
}

export function Button(props: ButtonProps) {
  const { icon, label, busy, onClick, children } = props;
  return (
    <button
      type={props.type ?? "button"}
      class={classOf(props)}
      disabled={props.disabled}
      aria-disabled={busy || undefined}
      aria-pressed={props.pressed}
      aria-expanded={props.expanded}
      aria-label={label}
      title={label}
      onClick={(event) => (busy ? event.preventDefault() : onClick?.())}
    >
      {busy ? <span class="spinner" /> : icon && <Icon name={icon} />}
      {children}
    </button>
  );
}

export function LinkButton(props: Look & { href: string; download?: string }) {
  return (
    <a class={classOf(props)} href={props.href} download={props.download} aria-label={props.label} title={props.label}>
      {props.icon && <Icon name={props.icon} />}
      {props.children}
    </a>
  );
}

export function CopyButton({ text, label = "Copy" }: { text: string; label?: string }) {
  const copy = async () => {
    try {
      await navigator.clipboard.writeText(text);
      toast("Copied");
    } catch {
      toast("The browser does not let this page copy. Select the text instead.", "danger");
    }
  };
  return <IconButton icon="copy" label={label} onClick={copy} />;
}

/** A small button with only an icon, as in the rows of a table. */
export function IconButton(props: { icon: IconName; label: string; onClick: () => unknown }) {
  return <Button kind="quiet" small {...props} />;
}
