/** The console's layout components, such as cards, and its small components that show one value, such as badges. */
import type { ComponentChildren } from "preact";
import { CopyButton } from "./buttons.tsx";

export type Tone = "neutral" | "ok" | "info" | "warning" | "danger";

interface CardProps {
  title?: ComponentChildren;
  description?: ComponentChildren;
  actions?: ComponentChildren;
  /** If true, the card's body has no padding, as a table needs. */
  flush?: boolean;
  children?: ComponentChildren;
}

export function Card({ title, description, actions, flush, children }: CardProps) {
  return (
    <section class="card">
      {(title || actions) && (
        <div class="card-head">
          {title && (
            <div>
              <h2>{title}</h2>
              {description && <p class="muted">{description}</p>}
            </div>
          )}
          {actions && <div class="row">{actions}</div>}
        </div>
      )}
      <div class={flush ? "card-body flush" : "card-body"}>{children}</div>
    </section>
  );
}

/** Lays out `Stat` tiles, which each show one labelled figure, in a row. */
export function Stats({ children }: { children: ComponentChildren }) {
  return <dl class="stats">{children}</dl>;
}

export function Stat(props: { label: string; value: ComponentChildren; hint?: ComponentChildren; children?: ComponentChildren }) {
  return (
    <div class="stat">
      <dt>{props.label}</dt>
      <dd class="stat-value">{props.value}</dd>
      {props.hint && <dd class="muted small">{props.hint}</dd>}
      {props.children && <dd>{props.children}</dd>}
    </div>
  );
}

export function Badge({ tone = "neutral", dot, children }: { tone?: Tone | undefined; dot?: boolean; children: ComponentChildren }) {
  return <span class={`badge tone-${tone}${dot ? " dot" : ""}`}>{children}</span>;
}

/** A badge with a dot that shows a state. `look` holds its colour tone and its label. */
export function StatusBadge({ look: [tone, label] }: { look: readonly [Tone, string] }) {
  return (
    <Badge dot tone={tone}>
      {label}
    </Badge>
  );
}

/** Shows a list of labelled values. Each item is a pair of a label and its value. */
export function Facts({ items }: { items: readonly (readonly [string, ComponentChildren])[] }) {
  return (
    <dl class="facts">
      {items.map(([name, value]) => (
        <div key={name}>
          <dt>{name}</dt>
          <dd>{value}</dd>
        </div>
      ))}
    </dl>
  );
}

/** A bar that shows a share between 0 and 1. It has no text for screen readers, so callers should show the number beside it. */
export function Meter({ share, tone = "info" }: { share: number; tone?: Tone }) {
  return (
    <span class={`meter tone-${tone}`}>
      <span style={{ width: `${Math.min(1, Math.max(0, share)) * 100}%` }} />
    </span>
  );
}

/** Shows a command line, with a button that copies it to the clipboard. */
export function Command({ text }: { text: string }) {
  return (
    <div class="command">
      <code>{text}</code>
      <CopyButton text={text} label="Copy the command" />
    </div>
  );
}
