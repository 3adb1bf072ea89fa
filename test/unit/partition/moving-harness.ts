/**
 * Brokers without sockets that share a bucket in memory: real metadata, storage and partitions, a WAL each. A killed one does nothing more, in the middle of
 * whatever it was doing; a restarted one has its WAL.
 */

import { expect } from "bun:test";
import type { BrokerMetadata } from "../../../src/controller/broker-metadata.ts";
import { MemoryStore } from "../../../src/objectstore/memory-store.ts";
import type { CheckedBatch } from "../../../src/partition/batch/batch-validation.ts";
import { copySlice, countHeadBytes, forEachBatch } from "../../../src/partition/batch/stored-batches.ts";
import { HandOver } from "../../../src/partition/hand-over.ts";
import { BackgroundOpening } from "../../../src/partition/opening/background-opening.ts";
import { RecoveredOpening } from "../../../src/partition/opening/recovered-opening.ts";
import { Ownership } from "../../../src/partition/ownership.ts";
import { type AppendOutcome, PartitionLog } from "../../../src/partition/partition-log.ts";
import { PartitionRegistry } from "../../../src/partition/partition-registry.ts";
import { TopicRulesCache } from "../../../src/partition/topic-rules.ts";
import { viewOf } from "../../../src/protocol/big-endian.ts";
import { LocalStorage } from "../../../src/storage/local-storage.ts";
import type { Lsn, StreamId } from "../../../src/storage/types.ts";
import { makeObjectKeys } from "../../../src/storage/upload/object-keys.ts";
import { readHeader } from "../../../src/storage/wal/header-store.ts";
import { MemoryWalDevice } from "../../../src/storage/wal/memory-wal-device.ts";
import { BLANK_POSITION, formatWal } from "../../../src/storage/wal/open-wal.ts";
import { WAL_BLOCK_BYTES } from "../../../src/storage/wal/wal-device.ts";
import { drive, LISTENERS, openCluster } from "../controller/cluster-harness.ts";
import { deviceBytes, openTestWal } from "../storage/wal/wal-harness.ts";
import { makeClientState } from "../support/client-state.ts";
import { fakeConfig } from "../support/fake-config.ts";
import { ManualClock } from "../support/manual-clock.ts";
import { onBug } from "../support/on-bug.ts";
import { BASE_TIME, decompressForTest, makeBatch } from "../support/record-batches.ts";
import { NO_METRICS, RecordingLogger } from "../support/recording-telemetry.ts";
import { SeededRandom } from "../support/seeded-random.ts";
import { tableCrc32c } from "../support/table-crc32c.ts";
import { makeTestJobs } from "../support/test-jobs.ts";
import { validateBatch } from "../support/validate-batch.ts";

interface Life {
  isOver: boolean;
  /** While it sleeps: settled when it wakes. */
  sleep: PromiseWithResolvers<void> | undefined;
}

const never = <T>(): Promise<T> => new Promise<T>(() => {});

/** `target` until the life is over; from then on calls have no effect and no answer. `delay` before and after each call. Whoever sleeps hears no answer. */
function during<T extends object>(life: Life, target: T, delay: () => Promise<void>): T {
  return new Proxy(target, {
    get(of, name) {
      const member: unknown = Reflect.get(of, name, of);
      if (typeof member !== "function") return member;
      return async (...parameters: unknown[]) => {
        await delay();
        if (life.isOver) return never();
        const result: unknown = await member.apply(of, parameters);
        await delay();
        await life.sleep?.promise;
        return life.isOver ? never() : result;
      };
    },
  });
}

export class MovingBroker {
  readonly nodeId: number;
  readonly metadata: BrokerMetadata;
  readonly storage: LocalStorage;
  readonly ownership: Ownership;
  readonly partitions: PartitionRegistry;
  readonly handOver: HandOver;
  /** It follows moves. A test starts it for the partitions that the broker has at its start. */
  readonly background: BackgroundOpening;
  readonly recovered: RecoveredOpening;
  readonly logger: RecordingLogger;
  readonly life: Life;
  /** What the WAL held for this broker at its start. */
  readonly found: readonly StreamId[];

