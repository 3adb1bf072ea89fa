/** A real WAL on a modelled volume under a virtual clock, with producers and readers. Every figure is exact and repeats with the seed. */
import type { Clock, TimerHandle } from "../../../../src/base/clock.ts";
import type { ReadPurpose } from "../../../../src/flow/volume/read-queue.ts";
import type { StatedVolumeLimits } from "../../../../src/flow/volume/volume-budget.ts";
import { MemoryWalDevice } from "../../../../src/storage/wal/memory-wal-device.ts";
import type { PayloadPlace, Wal } from "../../../../src/storage/wal/wal.ts";
import type { WalDevice } from "../../../../src/storage/wal/wal-device.ts";
import { PrometheusMetrics } from "../../../../src/telemetry/prometheus-metrics.ts";
import { appendOne, entryOf, openTestWal, TOPIC_A } from "../../storage/wal/wal-harness.ts";
import { ManualClock } from "../../support/manual-clock.ts";
import { RecordingLogger } from "../../support/recording-telemetry.ts";
import { SeededRandom } from "../../support/seeded-random.ts";

const MEBIBYTE = 2 ** 20;
const OPERATION_BYTES = 256 * 1024;
const PERIOD_MS = 100;
/** After a pause of the process, the thread that writes runs so much later than the event loop. */
const THREAD_WAKE_MS = 3;
const STREAM = { topicId: TOPIC_A, partition: 0 };

/** One budget for reads and writes. `periodic` refills it every 100 ms, as Linux does. `queued` serves one request after the other. */
export interface VolumeModel {
  readonly kind?: "periodic" | "queued";
  readonly iops?: number;
  readonly bytesPerSecond?: number;
  /** Share of the writes that take 3 to 12 ms more, whatever the load is. */
  readonly noise?: number;
  /** The whole process stands still so often each second, for up to 40 ms. */
  readonly pausesPerSecond?: number;
  /** The volume stalls at the start of each period, whatever the load is. With `isQuota` the process stands still, and its writes too. */
  readonly stalls?: { readonly everyMs: number; readonly forMs: number; readonly isQuota?: boolean };
}

export const GP3 = { iops: 3000, bytesPerSecond: 125e6 };

export interface Result {
  readonly p50: number;
  readonly p99: number;
  readonly requestsPerSecond: number;
  /** The most that the device was asked for in any whole second. */
  readonly peakIops: number;
  readonly peakBytes: number;
  readonly readBytesPerSecond: number;
}

/** Open loop with `perSecond` (random distances if `isRandom`), or closed loop with `inFlight` requests. */
export type Load = { readonly bytes: number; readonly reader?: { readonly purpose: ReadPurpose; readonly every: number } } & (
  | { readonly perSecond: number; readonly isRandom?: boolean }
  | { readonly inFlight: number }
);

export class VolumeRig {
  model: VolumeModel;
  readonly logger = new RecordingLogger();
  readonly time = new ManualClock();
  readonly #metrics = new PrometheusMetrics();
  readonly #random = new SeededRandom(11);
  #wal!: Wal;
  #period = { index: 0, operations: 0, bytes: 0 };
  #busyUntilMs = 0;
  #seconds = new Map<number, { operations: number; bytes: number }>();
  #places: PayloadPlace[] = [];
  #offset = 0;

  private constructor(model: VolumeModel) {
    this.model = model;
  }

