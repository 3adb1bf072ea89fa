/** The types of Kafka Streams groups (KIP-1071). */
import type { ClientZone } from "../group-types.ts";
import type { Change, GroupEpoch, Member } from "../members/member-types.ts";
import type { HeldTasks, TaskId, TaskList, Tasks } from "./tasks.ts";
import type { TopicInfo, Topology } from "./topology.ts";

export interface Endpoint {
  readonly host: string;
  readonly port: number;
}

export interface KeyValue {
  readonly key: string;
  readonly value: string;
}

/** The details that a member reports about itself. A member is one thread of a process. */
export interface StreamsSubscription {
  readonly instanceId: string | undefined;
  readonly rackId: string | undefined;
  readonly clientId: string;
  readonly clientHost: string;
  readonly rebalanceTimeoutMs: number;
  readonly topologyEpoch: number;
  readonly processId: string;
  /** The endpoint for interactive queries. */
  readonly endpoint: Endpoint | undefined;
  readonly clientTags: readonly KeyValue[];
}

/** The member states, with the numbers that Kafka's records store. */
export const MEMBER_STATES = { stable: 1, "unrevoked-tasks": 2, "unreleased-tasks": 3, unknown: 127 } as const;
export type MemberState = keyof typeof MEMBER_STATES;

export interface StreamsProgress {
  readonly epoch: number;
  readonly previousEpoch: number;
  readonly state: MemberState;
  readonly assigned: HeldTasks;
  /** The member owns these tasks until it reports that it has revoked them. */
  readonly pendingRevocation: HeldTasks;
}

export interface StreamsEpoch extends GroupEpoch {
  /** The topology's epoch if all its topics exist with the right partition counts, else -1. */
  readonly validatedTopologyEpoch: number;
  /** The settings that the assignment depends on. */
  readonly assignmentConfigs: readonly KeyValue[];
}

export interface StreamsWords {
  readonly subscription: StreamsSubscription;
  readonly target: Tasks;
  readonly progress: StreamsProgress;
  readonly epoch: StreamsEpoch;
  readonly own: { readonly kind: "topology"; readonly value: Topology | undefined };
}

export type StreamsMember = Member<StreamsWords>;
export type StreamsChange = Change<StreamsWords>;

export const StatusCode = {
  STALE_TOPOLOGY: 0,
  MISSING_SOURCE_TOPICS: 1,
  INCORRECTLY_PARTITIONED_TOPICS: 2,
  MISSING_INTERNAL_TOPICS: 3,
  SHUTDOWN_APPLICATION: 4,
  ASSIGNMENT_DELAYED: 5,
  MISSING_CLIENT_TAGS: 6,
} as const;

export interface Status {
  readonly statusCode: number;
  readonly statusDetail: string;
}

/**
 * How far the local state stores of a member's tasks have caught up. For each task, `offsets` has the sum of the changelog offsets that
 * were applied, and `endOffsets` the sum of the changelogs' end offsets.
 */
export interface TaskOffsets {
  readonly offsets: ReadonlyMap<TaskId, bigint>;
  readonly endOffsets: ReadonlyMap<TaskId, bigint>;
}

export interface TaskOffset {
  readonly subtopologyId: string;
  readonly partition: number;
  readonly offset: bigint;
}

/** A StreamsGroupHeartbeat request. A field that is undefined has not changed since the member's last heartbeat. */
export interface StreamsHeartbeat extends ClientZone {
  readonly groupId: string;
  readonly memberId: string;
  readonly memberEpoch: number;
  readonly instanceId: string | undefined;
  readonly rackId: string | undefined;
  readonly clientId: string;
  readonly clientHost: string;
  readonly rebalanceTimeoutMs: number | undefined;
  /** The member's topology, which `findTopologyError` has already validated. It is present in a joining heartbeat, and in no other. */
  readonly topology: Topology | undefined;
  readonly owned: Readonly<Record<"active" | "standby" | "warmup", readonly TaskList[]>> | undefined;
  readonly processId: string | undefined;
  readonly endpoint: Endpoint | undefined;
  readonly clientTags: readonly KeyValue[] | undefined;
  readonly taskOffsets: readonly TaskOffset[] | undefined;
  readonly taskEndOffsets: readonly TaskOffset[] | undefined;
  readonly asksForShutdown: boolean;
  /**
   * The epoch of the list of interactive query endpoints that the member last received. If it differs from the group's, the response has
   * the current list.
   */
  readonly endpointsEpoch: number;
  /**
   * True from StreamsGroupHeartbeat v1 on. The client then knows the status MISSING_CLIENT_TAGS, and can send a description of its
   * topology.
   */
  readonly isNewClient: boolean;
}

export interface TopicPartitions {
  readonly topic: string;
  readonly partitions: number[];
}

/** The input partitions whose state one member can answer queries about. */
export interface EndpointPartitions {
  readonly userEndpoint: Endpoint;
  readonly activePartitions: TopicPartitions[];
  readonly standbyPartitions: TopicPartitions[];
}

export interface StreamsAnswer {
  readonly memberEpoch: number;
  readonly statuses: readonly Status[];
  /** The member's new tasks, or undefined if its assignment has not changed. */
  readonly assigned?: HeldTasks | undefined;
  readonly endpointsEpoch: number;
  /** The members' endpoints for interactive queries, or undefined if they have not changed. */
  readonly endpoints?: EndpointPartitions[] | undefined;
  /** The internal topics that do not exist yet. The request handler creates them with the member's permissions. */
  readonly missingTopics: readonly TopicInfo[];
  /** The group's topology, which the statuses and endpoints refer to. It can be newer than the topology that this member has sent. */
  readonly topology?: Topology;
  readonly needsDescription?: boolean;
}
