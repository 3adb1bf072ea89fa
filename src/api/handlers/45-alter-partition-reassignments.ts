/**
 * AlterPartitionReassignments (key 45), versions 0-1 (KIP-455). It changes the replica lists of partitions, and cancels ongoing
 * reassignments.
 *
 * The first broker of a list becomes the leader, and the list is stored (`metadata/replica-assignments.ts`). Its length is the partition's
 * replication factor from then on. The response is sent when the current leader has accepted the move. The move continues in the
 * background, and ListPartitionReassignments shows it until it ends.
 *
 * Checks and messages are those of Kafka 4.4's ReplicationControlManager. A move to a broker that is stopped, starting or leaving is
 * rejected, whereas Kafka waits for such a broker. The rest of a list may name absent brokers, because Metadata lists them. `weir cluster`
 * also uses this request to cordon brokers.
 */

import type { MoveOutcome, MoveRequest } from "../../cluster/cluster-admin.ts";
import { FAULT_MARKS, hasMark, isLeaving, MARK_TEXTS } from "../../metadata/balance/marks.ts";
import { isRunning, statusOf } from "../../metadata/broker-status.ts";
import type { ImageView, TopicView } from "../../metadata/cluster-metadata.ts";
import { ANY_BROKER, type AssignmentEdit, getAssignment, planAssignments } from "../../metadata/replica-assignments.ts";
import { MARK_ORDER } from "../../protocol/balance-report.ts";
import { ErrorCodes } from "../../protocol/error-codes.ts";
import {
  type AlterPartitionReassignmentsRequest,
  type AlterPartitionReassignmentsResponse,
  alterPartitionReassignmentsApi,
  newAlterPartitionReassignmentsResponse,
  type ReassignablePartition,
} from "../../protocol/messages/alter-partition-reassignments.ts";
import { OWNER_MOVE } from "../../protocol/own-tags.ts";
import { type ApiError, clampDeadline, errorFieldsOf, TIMED_OUT } from "../answers.ts";
import { BaseHandler } from "../handler.ts";
import { obeyMarkOrder } from "../own/balance-report.ts";
import { retryConflicts } from "../retry-conflicts.ts";
import { readOnIfUnknown } from "../served-log.ts";
import type { ApiServices } from "../services.ts";
import { getReplicationFactor, Replicas } from "../topics/replicas.ts";
import { findAssignmentError } from "../topics/topic-creation.ts";

type Services = Pick<ApiServices, "admin" | "clock" | "config" | "logger" | "metadata">;

interface Reassignment extends MoveRequest {
  /** The partition's new replica list. Null cancels the ongoing reassignment. */
  readonly replicas: readonly number[] | null;
}

export class AlterPartitionReassignmentsHandler extends BaseHandler<
  Services,
  AlterPartitionReassignmentsRequest,
  AlterPartitionReassignmentsResponse
