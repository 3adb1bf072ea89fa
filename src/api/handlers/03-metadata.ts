/**
 * Metadata (key 3), versions 0-13.
 *
 * A null list of topics means all topics, and an empty list means none. In v0, an empty list means all. Topics can be requested by id from
 * v12. Unknown topics are created if both the broker and the request allow it, and the response already has their partitions with a leader.
 * `replicas.ts` says which replicas a partition lists. The brokers' addresses depend on the client's zone, and a leader is
 * withheld while its address changes (decision 0092).
 *
 * ACLs are checked before a topic is described or created. A request for all topics leaves out those on which the client lacks DESCRIBE.
 *
 * Unlike in Kafka, this request never creates an internal topic.
 */

import { messageOf } from "../../base/trouble.ts";
import { findTopicNameError, isInternalTopicName } from "../../config/topics/topic-names.ts";
import type { ImageView, NewTopic, TopicView } from "../../metadata/cluster-metadata.ts";
import { isRestoring } from "../../metadata/topics/restoring-topics.ts";
import { ErrorCodes } from "../../protocol/error-codes.ts";
import { editEntries, indexedList, type Lazy, type LazyList, lazyList } from "../../protocol/lists/lazy-list.ts";
import {
  type MetadataRequest,
  type MetadataRequestTopic,
  type MetadataResponse,
  type MetadataResponsePartition,
  type MetadataResponseTopic,
  metadataApi,
  newMetadataResponse,
  newMetadataResponseTopic,
} from "../../protocol/messages/metadata.ts";
import { OWNER_LISTING } from "../../protocol/own-tags.ts";
import { ZERO_UUID } from "../../protocol/reader.ts";
import { AclResource } from "../../security/authorizer.ts";
import { findClientEndpoint } from "../answers.ts";
import { listAuthorized, listClusterOperations } from "../authorized-operations.ts";
import { BaseHandler, type RequestContext } from "../handler.ts";
import { visitAll } from "../listings/split-work.ts";
import { isAllowed, isAllowedOnCluster, mayList, PERMISSIONS } from "../permissions.ts";
import type { ApiServices } from "../services.ts";
import { Replicas } from "../topics/replicas.ts";
import { findCountError, planTopic } from "../topics/topic-creation.ts";

type Services = Pick<
  ApiServices,
  "addresses" | "admin" | "authorizer" | "clock" | "config" | "links" | "logger" | "metadata" | "quotas" | "tenants"
>;

type TopicAnswer = Lazy<MetadataResponseTopic>;

export class MetadataHandler extends BaseHandler<Services, MetadataRequest, Lazy<MetadataResponse>> {
  readonly api = metadataApi;
  readonly minVersion = 0;
  readonly maxVersion = 13;

