/**
 * DeleteTopics (key 20), versions 1-6.
 *
 * Topics are deleted by name, or by id from v6. The response is sent when the deletion is in the metadata log, and the records are removed
 * later. A client above its `controller_mutation_rate` is rejected from version 5 on, and in earlier versions only throttled. ACLs are
 * checked before the topic's existence. If a topic is given by id, its name is returned only to clients that may describe it.
 * As in Kafka, the results are not in the order of the request. Clients match them by name or id.
 *
 * A hidden copy of a deleted topic is retained, so that `weir topic undelete` can restore it. With the tagged field `PURGE`, no copy is
 * retained, and the topic's own earlier copies are removed too. Other deleted topics of its name stay. If no live topic has the name, a
 * purge takes the deleted one, and is rejected if there are several. `PURGE` needs no additional permission.
 */

import { findRepeated } from "../../base/collections/lists.ts";
import { messageOf } from "../../base/trouble.ts";
import { withDeadline } from "../../base/waits/deadline.ts";
import { MIN_DEADLINE_MS } from "../../config/limits.ts";
import type { TopicOutcome, TopicView } from "../../metadata/cluster-metadata.ts";
import { getOriginalId, listOwnCopies } from "../../metadata/undelete/deleted-topics.ts";
import { ErrorCodes } from "../../protocol/error-codes.ts";
import {
  type DeletableTopicResult,
  type DeleteTopicsRequest,
  type DeleteTopicsResponse,
  deleteTopicsApi,
  newDeleteTopicsResponse,
} from "../../protocol/messages/delete-topics.ts";
import { ZERO_UUID } from "../../protocol/reader.ts";
import { PURGE } from "../../protocol/topics/deleted-topics.ts";
import { type ApiError, clampDeadline, errorFieldsOf, TIMED_OUT } from "../answers.ts";
import { invalidRequest } from "../config-alteration.ts";
import { BaseHandler, type RequestContext } from "../handler.ts";
import { isAllowed, isAllowedOnCluster, PERMISSIONS, refusalOf } from "../permissions.ts";
import { readOnIfUnknown } from "../served-log.ts";
import type { ApiServices } from "../services.ts";
import { afterLastUpload } from "../topics/last-upload.ts";
import { findChangeError, readOnIfSchemas } from "../topics/registry-topic.ts";
import { ABOVE_MUTATION_QUOTA, outcomeError } from "../topics/topic-creation.ts";
import { findUndeleteBlocker } from "../topics/topic-undelete.ts";

type Services = Pick<ApiServices, "admin" | "authorizer" | "clock" | "config" | "logger" | "metadata" | "quotas">;

interface TopicRef {
  readonly name: string | null;
  readonly topicId: string;
}

/** The first version whose clients know THROTTLING_QUOTA_EXCEEDED. */
const STRICT_SINCE = 5;

const TOPIC_DELETION_DISABLED: ApiError = { code: ErrorCodes.TOPIC_DELETION_DISABLED, message: "Topic deletion is disabled." };

const SEVERAL_DELETED = invalidRequest(
  "Several deleted topics have this name. Purge each by its id, which `weir topic list --deleted` shows, with --id on the command line.",
);
/** A client with a timeout of at most `MIN_DEADLINE_MS` does not wait for the deletion, which then goes on for this long. */
const UNWATCHED_MS = 30_000;

export class DeleteTopicsHandler extends BaseHandler<Services, DeleteTopicsRequest, DeleteTopicsResponse> {
  readonly api = deleteTopicsApi;
  readonly minVersion = 1;
  readonly maxVersion = 6;

