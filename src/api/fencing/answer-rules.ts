/**
 * For each Kafka API, how a broker checks before it responds that it has not been fenced by a failover, so that a zombie misleads no
 * client. An API without an entry in ANSWER_RULES keeps the broker from starting.
 *
 * A response is confirmed if it comes from state that this broker owns and a client acts on it for good: an offset, the end of a log, the
 * state of a transaction, an error that ends a member or a producer. A response that has waited for a write is confirmed by that write and
 * costs nothing more. So the table need not know which requests write.
 */
import { assert } from "../../base/assert.ts";
import type { Clock } from "../../base/clock.ts";
import { Trouble } from "../../base/trouble.ts";
import { NO_LEASE } from "../../cluster/lease.ts";
import { ErrorCodes } from "../../protocol/error-codes.ts";
import { isLazy } from "../../protocol/lists/lazy-list.ts";
import { type ApiHandler, factsOf, type SerialHandler } from "../handler.ts";
import { encodeResponse } from "../listings/encoded-response.ts";
import type { ApiServices, Fencing } from "../services.ts";
import * as elsewhere from "./ask-elsewhere.ts";
import { isAboutBrokers, isCutOff } from "./cut-off.ts";
import { beginsAsRefusal, isSameAsRefusal } from "./same-as-refusal.ts";

/** Builds the retriable response that makes the client look up the leader or coordinator again. */
type Refuse = (request: never, apiVersion: number) => object;

type AnswerRule =
  /** Needs the lease and a confirmation. */
  | { readonly kind: "confirmed"; readonly refuse: Refuse }
  /** A member's regular request. It needs the lease, and an error that the member acts on needs a confirmation too. */
  | { readonly kind: "leased"; readonly refuse: Refuse }
  /**
   * Like "leased", but without the lease the request is still handled before it is rejected, so that sessions survive an outage of the
   * bucket.
   */
  | { readonly kind: "heartbeat"; readonly refuse: Refuse }
  /**
   * The response directs clients to brokers. A broker that is cut off from the bucket and from all other brokers closes the connection
   * instead (`cut-off.ts`).
   */
  | { readonly kind: "directions" }
  /** The handler applies the rules to each partition. */
  | { readonly kind: "own" }
  /**
   * No check is needed. The request is about the connection, or reads the image, which may lag on any broker, or sends a change, which the
   * controller fences.
   */
  | { readonly kind: "free" };

const confirmed = (refuse: Refuse): AnswerRule => ({ kind: "confirmed", refuse });
const leased = (refuse: Refuse): AnswerRule => ({ kind: "leased", refuse });
const heartbeat = (refuse: Refuse): AnswerRule => ({ kind: "heartbeat", refuse });
const DIRECTIONS: AnswerRule = { kind: "directions" };
const OWN: AnswerRule = { kind: "own" };
const FREE: AnswerRule = { kind: "free" };

export const ANSWER_RULES: Readonly<Record<string, AnswerRule>> = {
  Produce: OWN,
  Fetch: OWN,
  ListOffsets: confirmed(elsewhere.listOffsets),
  Metadata: DIRECTIONS,
  OffsetCommit: confirmed(elsewhere.offsetCommit),
  OffsetFetch: confirmed(elsewhere.offsetFetch),
  FindCoordinator: DIRECTIONS,
  JoinGroup: leased(elsewhere.joinGroup),
  Heartbeat: heartbeat(elsewhere.heartbeat),
  LeaveGroup: confirmed(elsewhere.leaveGroup),
  SyncGroup: confirmed(elsewhere.syncGroup),
  DescribeGroups: confirmed(elsewhere.describeGroups),
  ListGroups: confirmed(elsewhere.listGroups),
  SaslHandshake: FREE,
  ApiVersions: FREE,
  CreateTopics: FREE,
  DeleteTopics: FREE,
  DeleteRecords: confirmed(elsewhere.deleteRecords),
  InitProducerId: confirmed(elsewhere.initProducerId),
  OffsetForLeaderEpoch: confirmed(elsewhere.offsetForLeaderEpoch),
  AddPartitionsToTxn: confirmed(elsewhere.addPartitionsToTxn),
  AddOffsetsToTxn: confirmed(elsewhere.addOffsetsToTxn),
  EndTxn: confirmed(elsewhere.endTxn),
  WriteTxnMarkers: confirmed(elsewhere.writeTxnMarkers),
  TxnOffsetCommit: confirmed(elsewhere.txnOffsetCommit),
  DescribeAcls: FREE,
  CreateAcls: FREE,
  DeleteAcls: FREE,
  DescribeConfigs: FREE,
  AlterConfigs: FREE,
  AlterReplicaLogDirs: FREE,
  DescribeLogDirs: FREE,
  SaslAuthenticate: FREE,
  CreatePartitions: FREE,
  CreateDelegationToken: FREE,
  RenewDelegationToken: FREE,
  ExpireDelegationToken: FREE,
  DescribeDelegationToken: FREE,
  DeleteGroups: confirmed(elsewhere.deleteGroups),
  ElectLeaders: FREE,
  IncrementalAlterConfigs: FREE,
  AlterPartitionReassignments: FREE,
  ListPartitionReassignments: FREE,
  OffsetDelete: confirmed(elsewhere.offsetDelete),
  DescribeClientQuotas: FREE,
  AlterClientQuotas: FREE,
  DescribeUserScramCredentials: FREE,
  AlterUserScramCredentials: FREE,
  DescribeQuorum: FREE,
  UpdateFeatures: FREE,
  DescribeCluster: DIRECTIONS,
  DescribeProducers: confirmed(elsewhere.describeProducers),
  UnregisterBroker: FREE,
  DescribeTransactions: confirmed(elsewhere.describeTransactions),
  ListTransactions: confirmed(elsewhere.listTransactions),
  ConsumerGroupHeartbeat: heartbeat(elsewhere.consumerGroupHeartbeat),
  ConsumerGroupDescribe: confirmed(elsewhere.consumerGroupDescribe),
  GetTelemetrySubscriptions: FREE,
  PushTelemetry: FREE,
  ListConfigResources: FREE,
  DescribeTopicPartitions: DIRECTIONS,
  ShareGroupHeartbeat: heartbeat(elsewhere.shareGroupHeartbeat),
  ShareGroupDescribe: confirmed(elsewhere.shareGroupDescribe),
  ShareFetch: OWN,
  ShareAcknowledge: OWN,
  AddRaftVoter: FREE,
  RemoveRaftVoter: FREE,
  DescribeShareGroupOffsets: confirmed(elsewhere.describeShareGroupOffsets),
  AlterShareGroupOffsets: confirmed(elsewhere.alterShareGroupOffsets),
  DeleteShareGroupOffsets: confirmed(elsewhere.deleteShareGroupOffsets),
  StreamsGroupHeartbeat: heartbeat(elsewhere.streamsGroupHeartbeat),
  StreamsGroupDescribe: confirmed(elsewhere.streamsGroupDescribe),
  StreamsGroupTopologyDescriptionUpdate: confirmed(elsewhere.streamsGroupTopologyDescriptionUpdate),
  InitializeShareGroupState: confirmed(elsewhere.initializeShareGroupState),
  ReadShareGroupState: confirmed(elsewhere.readShareGroupState),
  WriteShareGroupState: confirmed(elsewhere.writeShareGroupState),
  DeleteShareGroupState: confirmed(elsewhere.deleteShareGroupState),
  ReadShareGroupStateSummary: confirmed(elsewhere.readShareGroupStateSummary),
  UnregisterController: FREE,
};