  /** `stated` null: the WAL does not pace at all. */
  static async open(model: VolumeModel, stated: StatedVolumeLimits | null = {}): Promise<VolumeRig> {
    const rig = new VolumeRig(model);
    const memory = new MemoryWalDevice(64 * MEBIBYTE);
    let isOpen = false;
    const device: WalDevice = {
      description: "model",
      capacityBytes: memory.capacityBytes,
      write: (bytes, at) => (isOpen ? rig.#serve(bytes.length, true) : Promise.resolve()).then(() => memory.write(bytes, at)),
      read: (at, length) => (isOpen ? rig.#serve(length, false) : Promise.resolve()).then(() => memory.read(at, length)),
      flush: () => memory.flush(),
      close: () => memory.close(),
    };
    const { logger } = rig;
    const options = { clock: rig.#makeClock(), logger, metrics: rig.#metrics, crc32c: () => 0, poisonReused: false };
    rig.#wal = (await openTestWal(device, { ...options, ring: new Uint8Array(48 * MEBIBYTE), volume: stated ?? undefined })).wal;
    isOpen = true;
    return rig;
  }

  /** From now on another broker's copy is written to the same volume. */
  holdCopy(perSecond: number, bytes: number): void {
    this.time.schedule(1000 / perSecond, () => {
      this.#wal.countReplicaWrite(bytes);
      void this.#serve(bytes, true);
      this.holdCopy(perSecond, bytes);
    });
  }

  get isLimiting(): boolean {
    return this.#wal.isVolumeLimiting;
  }

  async readMetric(name: string): Promise<number> {
    return Number(new RegExp(`^${name} (.+)$`, "m").exec(await this.#metrics.render())?.[1]);
  }

  async run(seconds: number, load: Load, pauseMs = 300): Promise<Result> {
    const { time } = this;
    const endMs = time.monotonicMs() + seconds * 1000;
    const isRunning = (): boolean => time.monotonicMs() < endMs;
    const waits: number[] = [];
    let readBytes = 0;
    this.#seconds.clear();
    const payload = new Uint8Array(load.bytes);
    const send = (then?: () => void): void => {
      if (!isRunning()) return;
      const sentMs = time.monotonicMs();
      void this.#produce(payload).then(() => {
        if (isRunning()) waits.push(time.monotonicMs() - sentMs);
        then?.();
      });
    };
    if ("inFlight" in load) {
      const next = (): void => void time.schedule(0.1 + 0.1 * this.#draw(), () => send(next));
      for (let request = 0; request < load.inFlight; request++) next();
    } else {
      let dueMs = time.monotonicMs();
      const next = (): void => {
        if (this.#draw() < (this.model.pausesPerSecond ?? 0) / load.perSecond) time.standStill(40 * this.#draw());
        send();
        dueMs += ((load.isRandom ? -Math.log(1 - this.#draw()) : 1) * 1000) / load.perSecond;
        if (isRunning()) time.schedule(Math.max(0, dueMs - time.monotonicMs()), next);
      };
      next();
    }
    const read = async ({ purpose, every }: NonNullable<Load["reader"]>): Promise<void> => {
      while (isRunning()) {
        const places = this.#places.slice(-64 * every).filter((_, index) => index % every === 0);
        if (places.length === 0) await time.sleep(1);
        const count = (_: number, bytes: Uint8Array): void => {
          readBytes += bytes.length;
        };
        await this.#wal.readAll(places, count, purpose).catch(() => time.sleep(1));
      }
    };
    if (load.reader !== undefined) for (let reader = 0; reader < 2; reader++) void read(load.reader);
    await time.advance(seconds * 1000 + pauseMs);
    waits.sort((left, right) => left - right);
    const peak = (name: "operations" | "bytes"): number => Math.max(...[...this.#seconds.values()].map((second) => second[name]));
    return {
      p50: waits[Math.floor(waits.length * 0.5)] ?? Number.NaN,
      p99: waits[Math.floor(waits.length * 0.99)] ?? Number.NaN,
      requestsPerSecond: waits.length / seconds,
      peakIops: peak("operations"),
      peakBytes: peak("bytes"),
      readBytesPerSecond: readBytes / seconds,
    };
  }

  async #produce(payload: Uint8Array): Promise<void> {
    const baseOffset = this.#offset++;
    const location = appendOne(this.#wal, entryOf(STREAM, baseOffset, payload));
    const cut = baseOffset % Math.ceil((4 * MEBIBYTE) / payload.length) === 0 ? this.#wal.cut() : undefined;
    void cut?.durable.then((position) => this.#wal.trimTo(position));
    await this.#wal.whenDurable();
    this.#places.push({ location, stream: STREAM, leaderEpoch: 3, baseOffset });
    if (this.#places.length > 20_000) this.#places = this.#places.slice(-10_000);
  }

  #draw(): number {
    return this.#random.nextFloat();
  }

  /** Timers have a resolution of a millisecond and are a little late, as the runtime's are. */
  #makeClock(): Clock {
    const { time } = this;
    return {
      wallMs: () => time.wallMs(),
      earliestWallMs: () => time.wallMs(),
      latestWallMs: () => time.wallMs(),
      monotonicMs: () => time.monotonicMs(),
      schedule: (delayMs, callback): TimerHandle => time.schedule(Math.max(1, Math.floor(delayMs)) + 0.1, callback),
      defer: (callback) => void time.schedule(0.01, callback),
      sleep: (delayMs, signal) => time.sleep(delayMs, signal),
    };
  }

  #serve(bytes: number, isWrite: boolean): Promise<void> {
    const nowMs = this.time.monotonicMs();
    const { kind = "periodic", iops = Number.POSITIVE_INFINITY, bytesPerSecond = Number.POSITIVE_INFINITY, noise = 0 } = this.model;
    const operations = Math.ceil(bytes / OPERATION_BYTES);
    const second = this.#seconds.get(Math.floor(nowMs / 1000)) ?? { operations: 0, bytes: 0 };
    this.#seconds.set(Math.floor(nowMs / 1000), { operations: second.operations + operations, bytes: second.bytes + bytes });
    let startMs: number;
    if (kind === "queued") {
      startMs = Math.max(nowMs, this.#busyUntilMs);
      this.#busyUntilMs = startMs + 1000 * Math.max(operations / iops, bytes / bytesPerSecond);
    } else {
      const index = Math.floor(nowMs / PERIOD_MS);
      if (index > this.#period.index) this.#period = { index, operations: 0, bytes: 0 };
      const isSpent = this.#period.operations + operations > iops / 10 || this.#period.bytes + bytes > bytesPerSecond / 10;
      if (isSpent) this.#period = { index: this.#period.index + 1, operations: 0, bytes: 0 };
      this.#period.operations += operations;
      this.#period.bytes += bytes;
      startMs = Math.max(nowMs, this.#period.index * PERIOD_MS);
    }
    const { stalls } = this.model;
    if (stalls !== undefined && nowMs % stalls.everyMs < stalls.forMs) {
      const leftMs = stalls.forMs - (nowMs % stalls.everyMs);
      if (stalls.isQuota) this.time.schedule(0, () => this.time.standStill(leftMs));
      startMs = Math.max(startMs, nowMs + leftMs + (stalls.isQuota ? THREAD_WAKE_MS : 0));
    }
    const noiseMs = isWrite && this.#draw() < noise ? 3 + 9 * this.#draw() : 0;
    return this.time.sleep(startMs - nowMs + 0.1 + bytes / 2e6 + noiseMs);
  }
}
