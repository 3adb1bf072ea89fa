/**
 * Validates a new topic (CreateTopics, or auto creation) with the checks and messages of Kafka's ReplicationControlManager. The checks use
 * the current metadata, and the controller repeats them.
 */

import { findInternalSettingError, findTopicConfigError } from "../../config/topic-settings.ts";
import { findTopicNameError } from "../../config/topics/topic-names.ts";
import { isRunning } from "../../metadata/broker-status.ts";
import type { ImageView, NewTopic, TopicOutcome } from "../../metadata/cluster-metadata.ts";
import { FAILURES } from "../../metadata/maps/event-maps.ts";
import { ErrorCodes } from "../../protocol/error-codes.ts";
import type { TenantLookup } from "../../security/tenant-lookup.ts";
import type { ApiError } from "../answers.ts";
import type { ApiServices } from "../services.ts";
import { findRegistryTopicError } from "./registry-topic.ts";
import { findTableChangeError, type TopicPermissions } from "./table-topic.ts";

export interface TopicRequest {
  readonly name: string;
  /** The number of partitions, or -1 for the broker's default. */
  readonly partitionCount: number;
  /** The replication factor, or -1 for the broker's default. */
  readonly replicationFactor: number;
  readonly assignments: readonly { readonly partitionIndex: number; readonly brokerIds: readonly number[] }[];
  readonly configs: readonly { readonly name: string; readonly value: string | null }[];
}

type PlanSources = Pick<ApiServices, "config" | "metadata" | "tenants">;

/** The maximum number of partitions that one request may create, so that it cannot fill the brokers' memory with metadata. */
export const MAX_PARTITIONS_PER_REQUEST = 10_000;
const MAX_REPLICATION_FACTOR = 0x7fff;

/**
 * Validates one topic, and returns what to create or Kafka's error. `mayAdopt` says whether the client may create the `_schemas` of Weir's
 * registry. `replacedId` is the id of a live topic that may have the name, because the new topic replaces it.
 */
export function planTopic(
  services: PlanSources,
  request: TopicRequest,
  { isVisible = () => true, mayRead = () => false, mayAdopt = () => false }: Partial<TopicPermissions & { mayAdopt(): boolean }> = {},
  replacedId?: string,
): NewTopic | ApiError {
  const { tenants } = services;
  const { image } = services.metadata;
  const namePrefix = tenants.findNamePrefix(request.name);
  const nameError = findTopicNameError(request.name) ?? findTopicNameError(request.name.slice(namePrefix.length));
  if (nameError !== undefined) return { code: ErrorCodes.INVALID_TOPIC_EXCEPTION, message: nameError };
  const holder = image.getTopic(request.name);
  if (holder !== undefined && holder.topicId !== replacedId) return topicExists(request.name);
  // In Kafka, topic names collide if they differ only in '.' and '_'. Here that applies only within one tenant. Otherwise, creating
  // `shop.a` would tell the tenant's user whether `shop_a` exists outside the tenant.
  const colliding = image
    .listCollidingTopics(request.name)
    .find((other) => other !== request.name && tenants.findNamePrefix(other) === namePrefix);
  if (colliding !== undefined) {
    const what = isVisible(colliding) ? `existing topic: ${colliding}` : "an existing topic";
    return { code: ErrorCodes.INVALID_TOPIC_EXCEPTION, message: `Topic '${request.name}' collides with ${what}` };
  }
  const configs = planConfigs(services, request);
  if ("code" in configs) return configs;
  const shape = request.assignments.length > 0 ? planAssigned(image, request) : planCounted(services, request);
  if ("code" in shape) return shape;
  const topic = { name: request.name, ...shape, configs };
  return (
    findRegistryTopicError(topic, new Map(), mayAdopt) ??
    findTableChangeError(image, topic, new Map(), { isVisible, mayRead }) ??
    findTenantLimitError(tenants, topic.name, topic.partitionCount - (holder?.partitionCount ?? 0)) ??
    topic
  );
}

/**
 * Plans a topic that the broker creates by itself, with the default numbers of partitions and replicas. If the topic is invalid, it returns
 * the error message.
 */
