/**
 * CreateTopics (key 19), versions 2-7.
 *
 * It uses Kafka's checks and messages, and supports validateOnly. The response is sent when the topics are in the metadata log. Any
 * replication factor of at least 1, or -1, is accepted and reported, even above the number of brokers (`replicas.ts`). Manual assignments
 * are stored, and the first broker of each leads the partition.
 *
 * Without DESCRIBE_CONFIGS, the response omits the topic's configs. An error message names another topic only if the client may see that
 * topic.
 *
 * A client above its `controller_mutation_rate` is rejected from version 6 on, and before that only throttled. A dry run counts too, as in
 * Kafka.
 *
 * Configs that begin with `weir.fork.` make the topic a fork of another one (`topic-fork.ts`). Those that begin with `weir.undelete.`
 * restore a deleted topic (`topic-undelete.ts`).
 *
 * Kafka's create topic policies are not supported.
 */

import { findRepeated } from "../../base/collections/lists.ts";
import { messageOf } from "../../base/trouble.ts";
import { FORK_INHERITED, FORK_LEFT_TABLE } from "../../config/fork-settings.ts";
import { CLUSTER_METADATA_TOPIC, findTopicNameError, isInternalTopicName } from "../../config/topics/topic-names.ts";
import type { NewTopic, TopicView } from "../../metadata/cluster-metadata.ts";
import { ErrorCodes } from "../../protocol/error-codes.ts";
import {
  type CreatableTopic,
  type CreatableTopicResult,
  type CreateTopicsRequest,
  type CreateTopicsResponse,
  createTopicsApi,
  newCreatableTopicResult,
  newCreateTopicsResponse,
} from "../../protocol/messages/create-topics.ts";
import { type ApiError, clampDeadline, errorFieldsOf, TIMED_OUT } from "../answers.ts";
import { warnOfBatchSize } from "../config-alteration.ts";
import { ConfigSource, describeCreatedConfigs } from "../config-answers.ts";
import { BaseHandler, type RequestContext } from "../handler.ts";
import { isAllowed, isAllowedOnCluster, mayAdoptSchemas, PERMISSIONS } from "../permissions.ts";
import type { ApiServices } from "../services.ts";
import { afterLastUpload } from "../topics/last-upload.ts";
import { findSameTable, getTopicPermissions, nameTaken } from "../topics/table-topic.ts";
import {
  ABOVE_MUTATION_QUOTA,
  findCountError,
  MAX_PARTITIONS_PER_REQUEST,
  outcomeError,
  planTopic,
  reservedByLink,
} from "../topics/topic-creation.ts";
import { describeFork, isFork, planFork } from "../topics/topic-fork.ts";
import { isUndelete, planUndelete } from "../topics/topic-undelete.ts";

type Services = Pick<
  ApiServices,
  | "admin"
  | "authorizer"
  | "clock"
  | "config"
  | "links"
  | "logger"
  | "metadata"
  | "partitions"
  | "quotas"
  | "storage"
  | "tenantGuard"
  | "tenants"
>;

/** The first version whose clients know THROTTLING_QUOTA_EXCEEDED. */
const STRICT_SINCE = 6;

interface Plan extends NewTopic {
  /** True if the new topic is a fork, which starts with the records of another topic, but has not inherited that topic's configs. */
  readonly isWithheld?: boolean;
  /**
   * Set if the new topic is a fork that gets no Iceberg table, although the topic it was forked from has one. The value is the table mode
   * of that source topic. It is undefined if the client may not see the source topic's configs.
   */
  readonly leftTable?: string | undefined;
}

export class CreateTopicsHandler extends BaseHandler<Services, CreateTopicsRequest, CreateTopicsResponse> {
  readonly api = createTopicsApi;
  readonly minVersion = 2;
  readonly maxVersion = 7;

