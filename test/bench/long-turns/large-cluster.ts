/** Fills a cluster with topics of 10 partitions. For each topic it adds a group with 10 offsets and 10 ACLs. */
import { forEachAtOnce } from "../../../src/base/collections/lists.ts";
import { createAclsApi, newAclCreation, newCreateAclsRequest } from "../../../src/protocol/messages/create-acls.ts";
import { createTopicsApi, newCreatableTopic, newCreateTopicsRequest } from "../../../src/protocol/messages/create-topics.ts";
import { findCoordinatorApi, newFindCoordinatorRequest } from "../../../src/protocol/messages/find-coordinator.ts";
import { commitRaw } from "../../support/group-scenes.ts";
import { KafkaConnection } from "../../support/kafka-connection.ts";

const PER_TOPIC = 10;
const TOPICS_PER_REQUEST = 500;
const MAY_READ_TOPIC = { resourceType: 2, host: "*", operation: 3, permissionType: 3 };

/** The names are not in order, so that sorting has work to do. */
export const nameTopic = (index: number): string => `team-${(index * 7919) % 97}-events-${index}`;

export async function addTopics(kafka: KafkaConnection, names: readonly string[]): Promise<void> {
  const topics = names.map((name) => newCreatableTopic({ name, numPartitions: PER_TOPIC, replicationFactor: 1 }));
  const created = await kafka.request(createTopicsApi, 7, newCreateTopicsRequest({ topics, timeoutMs: 60_000 }));
  const creations = names.flatMap((resourceName, at) =>
    Array.from({ length: PER_TOPIC }, (_, user) => newAclCreation({ ...MAY_READ_TOPIC, resourceName, principal: `User:u${at}-${user}` })),
  );
  const { results } = await kafka.request(createAclsApi, 3, newCreateAclsRequest({ creations }));
  const failed = [...created.topics, ...results].find(({ errorCode }) => errorCode !== 0);
  if (failed !== undefined) throw new Error(`a topic or an ACL was not created: ${failed.errorMessage}`);
}

export async function fillCluster(port: number, topicCount: number): Promise<void> {
  using kafka = await KafkaConnection.open(port);
  const names = Array.from({ length: topicCount }, (_, index) => nameTopic(index));
  for (let first = 0; first < topicCount; first += TOPICS_PER_REQUEST)
    await addTopics(kafka, names.slice(first, first + TOPICS_PER_REQUEST));
  await forEachAtOnce(names.entries(), 50, async ([index, topic]) => {
    const find = newFindCoordinatorRequest({ coordinatorKeys: [`service-${index}`] });
    let coordinatorPort = -1;
    while (coordinatorPort <= 0) coordinatorPort = (await kafka.request(findCoordinatorApi, 4, find)).coordinators[0]!.port;
    using coordinator = await KafkaConnection.open(coordinatorPort);
    await commitRaw(coordinator, `service-${index}`, topic, Array(PER_TOPIC).fill(0n));
  });
}
