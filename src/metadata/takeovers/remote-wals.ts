/** Rules about WALs with a remote replica (side) that the controller, recovering brokers and starting brokers must apply alike. */
import { tryHolderId } from "../../storage/wal/sides/wal-side.ts";
import { isRunning } from "../broker-status.ts";
import type { BrokerState } from "../entities.ts";
import type { RemoteWal, TakeoverAttempt } from "./takeover-state.ts";

/** How long the first attempt may go without a slot before another one begins. */
const FIRST_TIMEOUT_MS = 10_000;
const MAX_TIMEOUT_MS = 3_600_000;

/** The WAL has a remote side and is not retired, so it may hold records that are nowhere else. */
export function isInUse(remoteWal: RemoteWal | undefined): remoteWal is RemoteWal & { readonly retiredSlot: undefined } {
  return remoteWal !== undefined && remoteWal.retiredSlot === undefined;
}

/** The WALs in use whose listed side is a replica on that broker. */
export function listHeldBy(remoteWals: Iterable<RemoteWal>, nodeId: number): readonly RemoteWal[] {
  return [...remoteWals].filter((remoteWal) => isInUse(remoteWal) && tryHolderId(remoteWal.side.place) === nodeId);
}

/** An attempt that has failed signs off, so the registration of the WAL's broker is no longer the attempt's. */
export function isGivenUp({ brokerEpoch }: TakeoverAttempt, broker: Pick<BrokerState, "brokerEpoch"> | undefined): boolean {
  return broker?.brokerEpoch !== brokerEpoch;
}

/**
 * For how long the attempt must have made no slot before the next one may begin. It is 0 once the recovering broker's epoch has ended. The
 * time doubles with each attempt, so recovering brokers do not replace each other for ever during a long scan.
 */
export function getAttemptTimeoutMs(
  { count, recoveringBroker }: TakeoverAttempt,
  getBroker: (nodeId: number) => BrokerState | undefined,
): number {
  const broker = recoveringBroker && getBroker(recoveringBroker.nodeId);
  if (recoveringBroker !== undefined && (broker?.brokerEpoch !== recoveringBroker.brokerEpoch || !isRunning(broker))) return 0;
  return getFullAttemptTimeoutMs(count);
}

/** For the attempt with that number, while its recovering broker runs. */
export function getFullAttemptTimeoutMs(count: number): number {
  return Math.min(MAX_TIMEOUT_MS, FIRST_TIMEOUT_MS * 2 ** (count - 1));
}
