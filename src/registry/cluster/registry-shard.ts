/**
 * The schema registry at the leader of `_schemas`. It reads the partition's log, and also writes it if Weir's registry owns the topic.
 *
 * Invariants
 * - The state in memory changes only by replaying durable records, including those that this class wrote. So the same code handles a load,
 *   a write and a topic that another registry writes.
 * - The first record is written only when every running broker knows `_schemas`. So a broker without that topic may conclude that there are
 *   no schemas, as a write over HTTP does.
 * - Changes run one at a time, each on the state at the log's end.
 * - The partition's leader epoch fences writes. A leader that was replaced while it waited for the schema parser cannot append.
 */

import { TimeSlices } from "../../base/time-slices.ts";
import { Trouble } from "../../base/trouble.ts";
import { SCHEMAS_TOPIC } from "../../config/topics/topic-names.ts";
import { readRange } from "../../coordinator/load-to-end.ts";
import { BATCH_HEADROOM_BYTES, buildPlainBatch, inBatches, recordBytes } from "../../coordinator/plain-batch.ts";
import { orSetAside, replayRecords, type SetAside } from "../../coordinator/replay-records.ts";
import type { ShardLog } from "../../coordinator/shard-log.ts";
import type { LogShard, ShardState } from "../../coordinator/shard-set.ts";
import { getRegistryNote, isRegistryTopic } from "../../metadata/registry-notes.ts";
import { findCopy } from "../../metadata/topics/copied-topics.ts";
import { readStoredBatch } from "../../partition/batch/batch-layout.ts";
import { viewOf } from "../../protocol/big-endian.ts";
import { CONTROL_BIT } from "../../protocol/record-batch.ts";
import type { DecodedRecord } from "../../protocol/records.ts";
import { notNow, RegistryError } from "../registry-error.ts";
import type { RegistryOptions } from "../registry-options.ts";
import { RegistryState } from "../state/registry-state.ts";
import type { Change, RegistryStore } from "../state/registry-store.ts";
import type { StoredRecord } from "../state/stored-records.ts";
import { SchemaIds } from "./schema-ids.ts";

const LOAD_BUFFER_BYTES = 2 * 1024 ** 2;
const BATCH_BYTES = 1024 ** 2;
const MAX_WAITING_CHANGES = 256;
/**
 * While the `_schemas` topic is being read, new registry requests wait for that read. Once it has run for this long, they are rejected
 * instead, and their brokers retry them. The read has no timeout while the bucket is unavailable, so waiting requests would otherwise pile
 * up in memory.
 */
const JOIN_READ_WITHIN_MS = 5_000;
/** The first change waits this long for the other brokers. It then fails with that cause, and its broker retries it. */
const PROPAGATION_MS = 2_000;

const GONE = `${SCHEMAS_TOPIC} is no longer on this broker`;
const FOREIGN =
  `The topic ${SCHEMAS_TOPIC} belongs to another schema registry, so Weir only reads it. ` +
  "Make this change at that registry, or stop it and run `weir schema adopt`.";
const LINKED = `A link copies the topic ${SCHEMAS_TOPIC}, so Weir only reads it. Make this change at the source, or promote the topic.`;
const EMPTY =
  `The topic ${SCHEMAS_TOPIC} was not created by Weir's registry, so Weir only reads it. It is empty, and a client that has asked for it may ` +
  `have created it. If no other registry uses it, run \`weir topic delete ${SCHEMAS_TOPIC}\`.`;

export class RegistryShard implements LogShard {
  readonly partition = 0;
  state: ShardState = "active";
  readonly #options: RegistryOptions;
  readonly #log: ShardLog;
  readonly #setAside: SetAside;
  readonly #ids: SchemaIds;
  /**
   * The end offset of `_schemas` when this broker became its leader. An earlier leader may have shown clients all records below this
   * offset.
   */
  readonly #endAtOpen: number;
  #registry = new RegistryState();
  /** The offset below which the records have been replayed. */
  #offset = 0;
  #reading: Promise<void> | undefined;
  #readingSinceMs = 0;
  #lastChange: Promise<unknown> = Promise.resolve();
  #waitingChanges = 0;
  #isPurging = false;

