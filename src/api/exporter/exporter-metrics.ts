/**
 * The metrics of kafka_exporter, for `exporter.metrics.enable`. Their values are what Metadata, ListOffsets and OffsetFetch return.
 * A scrape collects them over several event-loop iterations. It opens no log, and reads nothing from the bucket.
 *
 * Invariant: each series is exported by only one broker, as long as all brokers have the same version of the cluster metadata.
 *
 * | Series                                       | Exported by                               |
 * |----------------------------------------------|-------------------------------------------|
 * | a partition                                  | its leader                                |
 * | a group (`group-series.ts`)                  | its coordinator                           |
 * | brokers, topics, partitions without a leader | the listed broker with the lowest node id |
 */
import type { TimeSlices } from "../../base/time-slices.ts";
import type { ClusterAdmin } from "../../cluster/cluster-admin.ts";
import { isRunning } from "../../metadata/broker-status.ts";
import type { BrokerView, ClusterMetadata, TopicView } from "../../metadata/cluster-metadata.ts";
import type { PartitionRegistry } from "../../partition/partition-registry.ts";
import type { MovableStorage } from "../../storage/storage.ts";
import type { StreamId } from "../../storage/types.ts";
import type { Metrics, ObservedFamily } from "../../telemetry/telemetry.ts";
import { type PartitionReplicas, type ReplicaSources, Replicas } from "../topics/replicas.ts";
import { ExporterSeries } from "./exporter-series.ts";
import { addGroups, type GroupSources } from "./group-series.ts";

export interface ExporterSources extends GroupSources {
  readonly nodeId: number;
  readonly clock: GroupSources["clock"] & ReplicaSources["clock"];
  readonly metadata: Pick<ClusterMetadata, "image">;
  readonly admin: Pick<ClusterAdmin, "isDown">;
  readonly partitions: Pick<PartitionRegistry, "find" | "isFrozen">;
  readonly storage: Pick<MovableStorage, "getWaitingBytes">;
}

export function declareExporterMetrics(metrics: Metrics, sources: ExporterSources): void {
  metrics.observedFamilies((slices) => collect(sources, slices));
}

async function collect(sources: ExporterSources, slices: TimeSlices | undefined): Promise<ObservedFamily[]> {
  const { nodeId, metadata, admin } = sources;
  const { image } = metadata;
  const series = new ExporterSeries();
  const replicas = new Replicas(image, sources);
  const brokers = image.brokers().filter((broker) => isRunning(broker) && !admin.isDown(broker.nodeId));
  const isLowest = nodeId === Math.min(...brokers.map((broker) => broker.nodeId));
  if (isLowest) addBrokers(series, brokers);
  for (const topic of image.topics()) {
    if (isLowest) series.add("kafka_topic_partitions", { topic: topic.name }, topic.partitionCount);
    for (let partition = 0; partition < topic.partitionCount; partition++) {
      const described = replicas.describe(topic, partition);
      if (described.leaderId < 0 ? isLowest : described.leaderId === nodeId) addPartition(series, sources, topic, partition, described);
      if (slices?.isOver === true) await slices.next();
    }
  }
  await addGroups(series, sources, { image, replicas, slices });
  return series.finish();
}

function addBrokers(series: ExporterSeries, brokers: readonly BrokerView[]): void {
  series.add("kafka_brokers", {}, brokers.length);
  for (const { nodeId, listeners } of brokers) {
    const { host, port } = listeners[0]!;
    series.add("kafka_broker_info", { id: String(nodeId), address: `${host.includes(":") ? `[${host}]` : host}:${port}` }, 1);
  }
}

function addPartition(
  series: ExporterSeries,
  sources: ExporterSources,
  { name, topicId }: TopicView,
  partition: number,
  { leaderId, replicaNodes, isrNodes }: PartitionReplicas,
): void {
  const labels = { topic: name, partition: String(partition) };
  series.add("kafka_topic_partition_replicas", labels, replicaNodes.length);
  series.add("kafka_topic_partition_in_sync_replica", labels, isrNodes.length);
  series.add("kafka_topic_partition_under_replicated_partition", labels, Number(isrNodes.length < replicaNodes.length));
  series.add("kafka_topic_partition_leader_is_preferred", labels, Number(leaderId === replicaNodes[0]));
  if (leaderId < 0) return;
  series.add("kafka_topic_partition_leader", labels, leaderId);
  const bounds = tryGetBounds(sources, { topicId, partition });
  if (bounds === undefined) return;
  series.add("kafka_topic_partition_oldest_offset", labels, bounds.start);
  series.add("kafka_topic_partition_current_offset", labels, bounds.end);
}

/**
 * Returns a partition's log start offset and end offset without opening its log. If the log is not open, the end offset of its uploaded
 * objects is used. During a WAL recovery or a leader change, that can be lower than the true end. The result is then undefined, because
 * Prometheus's `rate()` would take a decreasing offset for a counter reset.
 */
function tryGetBounds({ partitions, storage, metadata }: ExporterSources, id: StreamId) {
  const log = partitions.find(id.topicId, id.partition);
  if (typeof log === "object") return { start: log.logStartOffset, end: log.highWatermark };
  if (log !== undefined || partitions.isFrozen(id) || storage.getWaitingBytes([id]) > 0) return undefined;
  const view = metadata.image.getPartition(id.topicId, id.partition);
  return view && { start: view.logStartOffset, end: Math.max(view.logStartOffset, view.committedEndOffset) };
}