  async handle(request: CreateTopicsRequest, context: RequestContext): Promise<CreateTopicsResponse> {
    const repeated = findRepeated(request.topics.map((topic) => topic.name));
    const results = new Map<string, CreatableTopicResult>();
    const plans: Plan[] = [];
    const refused = this.#listRefused(request, repeated, context);
    const tooMany = this.#findTotalError(
      request.topics.filter(({ name }) => !repeated.has(name) && !refused.has(name) && name !== CLUSTER_METADATA_TOPIC),
    );
    if (tooMany !== undefined) return newCreateTopicsResponse({ topics: request.topics.map(({ name }) => describeError(name, tooMany)) });
    const quota = this.services.quotas.limitMutations(context, context.apiVersion >= STRICT_SINCE);
    const allowed = request.topics.flatMap(({ name }) => (refused.has(name) || findTopicNameError(name) !== undefined ? [] : name));
    const { commands } = this.services.links;
    const reserving = commands.findReserved(allowed);
    if (reserving !== undefined)
      for (const [name, link] of await reserving)
        results.set(name, describeError(name, reservedByLink(name, commands.nameLink(name, link))));
    for (const topic of request.topics) {
      if (results.has(topic.name)) continue;
      const plan = refused.has(topic.name) ? NOT_ALLOWED : await this.#plan(topic, repeated, request, context);
      const twin = "code" in plan ? undefined : findSameTable(plans, plan);
      if ("code" in plan) results.set(topic.name, describeError(topic.name, plan));
      else if (twin !== undefined) results.set(topic.name, describeError(topic.name, nameTaken(plan, twin.name)));
      else if (!quota.tryCount(plan.partitionCount)) results.set(topic.name, describeError(topic.name, ABOVE_MUTATION_QUOTA));
      else {
        plans.push(plan);
        if (request.validateOnly) results.set(topic.name, this.#describe(plan, undefined, context));
      }
    }
    if (plans.length > 0 && !request.validateOnly) await this.#create(plans, request.timeoutMs, results, context);
    return newCreateTopicsResponse({ topics: [...results.values()], throttleTimeMs: quota.throttle() });
  }