export function planOwnTopic(services: PlanSources, name: string, settings: Readonly<Record<string, string>>): NewTopic | string {
  const configs = Object.entries(settings).map(([setting, value]) => ({ name: setting, value }));
  const planned = planTopic(services, { name, partitionCount: -1, replicationFactor: -1, assignments: [], configs });
  return "code" in planned ? (planned.message ?? `error ${planned.code}`) : planned;
}

/**
 * Checks the tenant's partition limit before the controller does. So a dry run gets the error too, and a client that keeps retrying writes
 * nothing to the metadata log.
 */
export function findTenantLimitError(tenants: TenantLookup, topic: string, addedCount: number): ApiError | undefined {
  const message = tenants.findPartitionExcess(topic, addedCount);
  return message === undefined ? undefined : { code: ErrorCodes.POLICY_VIOLATION, message };
}

export function planConfigs(
  services: PlanSources,
  request: Pick<TopicRequest, "name" | "configs">,
): ReadonlyMap<string, string> | ApiError {
  const configs = new Map<string, string>();
  const nulls: string[] = [];
  for (const { name, value } of request.configs) {
    if (value === null) nulls.push(name);
    else configs.set(name, value);
  }
  if (nulls.length > 0)
    return { code: ErrorCodes.INVALID_CONFIG, message: `Null value not supported for topic configs: ${nulls.join(",")}` };
  const { config } = services;
  const error = findTopicConfigError(config, configs) ?? findInternalSettingError(request.name, configs);
  return error === undefined ? configs : { code: ErrorCodes.INVALID_CONFIG, message: error };
}

interface TopicShape {
  readonly partitionCount: number;
  readonly replicationFactor: number;
  readonly owners?: readonly number[];
  readonly assignments?: readonly (readonly number[])[];
}

function planCounted(services: PlanSources, request: TopicRequest): TopicShape | ApiError {
  const { replicationFactor, partitionCount } = request;
  if (replicationFactor < -1 || replicationFactor === 0) {
    return {
      code: ErrorCodes.INVALID_REPLICATION_FACTOR,
      message: "Replication factor must be larger than 0, or -1 to use the default value.",
    };
  }
  if (partitionCount < -1 || partitionCount === 0) {
    return { code: ErrorCodes.INVALID_PARTITIONS, message: "Number of partitions was set to an invalid non-positive value." };
  }
  const shape = {
    partitionCount: partitionCount === -1 ? services.config.getNumber("num.partitions") : partitionCount,
    replicationFactor: replicationFactor === -1 ? services.config.getNumber("default.replication.factor") : replicationFactor,
  };
  return findCountError(shape.partitionCount) ?? shape;
}

/**
 * Checks the partition count of a whole request, which Kafka does before it validates any topic. `what` is "partitions" for new topics, and
 * "additional partitions" for growing ones.
 */
export function findCountError(partitionCount: number, what = "partitions"): ApiError | undefined {
  if (partitionCount <= MAX_PARTITIONS_PER_REQUEST) return undefined;
  return { code: ErrorCodes.POLICY_VIOLATION, message: `Excessively large number of ${what} per request.` };
}

/**
 * Validates a manual replica assignment. The first running broker of each list leads the partition. The lists are stored, and reported as
 * the replicas.
 */
function planAssigned(image: ImageView, request: TopicRequest): TopicShape | ApiError {
  const refuse = (message: string): ApiError => ({ code: ErrorCodes.INVALID_REQUEST, message });
  if (request.replicationFactor !== -1) {
    return refuse("A manual partition assignment was specified, but replication factor was not set to -1.");
  }
  if (request.partitionCount !== -1) {
    return refuse("A manual partition assignment was specified, but numPartitions was not set to -1.");
  }
  const owners = new Map<number, number>();
  let replicationFactor: number | undefined;
  for (const { partitionIndex, brokerIds } of request.assignments) {
    if (owners.has(partitionIndex)) {
      return badAssignment(`Found multiple manual partition assignments for partition ${partitionIndex}`);
    }
    const error = findAssignmentError(image, brokerIds, replicationFactor);
    if (error !== undefined) return error;
    const owner = findOwner(image, brokerIds);
    if (owner === undefined) return allFenced(partitionIndex);
    owners.set(partitionIndex, owner);
    replicationFactor = brokerIds.length;
  }
  for (let index = 0; index < owners.size; index++) {
    if (!owners.has(index)) return badAssignment("partitions should be a consecutive 0-based integer sequence");
  }
  return (
    findCountError(owners.size) ?? {
      partitionCount: owners.size,
      owners: Array.from({ length: owners.size }, (_, index) => owners.get(index)!),
      assignments: request.assignments
        .toSorted((left, right) => left.partitionIndex - right.partitionIndex)
        .map(({ brokerIds }) => brokerIds),
      replicationFactor: Math.min(replicationFactor ?? 1, MAX_REPLICATION_FACTOR),
    }
  );
}