  constructor(parts: Pick<MovingBroker, "nodeId" | "metadata" | "storage" | "ownership" | "logger" | "life">, cluster: MovingCluster) {
    const { metadata, storage, ownership, logger } = parts;
    const { clock } = cluster;
    this.nodeId = parts.nodeId;
    this.metadata = metadata;
    this.storage = storage;
    this.ownership = ownership;
    this.logger = logger;
    this.life = parts.life;
    const config = fakeConfig({ "node.id": String(parts.nodeId) });
    const topicRules = new TopicRulesCache(config);
    const shared = { storage, metadata, ownership, config, topicRules, clock, logger, onBug, crc32c: tableCrc32c };
    this.partitions = new PartitionRegistry({ ...shared, ranges: metadata.committedRanges, clientState: makeClientState(clock) });
    const background = { ranges: metadata.committedRanges, bandwidth: { wasFull: false }, random: cluster.random, metrics: NO_METRICS };
    this.background = new BackgroundOpening({ ...shared, ...background, partitions: this.partitions });
    this.handOver = new HandOver({ ...shared, partitions: this.partitions, loadedStateBytes: cluster.loadedStateBytes });
    this.recovered = new RecoveredOpening({
      open: (topicId, partition) => this.partitions.open(topicId, partition),
      drop: (id) => storage.dropRecovered(id),
      metadata,
      clock,
      random: cluster.random,
      logger,
      onBug,
    });
    this.found = storage.getRecoveredStreams();
  }

  /** The open log, if the partition is this broker's. */
  async open(topicId: string, partition: number): Promise<PartitionLog> {
    const found = await this.partitions.open(topicId, partition);
    if (!(found instanceof PartitionLog)) throw new Error(`broker ${this.nodeId}: ${found}`);
    return found;
  }
}

export class MovingCluster {
  readonly clock = new ManualClock();
  readonly store = new MemoryStore(this.clock);
  readonly random: SeededRandom;
  readonly brokers = new Map<number, MovingBroker>();
  readonly #devices = new Map<number, MemoryWalDevice>();
  /** The longest time that a call to the bucket or the device takes, one way. */
  maxDelayMs = 0;
  /** Calls to the bucket wait until it is back. */
  isBucketAway = false;
  /** The producer state that a hand-over of idle partitions may load, in brokers that start later. */
  loadedStateBytes: number | undefined;
  #outageStep: Promise<void> | undefined;

  constructor(seed = 1) {
    this.random = new SeededRandom(seed);
  }

  drive<T>(work: Promise<T>): Promise<T> {
    return drive(this.clock, work, 1);
  }

  /** Starts the broker, or starts it again with its WAL. */
  async start(nodeId: number, { opensRecovered = true } = {}): Promise<MovingBroker> {
    const broker = await this.drive(this.#start(nodeId));
    if (opensRecovered) void broker.recovered.run(broker.found);
    this.brokers.set(nodeId, broker);
    return broker;
  }

  kill(nodeId: number): void {
    const broker = this.get(nodeId);
    broker.life.isOver = true;
    this.brokers.delete(nodeId);
  }

  /** As SIGSTOP right after the next requests were sent: they take effect, and the broker hears of it when it wakes. */
  putToSleep(nodeId: number): void {
    this.get(nodeId).life.sleep = Promise.withResolvers();
  }

  wake(nodeId: number): void {
    const { life } = this.get(nodeId);
    life.sleep?.resolve();
    life.sleep = undefined;
  }

  get(nodeId: number): MovingBroker {
    const broker = this.brokers.get(nodeId);
    if (broker === undefined) throw new Error(`broker ${nodeId} does not run`);
    return broker;
  }

  async #start(nodeId: number): Promise<MovingBroker> {
    const { clock, random } = this;
    const life: Life = { isOver: false, sleep: undefined };
    const delay = (): Promise<void> => (this.maxDelayMs === 0 ? Promise.resolve() : clock.sleep(random.nextFloat() * this.maxDelayMs));
    const disk = this.#devices.get(nodeId) ?? new MemoryWalDevice(deviceBytes(512));
    if (!this.#devices.has(nodeId)) await formatWal(disk, tableCrc32c, random);
    this.#devices.set(nodeId, disk);
    const device = during(life, disk, delay);
    const logger = new RecordingLogger();
    const reach = async (): Promise<void> => {
      await delay();
      while (this.isBucketAway) {
        // All waiting calls share one timer. Each retry adds a call, and the clock sorts its timers at each step.
        this.#outageStep ??= this.clock.sleep(50).finally(() => {
          this.#outageStep = undefined;
        });
        await this.#outageStep;
      }
    };
    const opening = { store: during(life, this.store, reach), clock, nodeId, seed: random.nextInt(1e9), logger };
    const header = await readHeader(disk, tableCrc32c);
    if (header.kind !== "valid") throw new Error("the WAL was formatted");
    const { walId } = header.header;
    const cluster = await openCluster(opening);
    const wasKnown = cluster.image.getWal(walId) !== undefined;
    const metadata = await cluster.register({ walId, rack: undefined, listeners: LISTENERS });
    const committedPosition = wasKnown ? { ...metadata.wal.committed, lsn: metadata.wal.committed.lsn as Lsn } : undefined;
    const opened = await openTestWal(device, {
      clock,
      logger,
      nodeId,
      clusterId: metadata.image.clusterId,
      metadataSlot: metadata.image.slot,
      metadataSlotHash: metadata.image.hashText,
      maxCommitBytes: 4 * WAL_BLOCK_BYTES,
      countHeadBytes,
      getCommittedPosition: () => committedPosition ?? BLANK_POSITION,
    });
    await metadata.recordWalOpened(opened.wal.walEpoch, opened.wal.headLsn);
    const ownership = new Ownership({ metadata, nodeId });
    const storage = new LocalStorage({
      wal: opened.wal,
      recovered: opened.runs,
      damage: opened.damage,
      listStreams: () => ownership.list(),
      committedPosition,
      store: cluster.clusterStore,
      commits: metadata,
      ranges: metadata.committedRanges,
      makeObjectKey: makeObjectKeys(metadata.brokerEpoch, walId, random),
      isBatchCompressed: () => false,
      clock,
      random,
      jobs: makeTestJobs({ clock, crc32c: tableCrc32c }),
      crc32c: tableCrc32c,
      logger,
      metrics: NO_METRICS,
      blockCacheBytes: 4 << 20,
      catchUpMemoryBytes: 1 << 20,
      uploadSizeBytes: 64 * 1024,
      uploadIntervalMs: 1_000,
      segmentZstdLevel: 1,
      poisonReleased: true,
    });
    return new MovingBroker({ nodeId, metadata, storage, ownership, logger, life }, this);
  }
}

