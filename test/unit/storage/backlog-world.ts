/** A storage whose bucket is down while 200 partitions get small batches in turn. Its device counts the reads. */
import { expect, spyOn } from "bun:test";
import type { Stream, StreamId } from "../../../src/storage/types.ts";
import { GateStore } from "./gate-store.ts";
import {
  drive,
  expectBatches,
  type ModelBatch,
  makeBatch,
  NO_LIMIT,
  openStream,
  openWorld,
  settleTurns,
  TOPIC_A,
  tryAppendBatch,
  type World,
  type WorldOptions,
} from "./storage-harness.ts";

export const KIB = 1024;
export const BATCH_BYTES = 400;
export const IDS: readonly StreamId[] = Array.from({ length: 200 }, (_, partition) => ({ topicId: TOPIC_A, partition }));
/** A WAL of 16 MiB, and a ring of 1 MiB. */
const SIZES = { deviceBlocks: 4_096, ringBlocks: 256 };
const STORAGE = { uploadSizeBytes: 512 * KIB, segmentZstdLevel: 0, catchUpMemoryBytes: 16 << 20 };

export class BacklogWorld {
  readonly world: World;
  readonly gate: GateStore;
  readonly models: ModelBatch[][];
  readonly streams: Stream[] = [];
  readonly reads;
  #next = 0;

  private constructor(world: World, models: ModelBatch[][]) {
    this.world = world;
    this.gate = world.store as GateStore;
    this.models = models;
    this.reads = spyOn(world.device, "read");
    this.reads.mockClear();
  }

  static async open(options: WorldOptions = {}): Promise<BacklogWorld> {
    const storage = { ...STORAGE, ...options.storage };
    const world = await openWorld({ ...SIZES, ...options, storage, streams: IDS, makeStore: (clock) => new GateStore(clock) });
    const opened = new BacklogWorld(
      world,
      Array.from(IDS, () => []),
    );
    for (const id of IDS) opened.openOne(id);
    opened.gate.holds = true;
    return opened;
  }

  /** The process is killed, and starts again. The bucket works, and no stream is open. */
  async restart(options: WorldOptions = {}): Promise<BacklogWorld> {
    const { world } = this;
    this.gate.holds = false;
    this.gate.held.length = 0;
    const next = await openWorld({
      ...SIZES,
      ...options,
      seed: 2,
      device: world.device,
      from: { ...world, clock: undefined },
      storage: { ...STORAGE, ...options.storage },
    });
    world.metadata.clock = next.clock;
    return new BacklogWorld(next, this.models);
  }

  /** Each checkpoint names the offset at which it was taken. */
  openOne(id: StreamId): void {
    const checkpointSource = { takeCheckpoint: () => new TextEncoder().encode(String(stream.nextOffset)) };
    const stream: Stream = openStream(this.world, id, { checkpointSource });
    stream.dropRecoveredHeads();
    this.streams[id.partition] = stream;
  }

  /** Returns how many batches there was room for. */
  async append(count: number, among = IDS.length): Promise<number> {
    for (let done = 0; done < count; done++) {
      if (done % 25 === 0) await settleTurns(this.world.clock, 3);
      const partition = this.#next++ % among;
      const batch = makeBatch(this.streams[partition]!.nextOffset, 1, done, BATCH_BYTES);
      if (!tryAppendBatch(this.world, this.streams[partition]!, batch)) return settleTurns(this.world.clock).then(() => done);
      this.models[partition]!.push(batch);
    }
    await settleTurns(this.world.clock);
    return count;
  }

  endOutage(): void {
    this.gate.holds = false;
    while (this.gate.held.length > 0) this.gate.let(0);
  }

  /** Lets time pass until uploads have emptied the WAL by themselves. */
  async awaitEmptyWal(): Promise<void> {
    const { clock, wal } = this.world;
    for (let steps = 0; wal.usedBlocks > 0; steps++) {
      expect(steps).toBeLessThan(1_000);
      await settleTurns(clock, 5);
      await clock.advance(20);
    }
  }

  get readBytes(): number {
    return this.reads.mock.calls.reduce((sum, [, lengthBytes]) => sum + lengthBytes, 0);
  }

  /** The objects have every batch, and each partition's last checkpoint is at its end. */
  async expectAllUploaded(): Promise<void> {
    const { clock, storage, metadata } = this.world;
    for (const id of IDS) {
      const model = this.models[id.partition]!;
      if (model.length === 0) continue;
      const reader = storage.openRanges(id);
      for (let offset = 0; offset < model.length;) {
        const count = await expectBatches(await drive(clock, reader.read(metadata.getRanges(id), offset, NO_LIMIT)), model, offset);
        expect(count).toBeGreaterThan(0);
        offset += count;
      }
      const takenAt = Number(new TextDecoder().decode(await drive(clock, storage.readCheckpoint(id))));
      const storedAt = metadata.getRanges(id).findLast((range) => "hasCheckpoint" in range && range.hasCheckpoint)?.endOffset;
      expect({ takenAt, storedAt }).toEqual({ takenAt: model.length, storedAt: model.length });
    }
    expect(storage.getWaitingBytes(IDS)).toBe(0);
  }
}
