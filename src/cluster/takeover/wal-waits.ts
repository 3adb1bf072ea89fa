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

/** One broker's report of what the failover of the WAL `walId` is doing or waiting for. */
export interface KnownWait {
  readonly walId: string;
  readonly wait: WalWait;
}

export interface WaitEvidence {
  readonly image: ClusterImage;
  readonly known: readonly KnownWait[];
  /** The node ids of the brokers that are running, as far as this broker knows. */
  readonly upNodeIds: readonly number[];
  /** The node ids of the running brokers that have sent their reports for `known`. */
  readonly reportingNodeIds: readonly number[];
}

/**
 * The reasons why a failed broker's partitions may still lack a leader, the most informative first. If brokers report different reasons,
 * the earliest in this list is shown. For example, if one broker is recovering the WAL, it does not matter that another cannot reach the
 * bucket.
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
