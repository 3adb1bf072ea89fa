/** Lets the raw requests of a test for one broker follow Metadata, as a real client does. So they use the relays too. */
import type { ApiDefinition } from "../../../../src/protocol/api-definition.ts";
import { KafkaConnection } from "../../../support/kafka-connection.ts";
import { readMetadata } from "../../../support/raw-client.ts";

/** It is the original, also after `preload.ts` has replaced `KafkaConnection.open`. */
export const openPlain = KafkaConnection.open;

const COORDINATOR = 1;
const OF_LEADERS = ["Produce", "Fetch", "ListOffsets", "DeleteRecords", "DescribeProducers", "ShareFetch", "ShareAcknowledge"];

type NamedPartition = Partial<Record<"index" | "partition" | "partitionIndex", number>>;

/** The names that the requests of OF_LEADERS have for a topic and its partitions. */
interface NamedTopic extends Partial<Record<"name" | "topic" | "topicId", string>> {
  readonly partitionData?: readonly NamedPartition[];
  readonly partitions?: readonly NamedPartition[];
  readonly partitionIndexes?: readonly number[];
}

/** Returns the port of the leader of the request's first partition. Any other request goes to the coordinator. */
async function findPort(bootstrap: KafkaConnection, apiName: string, request: unknown): Promise<number | undefined> {
  const { topicData, topics: listed = topicData } = request as Partial<Record<"topicData" | "topics", readonly NamedTopic[]>>;
  const named = OF_LEADERS.includes(apiName) ? listed?.[0] : undefined;
  const name = named?.name || named?.topic;
  const first = (named?.partitionData ?? named?.partitions)?.[0];
  const index = first?.index ?? first?.partition ?? first?.partitionIndex ?? named?.partitionIndexes?.[0];
  const { brokers, topics } = await readMetadata(bootstrap, named === undefined ? [] : name ? [name] : null);
  const topic = topics.find((each) => (name ? each.name === name : each.topicId === named?.topicId));
  const leaderId = topic?.partitions.find(({ partitionIndex }) => partitionIndex === index)?.leaderId;
  return (brokers.find(({ nodeId }) => nodeId === leaderId) ?? brokers.find(({ nodeId }) => nodeId === COORDINATOR))?.port;
}

export const openRouted: typeof openPlain = async (bootstrapPort, ...address) => {
  const [routed, bootstrap] = [await openPlain(bootstrapPort, ...address), await openPlain(bootstrapPort, ...address)];
  const byPort = new Map<number, Promise<KafkaConnection>>();
  void routed.closed.then(async () => {
    bootstrap.close();
    for (const opened of await Promise.allSettled(byPort.values())) if (opened.status === "fulfilled") opened.value.close();
  });
  routed.request = async <Request, Response>(api: ApiDefinition<Request, Response>, version: number, request: Request) => {
    const port = (await findPort(bootstrap, api.name, request)) ?? bootstrapPort;
    const connection = await byPort.getOrInsertComputed(port, () => openPlain(port, ...address));
    connection.clientId = routed.clientId;
    return connection.request(api, version, request);
  };
  return routed;
};