const RULES = {
  maxMessageBytes: 1 << 20,
  isLogAppendTime: false,
  timestampBeforeMaxMs: 2 ** 63,
  timestampAfterMaxMs: 2 ** 63,
  isCompacted: false,
  maxDecompressedRecordBytes: 2 ** 31 - 1,
};
const CONTEXT = {
  crc32c: tableCrc32c,
  decompress: decompressForTest,
  nowMs: BASE_TIME,
  topicName: "t",
  partition: 0,
  isZstdAllowed: true,
};

/** A batch of one record, as Produce has checked it. */
export function checkedBatch(producerId: number, baseSequence: number, value: string, attributes = 0): CheckedBatch {
  const bytes = makeBatch({ records: [{ value }], producerId: BigInt(producerId), producerEpoch: 0, baseSequence, attributes });
  const checked = validateBatch(bytes, RULES, CONTEXT);
  if (checked.kind === "refused") throw new Error(checked.message);
  return checked;
}

/** Appends the batch; undefined when there is no room now. */
export function tryAppend(broker: MovingBroker, log: PartitionLog, batch: CheckedBatch, guard?: number): AppendOutcome | undefined {
  const reservation = broker.storage.tryReserve(batch.bytes.length, 1);
  if (reservation === undefined) return undefined;
  const outcome = log.append(batch, reservation, BASE_TIME, guard);
  reservation.release();
  return outcome;
}

export interface FoundBatch {
  readonly producerId: number;
  readonly sequence: number;
  readonly offset: number;
}

/** Everything that can be read, each record at its offset. */
export async function readAll(log: PartitionLog): Promise<readonly FoundBatch[]> {
  const found: FoundBatch[] = [];
  for (let at = 0; at < log.highWatermark;) {
    const slice = await log.read(at, { endOffset: log.highWatermark, maxBytes: 1 << 20, atLeastOneBatch: true });
    const bytes = await copySlice(slice);
    expect(bytes.length).toBeGreaterThan(0);
    at = slice.nextOffset;
    slice.release();
    forEachBatch(bytes, viewOf(bytes), ({ producerId, baseSequence: sequence, baseOffset: offset }) => {
      found.push({ producerId, sequence, offset });
    });
  }
  expect(found.map(({ offset }) => offset)).toEqual(found.map((_, index) => index));
  return found;
}