  /**
   * Lists the topics that ACLs do not let the client create. As in Kafka, a duplicate name and the name of the metadata topic are skipped,
   * because they get their own errors.
   */
  #listRefused({ topics }: CreateTopicsRequest, repeated: ReadonlySet<string>, context: RequestContext): ReadonlySet<string> {
    const { topic, any } = PERMISSIONS[19];
    if (isAllowedOnCluster(this.services, context, any, true)) return new Set();
    const names = topics.map(({ name }) => name).filter((name) => !repeated.has(name) && name !== CLUSTER_METADATA_TOPIC);
    return new Set(names.filter((name) => !isAllowed(this.services, context, topic, name)));
  }

  #findTotalError(topics: readonly CreatableTopic[]): ApiError | undefined {
    const usual = this.services.config.getNumber("num.partitions");
    const counts = topics.map(({ assignments, numPartitions }) => {
      if (assignments.length > 0) return assignments.length;
      return numPartitions === -1 ? usual : Math.max(0, numPartitions);
    });
    return findCountError(counts.reduce((total, count) => total + count, 0));
  }

  async #plan(
    topic: CreatableTopic,
    repeated: ReadonlySet<string>,
    { timeoutMs, validateOnly: isDryRun }: CreateTopicsRequest,
    context: RequestContext,
  ): Promise<Plan | ApiError> {
    if (repeated.has(topic.name)) return { code: ErrorCodes.INVALID_REQUEST, message: "Duplicate topic name." };
    if (topic.name === CLUSTER_METADATA_TOPIC) {
      return { code: ErrorCodes.INVALID_REQUEST, message: `Creation of internal topic ${CLUSTER_METADATA_TOPIC} is prohibited.` };
    }
    const wanted = {
      name: topic.name,
      partitionCount: topic.numPartitions,
      replicationFactor: topic.replicationFactor,
      assignments: topic.assignments,
      configs: topic.configs,
    };
    const misplaced = this.services.tenantGuard.findPlacementRefusal(context, wanted);
    if (misplaced !== undefined) return misplaced;
    const permissions = {
      ...getTopicPermissions(this.services, context),
      mayAdopt: () => mayAdoptSchemas(this.services, context, topic.name),
    };
    if (!isFork(wanted) && !isUndelete(wanted)) return planTopic(this.services, wanted, permissions);
    // An internal topic must not be created as a fork or by an undelete. It would start with another topic's records, which its coordinator
    // would mistake for its own state.
    if (isInternalTopicName(topic.name)) {
      return {
        code: ErrorCodes.INVALID_TOPIC_EXCEPTION,
        message: `Topic ${topic.name} is internal, and cannot begin with the records of another topic.`,
      };
    }
    const mayRead = (name: string): boolean => isAllowed(this.services, context, PERMISSIONS[19].forked, name);
    const mayDescribeConfigs = (name: string): boolean => isAllowed(this.services, context, PERMISSIONS[19].configs, name, true);
    const mayDelete = (name: string): boolean =>
      isAllowedOnCluster(this.services, context, PERMISSIONS[20].any, true) ||
      isAllowed(this.services, context, PERMISSIONS[20].topic, name, true);
    const options = { timeoutMs, isDryRun, mayRead, mayDescribeConfigs, mayDelete };
    const planned = await (isUndelete(wanted) ? planUndelete : planFork)(this.services, wanted, options);
    if ("code" in planned) return planned;
    // A deleted topic may have more partitions than one request can create. That limit does not apply to an undelete, because the
    // partitions are already in the metadata.
    const { partitionCount } = planned.request;
    const checkedCount = isUndelete(wanted) ? Math.min(partitionCount, MAX_PARTITIONS_PER_REQUEST) : partitionCount;
    const plan = planTopic(
      this.services,
      { ...planned.request, partitionCount: checkedCount },
      permissions,
      planned.fork.replaced?.topicId,
    );
    if (!("code" in plan))
      return { ...plan, partitionCount, fork: planned.fork, isWithheld: planned.settings === "withheld", leftTable: planned.leftTable };
    // An error about conflicting configs quotes their values. So a generic error is returned if the configs come from another topic, as in
    // a fork, and the client may not see that topic's configs.
    return planned.settings === "hidden" && plan.code === ErrorCodes.INVALID_CONFIG ? INVALID_WITH_SOURCE : plan;
  }

  async #create(
    plans: readonly Plan[],
    timeoutMs: number,
    results: Map<string, CreatableTopicResult>,
    context: RequestContext,
  ): Promise<void> {
    try {
      const [{ metadata }, deadlineMs] = [this.services, clampDeadline(timeoutMs)];
      const replaced = plans.flatMap(({ fork }) => (fork?.replaced && metadata.image.getTopicById(fork.replaced.topicId)) ?? []);
      const outcomes = await afterLastUpload(this.services, replaced, deadlineMs, (marks) =>
        metadata.createTopics(
          plans.map((plan) => withStopMark(plan, marks)),
          deadlineMs,
        ),
      );
      plans.forEach((plan, index) => {
        const outcome = outcomes[index];
        if (outcome?.kind === "done") warnOfBatchSize(this.services, plan.name, "max.message.bytes", plan.configs.get("max.message.bytes"));
        if (outcome?.kind === "done") results.set(plan.name, this.#describe(plan, outcome.topic, context));
        else results.set(plan.name, describeError(plan.name, outcome === undefined ? TIMED_OUT : outcomeError(outcome, plan.name)));
      });
    } catch (error) {
      this.services.logger.warn("topic.create-failed", `topics could not be created: ${messageOf(error)}`, { topics: plans.length });
      for (const plan of plans) results.set(plan.name, describeError(plan.name, TIMED_OUT));
    }
  }

  #describe(plan: Plan, created: TopicView | undefined, context: RequestContext): CreatableTopicResult {
    const { configs: right } = PERMISSIONS[19];
    if (!isAllowed(this.services, context, right, plan.name, true)) {
      const hidden = newCreatableTopicResult({ name: plan.name, errorMessage: null, topicConfigErrorCode: right.refusal });
      return created === undefined ? hidden : { ...hidden, topicId: created.topicId };
    }
    const configs = describeCreatedConfigs(this.services.config, plan.configs).map(({ name, value, source }) => ({
      name,
      value,
      configSource: source,
      readOnly: false,
      isSensitive: false,
    }));
    const ofFork = new Map(plan.fork === undefined ? [] : describeFork(this.services.metadata.image, plan.fork, created));
    if (plan.isWithheld === true) ofFork.set(FORK_INHERITED, "false");
    if (plan.leftTable !== undefined) ofFork.set(FORK_LEFT_TABLE, plan.leftTable);
    for (const [name, value] of ofFork) {
      configs.push({ name, value, configSource: ConfigSource.DYNAMIC_TOPIC, readOnly: true, isSensitive: false });
    }
    const result = newCreatableTopicResult({
      name: plan.name,
      errorMessage: null,
      numPartitions: plan.partitionCount,
      replicationFactor: plan.replicationFactor,
      configs,
    });
    if (created !== undefined) result.topicId = created.topicId;
    return result;
  }
}

function withStopMark(plan: Plan, marks: ReadonlyMap<string, string>): Plan {
  const { fork } = plan;
  if (fork?.replaced === undefined) return plan;
  return { ...plan, fork: { ...fork, replaced: { ...fork.replaced, stopMark: marks.get(fork.replaced.topicId) } } };
}

const INVALID_WITH_SOURCE: ApiError = {
  code: ErrorCodes.INVALID_CONFIG,
  message: "A setting is invalid, or conflicts with one of the source. Details need DESCRIBE_CONFIGS on the source.",
};
const NOT_ALLOWED: ApiError = { code: PERMISSIONS[19].topic.refusal, message: "Authorization failed." };

function describeError(name: string, error: ApiError): CreatableTopicResult {
  return newCreatableTopicResult({ name, ...errorFieldsOf(error), numPartitions: -1, replicationFactor: -1, configs: [] });
}
