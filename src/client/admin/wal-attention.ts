/**
 * Builds the health messages about a broker's WALs. They say why partitions are offline until a WAL is recovered, or why a WAL's
 * replication is degraded, and when that will end.
 */

import type { BrokerReportFields, Degradation, WaitingWal } from "../../protocol/broker-report.ts";
import type { ConditionCause } from "../../protocol/causes/conditions.ts";
import type { VitalFields } from "../../protocol/stats-report.ts";
import { tryWordWait } from "../../protocol/waits/wal-wait-texts.ts";

interface Finding {
  readonly severity: "error" | "warning";
  readonly code: string;
  readonly message: string;
  readonly remedy: string;
  readonly broker: number;
}

const MOVES_BACK =
  "The replica moves back by itself within a minute after its place works again. If that place seems to work, run `weir doctor` on this broker's machine.";
const MOVES_ON =
  "Acknowledgements wait until the replica has moved, which takes a second or two. A move needs the cluster's bucket, so while that is unavailable they wait for the replica or for that bucket.";

export const SIDE_OUTLOOKS: Readonly<Partial<Record<ConditionCause, string>>> = {
  "side-stalled": MOVES_ON,
  "side-fallback": MOVES_BACK,
  "side-too-large":
    "No record is at risk. This lasts until a peer has a device as large, or this broker restarts with a smaller WAL. Without wal.region.bytes, a restart fits the WAL to the peers, unless max.message.bytes needs a larger one.",
  "side-stuck": "No record is at risk. The broker keeps trying, and moves the replica by itself once the better place accepts it.",
};

export const DEGRADATION_OUTLOOKS: Readonly<Record<Degradation, string>> = {
  "holder-down": MOVES_ON,
  "owner-down": "This ends when that broker responds again, or its WAL is recovered.",
  "same-machine": "This does not end by itself. Run a broker on another machine, and restart this one.",
  "same-zone": "This does not end by itself. Run a broker with another broker.rack, and restart this one.",
  fallback: MOVES_BACK,
};

/** The advice for partitions that wait for a WAL's recovery, if a later release reports a cause that this one does not know. */
const UNKNOWN_OUTLOOK =
  "A takeover ends this by itself if a running broker can read that WAL. Otherwise its broker must start with its volume. The brokers log the reason as partitions.offline.";

export const partitionsHave = (count: number): string => (count === 1 ? "1 partition has" : `${count} partitions have`);

export function judgeWaiting({ id, waiting = [] }: Pick<BrokerReportFields, "id" | "waiting">): Finding[] {
  return waiting.map((wal) => ({ severity: "error", code: "wal-awaited", ...wordWaiting(id, wal), broker: id }));
}

export function wordWaiting(nodeId: number, { walId, partitions, wait }: WaitingWal): { message: string; remedy: string } {
  const text = tryWordWait(wait, { nodeId, walId });
  const fact =
    wait.cause === "unassigned"
      ? `${partitionsHave(partitions)} no leader yet.`
      : `${partitionsHave(partitions)} the newest records in WAL ${walId} of broker ${nodeId}.`;
  return text === undefined ? { message: fact, remedy: UNKNOWN_OUTLOOK } : { message: `${fact} ${text.reason}`, remedy: text.outlook };
}

/** Reports the partitions that a running broker leads, but has not opened since it recovered its WAL. */
export function judgeRecovered(id: number, recovered: VitalFields["recovered"]): Finding[] {
  const findings: Finding[] = [];
  if (recovered.held) {
    const message = `${partitionsHave(recovered.held)} damaged records in the WAL of broker ${id}.`;
    const remedy = 'This does not end by itself. "Held partitions" in docs/alerts.md says how to get the records back, or give them up.';
    findings.push({ severity: "error", code: "partitions-held", message, remedy, broker: id });
  }
  if (recovered.unopened) {
    const message = `${partitionsHave(recovered.unopened)} not been opened since broker ${id} recovered its WAL.`;
    const remedy = "This ends by itself, usually within seconds. The broker keeps trying for as long as the object store fails.";
    findings.push({ severity: "warning", code: "partitions-opening", message, remedy, broker: id });
  }
  return findings;
}
