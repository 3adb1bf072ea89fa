/**
 * Checks whether a WAL still has a remote replica, before `weir wal abandon` gives it up. With a replica in a bucket or on a running
 * broker, the WAL is not lost, and is recovered instead.
 *
 * If the replica is in a bucket and readable, `--force` gives up the WAL only after a failover has been tried. A failover that has failed
 * shows that some of the records cannot be recovered.
 */
import { mistake, Trouble } from "../base/trouble.ts";
import { checkFromOutside } from "../broker/start/outside-presence.ts";
import { Undo } from "../broker/undo.ts";
import type { World } from "../broker/world.ts";
import type { Config } from "../config/config.ts";
import type { OpenedCluster } from "../controller/open-cluster-metadata.ts";
import { isRunning } from "../metadata/broker-status.ts";
import { isInUse } from "../metadata/takeovers/remote-wals.ts";
import { listUploadedReplicas } from "../storage/wal/sides/uploaded-replica.ts";
import { describeSide } from "../storage/wal/sides/wal-side.ts";
import { reachBucket } from "./wal-sources.ts";

/** The WAL of a broker whose machine is lost, if it can be recovered from a replica elsewhere. */
export interface RecoverableWal {
  readonly walId: string;
  readonly nodeId: number;
  /** A description of where the WAL's replica is stored, for messages to the operator. */
  readonly side: string;
}

export interface RemainsStep {
  readonly config: Config;
  readonly world: World;
  readonly cluster: OpenedCluster;
  readonly isForced: boolean;
}

/**
 * Looks for a remote replica from which a WAL can be recovered, before an operator declares that WAL lost. Returns undefined if nothing
 * stands in the way of declaring it lost. Without --force, it throws if a running broker stores the replica, or if the bucket that stores
 * the replica cannot be read.
 */
export async function findRecoverable(step: RemainsStep, walId: string): Promise<RecoverableWal | undefined> {
  const { config, world, cluster, isForced } = step;
  const { image } = cluster;
  const remoteWal = image.getRemoteWal(walId);
  const broker = image.brokers().find((each) => each.walId === walId);
  if (!isInUse(remoteWal) || broker === undefined || (isForced && remoteWal.attempt !== undefined)) return undefined;
  const { number, place } = remoteWal.side;
  const found = { walId, nodeId: broker.nodeId, side: describeSide(remoteWal.side) };
  if (image.getWal(walId)?.walEpoch === 0) return found;
  if (place.kind === "peer") {
    if ((await listUploadedReplicas(cluster.clusterStore, walId, number)).length > 0) return { ...found, side: "its uploaded replica" };
    const holder = image.getBroker(place.nodeId);
    if (holder === undefined || !isRunning(holder) || !(await checkFromOutside(world)(holder, image.getMember(holder.nodeId)))) {
      const message = `the volume of broker ${place.nodeId} has a replica of WAL ${walId}; if that volume still exists, start a broker on it instead`;
      world.logger.warn("broker.keeps-copies", message, { walIds: walId });
      return undefined;
    }
    // The broker that should store the WAL's replica is running, so the WAL does not seem lost. But that broker may have restarted with a
    // blank volume, which only its log output would show. So --force lets the operator declare the WAL lost anyway.
    if (isForced) return undefined;
    const remedy = `wait for its takeover; if the log of broker ${holder.nodeId} says that the replica is gone or damaged, use --force`;
    throw mistake("wal-present", `WAL ${walId} is not lost: broker ${holder.nodeId} runs and stores its replica`, remedy);
  }
  const undo = new Undo();
  try {
    await reachBucket({ config, world, image, broker, undo }, number, place.store);
    return found;
  } catch (error) {
    if (!(error instanceof Trouble)) throw error;
    if (error.code === "wal-not-reachable" || isForced) return undefined;
    const remedy = "repeat the command when that bucket can be read; if it is certainly lost, repeat the command with --force";
    throw mistake("wal-present", `WAL ${walId} may be in ${found.side}: ${error.message}`, remedy);
  } finally {
    await undo.run();
  }
}
