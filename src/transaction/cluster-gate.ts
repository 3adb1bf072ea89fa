/** Verifies with a transaction's coordinator, on any broker, that a partition or a group is part of the transaction. */
import type { Clock } from "../base/clock.ts";
import { ignoreTrouble } from "../base/trouble.ts";
import { TRANSACTIONS_TOPIC } from "../config/topics/topic-names.ts";
import { shardOfKey } from "../coordinator/shard-of-key.ts";
import type { ClusterMetadata } from "../metadata/cluster-metadata.ts";
import { PartitionLog } from "../partition/partition-log.ts";
import type { PartitionRegistry } from "../partition/partition-registry.ts";
import type { TransactionGate, VerificationRequest } from "../partition/transaction-ports.ts";
import { peerCall } from "../peer/peer-call.ts";
import { ErrorCodes } from "../protocol/error-codes.ts";
import type { PeerCalls } from "./confirmed-peers.ts";
import { HoldLimit } from "./hold-limit.ts";
import { RetryDelay } from "./retry-delay.ts";
import type { TransactionCoordinator } from "./transaction-coordinator.ts";

export interface ClusterGateOptions {
  readonly local: TransactionCoordinator;
  readonly metadata: Pick<ClusterMetadata, "image">;
  readonly partitions: Pick<PartitionRegistry, "find">;
  readonly peers: PeerCalls;
  readonly nodeId: number;
  readonly clock: Clock;
}

interface VerifyBody extends VerificationRequest {
  /** The highest coordinator epoch of the producer's markers in these partitions, or -1. It is absent if the sender does not know it. */
  readonly markerEpoch?: number;
  /**
   * True if the coordinator may delay its reply until the producer's previous transaction has ended. It is false above the limit of
   * `hold-limit.ts`.
   */
  readonly mayBeHeld: boolean;
}

/**
 * The request that asks the transaction coordinator on another broker to verify partitions of a transaction, or to add them to it. The
 * reply has a Kafka error code for each partition, in the order of the request.
 */
export const VERIFY = peerCall<VerifyBody, readonly number[]>("verify");

/**
 * How long to wait for a transaction coordinator on another broker to verify that a partition is part of a transaction. The producer waits
 * meanwhile. After a timeout its batch is rejected, and it retries.
 */
const ANSWER_WITHIN_MS = 5_000;
const MOVING_CODES: readonly number[] = [ErrorCodes.NOT_COORDINATOR, ErrorCodes.COORDINATOR_LOAD_IN_PROGRESS];
/**
 * The longest time that a verification is retried while the transaction coordinator moves to another broker. If the WAL is in a bucket, the
 * move and the new coordinator's load can take seconds.
 */
const MOVE_WITHIN_MS = 3_000;
const ASK_AGAIN_MS = 20;

export class ClusterGate implements TransactionGate {
  private readonly options: ClusterGateOptions;
  readonly #sent = new HoldLimit();
  readonly #retries: RetryDelay;

  constructor(options: ClusterGateOptions) {
    this.options = options;
    this.#retries = new RetryDelay(options.clock);
    const received = new HoldLimit();
    options.peers.handle(
      VERIFY,
      (from, request) =>
        request.mayBeHeld
          ? received.run(from, (mayBeHeld) => options.local.verify(request, mayBeHeld))
          : options.local.verify(request, false),
      (request, codes) => this.#isSafeIfStale(request, codes),
    );
  }

  /**
   * Verifies the partitions with the transaction's coordinator. If the coordinator is moving or loading, it retries here for up to
   * MOVE_WITHIN_MS instead of returning that error. A producer that got the error would back off, and then resend each partition in a
   * separate request.
   */
  async verify(request: VerificationRequest): Promise<readonly number[]> {
    const { clock, metadata } = this.options;
    const endMs = clock.monotonicMs() + MOVE_WITHIN_MS;
    for (;;) {
      const codes = await this.#ask(request);
      if (codes === undefined) return request.partitions.map(() => ErrorCodes.NOT_COORDINATOR);
      const isMoving = codes.some((code) => MOVING_CODES.includes(code)) && metadata.image.getTopic(TRANSACTIONS_TOPIC) !== undefined;
      if (!isMoving || clock.monotonicMs() >= endMs) return codes;
      await this.#retries.pause(ASK_AGAIN_MS);
    }
  }

  /** Sends one verification to the transaction's coordinator. Returns undefined if the coordinator cannot be reached. */
  async #ask(request: VerificationRequest): Promise<readonly number[] | undefined> {
    const { local, metadata, peers, nodeId } = this.options;
    // If __transaction_state does not exist, `findCoordinator` would create it. A verification must not do that, so the local coordinator
    // rejects it instead.
    if (metadata.image.getTopic(TRANSACTIONS_TOPIC) === undefined) return local.verify(request);
    const coordinator = await local.findCoordinator(request.transactionalId);
    if (coordinator === nodeId || typeof coordinator !== "number") return local.verify(request);
    return this.#sent.run(coordinator, (mayBeHeld) =>
      peers.request(coordinator, VERIFY, { ...this.#addMarkerEpoch(request), mayBeHeld }, ANSWER_WITHIN_MS).catch(ignoreTrouble),
    );
  }

  #addMarkerEpoch(request: VerificationRequest): Omit<VerifyBody, "mayBeHeld"> {
    let markerEpoch = -1;
    for (const { topicId, partition } of request.partitions) {
      const log = this.options.partitions.find(topicId, partition);
      if (!(log instanceof PartitionLog)) return request;
      markerEpoch = Math.max(markerEpoch, log.getMarkerEpoch(request.producerId));
    }
    return { ...request, markerEpoch };
  }

  /**
   * Returns whether a successful verification may be sent to the requesting broker at once. Normally a reply first waits for proof that no
   * failover has replaced this broker. That is slow for a producer that sends one request per partition, because each request waits for its
   * own proof.
   *
   * The reply is safe even if this coordinator has been replaced:
   * 1. A verification succeeds only because of a durable record. So the new coordinator knows the transaction, and ends it with a marker in
   * each verified partition.
   * 2. That marker has a higher coordinator epoch than this broker's. `markerEpoch` shows whether such a marker had arrived when the
   * verification was requested. If so, this method returns false.
   * 3. Otherwise the marker arrives later. It then either invalidates the verification guard, or ends the transaction of the appended
   * batch.
   */
  #isSafeIfStale({ transactionalId, markerEpoch }: VerifyBody, codes: readonly number[]): boolean {
    const { metadata, nodeId } = this.options;
    const topic = metadata.image.getTopic(TRANSACTIONS_TOPIC);
    if (topic === undefined || markerEpoch === undefined || codes.some((code) => code !== ErrorCodes.NONE)) return false;
    const own = metadata.image.getPartition(topic.topicId, shardOfKey(transactionalId, topic.partitionCount));
    return own?.ownerNodeId === nodeId && markerEpoch <= own.leaderEpoch;
  }
}
