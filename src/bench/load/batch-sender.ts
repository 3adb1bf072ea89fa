/**
 * Sends the batches of one producer id with acks=all, as Java's idempotent producer does. Up to five requests are in flight to each leader,
 * and new records collect in batches meanwhile. It does not use `client/leader-requests.ts`, because it must never wait for
 * a look-up or a connection, which would lengthen the stalls that it measures.
 *
 * Invariants:
 * - A partition's batches in flight are the first ones of its queue, and all went over one connection.
 * - After a failure nothing more is sent to the partition until its batches in flight have ended. Sending then restarts with its first
 *   batch.
 */
import type { TimerHandle } from "../../base/clock.ts";
import { keepTrouble, type Trouble } from "../../base/trouble.ts";
import { kafkaTrouble } from "../../client/client-troubles.ts";
import { writing } from "../../client/plain-errors.ts";
import { advanceSequence } from "../../client/producer.ts";
import { ErrorCodes } from "../../protocol/error-codes.ts";
import { newProduceRequest, newTopicProduceData, type PartitionProduceResponse, produceApi } from "../../protocol/messages/produce.ts";
import { ABANDON_MS, type LeaderConnection, LeaderConnections, RETRY_MS } from "./leader-connections.ts";
import type { Leaders } from "./leaders.ts";
import { type BatchFormat, OutgoingBatch } from "./outgoing-batch.ts";

/** The maximum number of requests in flight. A leader recognizes the last five batches of a producer as duplicates. */
const MAX_IN_FLIGHT = 5;
const MAX_REQUEST_BYTES = 2 * 1024 * 1024;
/**
 * The Produce versions that the bench uses. Version 12 is excluded, because with it transactions follow the rules of KIP-890, which older
 * servers lack.
 */
const PRODUCE_VERSIONS = { min: 3, max: 11 };

export interface BatchSenderOptions {
  readonly format: BatchFormat;
  readonly leaders: Leaders;
  readonly transactionalId: string | null;
  readonly lingerMs: number;
  /** `baseOffset` is -1 if the leader has not reported it. The batches of a partition are reported in order. */
  onStored(batch: OutgoingBatch, baseOffset: number): void;
  /** Called when a response has made room for more records. */
  onProgress(): void;
  /** Called for a failed request that will be retried. */
  onError(trouble: Trouble): void;
  /** Called when a batch cannot be stored with this producer id. The sender is closed. */
  onFailure(trouble: Trouble): void;
}

class PartitionQueue {
  readonly batches: OutgoingBatch[] = [];
  inFlight = 0;
  sentTo: LeaderConnection | undefined;
  /**
   * The monotonic time at which the wait for the oldest batch in flight began. That is when the batch was sent, or when the batch before it
   * ended.
   */
  sentMs = 0;
  retryMs = 0;
  hasFailed = false;
  /**
   * True once the leader has stored a batch of this partition. Until then, only one batch may be in flight. A leader accepts any sequence
   * number as a new producer's first, so the second batch could overtake the first while that one is retried.
   */
  hasStored = false;
  nextSequence = 0;
}

export class BatchSender {
  /** The memory of all batches that are not stored yet. */
  memoryBytes = 0;
  /** The size of the batches that were never sent. */
  unsentBytes = 0;
  /**
   * Whether batches that are not full may wait for `linger.ms`. The producer sets it to false while it cannot add more records, so that
   * they are sent at once.
   */
  mayLinger = true;
  readonly #options: BatchSenderOptions;
  readonly #connections: LeaderConnections;
  /** The queues that hold at least one batch, by partition. */
  readonly #busy = new Map<number, PartitionQueue>();
  readonly #queues = new Map<number, PartitionQueue>();
  #lingering: { readonly untilMs: number; readonly timer: TimerHandle } | undefined;
  #isHeld = false;
  #isClosed = false;

  constructor(options: BatchSenderOptions) {
    this.#options = options;
    this.#connections = new LeaderConnections(options.leaders, () => this.send(), options.onError);
  }

  get isEmpty(): boolean {
    return this.#busy.size === 0;
  }

