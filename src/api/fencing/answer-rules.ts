/**
 * Keeps a zombie broker, one that a failover has replaced without its knowledge, from sending stale responses. ANSWER_RULES says for each
 * Kafka API which check the broker makes before it responds. An API without an entry keeps the broker from starting.
 *
 * There are two checks:
 * - The lease. It is valid for 10 s after the broker last saw that it was not fenced.
 * - A confirmation. It is a proof, begun after the request arrived, that the broker has not been fenced.
 *
 * A response needs a confirmation if it comes from state that this broker owns, and a client acts on it irreversibly. Examples are an
 * offset, the end of a log, the state of a transaction, and an error that ends a group member or a producer. If a response has waited for a
 * WAL write, that write is its confirmation, at no extra cost. So the table need not know which requests write.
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
  /**
   * Before responding, the broker must prove that no failover had fenced it when the request arrived. It must also hold its lease, which is
   * valid for 10 s after it last saw that it was not fenced.
   */
  | { readonly kind: "confirmed"; readonly refuse: Refuse }
  /**
   * For JoinGroup. Before responding, the broker must hold its lease, which is valid for 10 s after it last saw that no failover had fenced
   * it. If the response has an error outside HARMLESS_CODES, it must also prove afresh that it was not fenced.
   */
  | { readonly kind: "leased"; readonly refuse: Refuse }
  /**
   * For the heartbeats of group members. The checks are those of "leased". But if the broker's lease has expired, the heartbeat is still
   * processed before it gets an error, so that the members' sessions survive an outage of the bucket.
   */
  | { readonly kind: "heartbeat"; readonly refuse: Refuse }
  /**
   * For APIs that tell clients which broker to use, such as Metadata and FindCoordinator. A broker that can reach neither the bucket nor
   * any other broker closes the connection instead of responding (`cut-off.ts`).
   */
  | { readonly kind: "directions" }
  /** The API's handler does the fencing checks itself, for each partition. */
  | { readonly kind: "own" }
  /**
   * The broker may respond even if a failover has fenced it, for one of three reasons:
   * - The request is only about the connection.
   * - It reads the cluster metadata, which may be stale on any broker.
   * - It sends a change to the controller, which does its own fencing.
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

/**
 * Wraps the API handlers so that they check, before responding, that no failover has fenced this broker. If `fencing` is undefined, the
 * handlers are returned unchanged.
 */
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
      // A lazy response reads this broker's state only while it is being encoded. Encode it now, because the fencing check below must come
      // after the last such read.
      const response = isLazy(declared) ? await encodeResponse(clock, handler.api, declared, context) : declared;
      const isHarmless = kind !== "confirmed" && HARMLESS_CODES.has((response as { errorCode: number }).errorCode);
      // If the handler's own response is already "not leader" or "not coordinator", send it without proving that this broker was not
      // fenced. A broker that has just given up a coordinator may be unable to prove that.
      if (kind === "confirmed" && beginsAsRefusal(response)) {
        if (await isSameAsRefusal(clock, handler.api, response, refuse(request as never, context.apiVersion), context)) return response;
      }
      const isCurrent = isHarmless || (hasLease() && (await confirmations.confirm(arrival)));
      // Check the lease again, because the process may have been suspended since the response was built. The lease is valid only if the
      // broker has recently seen that it was not fenced.
      return isCurrent && hasLease() ? response : refuse(request as never, context.apiVersion);
    },
  };
}
