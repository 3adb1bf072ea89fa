/** Careless applications, one for each kind of client state. They send raw requests, which cost the sender little. */

import { ErrorCodes } from "../../../src/protocol/error-codes.ts";
import { consumerGroupHeartbeatApi, newConsumerGroupHeartbeatRequest } from "../../../src/protocol/messages/consumer-group-heartbeat.ts";
import { fetchApi } from "../../../src/protocol/messages/fetch.ts";
import { joinGroupApi, newJoinGroupRequest } from "../../../src/protocol/messages/join-group.ts";
import { leaveGroupApi, newLeaveGroupRequest } from "../../../src/protocol/messages/leave-group.ts";
import { newOffsetCommitRequest, offsetCommitApi } from "../../../src/protocol/messages/offset-commit.ts";
import { newShareFetchRequest, shareFetchApi } from "../../../src/protocol/messages/share-fetch.ts";
import { newShareGroupHeartbeatRequest, shareGroupHeartbeatApi } from "../../../src/protocol/messages/share-group-heartbeat.ts";
import {
  newStreamsGroupHeartbeatRequest,
  newSubtopology,
  streamsGroupHeartbeatApi,
} from "../../../src/protocol/messages/streams-group-heartbeat.ts";
import { newSyncGroupRequest, syncGroupApi } from "../../../src/protocol/messages/sync-group.ts";
import { ZERO_UUID } from "../../../src/protocol/reader.ts";
import { KafkaConnection } from "../../support/kafka-connection.ts";
import { fetchRequest, fetchVersion, readMetadata } from "../../support/raw-client.ts";
import { NEIGHBOUR_TOPIC } from "./neighbour.ts";
import { takeTransactionalId, writeWithNewProducer } from "./producer-floods.ts";

/** The topic that all floods use. */
export const WIDE = { name: "wide", partitions: 50 };
const MANY_TOPICS = [WIDE.name, ...Array.from({ length: 30 }, (_, index) => `topic-${index}`.padEnd(200, "x"))];
const LONG_SESSION_MS = 1_800_000;

export interface Flood {
  /** The label `kind` of the limit that it reaches. */
  readonly kind: string;
  readonly settings?: Readonly<Record<string, string>>;
  /** Names are padded to this length, so that fewer steps fill a broker. */
  readonly nameChars?: number;
  /** Tries to create state under a name that is new, and returns the error code. */
  step(connection: KafkaConnection, name: string, port: number): Promise<number>;
  /** The brokers' limit of file descriptors. */
  readonly descriptors?: number;
}

/** Returns the error code of the partition at the position `checked`. */
export async function commitOffsets(
  connection: KafkaConnection,
  groupId: string,
  count: number,
  committedMetadata = "",
  checked = 0,
): Promise<number> {
  const partitions = Array.from({ length: count }, (_, partitionIndex) => {
    return { partitionIndex, committedOffset: 0n, committedLeaderEpoch: -1, committedMetadata };
  });
  const request = newOffsetCommitRequest({ groupId, topics: [{ name: WIDE.name, topicId: ZERO_UUID, partitions }] });
  return (await connection.request(offsetCommitApi, 8, request)).topics[0]!.partitions.at(checked)!.errorCode;
}

/** Becomes the only member of a classic group. */
export async function joinClassic(connection: KafkaConnection, groupId: string, metadataBytes = 100) {
  const protocols = [{ name: "range", metadata: new Uint8Array(metadataBytes) }];
  const join = newJoinGroupRequest({
    groupId,
    protocolType: "other",
    protocols,
    sessionTimeoutMs: LONG_SESSION_MS,
    rebalanceTimeoutMs: 60_000,
  });
  const { errorCode, memberId, generationId } = await connection.request(joinGroupApi, 3, join);
  if (errorCode !== 0) return { errorCode, memberId };
  const sync = newSyncGroupRequest({ groupId, memberId, generationId, assignments: [{ memberId, assignment: new Uint8Array(100) }] });
  return { errorCode: (await connection.request(syncGroupApi, 3, sync)).errorCode, memberId };
}

async function beatConsumer(
  connection: KafkaConnection,
  groupId: string,
  memberId: string,
  memberEpoch = 0,
  subscribedTopicNames = [NEIGHBOUR_TOPIC],
): Promise<number> {
  const joining = { rebalanceTimeoutMs: 60_000, subscribedTopicNames, topicPartitions: [] };
  const request = newConsumerGroupHeartbeatRequest({ groupId, memberId, memberEpoch, ...joining });
  return (await connection.request(consumerGroupHeartbeatApi, 1, request)).errorCode;
}

