/** What one round does to a cluster, whichever server it is. */
import { deleteRecords } from "../../../src/client/admin/topic-changes.ts";
import { expectNone } from "../../../src/client/client-troubles.ts";
import {
  alterPartitionReassignmentsApi,
  newAlterPartitionReassignmentsRequest,
  newReassignablePartition,
  newReassignableTopic,
} from "../../../src/protocol/messages/alter-partition-reassignments.ts";
import { electLeadersApi, newElectLeadersRequest } from "../../../src/protocol/messages/elect-leaders.ts";
import type { ClusterBroker } from "../cluster/brokers.ts";
import { type Side, until } from "./sides.ts";
import { TOPICS } from "./topics.ts";

const TIMEOUT_MS = 10_000;
const MOST_STARTS = 5;

/** All brokers are listed, and all replicas are in sync. */
function awaitWhole({ name, client, cluster }: Side): Promise<void> {
  return until(`${name} is whole`, async () => {
    const { brokers, topics } = await client.metadata(null);
    const partitions = topics.flatMap((topic) => topic.partitions);
    const isServed = partitions.every(({ leaderId, isrNodes, replicaNodes }) => leaderId >= 0 && isrNodes.length === replicaNodes.length);
    return isServed && brokers.length === cluster.brokers.length;
  });
}

/** With ZooKeeper, a broker ends at its start while the session of its former process lasts. */
async function startAgain(side: Side, broker: ClusterBroker): Promise<void> {
  for (let starts = 1; broker.hasExited; starts++) {
    await broker.start().catch((error: unknown) => {
      if (side.name === "Weir" || starts === MOST_STARTS) throw error;
      return broker.kill();
    });
  }
  await awaitWhole(side);
}

/** SIGKILL for the leader of a random partition. It comes back at once, or after others have taken its partitions. Answers its id. */
export async function killLeader(side: Side, random: () => number): Promise<number> {
  const { client, cluster } = side;
  await awaitWhole(side);
  await Bun.sleep(2000 * random());
  const readLeaders = async () => (await client.owners(TOPICS)).flatMap(({ partitions }) => partitions.map(({ leaderId }) => leaderId));
  const leaders = (await client.retrying(readLeaders)).filter((id) => id >= 0);
  const chosenId = leaders[Math.floor(random() * leaders.length)];
  const broker = cluster.brokers.find(({ nodeId }) => nodeId === chosenId)!;
  const ended = cluster.brokers.find(({ hasExited }) => hasExited);
  if (ended !== undefined) throw new Error(`broker ${ended.nodeId} of ${side.name} has ended by itself: ${ended.log().slice(-2000)}`);
  await broker.kill();
  if (random() < 0.5) await until("others lead", async () => (await readLeaders()).every((id) => id >= 0 && id !== broker.nodeId));
  await startAgain(side, broker);
  return broker.nodeId;
}

/** Gives every partition to another broker. Kafka before 2.4 has no request for that, and one of its leaders is shut down instead. */
export async function moveLeaders(side: Side, random: () => number): Promise<void> {
  const { name, client, cluster } = side;
  const ids = cluster.brokers.map(({ nodeId }) => nodeId);
  const before = await client.retrying(() => client.owners(TOPICS));
  if (!(await client.any()).serves(alterPartitionReassignmentsApi)) {
    const broker = cluster.brokers.find(({ nodeId }) => nodeId === before[0]!.partitions[0]!.leaderId)!;
    broker.signal("SIGTERM");
    await broker.waitExit();
    return startAgain(side, broker);
  }
  const topics = before.map((topic) => {
    const partitions = topic.partitions.map(({ partition, leaderId }) => {
      const others = ids.filter((id) => id !== leaderId);
      const to = others[Math.floor(random() * others.length)]!;
      return newReassignablePartition({ partitionIndex: partition, replicas: name === "Weir" ? [to] : [...new Set([to, ...ids])] });
    });
    return newReassignableTopic({ name: topic.name, partitions });
  });
  await until(`the leaders of ${name} have moved`, async () => {
    const controller = await client.controller();
    const request = newAlterPartitionReassignmentsRequest({ topics, timeoutMs: TIMEOUT_MS });
    expectNone((await controller.request(alterPartitionReassignmentsApi, request)).errorCode, "the move is refused");
    if (name === "Kafka") {
      const topicPartitions = before.map((topic) => ({ topic: topic.name, partitions: topic.partitions.map((each) => each.partition) }));
      await controller.request(electLeadersApi, newElectLeadersRequest({ topicPartitions, timeoutMs: TIMEOUT_MS }));
    }
    const now = new Map((await client.owners(TOPICS)).map((topic) => [topic.name, topic.partitions]));
    return topics.every((topic) => topic.partitions.every((each, index) => now.get(topic.name)![index]!.leaderId === each.replicas![0]));
  });
}

/** Deletes a random part of each partition of "trimmed". It mostly ends inside a batch, and can end beyond the copy. */
export function trim({ client, view }: Side, random: () => number): Promise<void> {
  return until("records are deleted", async () => {
    for (const [partition, { start, end }] of (await view.readBounds("trimmed")).entries())
      await deleteRecords(client, "trimmed", partition, BigInt(start + Math.ceil(random() * (end - start))));
    return true;
  });
}