  /** The first batch of each partition that has one. */
  listWaiting(): OutgoingBatch[] {
    return Array.from(this.#busy.values(), ({ batches }) => batches[0]!);
  }

  /** Returns whether the leader of each partition is connected. */
  connect(): boolean {
    return [...this.#options.leaders.listNodeIds()].filter((nodeId) => this.#connections.tryGet(nodeId) === undefined).length === 0;
  }

  /** Adds a record to its partition's open batch. Returns whether that batch has room for another record. */
  add(partition: number, key: Uint8Array | undefined, sequence: number, plannedMs: number): boolean {
    const { format, leaders, lingerMs } = this.#options;
    const queue = this.#queues.get(partition) ?? this.#queues.getOrInsert(partition, new PartitionQueue());
    let batch = queue.batches.at(-1);
    if (batch?.hasRoom !== true) {
      batch = new OutgoingBatch(format, partition, sequence, leaders.options.clock.wallMs());
      if (lingerMs > 0) batch.lingerUntilMs = leaders.options.clock.monotonicMs() + lingerMs;
      queue.batches.push(batch);
      this.#busy.set(partition, queue);
      this.memoryBytes += batch.memoryBytes;
    }
    const { memoryBytes } = batch;
    batch.add(key, sequence, plannedMs);
    this.memoryBytes += batch.memoryBytes - memoryBytes;
    this.unsentBytes += format.values.sizeBytes;
    return batch.hasRoom;
  }

  /** Stops sending batches until `release` is called. A transaction uses this to add its partitions before their records are sent. */
  hold(): void {
    this.#isHeld = true;
  }

  release(): void {
    this.#isHeld = false;
    this.send();
  }

  send(): void {
    while (!this.#isHeld && !this.#isClosed && this.#sendRound());
  }

  tick(): void {
    const { leaders } = this.#options;
    const nowMs = leaders.options.clock.monotonicMs();
    this.#connections.tick();
    for (const [partition, { inFlight, sentTo, sentMs }] of this.#busy) {
      if (inFlight === 0 || nowMs - sentMs < ABANDON_MS) continue;
      if (sentTo!.nodeId === leaders.get(partition).nodeId) leaders.refreshSoon();
      else sentTo!.connection.close();
    }
    this.send();
  }

  close(): void {
    this.#isClosed = true;
    this.#lingering?.timer.cancel();
    this.#connections.close();
  }

  /** Sends at most one request to each leader. Returns whether it has sent any. */
  #sendRound(): boolean {
    const { leaders } = this.#options;
    const nowMs = leaders.options.clock.monotonicMs();
    const requests = new Map<LeaderConnection, { readonly batches: OutgoingBatch[]; bytes: number }>();
    for (const [partition, queue] of this.#busy) {
      const batch = queue.batches[queue.inFlight];
      if (batch === undefined || queue.hasFailed || queue.retryMs > nowMs || queue.inFlight >= (queue.hasStored ? MAX_IN_FLIGHT : 1))
        continue;
      if (this.mayLinger && batch.hasRoom && batch.lingerUntilMs > nowMs) {
        this.#sendAt(batch.lingerUntilMs, nowMs);
        continue;
      }
      const leader = this.#connections.tryGet(leaders.get(partition).nodeId);
      if (leader === undefined || leader.openRequests >= MAX_IN_FLIGHT || (queue.inFlight > 0 && queue.sentTo !== leader)) continue;
      const request = requests.getOrInsertComputed(leader, () => ({ batches: [], bytes: 0 }));
      if (request.bytes >= MAX_REQUEST_BYTES) continue;
      if (batch.sealed === undefined) this.#seal(queue, batch);
      if (queue.inFlight++ === 0) queue.sentMs = nowMs;
      queue.sentTo = leader;
      request.batches.push(batch);
      request.bytes += batch.length;
    }
    for (const [leader, { batches }] of requests) void this.#request(leader, batches);
    return requests.size > 0;
  }

  #sendAt(untilMs: number, nowMs: number): void {
    if (this.#lingering !== undefined && this.#lingering.untilMs <= untilMs) return;
    this.#lingering?.timer.cancel();
    const timer = this.#options.leaders.options.clock.schedule(untilMs - nowMs, () => {
      this.#lingering = undefined;
      this.send();
    });
    this.#lingering = { untilMs, timer };
  }

