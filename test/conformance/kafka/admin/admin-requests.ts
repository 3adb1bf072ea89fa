/**
 * Requests about leaders, moves, brokers and the quorum over a raw connection; answers as lines that can be compared with recorded ones.
 *
 * `bun test/conformance/kafka/admin/admin-requests.ts PORT` records the answers of a fresh Apache Kafka 4.4 broker with node.id=1 in test/fixtures/admin-answers.json.
 */
import { join } from "node:path";
import {
  alterPartitionReassignmentsApi,
  newAlterPartitionReassignmentsRequest,
  newReassignablePartition,
  newReassignableTopic,
} from "../../../../src/protocol/messages/alter-partition-reassignments.ts";
import {
  describeQuorumApi,
  newDescribeQuorumRequest,
  newDescribeQuorumRequestPartitionData as newQuorumPartition,
  newDescribeQuorumRequestTopicData as newQuorumTopic,
} from "../../../../src/protocol/messages/describe-quorum.ts";
import { electLeadersApi, newElectLeadersRequest, newTopicPartitions } from "../../../../src/protocol/messages/elect-leaders.ts";
import {
  listPartitionReassignmentsApi,
  newListPartitionReassignmentsRequest,
  newListPartitionReassignmentsTopics,
} from "../../../../src/protocol/messages/list-partition-reassignments.ts";
import { newUnregisterBrokerRequest, unregisterBrokerApi } from "../../../../src/protocol/messages/unregister-broker.ts";
import { KafkaConnection } from "../../../support/kafka-connection.ts";
import { createTopicRaw } from "../../../support/raw-client.ts";

type Partitions = readonly (readonly [topic: string, partitions: readonly number[]])[];

export type AdminStep =
  | readonly ["elect", number, number, Partitions | null]
  /** null: cancel. */
  | readonly ["reassign", number, readonly (readonly [topic: string, partition: number, replicas: readonly number[] | null])[], boolean?]
  | readonly ["reassignments", Partitions | null]
  | readonly ["unregister", number]
  | readonly ["quorum", number, string, number];

export const adminAnswersPath = join(import.meta.dir, "../../../fixtures/admin-answers.json");
/** Two partitions. */
export const ADMIN_TOPIC = "t";

const STEPS: readonly AdminStep[] = [
  ...[0, 1].flatMap((type): AdminStep[] => [
    [
      "elect",
      2,
      type,
      [
        ["t", [0, 1, 7]],
        ["none", [0]],
      ],
    ],
    ["elect", 2, type, null],
  ]),
  ["elect", 0, 0, [["t", [0]]]],
  ["elect", 1, 1, []],
  ["elect", 2, 5, [["t", [0]]]],
  ["reassignments", null],
  [
    "reassignments",
    [
      ["t", [0, 9]],
      ["none", [0]],
    ],
  ],
  [
    "reassign",
    0,
    [
      ["t", 0, [1]],
      ["t", 1, [1]],
    ],
  ],
  [
    "reassign",
    1,
    [
      ["t", 0, null],
      ["t", 9, null],
      ["none", 0, null],
    ],
  ],
  [
    "reassign",
    1,
    [
      ["t", 0, [5]],
      ["t", 1, []],
      ["t", 9, [1]],
      ["none", 0, [1]],
    ],
  ],
  [
    "reassign",
    1,
    [
      ["t", 0, [1, 1]],
      ["t", 1, [-1]],
    ],
  ],
  ["reassign", 1, [["t", 0, [1, 5]]], false],
  ["reassign", 1, []],
  ["unregister", 5],
  ["unregister", -1],
  ["quorum", 0, "__cluster_metadata", 0],
  ["quorum", 2, "__cluster_metadata", 0],
  ["quorum", 2, "__cluster_metadata", 1],
  ["quorum", 2, "t", 0],
];

