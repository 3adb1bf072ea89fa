/** What the list of connectors and the page of one connector share. */
import type { ConnectorRow, ConnectState } from "../../api/connect/connect-schemas.ts";
import { Badge, formatCount, type Tone } from "../kit/kit.ts";

export const REFRESH_MS = 5000;

export const TYPE_NAMES = { source: "Source", sink: "Sink", unknown: "Unknown" } as const;

const STATES: Readonly<Record<ConnectState, readonly [string, Tone]>> = {
  RUNNING: ["Running", "ok"],
  PAUSED: ["Paused", "neutral"],
  STOPPED: ["Stopped", "neutral"],
  FAILED: ["Failed", "danger"],
  RESTARTING: ["Restarting", "info"],
  UNASSIGNED: ["Unassigned", "warning"],
  UNKNOWN: ["Unknown", "warning"],
};

export function StateBadge({ state }: { state: ConnectState }) {
  const [label, tone] = STATES[state];
  return (
    <Badge dot tone={tone}>
      {label}
    </Badge>
  );
}

/** Connect calls a connector running even if all its tasks have failed. */
export function ConnectorBadges({ connector: { state, failedTasks } }: { connector: ConnectorRow }) {
  return (
    <span class="row">
      {(state !== "RUNNING" || failedTasks === 0) && <StateBadge state={state} />}
      {failedTasks > 0 && (
        <Badge dot tone="danger">
          {formatCount(failedTasks, "task")} failed
        </Badge>
      )}
    </span>
  );
}