  #seal(queue: PartitionQueue, batch: OutgoingBatch): void {
    const { memoryBytes, plannedMs } = batch;
    batch.seal(queue.nextSequence);
    queue.nextSequence = advanceSequence(queue.nextSequence, plannedMs.length);
    this.memoryBytes += batch.memoryBytes - memoryBytes;
    this.unsentBytes -= plannedMs.length * this.#options.format.values.sizeBytes;
  }

  async #request(leader: LeaderConnection, batches: readonly OutgoingBatch[]): Promise<void> {
    const { leaders, transactionalId, onError, onProgress } = this.#options;
    // Move this request's partitions to the back of the queue. Otherwise, when requests are full, the same partitions would always be left
    // out.
    for (const { partition } of batches) if (this.#busy.delete(partition)) this.#busy.set(partition, this.#queues.get(partition)!);
    const partitionData = batches.map(({ partition, sealed }) => ({ index: partition, records: sealed! }));
    const topicData = [newTopicProduceData({ name: leaders.topic, partitionData })];
    const request = newProduceRequest({ acks: -1, timeoutMs: leaders.options.requestTimeoutMs, transactionalId, topicData });
    let results: ReadonlyMap<number, PartitionProduceResponse> | undefined;
    leader.openRequests++;
    try {
      const { responses, throttleTimeMs } = await leader.connection.request(produceApi, request, PRODUCE_VERSIONS);
      results = new Map(responses[0]?.partitionResponses.map((each) => [each.index, each]));
      if (throttleTimeMs > 0) onError(toThrottling(leader.nodeId, throttleTimeMs));
    } catch (error) {
      const trouble = keepTrouble(error);
      if (!this.#isClosed) this.#noteTrouble(trouble);
    }
    leader.openRequests--;
    for (const batch of batches) if (!this.#isClosed) this.#settle(batch, results?.get(batch.partition));
    if (this.#isClosed) return;
    onProgress();
    this.send();
  }

  /** Completes a batch that was stored, or schedules its retry. `result` is undefined if there was no response. */
  #settle(batch: OutgoingBatch, result: PartitionProduceResponse | undefined): void {
    const { leaders, onStored } = this.#options;
    const { clock } = leaders.options;
    const queue = this.#queues.get(batch.partition)!;
    const isFirst = !queue.hasFailed && queue.batches[0] === batch;
    queue.inFlight--;
    queue.sentMs = clock.monotonicMs();
    if (isFirst && (result?.errorCode === ErrorCodes.NONE || result?.errorCode === ErrorCodes.DUPLICATE_SEQUENCE_NUMBER)) {
      queue.batches.shift();
      queue.hasStored = true;
      if (queue.batches.length === 0) this.#busy.delete(batch.partition);
      this.memoryBytes -= batch.memoryBytes;
      batch.free();
      onStored(batch, result.errorCode === ErrorCodes.NONE ? Number(result.baseOffset) : -1);
      return;
    }
    // Only the error of the partition's first batch in flight is reported. The batches behind it fail only as a consequence.
    if (isFirst && result !== undefined)
      this.#noteTrouble(kafkaTrouble(result.errorCode, writing(leaders.topic, batch.partition), result.errorMessage, true));
    queue.hasFailed = queue.inFlight > 0;
    queue.retryMs = queue.sentMs + RETRY_MS;
  }

  #noteTrouble(trouble: Trouble): void {
    const { leaders, onError, onFailure } = this.#options;
    leaders.refreshSoon();
    if (trouble.retryable) {
      onError(trouble);
      return;
    }
    this.close();
    onFailure(trouble);
  }
}

export function toThrottling(nodeId: number, throttleMs: number): Trouble {
  return kafkaTrouble(ErrorCodes.THROTTLING_QUOTA_EXCEEDED, `broker ${nodeId}`, `it has throttled the bench for ${throttleMs} ms`);
}
