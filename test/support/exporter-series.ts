/**
 * Series under kafka_exporter's names, as sorted lines: those in the text of /metrics, and those that follow from a cluster's responses to
 * a Kafka client. The second kind stands in for kafka_exporter, which the tests do not run.
 */
import { describeGroupsApi, newDescribeGroupsRequest } from "../../src/protocol/messages/describe-groups.ts";
import { listGroupsApi, newListGroupsRequest } from "../../src/protocol/messages/list-groups.ts";
import { newOffsetFetchRequest, newOffsetFetchRequestTopic, offsetFetchApi } from "../../src/protocol/messages/offset-fetch.ts";
import { KafkaConnection } from "./kafka-connection.ts";
import { listOffset, readMetadata } from "./raw-client.ts";

/** A line of /metrics, whose labels are in the order of `labels`. */
export function toLine(name: string, labels: Readonly<Record<string, string | number>>, value: number | bigint): string {
  const pairs = Object.entries(labels).map(([label, content]) => `${label}=${JSON.stringify(String(content))}`);
  return `${name}${pairs.length === 0 ? "" : `{${pairs.join()}}`} ${value}`;
}

export const listExported = (texts: readonly string[]): string[] => texts.flatMap((text) => text.match(/^kafka_.*/gm) ?? []).sort();

/** High watermarks by topic and partition. */
type Ends = Map<string, Map<number, bigint>>;

/** `memberCounts` is for the groups that DescribeGroups does not describe. Rejects if a listed broker is unreachable. */
export async function readThroughProtocol(port: number, memberCounts: Readonly<Record<string, number>> = {}): Promise<string[]> {
  using stack = new DisposableStack();
  const { brokers, topics } = await readMetadata(stack.use(await KafkaConnection.open(port)), null);
  const lines = [toLine("kafka_brokers", {}, brokers.length)];
  const connections = new Map<number, KafkaConnection>();
  for (const broker of brokers) {
    lines.push(toLine("kafka_broker_info", { id: broker.nodeId, address: `${broker.host}:${broker.port}` }, 1));
    connections.set(broker.nodeId, stack.use(await KafkaConnection.open(broker.port)));
  }
  const ends: Ends = new Map();
  for (const { name, partitions } of topics) {
    const topic = name!;
    lines.push(toLine("kafka_topic_partitions", { topic }, partitions.length));
    for (const { partitionIndex: partition, leaderId, replicaNodes, isrNodes } of partitions) {
      const add = (ending: string, value: number | bigint) =>
        lines.push(toLine(`kafka_topic_partition_${ending}`, { topic, partition }, value));
      add("replicas", replicaNodes.length);
      add("in_sync_replica", isrNodes.length);
      add("under_replicated_partition", isrNodes.length < replicaNodes.length ? 1 : 0);
      add("leader_is_preferred", leaderId === replicaNodes[0] ? 1 : 0);
      const leader = connections.get(leaderId);
      if (leader === undefined) continue;
      const end = (await listOffset(leader, topic, partition, -1n)).offset;
      add("leader", leaderId);
      add("current_offset", end);
      add("oldest_offset", (await listOffset(leader, topic, partition, -2n)).offset);
      ends.getOrInsert(topic, new Map()).set(partition, end);
    }
  }
  for (const connection of connections.values()) {
    const groups = (await connection.request(listGroupsApi, 0, newListGroupsRequest())).groups.map(({ groupId }) => groupId);
    for (const { groupId, members } of (await connection.request(describeGroupsApi, 0, newDescribeGroupsRequest({ groups }))).groups) {
      lines.push(toLine("kafka_consumergroup_members", { consumergroup: groupId }, memberCounts[groupId] ?? members.length));
      lines.push(...(await readOffsets(connection, groupId, ends)));
    }
  }
  return lines.sort();
}

async function readOffsets(connection: KafkaConnection, consumergroup: string, ends: Ends): Promise<string[]> {
  const topics = Array.from(ends, ([name, partitions]) => newOffsetFetchRequestTopic({ name, partitionIndexes: [...partitions.keys()] }));
  const response = await connection.request(offsetFetchApi, 4, newOffsetFetchRequest({ groupId: consumergroup, topics }));
  return response.topics.flatMap(({ name: topic, partitions }) => {
    const rows = partitions.map(({ partitionIndex: partition, committedOffset: offset }) => ({
      labels: { consumergroup, topic, partition },
      offset,
      lag: offset === -1n ? undefined : ends.get(topic)!.get(partition)! - offset,
    }));
    if (rows.every(({ lag }) => lag === undefined)) return [];
    const sum = (values: bigint[]): bigint => values.reduce((left, right) => left + right);
    return [
      ...rows.map(({ labels, offset }) => toLine("kafka_consumergroup_current_offset", labels, offset)),
      ...rows.map(({ labels, lag }) => toLine("kafka_consumergroup_lag", labels, lag ?? -1)),
      toLine("kafka_consumergroup_current_offset_sum", { consumergroup, topic }, sum(rows.map(({ offset }) => offset))),
      toLine("kafka_consumergroup_lag_sum", { consumergroup, topic }, sum(rows.map(({ lag }) => lag ?? 0n))),
    ];
  });
}