export async function askAdmin(connection: KafkaConnection, step: AdminStep): Promise<string[]> {
  switch (step[0]) {
    case "elect": {
      const [, version, electionType, partitions] = step;
      const topicPartitions = partitions?.map(([topic, indexes]) => newTopicPartitions({ topic, partitions: [...indexes] })) ?? null;
      const answer = await connection.request(electLeadersApi, version, newElectLeadersRequest({ electionType, topicPartitions }));
      const results = answer.replicaElectionResults.flatMap(({ topic, partitionResult }) => [
        topic,
        ...partitionResult.map((each) => `  ${each.partitionId}: ${each.errorCode} ${each.errorMessage}`),
      ]);
      return [String(answer.errorCode), ...results];
    }
    case "reassign":
      return reassign(connection, step[1], step[2], step[3] ?? true);
    case "reassignments": {
      const topics =
        step[1]?.map(([name, indexes]) => newListPartitionReassignmentsTopics({ name, partitionIndexes: [...indexes] })) ?? null;
      const answer = await connection.request(listPartitionReassignmentsApi, 0, newListPartitionReassignmentsRequest({ topics }));
      return [`${answer.errorCode} ${answer.errorMessage}`, ...answer.topics.map((topic) => JSON.stringify(topic))];
    }
    case "unregister": {
      const answer = await connection.request(unregisterBrokerApi, 0, newUnregisterBrokerRequest({ brokerId: step[1] }));
      return [`${answer.errorCode} ${answer.errorMessage}`];
    }
    case "quorum":
      return quorum(connection, step[1], step[2], step[3]);
  }
}

async function reassign(
  connection: KafkaConnection,
  version: number,
  wanted: readonly (readonly [string, number, readonly number[] | null])[],
  allowReplicationFactorChange: boolean,
): Promise<string[]> {
  const topics = wanted.map(([name, partitionIndex, replicas]) =>
    newReassignableTopic({
      name,
      partitions: [newReassignablePartition({ partitionIndex, replicas: replicas === null ? null : [...replicas] })],
    }),
  );
  const request = newAlterPartitionReassignmentsRequest({ topics, allowReplicationFactorChange });
  const answer = await connection.request(alterPartitionReassignmentsApi, version, request);
  const results = answer.responses.flatMap(({ name, partitions }) =>
    partitions.map((each) => `${name}-${each.partitionIndex}: ${each.errorCode} ${each.errorMessage}`),
  );
  return [`${answer.errorCode} ${answer.errorMessage} ${answer.allowReplicationFactorChange}`, ...results];
}

/** Without offsets, times, ports and random ids. */
async function quorum(connection: KafkaConnection, version: number, topicName: string, partitionIndex: number): Promise<string[]> {
  const topics = [newQuorumTopic({ topicName, partitions: [newQuorumPartition({ partitionIndex })] })];
  const answer = await connection.request(describeQuorumApi, version, newDescribeQuorumRequest({ topics }));
  const lines = answer.topics.flatMap(({ topicName: name, partitions }) =>
    partitions.map((each) => {
      const isCaughtUp = each.currentVoters.every((voter) => voter.logEndOffset >= each.highWatermark);
      const voters = each.currentVoters.map(({ replicaId }) => replicaId);
      const observers = each.observers.map(({ replicaId }) => replicaId);
      const about = { leader: each.leaderId, hasEpoch: each.leaderEpoch > 0, isCaughtUp, voters, observers };
      return `${name}-${each.partitionIndex}: ${each.errorCode} ${each.errorMessage} ${JSON.stringify(about)}`;
    }),
  );
  return [`${answer.errorCode} ${answer.errorMessage} nodes ${answer.nodes.map(({ nodeId }) => nodeId)}`, ...lines];
}

if (import.meta.main) {
  using connection = await KafkaConnection.open(Number(process.argv[2]));
  await createTopicRaw(connection, ADMIN_TOPIC, { partitions: 2 });
  const answers: { step: AdminStep; kafka: string[] }[] = [];
  for (const step of STEPS) answers.push({ step, kafka: await askAdmin(connection, step).catch((error: Error) => [error.message]) });
  await Bun.write(adminAnswersPath, `${JSON.stringify(answers, null, 2)}\n`);
}