> {
  readonly api = alterPartitionReassignmentsApi;
  readonly minVersion = 0;
  readonly maxVersion = 1;

  async handle(request: AlterPartitionReassignmentsRequest): Promise<AlterPartitionReassignmentsResponse> {
    const { metadata } = this.services;
    const order = MARK_ORDER.read(request);
    if (order !== undefined) {
      const error = await obeyMarkOrder(this.services, order, clampDeadline(request.timeoutMs));
      return error ? this.refuse(request, error) : newAlterPartitionReassignmentsResponse({ unknownTaggedFields: MARK_ORDER.write(order) });
    }
    if (request.topics.length === 0) return newAlterPartitionReassignmentsResponse({ errorMessage: "" });
    await readOnIfUnknown(metadata, request.topics);
    // The target broker may just have begun to serve, and this broker may not have read that metadata log entry yet.
    if (namesAbsentBroker(metadata.image, request)) await metadata.readOn();
    const { allowReplicationFactorChange } = request;
    const { image } = metadata;
    const rules = { listed: new Replicas(image, this.services), allowReplicationFactorChange };
    const planned = request.topics.map(({ name, partitions }) => ({
      name,
      partitions: partitions.map((asked) => ({ partitionIndex: asked.partitionIndex, plan: planReassignment(image, name, asked, rules) })),
    }));
    const plans = planned.flatMap(({ partitions }) => partitions.flatMap(({ plan }) => ("code" in plan ? [] : [plan])));
    const errors = await this.#reassign(plans, request);
    const responses = planned.map(({ name, partitions }) => ({
      name,
      partitions: partitions.map(({ partitionIndex, plan }) => ({
        partitionIndex,
        ...errorFieldsOf("code" in plan ? plan : errors.get(plan)),
      })),
    }));
    return newAlterPartitionReassignmentsResponse({ errorMessage: null, allowReplicationFactorChange, responses });
  }

  override refuse(_request: AlterPartitionReassignmentsRequest, { code, message }: ApiError): AlterPartitionReassignmentsResponse {
    return newAlterPartitionReassignmentsResponse({ errorCode: code, errorMessage: message });
  }

  /**
   * Stores the new replica lists, starts or cancels the leader changes, and returns each partition's error. A new list is stored before its
   * leader change begins, and takes effect with that change. For a cancellation, the order is the reverse. The pending list is removed only
   * after the leader change has stopped, because a change in its last step completes anyway.
   */
  async #reassign(
    plans: readonly Reassignment[],
    request: AlterPartitionReassignmentsRequest,
  ): Promise<ReadonlyMap<Reassignment, ApiError | undefined>> {
    if (plans.length === 0) return new Map();
    const assigning = plans.filter(({ replicas }) => replicas !== null);
    const storeError = await this.#store(assigning, request);
    if (storeError !== undefined) return new Map(plans.map((plan) => [plan, storeError]));
    const drain = OWNER_MOVE.read(request)?.isDrain ? ({ isDrain: true } as const) : {};
    const moves = plans.map(({ topicId, partition, toNodeId }) => ({ topicId, partition, toNodeId, ...drain }));
    const outcomes = await this.services.admin.move(moves, clampDeadline(request.timeoutMs));
    const errors = new Map(plans.map((plan, index) => [plan, describeOutcome(outcomes[index] ?? "unreachable")]));
    const cancelled = plans.filter((plan) => plan.replicas === null && errors.get(plan) !== TIMED_OUT);
    const cancelError = await this.#store(cancelled, request);
    if (cancelError !== undefined) for (const plan of cancelled) errors.set(plan, cancelError);
    return errors;
  }

  #store(plans: readonly Reassignment[], request: AlterPartitionReassignmentsRequest): Promise<ApiError | undefined> {
    const { metadata } = this.services;
    const isOwnerOnly = OWNER_MOVE.read(request) !== undefined;
    const attempts = { subject: "replica lists", failedEvent: "partition.reassign-failed", timeoutMs: request.timeoutMs } as const;
    return retryConflicts(this.services, attempts, async ({ deadlineMs }) => {
      const { image } = metadata;
      const edits = plans.flatMap((plan) => editAssignment(image, plan, isOwnerOnly) ?? []);
      const changes = planAssignments(image, edits);
      const outcomes = changes.length === 0 ? [] : await metadata.alterConfigs(changes, deadlineMs);
      return outcomes.includes("conflict") ? "conflict" : undefined;
    });
  }
}

function planReassignment(
  image: ImageView,
  name: string,
  { partitionIndex: partition, replicas }: ReassignablePartition,
  { listed, allowReplicationFactorChange }: { readonly listed: Replicas; readonly allowReplicationFactorChange: boolean },
): Reassignment | ApiError {
  const topic = image.getTopic(name);
  if (topic === undefined) return { code: ErrorCodes.UNKNOWN_TOPIC_OR_PARTITION, message: `Unable to find a topic named ${name}.` };
  const { topicId } = topic;
  const view = image.getPartition(topicId, partition);
  if (view === undefined) return { code: ErrorCodes.UNKNOWN_TOPIC_OR_PARTITION, message: `Unable to find partition ${name}:${partition}.` };
  if (replicas === null) return { topicId, partition, toNodeId: undefined, replicas };
  const error =
    findAssignmentError(image, replicas, undefined) ??
    (allowReplicationFactorChange ? undefined : findFactorChange(image, listed, topic, partition, replicas.length)) ??
    findStoppedBroker(image, replicas, listed.absent) ??
    findTargetError(image, replicas[0], view.ownerNodeId);
  return error ?? { topicId, partition, toNodeId: replicas[0], replicas };
}

/**
 * Returns an error if the new replica list would change the replication factor. Its length may equal either the factor or the number of
 * replicas that Metadata lists. These differ in a small cluster, and a client may know only one of them.
 */