  async handle(request: MetadataRequest, context: RequestContext): Promise<Lazy<MetadataResponse>> {
    const { apiVersion } = context;
    const { topics } = request;
    const isAll = topics === null || (apiVersion === 0 && topics.length === 0);
    if (!isAll && apiVersion < 12 && topics.some((topic) => topic.name === null || topic.topicId !== ZERO_UUID)) {
      return this.#refuseTopicIds(request);
    }
    if (!isAll) await this.#awaitUnknown(request, context);
    const { image } = this.services.metadata;
    let answers = isAll ? this.#describeAll(request, image, context) : this.#describeNamed(request, image, context);
    if (apiVersion >= 8 && request.includeTopicAuthorizedOperations) {
      // As in Kafka, the operations are also listed for unknown or invalid names, because ACLs are checked by name. They are not listed for
      // an unknown id or an unauthorized topic.
      answers = editEntries(answers, (answer) => {
        if (answer.name === null || answer.errorCode === ErrorCodes.TOPIC_AUTHORIZATION_FAILED) return;
        answer.topicAuthorizedOperations = listAuthorized(this.services, context, AclResource.TOPIC, answer.name);
      });
    }
    return { ...this.#describeCluster(image, context, request.includeClusterAuthorizedOperations), topics: answers };
  }

  /**
   * If the request has an unknown topic, this catches up with the metadata log, because another broker may just have created it. Topics
   * that are still unknown are then auto-created, if that is allowed.
   */
  async #awaitUnknown(request: MetadataRequest, context: RequestContext): Promise<void> {
    const { clock, metadata } = this.services;
    const unknown: MetadataRequestTopic[] = [];
    await visitAll(clock, context, request.topics ?? [], (topic) => {
      const { image } = metadata;
      if ((topic.topicId === ZERO_UUID ? image.getTopic(topic.name ?? "") : image.getTopicById(topic.topicId)) === undefined)
        unknown.push(topic);
    });
    if (unknown.length === 0) return;
    await metadata.readOn();
    if (this.#createsTopics(request)) await this.#createUnknown(unknown, context);
  }

  #describeCluster(image: ImageView, context: RequestContext, withOperations: boolean): MetadataResponse {
    const response = newMetadataResponse({ clusterId: image.clusterId, controllerId: this.services.admin.controllerNodeId });
    for (const broker of image.brokers()) {
      const isAway = broker.isFenced || this.services.admin.isDown(broker.nodeId);
      const endpoint = isAway ? undefined : findClientEndpoint(this.services, broker, context);
      if (endpoint === undefined) continue;
      response.brokers.push({ nodeId: broker.nodeId, host: endpoint.host, port: endpoint.port, rack: broker.rack ?? null });
    }
    const { apiVersion } = context;
    if (withOperations && apiVersion >= 8 && apiVersion <= 10) {
      response.clusterAuthorizedOperations = listClusterOperations(this.services, context, PERMISSIONS[3].operations);
    }
    return response;
  }

