/**
 * Finds out why the partitions of a WAL have no leader. Only a broker that could recover a WAL knows the state of its failover. So each
 * broker reports what it is doing (`Takeover.listWaits`), and the most informative report counts. If there is no report, the reason is
 * derived from the metadata log.
 */
import { isRunning, statusOf } from "../../metadata/broker-status.ts";
import type { BrokerState } from "../../metadata/entities.ts";
import type { ClusterImage } from "../../metadata/image.ts";
import { isEmptyWalNoted } from "../../metadata/maps/broker-notes.ts";
import { isGivenUp, isInUse } from "../../metadata/takeovers/remote-wals.ts";
import type { WalWait } from "../../protocol/waits/wal-wait.ts";
import { tryHolderId } from "../../storage/wal/sides/wal-side.ts";

/** What one process knows of the takeover of one WAL. */
export interface KnownWait {
  readonly walId: string;
  readonly wait: WalWait;
}

export interface WaitEvidence {
  readonly image: ClusterImage;
  readonly known: readonly KnownWait[];
  /** The brokers that run, as far as this one knows. */
  readonly upNodeIds: readonly number[];
  /** The running brokers that have reported what they know of failovers, for `known`. A broker of an earlier release does not. */
  readonly reportingNodeIds: readonly number[];
}

/**
 * The causes, the most informative first. For example, it does not matter that one broker lacks the bucket while another one recovers the
 * WAL.
 */
const PRECEDENCE: readonly WalWait["cause"][] = [
  "second-side",
  "failed",
  "recovering",
  "refused",
  "process-alive",
  "unassigned",
  "due",
  "suspicion",
  "unwritable",
  "store-unavailable",
];

export function findWalWait(evidence: WaitEvidence, nodeId: number, walId: string): WalWait {
  const broker = evidence.image.getBroker(nodeId);
  if (broker?.walId !== walId) return { cause: "wal-missing" };
  const waits = evidence.known.filter((each) => each.walId === walId && PRECEDENCE.includes(each.wait.cause)).map(({ wait }) => wait);
  const [first] = waits.sort((left, right) => rankOf(left) - rankOf(right) || leftMsOf(left) - leftMsOf(right));
  if (first?.cause === "failed" && waits.some(({ cause }) => cause === "recovering")) return { ...first, leftMs: 0 };
  return first ?? readLog(evidence, broker);
}

const rankOf = ({ cause }: WalWait): number => PRECEDENCE.indexOf(cause);
const leftMsOf = (wait: WalWait): number => ("leftMs" in wait ? wait.leftMs : null) ?? Number.MAX_SAFE_INTEGER;

function readLog(evidence: WaitEvidence, broker: BrokerState): WalWait {
  const { image, upNodeIds, reportingNodeIds } = evidence;
  const remoteWal = image.getRemoteWal(broker.walId);
  const isSuspected = image.getSuspicion(broker.nodeId) !== undefined;
  if (statusOf(broker) === "starting" && !isSuspected) return { cause: "starting" };
  if (isEmptyWalNoted(image, broker) || (remoteWal !== undefined && !isInUse(remoteWal))) return { cause: "unassigned" };
  if (remoteWal === undefined) {
    const machineId = image.getMember(broker.nodeId)?.machineId ?? "";
    const isNear = (nodeId: number): boolean => machineId !== "" && image.getMember(nodeId)?.machineId === machineId;
    const by = upNodeIds.find((nodeId) => !reportingNodeIds.includes(nodeId) && isNear(nodeId));
    return by === undefined ? { cause: "device-only" } : { cause: "unreported", by };
  }
  const { attempt, side } = remoteWal;
  const by = attempt?.recoveringBroker?.nodeId ?? null;
  const isAttemptAlive = attempt !== undefined && (by === null || upNodeIds.includes(by));
  if (isAttemptAlive && !isGivenUp(attempt, broker)) return { cause: "recovering", by };
  const holder = tryHolderId(side.place);
  if (holder !== undefined && !upNodeIds.includes(holder)) return { cause: "holder-down", holder };
  if (isAttemptAlive) return { cause: "failed", by, trouble: null, leftMs: null };
  return isRunning(broker) && !isSuspected ? { cause: "silent" } : { cause: "unreported", by: holder ?? null };
}
