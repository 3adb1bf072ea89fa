/**
 * Helper functions that say whether a WAL with a remote replica is still in use, and when an attempt to recover it has timed out. The
 * controller, recovering brokers and starting brokers all use them, because they must agree.
 */
import { longestPauseMs } from "../../base/backoff.ts";
import { tryHolderId } from "../../storage/wal/sides/wal-side.ts";
import { isRunning } from "../broker-status.ts";
import type { BrokerState } from "../entities.ts";
import type { RemoteWal, TakeoverAttempt } from "./takeover-state.ts";

/**
 * The timeout of the first attempt to recover a failed broker's WAL. If the attempt writes nothing to the metadata log for this long,
 * another attempt may replace it. The timeout doubles with each attempt.
 */
const TIMEOUTS = { firstPauseMs: 10_000, maxPauseMs: 3_600_000 };

/**
 * Returns whether a WAL has a remote replica and may still hold records that exist nowhere else. That ends when the WAL is retired, which
 * means that no broker uses it and its records were uploaded or accepted as lost.
 */
export function isInUse(remoteWal: RemoteWal | undefined): remoteWal is RemoteWal & { readonly retiredSlot: undefined } {
  return remoteWal !== undefined && remoteWal.retiredSlot === undefined;
}

/** Lists the WALs whose current remote replica is stored on the broker `nodeId`. WALs that are no longer in use are left out. */
export function listHeldBy(remoteWals: Iterable<RemoteWal>, nodeId: number): readonly RemoteWal[] {
  return [...remoteWals].filter((remoteWal) => isInUse(remoteWal) && tryHolderId(remoteWal.side.place) === nodeId);
}

/**
 * Returns whether an attempt to recover a failed broker's WAL was abandoned. The process that makes the attempt registers with the failed
 * broker's node id, and the attempt stores the resulting broker epoch. If the process gives up, it registers once more to mark the broker
 * as stopped. The broker's epoch then differs from the stored one.
 */
export function isGivenUp({ brokerEpoch }: TakeoverAttempt, broker: Pick<BrokerState, "brokerEpoch"> | undefined): boolean {
  return broker?.brokerEpoch !== brokerEpoch;
}

/**
 * Returns how long an attempt to recover a WAL must have written nothing to the metadata log before another attempt may replace it. The
 * result is 0 if the recovering broker has itself stopped or registered again. Otherwise it doubles with each attempt (10 s, 20 s, 40 s, up
 * to an hour), so that brokers do not keep replacing each other during a long scan of the WAL.
 */
export function getAttemptTimeoutMs(
  { count, recoveringBroker }: TakeoverAttempt,
  getBroker: (nodeId: number) => BrokerState | undefined,
): number {
  const broker = recoveringBroker && getBroker(recoveringBroker.nodeId);
  if (recoveringBroker !== undefined && (broker?.brokerEpoch !== recoveringBroker.brokerEpoch || !isRunning(broker))) return 0;
  return getFullAttemptTimeoutMs(count);
}

/** Returns the timeout of attempt number `count` to recover a WAL, assuming that the recovering broker is still running. */
export function getFullAttemptTimeoutMs(count: number): number {
  return longestPauseMs(TIMEOUTS, count);
}
