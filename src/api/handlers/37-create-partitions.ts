/**
 * CreatePartitions (key 37), versions 0-3.
 *
 * It uses Kafka's checks and messages, and supports validateOnly. The first serving broker of an assignment leads the partition. A client
 * above its `controller_mutation_rate` is rejected from version 3 on, and before that only throttled. A dry run counts too, as in Kafka.
 */

import { findRepeated } from "../../base/collections/lists.ts";
import { ignoreTrouble, messageOf } from "../../base/trouble.ts";
import { withDeadline } from "../../base/waits/deadline.ts";
import { readTableMode } from "../../config/tables/topic-table.ts";
import type { TopicGrowth } from "../../metadata/cluster-metadata.ts";
import { ANY_BROKER } from "../../metadata/replica-assignments.ts";
import { ErrorCodes } from "../../protocol/error-codes.ts";
import {
  type CreatePartitionsRequest,
  type CreatePartitionsResponse,
  type CreatePartitionsTopic,
  type CreatePartitionsTopicResult,
  createPartitionsApi,
  newCreatePartitionsResponse,
} from "../../protocol/messages/create-partitions.ts";
import { type ApiError, clampDeadline, errorFieldsOf, TIMED_OUT } from "../answers.ts";
import { BaseHandler, type RequestContext } from "../handler.ts";
import { isAllowed, PERMISSIONS, refusalOf } from "../permissions.ts";
import { readOnIfUnknown } from "../served-log.ts";
import type { ApiServices } from "../services.ts";
import { findChangeError, readOnIfSchemas } from "../topics/registry-topic.ts";
import { getReplicationFactor, Replicas } from "../topics/replicas.ts";
import {
  ABOVE_MUTATION_QUOTA,
  allFenced,
  findAssignmentError,
  findCountError,
  findOwner,
  findTenantLimitError,
  outcomeError,
} from "../topics/topic-creation.ts";

type Services = Pick<ApiServices, "admin" | "authorizer" | "clock" | "logger" | "metadata" | "quotas" | "tenantGuard" | "tenants">;

/** The first version whose clients know THROTTLING_QUOTA_EXCEEDED. */
const STRICT_SINCE = 3;
const MAX_UPLOAD_WAIT_MS = 5_000;

interface Growth extends TopicGrowth {
  readonly name: string;
  readonly additionalCount: number;
}

const REPEATED: ApiError = { code: ErrorCodes.INVALID_REQUEST, message: "Duplicate topic name." };

export class CreatePartitionsHandler extends BaseHandler<Services, CreatePartitionsRequest, CreatePartitionsResponse> {
  readonly api = createPartitionsApi;
  readonly minVersion = 0;
  readonly maxVersion = 3;

  async handle(request: CreatePartitionsRequest, context: RequestContext): Promise<CreatePartitionsResponse> {
    await readOnIfUnknown(this.services.metadata, request.topics);
    await readOnIfSchemas(this.services.metadata, request.topics);
    const repeated = findRepeated(request.topics.map((topic) => topic.name));
    const results = new Map<string, CreatePartitionsTopicResult>();
    const growths: Growth[] = [];
    const { topic: right } = PERMISSIONS[37];
    const names = new Set(request.topics.map(({ name }) => name).filter((name) => !repeated.has(name)));
    const refused = new Set([...names].filter((name) => !isAllowed(this.services, context, right, name)));
    const tooMany = this.#findTotalError(request.topics.filter(({ name }) => names.has(name) && !refused.has(name)));
    if (tooMany !== undefined) return newCreatePartitionsResponse({ results: request.topics.map(({ name }) => describe(name, tooMany)) });
    const quota = this.services.quotas.limitMutations(context, context.apiVersion >= STRICT_SINCE);
    for (const topic of request.topics) {
      if (results.has(topic.name)) continue;
      const plan = repeated.has(topic.name)
        ? REPEATED
        : refused.has(topic.name)
          ? refusalOf(right)
          : (this.services.tenantGuard.findPlacementRefusal(context, topic) ?? this.#plan(topic));
      if ("code" in plan) results.set(topic.name, describe(topic.name, plan));
      else if (!quota.tryCount(plan.additionalCount)) results.set(topic.name, describe(topic.name, ABOVE_MUTATION_QUOTA));
      else if (request.validateOnly) results.set(topic.name, describe(topic.name, undefined));
      else growths.push(plan);
    }
    if (growths.length > 0) await this.#grow(growths, request.timeoutMs, results);
    return newCreatePartitionsResponse({ results: [...results.values()], throttleTimeMs: quota.throttle() });
  }

  #findTotalError(topics: readonly CreatePartitionsTopic[]): ApiError | undefined {
    const { image } = this.services.metadata;
    const additional = topics.map(({ name, count }) => Math.max(0, count - (image.getTopic(name)?.partitionCount ?? count)));
    return findCountError(
      additional.reduce((total, each) => total + each, 0),
      "additional partitions",
    );
  }

