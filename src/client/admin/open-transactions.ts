/** Lists the transactions that are open in partitions, says what to do about one, and aborts it. */
import { mistake, Trouble } from "../../base/trouble.ts";
import { ErrorCodes } from "../../protocol/error-codes.ts";
import { OPEN_TRANSACTIONS_CALL } from "../../protocol/lag/lag-report.ts";
import { initProducerIdApi, newInitProducerIdRequest } from "../../protocol/messages/init-producer-id.ts";
import { newWritableTxnMarker, writeTxnMarkersApi } from "../../protocol/messages/write-txn-markers.ts";
import type { OpenTransactionFields } from "../../protocol/open-transaction.ts";
import { STATS_CALL } from "../../protocol/stats-report.ts";
import { ONLY_FIRST_OFFSET, ONLY_TRANSACTION, TRANSACTION_OUTCOME_CALL } from "../../protocol/transaction-abort.ts";
import { expectNone, kafkaTrouble } from "../client-troubles.ts";
import type { KafkaClient } from "../kafka-client.ts";
import { askBroker } from "../own-calls.ts";
import { comparePartitions } from "./groups/group-view.ts";
import { noteMissing, type OnMissing } from "./groups/partition-bounds.ts";

export interface OpenTransaction extends OpenTransactionFields {
  /** The node id of the partition's leader. */
  readonly owner: number;
}

/**
 * The transaction timeout of the InitProducerId request that fences a producer. It is the shortest, so that every cluster accepts it. No
 * transaction is begun with it.
 */
const FENCING_TIMEOUT_MS = 1;
const END_CHECK_MS = 100;
const END_CHECKS = 300;

/**
 * Returns the open transactions in `topics`, or in all topics if that is null. They are ordered by partition and first offset. `onUnserved`
 * is called for each broker that does not support this Weir request.
 */
export async function readOpenTransactions(
  client: KafkaClient,
  topics: readonly string[] | null,
  onMissing: OnMissing,
  onUnserved: (nodeId: number) => void = () => {},
): Promise<OpenTransaction[]> {
  if (topics?.length === 0) return [];
  const work = (await client.listBrokers()).map(async (owner) => {
    try {
      const answer = await askBroker(await client.broker(owner), OPEN_TRANSACTIONS_CALL, { topics });
      if (answer === undefined) onUnserved(owner);
      return answer?.transactions.map((each) => ({ ...each, owner })) ?? [];
    } catch (error) {
      noteMissing(error, onMissing);
      return [];
    }
  });
  return (await Promise.all(work)).flat().sort((left, right) => comparePartitions(left, right) || left.firstOffset - right.firstOffset);
}

/** Counts the offline partitions, whose open transactions no broker lists. Null selects all topics. */
export async function countOfflinePartitions(client: KafkaClient, topics: readonly string[] | null): Promise<number> {
  if (topics === null) return (await askBroker(await client.any(), STATS_CALL, { isSurveyed: true }))?.survey?.offlinePartitions ?? 0;
  const { topics: found } = await client.metadata(topics, false, true);
  return found.flatMap(({ partitions }) => partitions).filter(({ leaderId }) => leaderId < 0).length;
}

/**
 * Returns advice about an open transaction, and the `weir` command that aborts it. The command identifies the transaction by its first
 * offset instead of its transactional id. So it contains no text that a client has chosen, and it cannot abort a later transaction of that
 * producer. Callers suggest the command only for a hanging transaction, because the producer of an ongoing one may still commit.
 */
export function adviseOnTransaction(open: OpenTransactionFields): { readonly remedy: string; readonly command: string | null } {
  const command = `weir transaction abort --topic ${open.topic} --partition ${open.partition} --offset ${open.firstOffset}`;
  switch (open.state) {
    case "ongoing":
      return { remedy: "That is normal for a producer that commits seldom. If it should have committed by now, read its log.", command };
    case "hanging":
      return { remedy: "No coordinator knows it, so it never times out. An abort discards the records of the transaction.", command };
    case "ending":
      return { remedy: "It is decided, and ends when its coordinator reaches this partition. Check that all brokers run.", command: null };
    case "copied":
      return { remedy: "The topic is a copy. End the transaction in the source cluster of its link.", command: null };
    case "unknown":
      return { remedy: "Its coordinator has not responded. Check that all brokers run.", command: null };
  }
}

