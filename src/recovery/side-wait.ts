/**
 * Makes a failover wait for the second replica (*side*) of a WAL, if the first one may lack the newest records (`side-reading.ts`). Waiting
 * helps because machines that have lost power together return one after the other. The wait comes before the broker is fenced.
 *
 * - If the available replica ends with a torn or damaged commit, the failover waits for `takeover.side.wait.ms`.
 * - If it ends cleanly, the wait is the same, because an old snapshot of a volume ends cleanly too.
 * - If it ends cleanly and the other replica is not expected to return, the wait is at most 10 s.
 * - If an earlier failover attempt has already assumed that the WAL ends at the same position, there is no wait.
 *
 * If the other replica returns later with more records, those are saved for the operator (`controller/gc/rescue.ts`).
 */

import type { SideWait } from "../machine/evacuator-process.ts";
import { isRunning } from "../metadata/broker-status.ts";
import type { RemoteWal } from "../metadata/takeovers/takeover-state.ts";
import { toWalPosition, type WalPosition } from "../storage/types.ts";
import { listWalEnds } from "../storage/wal/sides/wal-ends.ts";
import { describeSide } from "../storage/wal/sides/wal-side.ts";
import type { RemoteStep } from "./remote-sources.ts";
import { isEndKnown, type SourceSurvey, surveySources } from "./side-reading.ts";
import type { WalSource } from "./wal-sources.ts";

export interface SideWaitStep extends RemoteStep {
  readonly remoteWal: RemoteWal;
  /**
   * A failover may at first reach only one of the two replicas of a failed broker's WAL. This is the longest time that it waits for the
   * second replica (the setting `takeover.side.wait.ms`).
   */
  readonly mostMs: number;
  /** Tries again to open the replicas of the failed broker's WAL. Returns only the replicas that no earlier call has returned. */
  readonly reachMore: () => Promise<readonly WalSource[]>;
  /** Sleeps for `forMs` while following the metadata log. Rejects if another process has meanwhile begun to fail over the same broker. */
  readonly pause: (forMs: number) => Promise<void>;
  /**
   * Reports the state of the wait for the WAL's second replica. It is called before each pause, and with undefined when the wait is over.
   */
  readonly onSideWait: (wait: SideWait | undefined) => void;
}

const GIVEN_UP_WAIT_MS = 10_000;
const POLL_MS = 500;

/**
 * A failover may have reached only one of a WAL's two replicas. If that one may lack the newest records, this waits a limited time for the
 * other. Returns the replicas that can be read. If none can, it rejects with the first read error.
 */
export async function awaitOtherSide(reached: readonly WalSource[], step: SideWaitStep): Promise<readonly WalSource[]> {
  if (reached.some(({ notesEnd }) => notesEnd)) return reached;
  const { world, remoteWal, mostMs } = step;
  const startedMs = world.clock.monotonicMs() - (step.order.verdict?.waitedMs ?? 0);
  const first = await surveySources(reached, getCommitted(step), world);
  const read = [...first.read];
  const listSources = (): readonly WalSource[] => read.map(({ source }) => source);
  const hasDevice = reached.some(({ claim }) => claim.kind === "device");
  const otherSide = hasDevice ? describeSide(remoteWal.side) : "its broker's device";
  if (isEndKnown(listSources()) || (await wasAssumed(read, step))) return listSources();
  const isBroken = read.some(({ scan }) => scan.remainsEndLsn > scan.end.lsn);
  const found = isBroken ? "ends with a commit that is torn or damaged" : "may not have the newest records";
  const message = `the available replica of WAL ${remoteWal.walId} ${found}; the failover waits for ${otherSide}`;
  const getWaitMs = (): number => (!isBroken && isOtherSideGivenUp(step, hasDevice) ? Math.min(mostMs, GIVEN_UP_WAIT_MS) : mostMs);
  const getLeftMs = (): number => getWaitMs() - (world.clock.monotonicMs() - startedMs);
  const leftMs = Math.max(0, Math.round(getLeftMs()));
  const outlook = `for at most ${Math.ceil(leftMs / 1_000)} s, and then continues by itself`;
  world.logger.info("takeover.awaits-side", `${message} ${outlook}`, { peer: step.broker.nodeId, waitMs: getWaitMs(), leftMs });
  try {
    while (getLeftMs() > 0) {
      step.onSideWait({ missing: hasDevice ? "replica" : "device", isTorn: isBroken, leftMs: Math.round(getLeftMs()) });
      await step.pause(POLL_MS);
      const more = await step.reachMore();
      if (more.some(({ notesEnd }) => notesEnd)) return [...listSources(), ...more];
      read.push(...(await surveySources(more, getCommitted(step), world)).read);
      if (isEndKnown(listSources())) return listSources();
    }
  } finally {
    step.onSideWait(undefined);
  }
  if (read.length === 0) throw first.failed[0]!.trouble;
  const risk = isBroken ? "its last commit is torn or damaged, and was perhaps acknowledged" : "an old snapshot would lack records";
  const warning = `WAL ${remoteWal.walId} is recovered without ${otherSide}, and ${risk}; if that replica returns with more records, they are rescued into the bucket`;
  world.logger.warn("takeover.end-assumed", warning, { peer: step.broker.nodeId, walId: remoteWal.walId });
  return listSources();
}

function getCommitted({ cluster, remoteWal }: SideWaitStep): WalPosition {
  return toWalPosition(cluster.image.getWal(remoteWal.walId)!.committed);
}

async function wasAssumed(read: readonly SourceSurvey[], { cluster, remoteWal }: SideWaitStep): Promise<boolean> {
  if (remoteWal.attempt === undefined || read.length === 0) return false;
  const endLsn = Math.max(...read.map(({ scan }) => scan.end.lsn));
  return (await listWalEnds(cluster.clusterStore, remoteWal.walId)).some(({ position }) => position.lsn === endLsn);
}

/**
 * A failover may be waiting for one of the two copies of the failed broker's WAL. Returns true if that copy is unlikely to come back:
 * - The copy is on another broker, which has restarted. A starting broker uploads such copies to the bucket before it registers, so it has
 *   none left.
 * - The copy is on the failed broker's own disk, and the failover is run by an operator's command, or by the failed broker itself on a new
 *   volume.
 */
function isOtherSideGivenUp({ cluster: { image }, remoteWal, order }: SideWaitStep, hasDevice: boolean): boolean {
  if (!hasDevice) return order.verdict === undefined;
  const { place } = remoteWal.side;
  const holder = place.kind === "peer" ? image.getBroker(place.nodeId) : undefined;
  return holder !== undefined && isRunning(holder) && holder.brokerEpoch > remoteWal.listedSlot;
}