/** After these error codes, a member keeps its partitions and retries. */
const HARMLESS_CODES: ReadonlySet<number> = new Set([
  ErrorCodes.NONE,
  ErrorCodes.REBALANCE_IN_PROGRESS,
  ErrorCodes.MEMBER_ID_REQUIRED,
  ErrorCodes.NOT_COORDINATOR,
  ErrorCodes.COORDINATOR_LOAD_IN_PROGRESS,
  ErrorCodes.COORDINATOR_NOT_AVAILABLE,
]);

/** Wraps the handlers in their fencing checks. Without `fencing` they are returned unchanged. */
export function fenceHandlers(
  { fencing, clock }: Pick<ApiServices, "fencing" | "clock">,
  handlers: readonly ApiHandler[],
): readonly ApiHandler[] {
  return handlers.map((handler) => {
    const rule = ANSWER_RULES[handler.api.name];
    assert(rule !== undefined, `${handler.api.name} has no entry in the table of answer rules`);
    if (fencing === undefined || rule.kind === "free" || rule.kind === "own") return handler;
    assert(handler.kind === "serial", `${handler.api.name} must apply the answer rules itself`);
    return rule.kind === "directions" ? closeIfCutOff(fencing, handler) : confirmAnswers(fencing, clock, handler, rule);
  });
}

function closeIfCutOff(fencing: Fencing, handler: SerialHandler<unknown, unknown>): ApiHandler {
  return {
    ...factsOf(handler),
    handle(request, context) {
      if (!isCutOff(fencing) || isAboutBrokers(handler.api.key, request, context)) return handler.handle(request, context);
      const message = `${NO_LEASE}; the connection is closed so that the client retries at another broker`;
      return Promise.reject(new Trouble({ code: "broker-cut-off", message, retryable: true }));
    },
  };
}

function confirmAnswers(
  { confirmations, hasLease }: Fencing,
  clock: Clock,
  handler: SerialHandler<unknown, object>,
  { kind, refuse }: Extract<AnswerRule, { refuse: Refuse }>,
): ApiHandler {
  return {
    ...factsOf(handler),
    noteArrival: () => confirmations.noteArrival(),
    async handle(request, context) {
      const arrival = context.arrival ?? confirmations.noteArrival();
      if (kind !== "heartbeat" && !hasLease()) return refuse(request as never, context.apiVersion);
      const declared = await handler.handle(request, context);
      if (declared === undefined) return undefined;
      // Lazy lists read this broker's state when they are encoded, and the checks below must follow the last read.
      const response = isLazy(declared) ? await encodeResponse(clock, handler.api, declared, context) : declared;
      const isHarmless = kind !== "confirmed" && HARMLESS_CODES.has((response as { errorCode: number }).errorCode);
      // A broker that has just handed a coordinator over may be unable to confirm anything, and the refusal needs no confirmation.
      if (kind === "confirmed" && beginsAsRefusal(response)) {
        if (await isSameAsRefusal(clock, handler.api, response, refuse(request as never, context.apiVersion), context)) return response;
      }
      const isCurrent = isHarmless || (hasLease() && (await confirmations.confirm(arrival)));
      // The process may have been frozen since the answer was decided.
      return isCurrent && hasLease() ? response : refuse(request as never, context.apiVersion);
    },
  };
}