/**
 * Aborts an open transaction, and waits until it has ended in its partition. `find` must look the transaction up again, and return
 * undefined once it is no longer open. Rejects with a Trouble. The result is "committed" if the producer committed before the abort took
 * effect. It is "unknown" if the transaction's records were deleted, or if the server is not Weir.
 */
export async function abortTransaction(
  client: KafkaClient,
  { topic, partition, firstOffset, state }: OpenTransaction,
  find: () => Promise<OpenTransaction | undefined>,
): Promise<"aborted" | "committed" | "unknown"> {
  let isRequested = false;
  const check = async () => {
    const found = await find();
    if (found === undefined) {
      const owner = (await client.owners([topic]))[0]?.partitions[partition]?.leaderId ?? -1;
      if (owner < 0) return "not-owner";
      return (await askBroker(await client.broker(owner), TRANSACTION_OUTCOME_CALL, { topic, partition, firstOffset }))?.outcome;
    }
    // Repeat the abort request on each poll until the transaction is seen to end. One request is not enough, because
    // CONCURRENT_TRANSACTIONS is ambiguous. It can mean that the coordinator has begun the abort, or that it was too busy.
    const isEnding = found.state === "ending" ? state !== "ending" : found.state === "unknown" && isRequested;
    if (!isEnding) await requestAbort(client, found);
    isRequested = true;
    return "open";
  };
  for (let checks = 0; checks < END_CHECKS; checks++) {
    const outcome = await client.retrying(check);
    if (outcome === "aborted" || outcome === "committed") return outcome;
    if (outcome === "deleted" || outcome === undefined) return "unknown";
    await client.options.clock.sleep(END_CHECK_MS);
  }
  const message = "the abort was requested, but the transaction is still open in this partition";
  throw new Trouble({ code: "transaction-ending", message, remedy: "check that all brokers run", retryable: true });
}

/**
 * Requests the abort of a transaction. An ongoing transaction is aborted by its coordinator in all partitions, and its producer is fenced.
 * A hanging transaction gets an abort marker in this partition only. If the transaction has ended meanwhile, nothing changes.
 */
async function requestAbort(client: KafkaClient, open: OpenTransaction): Promise<void> {
  const { state, transactionalId, coordinator, producer, topic, partition, firstOffset, startTimestampMs } = open;
  const failure = "the transaction was not aborted";
  if (state === "unknown") throw kafkaTrouble(ErrorCodes.COORDINATOR_NOT_AVAILABLE, failure);
  if (state === "ending" || state === "copied") throw mistake(`transaction-${state}`, failure, adviseOnTransaction(open).remedy);
  if (state === "ongoing") {
    if (transactionalId === null || coordinator === null || producer === null)
      throw mistake("transactional-id-authorization-failed", failure, "you need WRITE on its transactional id");
    const unknownTaggedFields = startTimestampMs === undefined ? [] : ONLY_TRANSACTION.write({ producerId: producer.id, startTimestampMs });
    const request = newInitProducerIdRequest({ transactionalId, transactionTimeoutMs: FENCING_TIMEOUT_MS, unknownTaggedFields });
    const { errorCode } = await (await client.broker(coordinator)).request(initProducerIdApi, request, { max: 5 });
    // Two error codes are no failure. CONCURRENT_TRANSACTIONS means that the abort has begun, and INVALID_TXN_STATE that the transaction
    // has ended.
    if (errorCode !== ErrorCodes.CONCURRENT_TRANSACTIONS && errorCode !== ErrorCodes.INVALID_TXN_STATE) expectNone(errorCode, failure);
    return;
  }
  if (producer === null) throw mistake("topic-authorization-failed", failure, `you need READ on topic ${topic}, and ALTER on the cluster`);
  const marker = newWritableTxnMarker({
    producerId: BigInt(producer.id),
    producerEpoch: producer.epoch,
    coordinatorEpoch: producer.coordinatorEpoch,
    transactionResult: false,
    topics: [{ name: topic, partitionIndexes: [partition] }],
  });
  const request = { markers: [marker], unknownTaggedFields: ONLY_FIRST_OFFSET.write({ firstOffset }) };
  const { markers } = await (await client.broker(open.owner)).request(writeTxnMarkersApi, request);
  const errorCode = markers[0]?.topics[0]?.partitions[0]?.errorCode ?? ErrorCodes.UNKNOWN_SERVER_ERROR;
  if (errorCode !== ErrorCodes.INVALID_PRODUCER_EPOCH) expectNone(errorCode, failure);
}