  constructor(options: RegistryOptions, log: ShardLog, setAside: SetAside) {
    this.#options = options;
    this.#log = log;
    this.#setAside = setAside;
    this.#ids = new SchemaIds(options.metadata);
    this.#endAtOpen = log.log.logEndOffset;
  }

  get isServing(): boolean {
    return this.state !== "closed" && this.#log.log.isServing;
  }

  get versionCount(): number {
    return this.#registry.versionCount;
  }

  /**
   * The number of permanent schema deletions that have been applied to the registry's state in memory. It is undefined while such a
   * deletion is in progress.
   */
  get purges(): number | undefined {
    return this.#isPurging ? undefined : getRegistryNote(this.#options.metadata.image, "purges");
  }

  /** Does nothing, because the registry is loaded lazily. Each request first reads the records of `_schemas` that are not in memory yet. */
  async load(): Promise<void> {}

  close(): void {
    this.state = "closed";
    this.#log.close();
  }

  /**
   * Returns the registry's current state for one request, and a function to change it. That function starts no change after `deadlineMs`, a
   * monotonic time.
   */
  async open(deadlineMs: number): Promise<RegistryStore> {
    if (this.#reading !== undefined && this.#options.clock.monotonicMs() - this.#readingSinceMs > JOIN_READ_WITHIN_MS) {
      throw notNow(`${SCHEMAS_TOPIC} is still being read. If that has failed, its leader's log has the reason at registry.load-waits`);
    }
    await this.#catchUp();
    const state = this.#registry;
    return { state, change: (plan) => this.#change(state, plan, deadlineMs) };
  }

  get #durableEnd(): number {
    return Math.max(this.#log.log.highWatermark, this.#endAtOpen);
  }

  async #catchUp(): Promise<void> {
    const endOffset = this.#durableEnd;
    while (this.isServing && this.#offset < endOffset) {
      this.#reading ??= this.#read().finally(() => {
        this.#reading = undefined;
      });
      await this.#reading;
    }
    if (!this.isServing) throw notNow(GONE);
  }

  async #read(): Promise<void> {
    const { clock, logger, metadata } = this.#options;
    const { log } = this.#log;
    // Reload from the start if log compaction may have removed a tombstone that was not replayed here yet.
    const completeFrom = metadata.image.getPartition(log.topicId, 0)?.compaction?.completeFromOffset ?? 0;
    const isLoad = this.#offset === 0 || this.#offset < Math.max(completeFrom, log.logStartOffset);
    const registry = isLoad && this.#offset > 0 ? new RegistryState() : this.#registry;
    this.#readingSinceMs = clock.monotonicMs();
    const endOffset = await readRange({
      log: this.#log,
      clock,
      bufferBytes: LOAD_BUFFER_BYTES,
      fromOffset: isLoad ? log.logStartOffset : this.#offset,
      endOffset: this.#durableEnd,
      take: (bytes, fromOffset) => this.#replay(registry, bytes, fromOffset),
      onProblem: ({ message, offset }) =>
        logger.warn("registry.load-waits", `the schema registry cannot read its topic yet: ${message}`, { offset }),
      isClosed: () => {
        // Close this object for good if the `_schemas` partition stops serving during the read, for example because its leadership begins
        // to move. The partition may serve again if the move fails. But the interrupted read would have left the state in memory
        // incomplete.
        if (!this.isServing) this.close();
        return this.state === "closed";
      },
    });
    if (this.state === "closed") return;
    this.#registry = registry;
    this.#offset = endOffset;
    if (!isLoad) return;
    const elapsedMs = Math.round(clock.monotonicMs() - this.#readingSinceMs);
    const fields = { versions: registry.versionCount, writable: this.#isOwn, elapsedMs };
    logger.info("registry.loaded", "the schema registry is served by this broker", fields);
  }

  /**
   * Applies records of `_schemas` to the registry's state in memory. It yields to the event loop regularly, because one batch may hold
   * thousands of schemas, and producers must not wait for that.
   */
  async #replay(registry: RegistryState, bytes: Uint8Array, fromOffset: number): Promise<void> {
    const { clock, decompress } = this.#options;
    const records: DecodedRecord[] = [];
    const options = { fromOffset, decompress, replay: (record: DecodedRecord) => records.push(record), setAside: this.#setAside };
    const view = viewOf(bytes);
    const slices = new TimeSlices(clock, "the schema registry");
    for (let at = 0; at < bytes.length;) {
      const batch = readStoredBatch(view, at);
      at = batch.end;
      if ((batch.attributes & CONTROL_BIT) === 0) replayRecords(bytes, batch, options);
      for (const record of records.splice(0)) {
        if (slices.isOver) await slices.next();
        orSetAside(
          () => registry.replay(record),
          (reason) => this.#setAside(Number(record.offset), reason, false),
        );
      }
    }
  }

  get #isOwn(): boolean {
    const topic = this.#options.metadata.image.getTopicById(this.#log.log.topicId);
    return topic !== undefined && isRegistryTopic(topic);
  }

  async #change<Result>(state: RegistryState, plan: (change: Change) => Promise<Result>, deadlineMs: number): Promise<Result> {
    if (this.#waitingChanges >= MAX_WAITING_CHANGES) {
      throw new RegistryError("TOO_MANY_REQUESTS", `${MAX_WAITING_CHANGES} changes of the registry are waiting. Try again.`);
    }
    const run = async (): Promise<Result> => {
      // Read the metadata log first, because `weir schema adopt` may have given the topic to Weir's registry a moment ago, through
      // another broker.
      if (!this.#isOwn) await this.#options.metadata.readOn();
      if (!this.isServing) throw notNow(GONE);
      if (findCopy(this.#options.metadata.image, this.#log.log.topicId) !== undefined)
        throw new RegistryError("OPERATION_NOT_PERMITTED", LINKED);
      if (!this.#isOwn) throw new RegistryError("OPERATION_NOT_PERMITTED", this.#durableEnd === 0 ? EMPTY : FOREIGN);
      if (this.#log.log.highWatermark < this.#log.log.logEndOffset) await this.#options.storage.whenDurable();
      if (this.#log.log.logEndOffset === 0 && !(await this.#options.awaitPropagation(this.#options.clock.monotonicMs() + PROPAGATION_MS)))
        throw notNow(
          `a broker has not confirmed that it knows the new topic ${SCHEMAS_TOPIC}, and \`weir cluster brokers\` shows which is silent`,
        );
      await this.#catchUp();
      const plannedAt = this.#offset;
      const checkTurn = (): void => {
        if (this.#options.clock.monotonicMs() > deadlineMs) throw notNow("the change has waited too long");
        if (!this.isServing || this.#log.log.isFrozen) throw notNow(GONE);
        const isCurrent = this.#isOwn && state === this.#registry && this.#log.log.logEndOffset === plannedAt;
        if (!isCurrent) throw notNow(`another writer has changed ${SCHEMAS_TOPIC}`);
      };
      checkTurn();
      return plan({ assignId: () => this.#ids.assign(state.highestId), write: (records) => this.#write(records, checkTurn) });
    };
    this.#waitingChanges += 1;
    const result = this.#lastChange.then(run).finally(() => {
      this.#waitingChanges -= 1;
      this.#isPurging = false;
    });
    this.#lastChange = result.catch(() => {});
    return result;
  }

  async #write(records: readonly StoredRecord[], checkTurn: () => void): Promise<void> {
    const { config, clock, crc32c } = this.#options;
    const encoded = records.flatMap((record) => this.#registry.encode(record));
    const { largestBatchBytes } = config.sizeLimits;
    if (encoded.some((record) => recordBytes(record) + BATCH_HEADROOM_BYTES > largestBatchBytes)) {
      throw new RegistryError("SCHEMA_TOO_LARGE", `The record is larger than the ${largestBatchBytes} bytes that this broker's WAL takes.`);
    }
    if (records.some(({ kind, value }) => kind === "SCHEMA" && value === null)) {
      this.#isPurging = true;
      await this.#ids.notePurge(this.#registry.highestId);
    }
    checkTurn();
    const groups = inBatches(encoded, Math.min(BATCH_BYTES, largestBatchBytes));
    this.#log.append(
      Array.from(groups, (group) => buildPlainBatch(group, clock.latestWallMs(), crc32c)),
      () => {},
    );
    const unknown = (): Trouble => new Trouble({ code: "registry-outcome-unknown", message: GONE, retryable: true });
    if (!(await this.#log.allDurable())) throw unknown();
    await this.#catchUp().catch((error: unknown) => {
      throw error instanceof Trouble ? unknown() : error;
    });
  }
}