  #plan(request: CreatePartitionsTopic): Growth | ApiError {
    const { image } = this.services.metadata;
    const { name, count, assignments } = request;
    const topic = image.getTopic(name);
    if (topic === undefined) return { code: ErrorCodes.UNKNOWN_TOPIC_OR_PARTITION, message: null };
    if (count === topic.partitionCount) {
      return { code: ErrorCodes.INVALID_PARTITIONS, message: `Topic already has ${topic.partitionCount} partition(s).` };
    }
    if (count < topic.partitionCount) {
      const message = `The topic ${name} currently has ${topic.partitionCount} partition(s); ${count} would not be an increase.`;
      return { code: ErrorCodes.INVALID_PARTITIONS, message };
    }
    const additional = count - topic.partitionCount;
    const refusal = findChangeError(this.services.metadata, topic, "grow") ?? findTenantLimitError(this.services.tenants, name, additional);
    if (refusal !== undefined) return refusal;
    if (assignments !== null && assignments.length !== additional) {
      return {
        code: ErrorCodes.INVALID_REPLICA_ASSIGNMENT,
        message: `Attempted to add ${additional} additional partition(s), but only ${assignments.length} assignment(s) were specified.`,
      };
    }
    const growth = { name, topicId: topic.topicId, totalCount: count, additionalCount: additional };
    const factor = getReplicationFactor(image, topic);
    if (assignments === null) {
      if (factor === topic.replicationFactor) return growth;
      // A reassignment has changed the topic's replication factor. As in Kafka, new partitions get the replication factor of partition 0.
      return { ...growth, assignments: Array<readonly number[]>(additional).fill(Array<number>(factor).fill(ANY_BROKER)) };
    }
    const listed = new Replicas(image, this.services).describe(topic, 0).replicaNodes.length;
    const owners: number[] = [];
    for (const { brokerIds } of assignments) {
      // A replica assignment may list as many brokers as the replication factor, or only the leader, or as many as a Metadata response
      // lists. Metadata lists fewer than the replication factor if the cluster has too few brokers.
      const error = findAssignmentError(image, brokerIds, [1, factor].includes(brokerIds.length) ? undefined : listed);
      if (error !== undefined) return error;
      const owner = findOwner(image, brokerIds);
      if (owner === undefined) return allFenced(topic.partitionCount + owners.length);
      owners.push(owner);
    }
    return { ...growth, owners, assignments: assignments.map(({ brokerIds }) => brokerIds) };
  }

  /**
   * Before partitions are added to a topic whose Iceberg table is updated by key, this uploads the topic's records from the WALs. With more
   * partitions, a key may go to another partition, and the table must know that. The metadata notes such a change only for a topic that has
   * uploaded records (`metadata/maps/topic-history.ts`).
   */
  async #uploadKeyed(growths: readonly Growth[], deadlineMs: number): Promise<void> {
    const { admin, clock, metadata } = this.services;
    const isKeyed = (topicId: string) =>
      (readTableMode(metadata.image.getTopicById(topicId)?.configs ?? new Map()) ?? "append") !== "append";
    const topicIds = growths.map(({ topicId }) => topicId).filter(isKeyed);
    const waitMs = Math.min(MAX_UPLOAD_WAIT_MS, deadlineMs / 2);
    if (topicIds.length > 0) await withDeadline(clock, waitMs, admin.uploadTopics(topicIds, waitMs).catch(ignoreTrouble), () => undefined);
  }

  async #grow(growths: readonly Growth[], timeoutMs: number, results: Map<string, CreatePartitionsTopicResult>): Promise<void> {
    const { metadata, logger } = this.services;
    try {
      await this.#uploadKeyed(growths, clampDeadline(timeoutMs));
      const outcomes = await metadata.createPartitions(growths, clampDeadline(timeoutMs));
      growths.forEach(({ name }, index) => {
        const outcome = outcomes[index];
        if (outcome === undefined) results.set(name, describe(name, TIMED_OUT));
        else results.set(name, describe(name, outcome.kind === "done" ? undefined : outcomeError(outcome, name)));
      });
    } catch (error) {
      logger.warn("topic.grow-failed", `partitions could not be added to topics: ${messageOf(error)}`, { topics: growths.length });
      for (const { name } of growths) results.set(name, describe(name, TIMED_OUT));
    }
  }
}

function describe(name: string, error: ApiError | undefined): CreatePartitionsTopicResult {
  return { name, ...errorFieldsOf(error) };
}
