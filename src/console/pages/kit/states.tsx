/** The components that a page shows instead of its content: while it is loading, when it is empty, and after an error. */
import type { ComponentChildren } from "preact";
import { ApiError } from "./api.ts";
import { Button } from "./buttons.tsx";
import { StatusBadge, type Tone } from "./cards.tsx";
import { streamState } from "./events.ts";
import { toSentence, withoutFieldPaths } from "./format.ts";
import type { Loaded } from "./hooks.ts";
import { Icon, type IconName } from "./icons.tsx";
import { UserText } from "./user-text.tsx";

export function Loading({ label = "Loading" }: { label?: string }) {
  return (
    <div class="state loading" role="status">
      <span class="spinner" />
      {label}
    </div>
  );
}

const STREAM_LOOKS = { connecting: ["neutral", "Connecting"], live: ["ok", "Live"], lost: ["warning", "Reconnecting"] } as const;

/** A badge that shows whether the event stream with the live stats is connected. */
export function LiveBadge() {
  return <StatusBadge look={STREAM_LOOKS[streamState.value]} />;
}

export function Empty(props: { icon?: IconName; title: string; action?: ComponentChildren; children?: ComponentChildren }) {
  return (
    <div class="state">
      <span class="state-icon">
        <Icon name={props.icon ?? "info"} />
      </span>
      <p class="state-title">{props.title}</p>
      {props.children && <div class="state-text">{props.children}</div>}
      {props.action && <div class="row">{props.action}</div>}
    </div>
  );
}

const NOTICE_ICONS = { neutral: "info", info: "info", ok: "ok", warning: "warning", danger: "error" } as const;

export function Notice({ tone = "info", title, children }: { tone?: Tone; title?: string; children?: ComponentChildren }) {
  return (
    <div class={`notice tone-${tone}`} role={tone === "danger" ? "alert" : undefined}>
      <Icon name={NOTICE_ICONS[tone]} />
      <div>
        {title && <p class="strong">{title}</p>}
        {children}
      </div>
    </div>
  );
}

export function ErrorText({ error }: { error: Error }) {
  const { remedy, field } = error instanceof ApiError ? error : {};
  return (
    <UserText text={[withoutFieldPaths(error.message, field), remedy].flatMap((text) => (text ? [toSentence(text)] : [])).join(" ")} />
  );
}

/** Shows an error. It renders nothing if `error` is undefined. */
export function ErrorNotice({ error }: { error: Error | undefined }) {
  if (error === undefined) return null;
  return (
    <Notice tone="danger">
      <ErrorText error={error} />
    </Notice>
  );
}

const TITLES: Readonly<Record<number, string>> = { 0: "No connection", 401: "Log in first", 403: "Not allowed", 404: "Not found" };

export function ErrorState({ error, onRetry }: { error: Error; onRetry?: () => void }) {
  const status = error instanceof ApiError ? error.status : 500;
  return (
    <div role="alert">
      <Empty
        icon={status === 403 ? "access" : "warning"}
        title={TITLES[status] ?? "This could not be loaded"}
        action={
          onRetry && (
            <Button icon="refresh" onClick={onRetry}>
              Try again
            </Button>
          )
        }
      >
        <ErrorText error={error} />
      </Empty>
    </div>
  );
}

/**
 * Renders a spinner or an error until the data is loaded, and then `children`. If a later load fails, the old content stays below a
 * warning.
 */
export function Await<T>({ loaded, children }: { loaded: Loaded<T>; children: (data: T) => ComponentChildren }) {
  const { data, error, reload } = loaded;
  if (data === undefined) return error === undefined ? <Loading /> : <ErrorState error={error} onRetry={reload} />;
  return (
    <>
      {error && (
        <Notice tone="warning" title="This is not up to date">
          <ErrorText error={error} />
        </Notice>
      )}
      {children(data)}
    </>
  );
}