function findFactorChange(image: ImageView, replicas: Replicas, topic: TopicView, partition: number, factor: number): ApiError | undefined {
  const listed = replicas.describe(topic, partition).replicaNodes.length;
  if (factor === listed || factor === getReplicationFactor(image, topic, partition)) return undefined;
  return { code: ErrorCodes.INVALID_REPLICATION_FACTOR, message: `The replication factor is changed from ${listed} to ${factor}` };
}

function findStoppedBroker(image: ImageView, replicas: readonly number[], absent: readonly number[]): ApiError | undefined {
  const running = new Set(image.brokers().flatMap((broker) => (isRunning(broker) ? [broker.nodeId] : [])));
  const stopped = replicas.find((nodeId, at) => !running.has(nodeId) && (at === 0 || !absent.includes(nodeId)));
  if (stopped === undefined) return undefined;
  const message = `The manual partition assignment includes broker ${stopped}, but that broker is not running.`;
  return { code: ErrorCodes.INVALID_REPLICA_ASSIGNMENT, message };
}

function findTargetError(image: ImageView, toNodeId: number | undefined, ownerNodeId: number): ApiError | undefined {
  const target = image.brokers().find(({ nodeId }) => nodeId === toNodeId);
  if (toNodeId === ownerNodeId || target === undefined) return undefined;
  const reject = (status: string): ApiError => ({
    code: ErrorCodes.INVALID_REPLICA_ASSIGNMENT,
    message: `The manual partition assignment begins with broker ${toNodeId}, but that broker is ${status}`,
  });
  // A target broker that is still starting is rejected now. Its WAL is not open yet, so the current leader would cancel the move anyway.
  if (statusOf(target) === "starting") return reject("still starting.");
  if (isLeaving(image, target)) return reject("leaving.");
  // A broker that is cordoned because of a fault would not serve the partition, or would hand it back at once.
  const mark = FAULT_MARKS.find((each) => hasMark(image, target, each));
  return mark && reject(`cordoned, because it ${MARK_TEXTS[mark]}. When the cause is removed, run \`weir cluster undrain ${toNodeId}\`.`);
}

/**
 * Returns whether the request moves a partition to a broker that is not serving according to this broker's metadata. That broker may have
 * started a moment ago.
 */
function namesAbsentBroker(image: ImageView, { topics }: AlterPartitionReassignmentsRequest): boolean {
  const isTarget = (nodeId: number) => topics.some(({ partitions }) => partitions.some(({ replicas }) => replicas?.[0] === nodeId));
  return image.brokers().some((broker) => statusOf(broker) !== "serving" && isTarget(broker.nodeId));
}

/** Computes the change to a partition's stored replica list. Returns undefined if the topic has been deleted meanwhile. */
function editAssignment(image: ImageView, plan: Reassignment, isOwnerOnly: boolean): AssignmentEdit | undefined {
  const { topicId, partition, toNodeId } = plan;
  const view = image.getPartition(topicId, partition);
  if (view === undefined) return undefined;
  const { leaderEpoch } = view;
  const { replicas } = getAssignment(image, topicId, partition, leaderEpoch);
  const target = isOwnerOnly && toNodeId !== undefined ? replicas && putFirst(replicas, toNodeId) : (plan.replicas ?? undefined);
  if (target === undefined) return { topicId, partition, leaderEpoch, replicas };
  return toNodeId === view.ownerNodeId
    ? { topicId, partition, leaderEpoch, replicas: target }
    : { topicId, partition, leaderEpoch, replicas, target };
}

/**
 * Makes `nodeId` the first entry of a replica list. A list that begins with ANY_BROKER, the placeholder for a broker that Weir chooses, is
 * returned unchanged.
 */
function putFirst(replicas: readonly number[], nodeId: number): readonly number[] {
  if (replicas[0] === ANY_BROKER) return replicas;
  return [nodeId, ...(replicas.includes(nodeId) ? replicas.filter((other) => other !== nodeId) : replicas.slice(1))];
}

function describeOutcome(outcome: MoveOutcome): ApiError | undefined {
  switch (outcome) {
    case "accepted":
      return undefined;
    case "idle":
      return { code: ErrorCodes.NO_REASSIGNMENT_IN_PROGRESS, message: null };
    case "unreachable":
      return TIMED_OUT;
  }
}
