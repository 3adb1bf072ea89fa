/** For interactive queries in Kafka Streams: which endpoint has the state of which input partitions. */
import type { GetTopic } from "./configured-topology.ts";
import type { EndpointPartitions, StreamsMember, TopicPartitions } from "./streams-group-types.ts";
import { type TaskId, toTaskLists } from "./tasks.ts";
import { listInputs, type Topology } from "./topology.ts";

/**
 * Returns one entry for each member that has an endpoint. Several members may belong to one Kafka Streams process. The clients merge those
 * entries themselves.
 */
export function listEndpoints(members: readonly StreamsMember[], topology: Topology, getTopic: GetTopic): EndpointPartitions[] {
  const inputs = new Map(topology.subtopologies.map((part) => [part.subtopologyId, listInputs(part)]));
  // Converts tasks to the input partitions that they read. A subtopology has as many tasks as its largest input topic has partitions, so a
  // smaller input topic has no partition for the higher task numbers.
  const toPartitions = (tasks: Iterable<TaskId>): TopicPartitions[] =>
    toTaskLists(tasks).flatMap(({ subtopologyId, partitions: all }) =>
      (inputs.get(subtopologyId) ?? []).flatMap((topic) => {
        const count = getTopic(topic)?.partitionCount ?? 0;
        const partitions = all.filter((partition) => partition < count);
        return partitions.length === 0 ? [] : [{ topic, partitions }];
      }),
    );
  return members.flatMap(({ subscription: { endpoint }, progress: { assigned } }) => {
    if (endpoint === undefined) return [];
    return [
      { userEndpoint: endpoint, activePartitions: toPartitions(assigned.active.keys()), standbyPartitions: toPartitions(assigned.standby) },
    ];
  });
}