  async handle(request: DeleteTopicsRequest, context: RequestContext): Promise<DeleteTopicsResponse> {
    const refs: TopicRef[] = context.apiVersion >= 6 ? request.topics : request.topicNames.map((name) => ({ name, topicId: ZERO_UUID }));
    if (!this.services.config.getBoolean("delete.topic.enable")) {
      const error = context.apiVersion >= 3 ? TOPIC_DELETION_DISABLED : { ...TOPIC_DELETION_DISABLED, code: ErrorCodes.INVALID_REQUEST };
      return newDeleteTopicsResponse({ responses: refs.map((ref) => describe(ref, error)) });
    }
    const responses: DeletableTopicResult[] = [];
    const isPurged = PURGE.read(request) !== undefined;
    if (isPurged) await this.services.metadata.readOn();
    else await readOnIfUnknown(this.services.metadata, refs);
    await readOnIfSchemas(this.services.metadata, refs);
    const quota = this.services.quotas.limitMutations(context, context.apiVersion >= STRICT_SINCE);
    const allowed = this.#resolve(refs, isPurged, responses, context).filter((topic) => {
      const isWithinQuota = quota.tryCount(topic.partitionCount);
      if (!isWithinQuota) responses.push(describe(topic, ABOVE_MUTATION_QUOTA));
      return isWithinQuota;
    });
    if (allowed.length > 0) await this.#delete(allowed, isPurged, request.timeoutMs, responses);
    return newDeleteTopicsResponse({ responses, throttleTimeMs: quota.throttle() });
  }

  /** Returns the requested topics that can be deleted. For each of the others, it adds an error to `responses`. */
  #resolve(refs: readonly TopicRef[], isPurged: boolean, responses: DeletableTopicResult[], context: RequestContext): TopicView[] {
    const { image } = this.services.metadata;
    const repeatedNames = findRepeated(refs.flatMap((ref) => (ref.name !== null && ref.topicId === ZERO_UUID ? [ref.name] : [])));
    const repeatedIds = findRepeated(refs.flatMap((ref) => (ref.name === null && ref.topicId !== ZERO_UUID ? [ref.topicId] : [])));
    const resolved = new Map<string, TopicView>();
    const hidden = isPurged ? [...image.hiddenTopics()] : [];
    const hiddenByName = Map.groupBy(hidden, (topic) => topic.name);
    const hiddenById = new Map(hidden.map((topic) => [topic.topicId, topic]));
    const told = new Set<string>();
    const isEveryAllowed = isAllowedOnCluster(this.services, context, PERMISSIONS[20].any, true);
    for (const ref of refs) {
      const { name, topicId } = ref;
      const isRepeated = name !== null ? repeatedNames.has(name) : repeatedIds.has(topicId);
      if (name === null && topicId === ZERO_UUID)
        responses.push(describe(ref, invalidRequest("Neither topic name nor id were specified.")));
      else if (name !== null && topicId !== ZERO_UUID)
        responses.push(describe(ref, invalidRequest("You may not specify both topic name and topic id.")));
      else if (isRepeated) {
        const key = name ?? topicId;
        if (!told.has(key)) responses.push(describe(ref, invalidRequest(name !== null ? "Duplicate topic name." : "Duplicate topic id.")));
        told.add(key);
      } else {
        const live = name !== null ? image.getTopic(name) : image.getTopicById(topicId);
        const namesakes = live === undefined && name !== null ? (hiddenByName.get(name) ?? []) : [];
        const whole = namesakes.find(
          (each) => listOwnCopies(image, { topicId: getOriginalId(each) }, namesakes).length === namesakes.length,
        );
        const topic = live ?? (whole && hiddenById.get(getOriginalId(whole))) ?? whole ?? namesakes[0] ?? hiddenById.get(topicId);
        const refused = isEveryAllowed ? undefined : this.#refuse(ref, topic, context);
        const policyError = live && findChangeError(this.services.metadata, live, "delete");
        if (refused !== undefined) responses.push(refused);
        else if (topic === undefined) responses.push(describe(ref, unknownTopic(name)));
        else if (namesakes.length > 0 && whole === undefined) responses.push(describe(ref, SEVERAL_DELETED));
        else if (policyError !== undefined) responses.push(describe(topic, policyError));
        else if (resolved.has(topic.topicId)) {
          resolved.delete(topic.topicId);
          responses.push(describe(topic, invalidRequest("The provided topic name maps to an ID that was already supplied.")));
        } else resolved.set(topic.topicId, topic);
      }
    }
    return [...resolved.values()];
  }

  /**
   * Checks ACLs for one topic, and returns the response entry with TOPIC_AUTHORIZATION_FAILED if they deny the deletion. Returns undefined
   * if the client may delete the topic, or if the topic does not exist and the client may know that.
   */
  #refuse(ref: TopicRef, topic: TopicView | undefined, context: RequestContext): DeletableTopicResult | undefined {
    const name = topic?.name ?? ref.name;
    if (name === null) return undefined;
    const { name: describeRight, topic: deleteRight } = PERMISSIONS[20];
    const mayDescribe = isAllowed(this.services, context, describeRight, name, ref.name === null);
    if (mayDescribe && (topic === undefined || isAllowed(this.services, context, deleteRight, name))) return undefined;
    const told = ref.name === null && mayDescribe ? { ...ref, name } : ref;
    return describe(told, refusalOf(deleteRight));
  }

  /** Deletes the topics, and adds the results to `responses`. */
  async #delete(topics: readonly TopicView[], isPurged: boolean, timeoutMs: number, responses: DeletableTopicResult[]): Promise<void> {
    const { logger } = this.services;
    try {
      const deadlineMs = clampDeadline(timeoutMs);
      const outcomes = await (isPurged ? this.#purge(topics, deadlineMs) : this.#hide(topics, deadlineMs));
      topics.forEach((topic, index) => {
        const outcome = outcomes[index];
        if (outcome === undefined) responses.push(describe(topic, TIMED_OUT));
        else responses.push(describe(topic, outcome.kind === "done" ? undefined : outcomeError(outcome, topic.name)));
      });
    } catch (error) {
      logger.warn("topic.delete-failed", `topics could not be deleted: ${messageOf(error)}`, { topics: topics.length });
      for (const topic of topics) responses.push(describe(topic, TIMED_OUT));
    }
  }

  #hide(topics: readonly TopicView[], deadlineMs: number): Promise<readonly TopicOutcome[]> {
    const { metadata, clock } = this.services;
    const kept = findUndeleteBlocker(this.services) === undefined ? topics.filter(({ isInternal }) => !isInternal) : [];
    const hide = (withinMs: number) =>
      afterLastUpload(this.services, kept, withinMs, (marks) => metadata.deleteTopics(topics.map(idOf), withinMs, false, marks));
    if (deadlineMs > MIN_DEADLINE_MS) return hide(deadlineMs);
    return withDeadline(clock, 2 * deadlineMs, hide(UNWATCHED_MS), () => []);
  }

  /**
   * Deletes the topics for good, together with their own hidden copies. The hidden copies are removed last, because a concurrent deletion
   * may create another one meanwhile.
   */
  async #purge(topics: readonly TopicView[], deadlineMs: number): Promise<readonly TopicOutcome[]> {
    const { metadata } = this.services;
    // The deletion erases the history that names a topic's earlier ids.
    const before = metadata.image;
    const outcomes = await metadata.deleteTopics(topics.map(idOf), deadlineMs, true);
    const results = topics.map(
      (topic, at): TopicOutcome => (outcomes[at]!.kind === "unknown-topic" ? { kind: "done", topic } : outcomes[at]!),
    );
    const hidden = Map.groupBy(metadata.image.hiddenTopics(), ({ name }) => name);
    const copies = topics.flatMap((topic, at) =>
      results[at]!.kind === "done" ? listOwnCopies(before, topic, hidden.get(topic.name) ?? []) : [],
    );
    await metadata.removeHidden(copies.map(idOf), deadlineMs);
    return results;
  }
}

function idOf({ topicId }: TopicView): string {
  return topicId;
}

function unknownTopic(name: string | null): ApiError {
  if (name === null) return { code: ErrorCodes.UNKNOWN_TOPIC_ID, message: "This server does not host this topic ID." };
  return { code: ErrorCodes.UNKNOWN_TOPIC_OR_PARTITION, message: "This server does not host this topic-partition." };
}

function describe({ name, topicId }: TopicRef, error: ApiError | undefined): DeletableTopicResult {
  return { name, topicId, ...errorFieldsOf(error) };
}
