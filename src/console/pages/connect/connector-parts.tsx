/** What the list of connectors and the page of one connector share. */
import type { ConnectorRow, ConnectState } from "../../api/connect/connect-schemas.ts";
import { formatCount, StatusBadge, type Tone } from "../kit/kit.ts";

export const REFRESH_MS = 5000;

export const TYPE_NAMES = { source: "Source", sink: "Sink", unknown: "Unknown" } as const;

const STATES: Readonly<Record<ConnectState, readonly [Tone, string]>> = {
  RUNNING: ["ok", "Running"],
  PAUSED: ["neutral", "Paused"],
  STOPPED: ["neutral", "Stopped"],
  FAILED: ["danger", "Failed"],
  RESTARTING: ["info", "Restarting"],
  UNASSIGNED: ["warning", "Unassigned"],
  UNKNOWN: ["warning", "Unknown"],
};

export function StateBadge({ state }: { state: ConnectState }) {
  return <StatusBadge look={STATES[state]} />;
}

/**
 * Shows a connector's state and the number of its failed tasks. The state "Running" is left out if a task has failed, because Kafka Connect
 * reports a connector as running even if all its tasks have failed.
 */
export function ConnectorBadges({ connector: { state, failedTasks } }: { connector: ConnectorRow }) {
  return (
    <span class="row">
      {(state !== "RUNNING" || failedTasks === 0) && <StateBadge state={state} />}
      {failedTasks > 0 && <StatusBadge look={["danger", `${formatCount(failedTasks, "task")} failed`]} />}
    </span>
  );
}
