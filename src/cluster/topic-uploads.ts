/**
 * Makes all leaders of some topics upload their newest records now. A leader that has already uploaded all of them sends no request to the
 * bucket.
 */
import type { Clock } from "../base/clock.ts";
import { Trouble } from "../base/trouble.ts";
import { CallTimeout } from "../base/waits/call-timeout.ts";
import type { ClusterMetadata } from "../metadata/cluster-metadata.ts";
import { peerCall } from "../peer/peer-call.ts";
import type { PeerNetwork } from "../peer/peer-network.ts";
import type { MovableStorage } from "../storage/storage.ts";

export interface TopicUploadsOptions {
  readonly metadata: Pick<ClusterMetadata, "image">;
  readonly storage: Pick<MovableStorage, "flushToObjects" | "getWaitingBytes" | "isRecovering">;
  readonly peers: Pick<PeerNetwork, "handle" | "request">;
  readonly clock: Clock;
  readonly nodeId: number;
}

interface UploadRequest {
  readonly topicIds: readonly string[];
  readonly withinMs: number;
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
    const { peers, nodeId } = this.#options;
    const owners = new Set([...this.#listPartitions(topicIds)].map(({ ownerNodeId }) => ownerNodeId));
    owners.delete(-1);
    const request = { topicIds, withinMs };
    const work = [...owners].map((owner) =>
      owner === nodeId ? this.#uploadOwn(request) : peers.request(owner, UPLOAD, request, withinMs),
    );
    for (const result of await Promise.allSettled(work)) if (result.status === "rejected") throw result.reason;
  }

  async #uploadOwn({ topicIds, withinMs }: UploadRequest): Promise<null> {
    const { storage, clock } = this.#options;
    // Skip partitions that are still recovering, because their WAL data is uploaded only after they are opened.
    const streams = [...this.#listPartitions(topicIds)].filter((stream) => !storage.isRecovering(stream));
    if (storage.getWaitingBytes(streams) === 0) return null;
    const late = (): Trouble => new Trouble({ code: "upload-late", message: `no upload within ${withinMs} ms`, retryable: true });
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