async function beatShare(connection: KafkaConnection, groupId: string, memberEpoch: number, topic: string): Promise<number> {
  const request = newShareGroupHeartbeatRequest({ groupId, memberId: "m", memberEpoch, subscribedTopicNames: [topic] });
  return (await connection.request(shareGroupHeartbeatApi, 1, request)).errorCode;
}

async function beatStreams(connection: KafkaConnection, groupId: string, memberEpoch: number): Promise<number> {
  const topology = { epoch: 0, subtopologies: [newSubtopology({ subtopologyId: "0", sourceTopics: [NEIGHBOUR_TOPIC] })] };
  const joining = { rebalanceTimeoutMs: 60_000, processId: "p", topology, activeTasks: [], standbyTasks: [], warmupTasks: [] };
  const request = newStreamsGroupHeartbeatRequest({ groupId, memberId: "m", memberEpoch, ...(memberEpoch === 0 ? joining : {}) });
  return (await connection.request(streamsGroupHeartbeatApi, 0, request)).errorCode;
}

export const FLOODS: Readonly<Record<string, Flood>> = {
  producers: { kind: "producers", step: (connection) => writeWithNewProducer(connection, WIDE) },
  // With short ids, ten times the limit would take 40 million requests.
  "transactional-ids": { kind: "transactional_ids", step: (connection, name) => takeTransactionalId(connection, name.padEnd(4_000, "x")) },
  offsets: { kind: "offsets", step: (connection, name) => commitOffsets(connection, name, WIDE.partitions) },
  "groups-with-one-offset": { kind: "groups", step: (connection, name) => commitOffsets(connection, name, 1) },
  "classic-groups": {
    kind: "groups",
    nameChars: 8_000,
    async step(connection, groupId) {
      const { errorCode, memberId } = await joinClassic(connection, groupId);
      return errorCode || (await connection.request(leaveGroupApi, 2, newLeaveGroupRequest({ groupId, memberId }))).errorCode;
    },
  },
  "consumer-groups": {
    kind: "groups",
    nameChars: 8_000,
    step: async (connection, name) => (await beatConsumer(connection, name, "m")) || beatConsumer(connection, name, "m", -1),
  },
  "streams-groups": {
    kind: "groups",
    nameChars: 8_000,
    step: async (connection, name) => (await beatStreams(connection, name, 0)) || beatStreams(connection, name, -1),
  },
  "share-groups": {
    kind: "groups",
    nameChars: 8_000,
    step: async (connection, name) => (await beatShare(connection, name, 0, "none")) || beatShare(connection, name, -1, "none"),
  },
  "share-state": {
    kind: "share_state",
    step: async (connection, name) => (await beatShare(connection, name, 0, WIDE.name)) || beatShare(connection, name, -1, WIDE.name),
  },
  "classic-members": { kind: "members", step: async (connection, name) => (await joinClassic(connection, name, 8_000)).errorCode },
  "consumer-members": {
    kind: "members",
    settings: { "group.consumer.session.timeout.ms": `${LONG_SESSION_MS}`, "group.consumer.max.session.timeout.ms": `${LONG_SESSION_MS}` },
    async step(connection, name) {
      let code = 0;
      for (let member = 0; member < 2 && code === 0; member++)
        code = await beatConsumer(connection, name, `member-${member}`, 0, MANY_TOPICS);
      return code;
    },
  },
  applications: {
    kind: "applications",
    async step(connection) {
      connection.clientId = `careless-${crypto.randomUUID()}`;
      await readMetadata(connection, []);
      return 0;
    },
  },
  connections: {
    kind: "connections",
    // This process holds the connections to both brokers, and has a limit too.
    descriptors: 5_000,
    async step({ clientId }, _name, port) {
      let leaked: KafkaConnection | undefined;
      try {
        leaked = await KafkaConnection.open(port);
        leaked.clientId = clientId;
        await readMetadata(leaked, []);
        return 0;
      } catch (error) {
        // A full broker may also close a connection before its first request.
        if (leaked?.isOpen ?? (error as NodeJS.ErrnoException).code !== "ECONNRESET") throw error;
        return ErrorCodes.NETWORK_EXCEPTION;
      }
    },
  },
  "fetch-sessions": {
    kind: "fetch_sessions",
    async step(connection) {
      const request = { ...fetchRequest(WIDE.name, 0, 0), maxWaitMs: 0, sessionId: 0, sessionEpoch: 0 };
      return (await connection.request(fetchApi, fetchVersion, request)).errorCode;
    },
  },
  "share-sessions": {
    kind: "share_sessions",
    step: async (connection, memberId) =>
      (await connection.request(shareFetchApi, 1, newShareFetchRequest({ groupId: "queue", memberId, maxRecords: 1 }))).errorCode,
  },
};