  #describeAll(request: MetadataRequest, image: ImageView, context: RequestContext): LazyList<TopicAnswer> {
    const replicas = new Replicas(image, this.services);
    return lazyList(image.topics(), (topic) =>
      mayList(this.services, context, PERMISSIONS[3].topic, topic.name)
        ? this.#describeTopic(request, replicas, topic, context)
        : undefined,
    );
  }

  #describeNamed(request: MetadataRequest, image: ImageView, context: RequestContext): LazyList<TopicAnswer> {
    const requested = request.topics ?? [];
    const replicas = new Replicas(image, this.services);
    const seen = new Set<string>();
    // As in Kafka, if any topic is requested by id, the topics that are requested by name are ignored.
    const usesIds = requested.some((topic) => topic.topicId !== ZERO_UUID);
    return lazyList(requested, ({ name, topicId }): TopicAnswer | undefined => {
      if (usesIds && topicId === ZERO_UUID) return undefined;
      const key = usesIds ? topicId : (name ?? "");
      if (seen.has(key)) return undefined;
      seen.add(key);
      const topic = usesIds ? image.getTopicById(topicId) : image.getTopic(name ?? "");
      const asked = topic?.name ?? name;
      const isRefused = asked !== null && !isAllowed(this.services, context, PERMISSIONS[3].topic, asked);
      // An authorization error repeats only the name or id that the client sent, so that it reveals nothing else about the topic.
      if (isRefused) return newMetadataResponseTopic({ errorCode: PERMISSIONS[3].topic.refusal, name: usesIds ? null : asked, topicId });
      if (topic !== undefined) return this.#describeTopic(request, replicas, topic, context);
      if (usesIds) return newMetadataResponseTopic({ errorCode: ErrorCodes.UNKNOWN_TOPIC_ID, name: null, topicId });
      if (!this.#createsTopics(request) || this.#mayCreate(name ?? "", context)) return describeUnknown(name ?? "");
      return newMetadataResponseTopic({ errorCode: PERMISSIONS[3].create.refusal, name, isInternal: isInternalTopicName(name ?? "") });
    });
  }

  #describeTopic(request: MetadataRequest, replicas: Replicas, topic: TopicView, context: RequestContext): TopicAnswer {
    // A topic that is being restored is listed without leaders, so that producers and consumers retry with their usual backoff.
    const isWithheld = isRestoring(topic) && OWNER_LISTING.read(request) === undefined;
    // So are the partitions of a broker whose address changes. librdkafka then has no batch in flight when it leaves the former address.
    // Monitoring asks for all topics, and would report them as offline.
    const addresses = request.topics?.length ? this.services.addresses : undefined;
    const partitions = indexedList(topic.partitionCount, (partitionIndex): MetadataResponsePartition => {
      const { leaderId: listedId, leaderEpoch, replicaNodes, isrNodes, offlineReplicas } = replicas.describe(topic, partitionIndex);
      const leaderId = isWithheld || addresses?.isChanging(listedId, context) === true ? -1 : listedId;
      const errorCode = leaderId < 0 ? ErrorCodes.LEADER_NOT_AVAILABLE : ErrorCodes.NONE;
      // As in Kafka, version 0 lists no offline broker as a replica, because its clients look up each replica in the response's list of
      // brokers.
      const listed = context.apiVersion === 0 && listedId >= 0 ? isrNodes : replicaNodes;
      return { errorCode, partitionIndex, leaderId, leaderEpoch, replicaNodes: listed, isrNodes, offlineReplicas };
    });
    const answer: TopicAnswer = newMetadataResponseTopic({ name: topic.name, topicId: topic.topicId, isInternal: topic.isInternal });
    answer.partitions = partitions;
    return answer;
  }

  /** Auto-creates the unknown topics that have valid names. After any failure the topic is reported as unknown, and the client retries. */
  async #createUnknown(unknown: readonly MetadataRequestTopic[], context: RequestContext): Promise<void> {
    const { config, metadata, logger } = this.services;
    const plans = new Map<string, NewTopic>();
    const quota = this.services.quotas.limitMutations(context, true);
    let partitionCount = 0;
    await visitAll(this.services.clock, context, unknown, ({ name, topicId }) => {
      // One request creates no more than a CreateTopics may. The client's retry creates the next topics.
      if (findCountError(partitionCount + 1) !== undefined) return;
      if (topicId !== ZERO_UUID || name === null || isInternalTopicName(name) || metadata.image.getTopic(name) !== undefined) return;
      if (!isAllowed(this.services, context, PERMISSIONS[3].topic, name, true) || !this.#mayCreate(name, context, true)) return;
      const plan = planTopic(this.services, { name, partitionCount: -1, replicationFactor: -1, assignments: [], configs: [] });
      if (!("name" in plan) || plans.has(name) || !quota.tryCount(plan.partitionCount)) return;
      plans.set(name, { ...plan, isAutomatic: true });
      partitionCount += plan.partitionCount;
    });
    // A topic is not auto-created if a link is about to copy a topic of that name from another cluster.
    const reserved = this.services.links.commands.findReserved([...plans.keys()]);
    if (reserved !== undefined) for (const name of (await reserved).keys()) plans.delete(name);
    if (plans.size === 0) return;
    try {
      const outcomes = await metadata.createTopics([...plans.values()], config.getNumber("request.timeout.ms"));
      for (const outcome of outcomes) if (outcome.kind === "done") context.connection.activity?.noteCreatedTopic(outcome.topic.name);
    } catch (error) {
      logger.warn("topic.auto-create-failed", `topics could not be created automatically: ${messageOf(error)}`, { topics: plans.size });
    }
  }

  #createsTopics({ allowAutoTopicCreation }: MetadataRequest): boolean {
    return allowAutoTopicCreation && this.services.config.getBoolean("auto.create.topics.enable");
  }

  #mayCreate(name: string, context: RequestContext, isQuiet = false): boolean {
    const { create, createAny } = PERMISSIONS[3];
    return isAllowedOnCluster(this.services, context, createAny, true) || isAllowed(this.services, context, create, name, isQuiet);
  }

  #refuseTopicIds(request: MetadataRequest): MetadataResponse {
    const topics = (request.topics ?? []).map(({ name, topicId }) =>
      newMetadataResponseTopic({ errorCode: ErrorCodes.INVALID_REQUEST, name: name ?? "", topicId }),
    );
    return newMetadataResponse({ topics });
  }
}

function describeUnknown(name: string): MetadataResponseTopic {
  const errorCode = findTopicNameError(name) === undefined ? ErrorCodes.UNKNOWN_TOPIC_OR_PARTITION : ErrorCodes.INVALID_TOPIC_EXCEPTION;
  return newMetadataResponseTopic({ errorCode, name, isInternal: isInternalTopicName(name) });
}
