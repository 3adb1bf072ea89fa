/**
 * Writes transaction markers to partitions on any broker. It writes directly to the partitions that this broker leads, and sends a request
 * to the leaders of the others.
 */
import { ignoreTrouble } from "../base/trouble.ts";
import type { MarkerResult, MarkerWriter } from "../coordinator/marker-writer.ts";
import type { TopicPartition } from "../coordinator/topic-partition.ts";
import type { ClusterMetadata } from "../metadata/cluster-metadata.ts";
import type { TransactionMarker } from "../partition/transaction-ports.ts";
import { peerCall } from "../peer/peer-call.ts";
import type { PeerCalls } from "./confirmed-peers.ts";

export interface ClusterMarkerWriterOptions {
  readonly local: MarkerWriter;
  readonly peers: PeerCalls;
  readonly metadata: Pick<ClusterMetadata, "image">;
  readonly nodeId: number;
}

interface MarkersBody {
  readonly marker: TransactionMarker;
  readonly partitions: readonly TopicPartition[];
}

/** Asks the owner of partitions to write a marker to each. The reply is in the order of the request. */
export const MARKERS = peerCall<MarkersBody, readonly MarkerResult[]>("markers");

/**
 * The timeout of a request to a partition leader. If no response arrives, the coordinator sends the marker again. A duplicate marker does
 * no harm.
 */
const ANSWER_WITHIN_MS = 10_000;

export class ClusterMarkerWriter implements MarkerWriter {
  private readonly options: ClusterMarkerWriterOptions;

  constructor(options: ClusterMarkerWriterOptions) {
    this.options = options;
    options.peers.handle(MARKERS, async (_from, { marker, partitions }) => {
      return options.local.write(marker, partitions, new AbortController().signal);
    });
  }

  async write(marker: TransactionMarker, partitions: readonly TopicPartition[], signal: AbortSignal): Promise<readonly MarkerResult[]> {
    const byOwner = Map.groupBy(partitions.keys(), (index) => this.findOwner(partitions[index]!));
    if (byOwner.size === 1 && byOwner.has(this.options.nodeId)) return this.options.local.write(marker, partitions, signal);
    const results = new Array<MarkerResult>(partitions.length);
    const writes = Array.from(byOwner, async ([owner, indexes]) => {
      const written = await this.writeAt(owner, { marker, partitions: indexes.map((index) => partitions[index]!) }, signal);
      for (const [position, index] of indexes.entries()) results[index] = written[position] ?? "not-now";
    });
    await Promise.all(writes);
    return results;
  }

  /** Returns the partition's leader. For a deleted partition it returns this broker, whose local writer reports that it is gone. */
  private findOwner({ topic, partition }: TopicPartition): number {
    const { metadata, nodeId } = this.options;
    const topicId = metadata.image.getTopic(topic)?.topicId;
    return (topicId === undefined ? undefined : metadata.image.getPartition(topicId, partition)?.ownerNodeId) ?? nodeId;
  }

  private async writeAt(owner: number, body: MarkersBody, signal: AbortSignal): Promise<readonly MarkerResult[]> {
    const { local, peers, nodeId } = this.options;
    if (owner === nodeId) return local.write(body.marker, body.partitions, signal);
    return (await peers.request(owner, MARKERS, body, ANSWER_WITHIN_MS).catch(ignoreTrouble)) ?? body.partitions.map(() => "not-now");
  }
}
