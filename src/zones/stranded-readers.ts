/**
 * Brings consumers back from a relay that has gone. The Go client franz-go stays with its preferred read replica for 30
 * minutes, even if that replica is dead. Only a change of the leader or the leader epoch ends that earlier. So the leader raises the epoch
 * of each partition whose consumers it has sent to that relay.
 */
import { isRunning } from "../metadata/broker-status.ts";
import type { ClusterMetadata } from "../metadata/cluster-metadata.ts";
import { type StreamId, type StreamKey, streamKey } from "../storage/types.ts";
import type { Logger } from "../telemetry/telemetry.ts";

interface Redirected extends StreamId {
  readonly leaderEpoch: number;
}

export interface StrandedReadersOptions {
  readonly metadata: Pick<ClusterMetadata, "image">;
  readonly logger: Logger;
  readonly isDown: (nodeId: number) => boolean;
  /** Bumps the leader epochs of the partitions. It makes a single attempt. */
  readonly renewLeaderEpochs: (partitions: readonly Redirected[]) => Promise<unknown>;
}

/**
 * After a failed attempt to bump leader epochs, this many runs of `check` are skipped. At four runs a second, that is 10 s. The attempt is
 * not repeated at once, because it pauses its partitions for up to 2 s if the bucket is slow.
 */
const RETRY_AFTER_CHECKS = 40;

export class StrandedReaders {
  readonly #options: StrandedReadersOptions;
  /** The partitions whose consumers this leader has redirected to a relay, by the relay's node id. */
  readonly #redirected = new Map<number, Map<StreamKey, Redirected>>();
  #checksToSkip = 0;

  constructor(options: StrandedReadersOptions) {
    this.#options = options;
  }

  get isEmpty(): boolean {
    return this.#redirected.size === 0;
  }

  /** Records that this leader has named `relay` as the preferred read replica. */
  note(relay: number, { topicId, partition, leaderEpoch }: Redirected): void {
    this.#redirected
      .getOrInsertComputed(relay, () => new Map())
      .set(streamKey({ topicId, partition }), { topicId, partition, leaderEpoch });
  }

  /** Bumps the leader epoch of the partitions whose consumers were redirected to a relay that is gone. Call it four times a second. */
  async check(): Promise<void> {
    const { metadata, logger, isDown, renewLeaderEpochs } = this.#options;
    if (this.#checksToSkip-- > 0) return;
    const running = new Set(metadata.image.brokers().flatMap((broker) => (isRunning(broker) ? broker.nodeId : [])));
    const gone = [...this.#redirected.keys()].filter((relay) => !running.has(relay) || isDown(relay));
    const stranded = this.#listCurrent(gone);
    if (stranded.length === 0) return;
    const fields = { peers: gone.join(","), partitions: stranded.length };
    logger.info(
      "relay.gone",
      "a zone proxy (relay broker) has gone; partitions get a new leader epoch, so that its consumers find another one",
      fields,
    );
    await renewLeaderEpochs(stranded);
    if (this.#listCurrent(gone).length > 0) this.#checksToSkip = RETRY_AFTER_CHECKS;
  }

  /** Lists the partitions whose consumers were redirected to these relays. It forgets those whose leader epoch has changed since. */
  #listCurrent(relays: readonly number[]): readonly Redirected[] {
    const { image } = this.#options.metadata;
    const current = new Map<StreamKey, Redirected>();
    for (const relay of relays) {
      const partitions = this.#redirected.get(relay) ?? new Map<StreamKey, Redirected>();
      for (const [key, one] of partitions) {
        if (image.getPartition(one.topicId, one.partition)?.leaderEpoch === one.leaderEpoch) current.set(key, one);
        else partitions.delete(key);
      }
      if (partitions.size === 0) this.#redirected.delete(relay);
    }
    return [...current.values()];
  }
}
