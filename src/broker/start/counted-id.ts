/**
 * Keeps a broker that `brokers=N` has added from taking the node id of another machine. For example, two machines have `node.id=1` and
 * `node.id=2`. With `brokers=2`, the first machine's ids count up to 2. Its second broker would get that id at the other machine's next
 * restart, and that machine could not start again.
 *
 * A machine that replaces another one has new WALs and the old ids too, and must start. Boot ids and hosts do not tell the two cases apart.
 * The position on the machine does: the former second broker also had the port 9093, and the other machine's first broker has 9092.
 */
import { Trouble } from "../../base/trouble.ts";
import type { Config } from "../../config/config.ts";
import { getWalKind } from "../../config/wal-kinds.ts";
import { isRunning } from "../../metadata/broker-status.ts";
import type { BrokerState } from "../../metadata/entities.ts";
import type { ClusterImage } from "../../metadata/image.ts";
import { HTTP_NOTES } from "../../metadata/maps/broker-notes.ts";
import type { WalHeader } from "../../storage/wal/wal-format.ts";
import type { World } from "../world.ts";
import { holdsRecords } from "./wal-renewal.ts";

export const NODE_ID_FOREIGN = "node-id-foreign";

export interface ForeignId {
  /** False if the other broker has stopped cleanly. Its machine may then be gone for good, so its id may be taken. */
  readonly isInUse: boolean;
  readonly message: string;
  readonly remedy: string;
}

export interface CountedBroker {
  readonly config: Config;
  /** The header on this broker's device, if it has one. */
  readonly header: WalHeader | undefined;
  /** The location of this broker's WAL, as it would register it. */
  readonly walPlace: string;
}

/** Finds out whether the node id that was counted up for a broker belongs to another machine's broker. Returns undefined if it does not. */
export function findForeignId(image: ClusterImage, { config, header, walPlace }: CountedBroker): ForeignId | undefined {
  const { nodeId } = config;
  const other = image.getBroker(nodeId);
  if (other === undefined || header?.claimedBy !== undefined || header?.walId === other.walId) return undefined;
  const hasSamePath = getWalKind(config.wal).path !== undefined && image.getMember(nodeId)?.walPlace === walPlace;
  if (hasSamePath || !hasOtherPorts(image, other, config)) return undefined;
  const isInUse = isRunning(other) || holdsRecords(image, other.walId);
  const host = other.listeners[0]?.host ?? HTTP_NOTES.get(image, nodeId)?.machine;
  const owner = isInUse ? `which belongs to the broker at ${host}` : `so the stopped broker at ${host} cannot return with that id`;
  return {
    isInUse,
    message: `the setting brokers counts this machine's ids up to node.id=${nodeId}, ${owner}`,
    remedy: "lower brokers, or give this machine other ids as docs/scaling.md#node-ids describes",
  };
}

/** Throws Trouble "node-id-foreign" if another machine's broker uses the id. If that broker has stopped cleanly, it only warns. */
export function refuseForeignId(image: ClusterImage, broker: CountedBroker, { logger }: Pick<World, "logger">): void {
  const found = findForeignId(image, broker);
  if (found === undefined) return;
  const { isInUse, message, remedy } = found;
  if (isInUse) throw new Trouble({ code: NODE_ID_FOREIGN, message, remedy, retryable: false });
  logger.warn("config.warning", message, { key: "node.id" });
}

/** Returns false if the ports are equal or unknown. A stopped broker is registered without listeners, so its HTTP port is compared. */
function hasOtherPorts(image: ClusterImage, { nodeId, listeners }: BrokerState, config: Config): boolean {
  const [theirs, own] =
    listeners.length > 0
      ? [listeners.map(({ port }) => port), config.advertisedListeners.map(({ port }) => port)]
      : [[HTTP_NOTES.get(image, nodeId)?.port ?? 0], [config.httpListener?.port ?? 0]];
  return ![...theirs, ...own].includes(0) && !own.some((port) => theirs.includes(port));
}
