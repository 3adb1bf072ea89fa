/**
 * Makes all leaders of some topics upload their newest records now. A leader that has already uploaded all of them sends no request to the
 * bucket.
 */
import type { Clock } from "../base/clock.ts";
import { Trouble } from "../base/trouble.ts";
import { CallTimeout } from "../base/waits/call-timeout.ts";
import type { BrokerMetadata } from "../controller/broker-metadata.ts";
import type { PartitionRegistry } from "../partition/partition-registry.ts";
import { peerCall } from "../peer/peer-call.ts";
import type { PeerNetwork } from "../peer/peer-network.ts";
import type { MovableStorage } from "../storage/storage.ts";

export interface TopicUploadsOptions {
  readonly metadata: Pick<BrokerMetadata, "image" | "reach">;
  readonly partitions: Pick<PartitionRegistry, "open">;
  readonly storage: Pick<MovableStorage, "flushToObjects" | "getWaitingBytes" | "isRecovering">;
  readonly peers: Pick<PeerNetwork, "handle" | "request">;
  readonly clock: Clock;
  readonly nodeId: number;
}

interface UploadRequest {
  readonly topicIds: readonly string[];
  readonly withinMs: number;
  /** The leader first applies the metadata log up to this entry, which may stop the topics' writes. Releases before 0.8.0 send none. */
  readonly slot?: number;
}

/**
 * The request that asks a broker to upload the records of some topics. It covers the records that exist when it arrives. The broker
 * responds when they are all in segment objects, and the metadata log lists those objects.
 */
export const UPLOAD = peerCall<UploadRequest, null>("upload");

export class TopicUploads {
  readonly #options: TopicUploadsOptions;

  constructor(options: TopicUploadsOptions) {
    this.#options = options;
    options.peers.handle(UPLOAD, (_from, request) => this.#uploadOwn(request));
  }

  /**
   * Makes the leaders of these topics upload their records, and waits until all have finished. If any has failed, it then rejects with one
   * of their errors. Offline partitions are skipped.
   */
  async upload(topicIds: readonly string[], withinMs: number): Promise<void> {
    const { peers, nodeId, metadata } = this.#options;
    const owners = new Set([...this.#listPartitions(topicIds)].map(({ ownerNodeId }) => ownerNodeId));
    owners.delete(-1);
    const request = { topicIds, withinMs, slot: metadata.image.slot };
    const work = [...owners].map((owner) =>
      owner === nodeId ? this.#uploadOwn(request) : peers.request(owner, UPLOAD, request, withinMs),
    );
    for (const result of await Promise.allSettled(work)) if (result.status === "rejected") throw result.reason;
  }

  async #uploadOwn({ topicIds, withinMs, slot = 0 }: UploadRequest): Promise<null> {
    const { storage, clock, metadata, partitions } = this.#options;
    const late = (): Trouble => new Trouble({ code: "upload-late", message: `no upload within ${withinMs} ms`, retryable: true });
    if (metadata.image.slot < slot) await metadata.reach(slot);
    if (metadata.image.slot < slot) throw late();
    const streams = [...this.#listPartitions(topicIds)];
    // The records that a start has found in the WAL are uploaded only after their partition is opened.
    const unopened = streams.filter((stream) => storage.isRecovering(stream));
    await Promise.allSettled(unopened.map(({ topicId, partition }) => partitions.open(topicId, partition)));
    // A partition that cannot be opened, because its WAL is damaged, has nothing that an upload could take.
    if (storage.getWaitingBytes(streams.filter((stream) => !storage.isRecovering(stream))) === 0) return null;
    const timeout = new CallTimeout(clock, withinMs, undefined, late);
    try {
      await storage.flushToObjects(timeout.signal);
      return null;
    } finally {
      timeout.dispose();
    }
  }

  *#listPartitions(topicIds: readonly string[]) {
    const { image } = this.#options.metadata;
    for (const topicId of topicIds) {
      for (let partition = 0; partition < (image.getTopicById(topicId)?.partitionCount ?? 0); partition++) {
        yield { topicId, partition, ownerNodeId: image.getPartition(topicId, partition)!.ownerNodeId };
      }
    }
  }
}
