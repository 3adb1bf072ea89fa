/**
 * Constructs the checks by which a broker notices a failover of its partitions before it responds to clients. There are two kinds. A
 * *confirmation* is a fresh check that a request waits for. The *lease* is the time after a successful check, during which frequent kinds
 * of responses need no new check.
 */

import type { Fencing } from "../../api/services.ts";
import type { Clock } from "../../base/clock.ts";
import { ignoreTrouble, Trouble } from "../../base/trouble.ts";
import { withDeadline } from "../../base/waits/deadline.ts";
import { Lease } from "../../cluster/lease.ts";
import type { StreamSides } from "../../cluster/replicas/stream-sides.ts";
import { getWalKind } from "../../config/wal-kinds.ts";
import type { BrokerMetadata } from "../../controller/broker-metadata.ts";
import { isRunning } from "../../metadata/broker-status.ts";
import { isAnswering } from "../../peer/peer-network.ts";
import { CONFIRM_WITHIN_MS, Confirmations } from "../../storage/wal/confirmations.ts";
import type { RemoteSides } from "../../storage/wal/sides/remote-sides.ts";
import { CLUSTER_STORE, isInOtherBucket, trySideStore } from "../../storage/wal/sides/wal-side.ts";
import type { Wal } from "../../storage/wal/wal.ts";
import type { WalDevice } from "../../storage/wal/wal-device.ts";
import type { RegisteredParts } from "../parts.ts";
import { makeDiskCheck } from "./disk-check.ts";

const ASK_LOG_AFTER_MS = 300;

/**
 * Creates the broker's lease, which limits how long it serves clients without proof that it was not failed over. Returns undefined if the
 * WAL has no remote replica.
 */
export function wireLease({ config, world, metadata }: RegisteredParts, peerSides: StreamSides): Lease | undefined {
  if (config.walRemote === undefined) return undefined;
  const lease = new Lease({ ...world, getHolderConfirmedMs: () => peerSides.confirmedAtMs });
  metadata.onPolled((beganMs, isEnd) => lease.notePoll(beganMs, isEnd));
  return lease;
}

export interface BrokerFencing extends Fencing {
  /** Resolves when the header on the device shows that another process has opened the WAL, or stays unreadable. */
  readonly whenDeviceTaken: Promise<Trouble>;
}

/**
 * Constructs the checks by which this broker confirms that no failover has taken over its partitions. Returns undefined if the WAL has no
 * remote replica and its volume cannot move to another machine. No check is needed then, because the lock on the WAL prevents any failover.
 */
export function wireFencing(parts: RegisteredParts, lease: Lease | undefined, wal: Wal, device: WalDevice): BrokerFencing | undefined {
  const { config, world, metadata, peers, server } = parts;
  const { sides } = wal;
  const { canMove } = getWalKind(config.wal);
  if (sides === undefined && !canMove) return undefined;
  const taken = Promise.withResolvers<Trouble>();
  const confirmDevice = makeDiskCheck({ ...world, device, wal, onLost: taken.resolve });
  const withDevice = async (ofSides: Promise<void> | undefined): Promise<void> =>
    void (await Promise.all([ofSides, canMove ? confirmDevice() : undefined]));
  const confirmations = new Confirmations({
    ...world,
    wal,
    confirm: () => withDevice(sides && confirmSides(sides, metadata, world.clock)),
    isBilled: () => sides?.listed.side.listing.place.kind === "bucket",
  });
  lease?.checkReplicaBy(() => (isInOtherBucket(sides?.listed.side.listing.place) ? withDevice(sides?.confirm()) : undefined));
  const listOthers = () => metadata.image.brokers().filter((broker) => broker.nodeId !== config.nodeId && isRunning(broker));
  const reachesPeer = (): boolean => listOthers().some(({ nodeId }) => isAnswering(peers.getState(nodeId)));
  lease?.onLost(() => {
    // This broker can no longer confirm that it leads its partitions (its lease is lost). If it reaches no other broker either, it closes
    // its client connections, whose requests would only time out. If it does reach one, only the bucket is down, so the connections stay
    // open. Their requests may still succeed, and a retry would make a producer without idempotence write duplicates.
    if (listOthers().length > 0 && !reachesPeer()) server.closeConnections("cut-off");
  });
  return {
    confirmations,
    hasLease: () => lease?.isHeld ?? true,
    reachesPeer,
    whenDeviceTaken: taken.promise,
  };
}

/**
 * Confirms that this broker was not failed over, by checking that its WAL's remote replica is not fenced. If the replica is slow, has
 * failed or is being replaced, the metadata log is checked instead. That is equally safe, because no partition gets another leader before
 * the log has ended this broker's epoch. A failure to read the log is not enough to reject, because the replica may still respond during an
 * outage of the cluster's bucket.
 */
function confirmSides(sides: RemoteSides, metadata: BrokerMetadata, clock: Clock): Promise<void> {
  const { promise, resolve, reject } = Promise.withResolvers<void>();
  let byLog: Promise<void> | undefined;
  const askLog = (): Promise<void> => {
    byLog ??= metadata.confirmEpoch().then(resolve, ignoreTrouble).catch(reject);
    return byLog;
  };
  const timer = clock.schedule(ASK_LOG_AFTER_MS, () => void askLog());
  const fallBack = async (error: unknown): Promise<void> => {
    // Checking the WAL's replica has failed, so the metadata log is asked whether this broker was fenced. That is skipped if the replica is
    // in the cluster's bucket, because its check has already asked the log.
    const isOfLog = trySideStore(sides.listed.side.listing.place) === CLUSTER_STORE;
    if (error instanceof Trouble && !isOfLog && !sides.isClosed) await withDeadline(clock, CONFIRM_WITHIN_MS, askLog());
    reject(error);
  };
  sides.confirm().then(resolve, fallBack);
  return promise.finally(() => timer.cancel());
}
