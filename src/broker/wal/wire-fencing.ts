/** Constructs the checks by which a broker notices its own failover before it responds to clients: confirmations and the lease. */

import type { Fencing } from "../../api/services.ts";
import type { Clock } from "../../base/clock.ts";
import { Trouble } from "../../base/trouble.ts";
import { Lease } from "../../cluster/lease.ts";
import type { StreamSides } from "../../cluster/replicas/stream-sides.ts";
import { getWalKind } from "../../config/wal-kinds.ts";
import type { BrokerMetadata } from "../../controller/broker-metadata.ts";
import { isRunning } from "../../metadata/broker-status.ts";
import { isAnswering } from "../../peer/peer-network.ts";
import { Confirmations } from "../../storage/wal/confirmations.ts";
import type { RemoteSides } from "../../storage/wal/sides/remote-sides.ts";
import type { Wal } from "../../storage/wal/wal.ts";
import type { WalDevice } from "../../storage/wal/wal-device.ts";
import type { RegisteredParts } from "../parts.ts";
import { makeDiskCheck } from "./disk-check.ts";

const ASK_LOG_AFTER_MS = 300;

/** Undefined: the WAL has no remote side. */
export function wireLease({ config, world, metadata }: RegisteredParts, peerSides: StreamSides): Lease | undefined {
  if (config.walRemote === undefined) return undefined;
  const lease = new Lease({ ...world, getHolderConfirmedMs: () => peerSides.confirmedAtMs });
  metadata.onPolled((beganMs) => lease.renew(beganMs));
  return lease;
}

export interface BrokerFencing extends Fencing {
  /** Resolves when the header on the device shows that another process has opened the WAL, or stays unreadable. */
  readonly whenDeviceTaken: Promise<Trouble>;
}

/** Undefined: nobody can take the WAL over while this process holds its lock. */
export function wireFencing(parts: RegisteredParts, lease: Lease | undefined, wal: Wal, device: WalDevice): BrokerFencing | undefined {
  const { config, world, metadata, peers, server } = parts;
  const { sides } = wal;
  const { canMove } = getWalKind(config.wal);
  if (sides === undefined && !canMove) return undefined;
  const taken = Promise.withResolvers<Trouble>();
  const confirmDevice = makeDiskCheck({ ...world, device, wal, onLost: taken.resolve });
  const confirmations = new Confirmations({
    ...world,
    wal,
    confirm: async () =>
      void (await Promise.all([sides && confirmSides(sides, metadata, world.clock), canMove ? confirmDevice() : undefined])),
    isBilled: () => sides?.listed.side.listing.place.kind === "bucket",
  });
  const listOthers = () => metadata.image.brokers().filter((broker) => broker.nodeId !== config.nodeId && isRunning(broker));
  const reachesPeer = (): boolean => listOthers().some(({ nodeId }) => isAnswering(peers.getState(nodeId)));
  lease?.onLost(() => {
    // Requests that wait for the WAL would hold their clients here until they time out. In an outage of the bucket alone they may still
    // succeed, and a producer without idempotence would write them twice.
    if (listOthers().length > 0 && !reachesPeer()) server.closeConnections("cut-off");
  });
  return {
    confirmations,
    hasLease: () => lease?.isHeld ?? true,
    reachesPeer,
    whenDeviceTaken: taken.promise,
  };
}

/** While a holder is slow or is being replaced, the log confirms. No partition gets another owner before the log has ended this epoch. */
function confirmSides(sides: RemoteSides, metadata: BrokerMetadata, clock: Clock): Promise<void> {
  const { promise, resolve, reject } = Promise.withResolvers<void>();
  // In an outage of the bucket the holder may still answer.
  const askLog = (): void => void metadata.confirmEpoch().then(resolve, (error) => error instanceof Trouble || reject(error));
  const timer = clock.schedule(ASK_LOG_AFTER_MS, askLog);
  sides.confirm().then(resolve, reject);
  return promise.finally(() => timer.cancel());
}