function badAssignment(message: string): ApiError {
  return { code: ErrorCodes.INVALID_REPLICA_ASSIGNMENT, message };
}

/**
 * Returns the first running broker of an assignment, which becomes the leader. If that broker is still starting, the controller chooses
 * another.
 */
export function findOwner(image: ImageView, brokerIds: readonly number[]): number | undefined {
  const running = new Set(image.brokers().flatMap((broker) => (isRunning(broker) ? [broker.nodeId] : [])));
  return brokerIds.find((nodeId) => running.has(nodeId));
}

export function allFenced(partitionIndex: number): ApiError {
  return badAssignment(
    `All brokers specified in the manual partition assignment for partition ${partitionIndex} are fenced or in controlled shutdown.`,
  );
}

export function findAssignmentError(
  image: ImageView,
  brokerIds: readonly number[],
  replicationFactor: number | undefined,
): ApiError | undefined {
  if (brokerIds.length === 0) return badAssignment("The manual partition assignment includes an empty replica list.");
  const known = new Set(image.brokers().map((broker) => broker.nodeId));
  const sorted = [...brokerIds].sort((a, b) => a - b);
  for (const [index, brokerId] of sorted.entries()) {
    // A failed broker that has not returned ("lost") is accepted even if it is no longer registered, because Metadata can still list it as
    // a replica.
    if (!known.has(brokerId) && FAILURES.get(image, brokerId)?.status !== "lost") {
      return badAssignment(`The manual partition assignment includes broker ${brokerId}, but no such broker is registered.`);
    }
    if (index > 0 && sorted[index - 1] === brokerId) {
      return badAssignment(`The manual partition assignment includes the broker ${brokerId} more than once.`);
    }
  }
  if (replicationFactor === undefined || sorted.length === replicationFactor) return undefined;
  return badAssignment(
    `The manual partition assignment includes a partition with ${sorted.length} replica(s), but this is not consistent with previous partitions, which have ${replicationFactor} replica(s).`,
  );
}

export function topicExists(name: string): ApiError {
  return { code: ErrorCodes.TOPIC_ALREADY_EXISTS, message: `Topic '${name}' already exists.` };
}

/**
 * Returns the error for creating a topic that a cluster link is about to copy. It is TOPIC_ALREADY_EXISTS, which applications that create
 * their topics at each start treat as success. `link` is the text by which the message refers to that link (`nameLink`).
 */
export function reservedByLink(name: string, link: string): ApiError {
  return {
    code: ErrorCodes.TOPIC_ALREADY_EXISTS,
    message: `Topic '${name}' exists at the source of ${link}, which will copy it.`,
  };
}

/** Converts a rejection by the controller to a Kafka error. */
export function outcomeError(outcome: Exclude<TopicOutcome, { kind: "done" }>, name: string): ApiError {
  switch (outcome.kind) {
    case "exists":
      return topicExists(name);
    case "unknown-topic":
      return { code: ErrorCodes.UNKNOWN_TOPIC_OR_PARTITION, message: "This server does not host this topic-partition." };
    case "invalid-partitions":
      return { code: ErrorCodes.INVALID_PARTITIONS, message: outcome.message };
    case "limit-exceeded":
      return { code: ErrorCodes.POLICY_VIOLATION, message: outcome.message };
    case "invalid-fork":
      return { code: ErrorCodes.INVALID_REQUEST, message: outcome.message };
  }
}

/** The error for a request that creates or deletes more partitions than the client's `controller_mutation_rate` allows. */
export const ABOVE_MUTATION_QUOTA: ApiError = { code: ErrorCodes.THROTTLING_QUOTA_EXCEEDED, message: null };
