/** Reassignments, elections, the quorum and brokers that have left, with more than one broker. Answers beside Kafka's: test/long/kafka/admin.test.ts. */
import { expect, test } from "bun:test";
import { Trouble } from "../../../src/base/trouble.ts";
import { BROKERS_CALL } from "../../../src/protocol/broker-report.ts";
import { ErrorCodes } from "../../../src/protocol/error-codes.ts";
import {
  alterPartitionReassignmentsApi,
  newAlterPartitionReassignmentsRequest,
  newReassignablePartition,
  newReassignableTopic,
} from "../../../src/protocol/messages/alter-partition-reassignments.ts";
import {
  alterReplicaLogDirsApi,
  newAlterReplicaLogDir,
  newAlterReplicaLogDirsRequest,
  newAlterReplicaLogDirTopic,
} from "../../../src/protocol/messages/alter-replica-log-dirs.ts";
import { describeClusterApi, newDescribeClusterRequest } from "../../../src/protocol/messages/describe-cluster.ts";
import { describeLogDirsApi, newDescribeLogDirsRequest } from "../../../src/protocol/messages/describe-log-dirs.ts";
import {
  describeQuorumApi,
  newDescribeQuorumRequest,
  newDescribeQuorumRequestPartitionData,
  newDescribeQuorumRequestTopicData,
} from "../../../src/protocol/messages/describe-quorum.ts";
import { electLeadersApi, newElectLeadersRequest } from "../../../src/protocol/messages/elect-leaders.ts";
import {
  listPartitionReassignmentsApi,
  newListPartitionReassignmentsRequest,
} from "../../../src/protocol/messages/list-partition-reassignments.ts";
import { newUnregisterBrokerRequest, unregisterBrokerApi } from "../../../src/protocol/messages/unregister-broker.ts";
import { ApiHarness } from "../support/api-harness.ts";

/** Broker 1 owns everything, 2 runs, 3 has left, 4 has stopped. */
function makeCluster(): ApiHarness {
  const api = new ApiHarness();
  const [one] = api.metadata.brokers;
  if (one === undefined) throw new Error("no broker");
  api.metadata.brokers.push({ ...one, nodeId: 2 }, { ...one, nodeId: 3, isFenced: true }, { ...one, nodeId: 4, listeners: [] });
  api.metadata.addTopic("t", 3);
  return api;
}

async function reassign(api: ApiHarness, ...replicas: (number[] | null)[]) {
  const partitions = replicas.map((each, partitionIndex) => newReassignablePartition({ partitionIndex, replicas: each }));
  const request = newAlterPartitionReassignmentsRequest({ topics: [newReassignableTopic({ name: "t", partitions })] });
  const { responses } = await api.callOverWire(alterPartitionReassignmentsApi, 1, request);
  return responses.flatMap((topic) => topic.partitions.map(({ errorCode }) => errorCode));
}

test("a reassignment is shown until it ends or is cancelled", async () => {
  const api = makeCluster();
  expect(await reassign(api, [2], [2], [1])).toEqual([0, 0, 0]);
  const list = async () => {
    const { topics } = await api.callOverWire(listPartitionReassignmentsApi, 0, newListPartitionReassignmentsRequest({ topics: null }));
    return topics.flatMap(({ partitions }) => partitions);
  };
  expect(await list()).toEqual([
    { partitionIndex: 0, replicas: [2, 1], addingReplicas: [2], removingReplicas: [1] },
    { partitionIndex: 1, replicas: [2, 1], addingReplicas: [2], removingReplicas: [1] },
  ]);
  expect(await reassign(api, null, [1], null)).toEqual([0, 0, ErrorCodes.NO_REASSIGNMENT_IN_PROGRESS]);
  expect(await list()).toEqual([]);
});

test("all brokers of a target are running", async () => {
  const api = makeCluster();
  const { INVALID_REPLICA_ASSIGNMENT } = ErrorCodes;
  expect(await reassign(api, [2, 3], [3], [4])).toEqual([
    INVALID_REPLICA_ASSIGNMENT,
    INVALID_REPLICA_ASSIGNMENT,
    INVALID_REPLICA_ASSIGNMENT,
  ]);
  expect(api.admin.moves).toEqual([]);
});

test("a move to a broker that is still starting is refused, unless the log says by now that it serves", async () => {
  const api = makeCluster();
  const setSequenceOfTwo = (lastSequence: number): void => {
    api.metadata.brokers = api.metadata.brokers.map((broker) => (broker.nodeId === 2 ? { ...broker, lastSequence } : broker));
  };
  setSequenceOfTwo(0);
  expect(await reassign(api, [2], [1, 2])).toEqual([ErrorCodes.INVALID_REPLICA_ASSIGNMENT, 0]);
  expect(api.admin.moves).toEqual([]);
  api.metadata.onReadOn = () => setSequenceOfTwo(1);
  expect(await reassign(api, [2])).toEqual([0]);
  expect(api.admin.moves).toMatchObject([{ partition: 0, toNodeId: 2 }]);
});

test("a move to a broker that has just come back is accepted, although this broker had not heard of that", async () => {
  const api = makeCluster();
  const { brokers } = api.metadata;
  api.metadata.brokers = brokers.map((broker) => (broker.nodeId === 2 ? { ...broker, isFenced: true } : broker));
  api.metadata.onReadOn = () => void Object.assign(api.metadata, { brokers });
  expect(await reassign(api, [2])).toEqual([0]);
});

test("an owner that does not answer is told as a timeout", async () => {
  const api = makeCluster();
  api.admin.silent.add(1);
  expect(await reassign(api, [2])).toEqual([ErrorCodes.REQUEST_TIMED_OUT]);
});

test("a partition without a running owner has no leader that could be elected", async () => {
  const api = makeCluster();
  api.metadata.setPartition(api.metadata.topics.get("t")?.topicId ?? "", 1, { ownerNodeId: 3 });
  for (const [electionType, errorCode] of [
    [0, ErrorCodes.PREFERRED_LEADER_NOT_AVAILABLE],
    [1, ErrorCodes.ELIGIBLE_LEADERS_NOT_AVAILABLE],
  ] as const) {
    const { replicaElectionResults } = await api.callOverWire(
      electLeadersApi,
      2,
      newElectLeadersRequest({ electionType, topicPartitions: null }),
    );
    expect(replicaElectionResults).toMatchObject([{ topic: "t", partitionResult: [{ partitionId: 1, errorCode }] }]);
  }
});

test("every running broker is a voter, and one that does not answer has an unknown offset", async () => {
  const api = makeCluster();
  api.admin.silent.add(2);
  const partitions = [newDescribeQuorumRequestPartitionData()];
  const topics = [newDescribeQuorumRequestTopicData({ topicName: "__cluster_metadata", partitions })];
  const answer = await api.callOverWire(describeQuorumApi, 2, newDescribeQuorumRequest({ topics }));
  const quorum = answer.topics[0]?.partitions[0];
  expect(quorum?.currentVoters).toMatchObject([
    { replicaId: 1, logEndOffset: quorum?.highWatermark },
    { replicaId: 2, logEndOffset: -1n },
  ]);
  expect(quorum).toMatchObject({ leaderId: 1, observers: [] });
});

test("a broker is forgotten only when it has left", async () => {
  const api = makeCluster();
  const unregister = (brokerId: number) => api.callOverWire(unregisterBrokerApi, 0, newUnregisterBrokerRequest({ brokerId }));
  expect(await unregister(3)).toMatchObject({ errorCode: 0, errorMessage: null });
  api.admin.removal = "broker 2 has not left the cluster";
  expect(await unregister(2)).toMatchObject({
    errorCode: ErrorCodes.INVALID_REQUEST,
    errorMessage: "Broker 2 cannot be unregistered: broker 2 has not left the cluster. Stop it first.",
  });
  api.admin.removal = new Trouble({ code: "metadata-timeout", message: "no controller", retryable: true });
  expect(await unregister(2)).toMatchObject({ errorCode: ErrorCodes.REQUEST_TIMED_OUT });
});

test("the object store is the log directory of what a broker owns", async () => {
  const api = makeCluster();
  api.metadata.setPartition(api.metadata.topics.get("t")?.topicId ?? "", 1, { ownerNodeId: 2 });
  const { results } = await api.callOverWire(describeLogDirsApi, 5, newDescribeLogDirsRequest({ topics: null }));
  expect(results.map(({ topics }) => topics.flatMap(({ partitions }) => partitions.map((each) => each.partitionIndex)))).toEqual([[0, 2]]);
  const topics = [newAlterReplicaLogDirTopic({ name: "t", partitions: [0, 9] })];
  const dirs = [results[0]?.logDir ?? "", "/else"].map((path) => newAlterReplicaLogDir({ path, topics }));
  const altered = await api.callOverWire(alterReplicaLogDirsApi, 2, newAlterReplicaLogDirsRequest({ dirs }));
  const { REPLICA_NOT_AVAILABLE, LOG_DIR_NOT_FOUND } = ErrorCodes;
  expect(altered.results.flatMap(({ partitions }) => partitions.map(({ errorCode }) => errorCode))).toEqual([
    0,
    REPLICA_NOT_AVAILABLE,
    LOG_DIR_NOT_FOUND,
    LOG_DIR_NOT_FOUND,
  ]);
});

test("DescribeCluster says more of the brokers to who asks for it, and to nobody else", async () => {
  const api = makeCluster();
  const asked = await api.callOverWire(
    describeClusterApi,
    2,
    newDescribeClusterRequest({ unknownTaggedFields: BROKERS_CALL.request.write(null) }),
  );
  expect(BROKERS_CALL.answer.read(asked)?.map(({ id, state }) => [id, state])).toContainEqual([3, "left"]);
  const plain = await api.callOverWire(describeClusterApi, 2, newDescribeClusterRequest());
  expect(plain.unknownTaggedFields).toBeUndefined();
});
