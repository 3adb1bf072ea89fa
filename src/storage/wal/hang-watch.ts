/**
 * Reports a WAL device that hangs, which means that an operation neither finishes nor fails. A broken volume looks like this on Amazon
 * Linux, where the kernel waits for an NVMe volume for ever. Without this report, nothing would say why produce requests have stopped.
 *
 * The watch wraps the device interface, so it sees every operation of every kind of device. It only reports, and aborts nothing. A hanging
 * operation may still succeed, and the process could not exit anyway before the kernel returns its writes.
 */
import type { Clock, TimerHandle } from "../../base/clock.ts";
import type { Logger, Metrics } from "../../telemetry/telemetry.ts";
import type { WalDevice } from "./wal-device.ts";

/**
 * A device operation counts as hanging after this time. It is far above what a healthy volume needs, and well below a producer's timeout.
 * The alert rule and docs/alerts.md use the same number.
 */
export const HANG_MS = 5_000;

type OperationKind = "open" | "read" | "write" | "flush";

interface Operation {
  readonly kind: OperationKind;
  readonly startedMs: number;
}

export interface HangWatchOptions {
  readonly clock: Clock;
  readonly logger: Logger;
  /** The registry for the metric about hanging device operations. Command-line tools leave it out, because nobody scrapes their metrics. */
  readonly metrics?: Metrics;
}

export class HangWatch {
  readonly #clock: Clock;
  readonly #logger: Logger;
  /** The device operations that have begun and not finished, oldest first. */
  readonly #unfinished = new Set<Operation>();
  /** The total size of the device reads and writes that have begun and not finished. */
  #inFlightBytes = 0;
  #onWritten: ((tookMs: number, inFlightBytes: number) => void) | undefined;
  #timer: TimerHandle | undefined;
  /** The I/O operation on the WAL device that was logged as hanging. The field is cleared when the device responds again. */
  #reported: Operation | undefined;

  constructor({ clock, logger, metrics }: HangWatchOptions) {
    this.#clock = clock;
    this.#logger = logger;
    metrics?.observedGauge(
      "weir_wal_oldest_write_seconds",
      "Age of the oldest write that the WAL device has not finished; 0 when there is none",
      () => this.#ageOfOldest("write", "flush") / 1000,
    );
    metrics?.observedGauge(
      "weir_wal_oldest_read_seconds",
      "Age of the oldest read that the WAL device has not finished; 0 when there is none",
      () => this.#ageOfOldest("open", "read") / 1000,
    );
  }

  /** Describes, for the /readyz endpoint, the oldest I/O operation that hangs on the WAL's device. It is undefined while none hangs. */
  get problem(): string | undefined {
    const [oldest] = this.#unfinished;
    return oldest === undefined || this.#ageOf(oldest) < HANG_MS ? undefined : this.#describe(oldest);
  }

  /** The age of the oldest unfinished device operation, or 0 if there is none. */
  get hangMs(): number {
    const [oldest] = this.#unfinished;
    return oldest === undefined ? 0 : this.#ageOf(oldest);
  }

  /**
   * Sets the listener that is called after each successful write to the device. There can be only one. `inFlightBytes` is the size of all
   * reads and writes that were in flight when the write began, including the write itself.
   */
  onWritten(listener: (tookMs: number, inFlightBytes: number) => void): void {
    this.#onWritten = listener;
  }

  /** Wraps the device, so that its reads, writes and flushes are watched for hangs. */
  watch(device: WalDevice): WalDevice {
    return {
      get description() {
        return device.description;
      },
      capacityBytes: device.capacityBytes,
      write: (bytes, deviceOffset) => this.track("write", () => device.write(bytes, deviceOffset), bytes.length),
      read: (deviceOffset, lengthBytes) => this.track("read", () => device.read(deviceOffset, lengthBytes), lengthBytes),
      flush: () => this.track("flush", () => device.flush()),
      close: () => device.close(),
    };
  }

  async track<Value>(kind: OperationKind, start: () => Promise<Value>, bytes = 0): Promise<Value> {
    const operation = { kind, startedMs: this.#clock.monotonicMs() };
    this.#unfinished.add(operation);
    this.#timer ??= this.#clock.schedule(HANG_MS, this.#check);
    this.#inFlightBytes += bytes;
    const inFlightBytes = this.#inFlightBytes;
    try {
      const value = await start();
      if (kind === "write") this.#onWritten?.(this.#ageOf(operation), inFlightBytes);
      return value;
    } finally {
      this.#inFlightBytes -= bytes;
      this.#unfinished.delete(operation);
      if (this.#reported !== undefined) this.#noteProgress(this.#reported);
    }
  }

  /**
   * Logs an error if the oldest unfinished I/O operation on the WAL's device has taken HANG_MS or longer. All operations share one timer,
   * so this check runs only about once every HANG_MS, however busy the device is.
   */
  readonly #check = (): void => {
    this.#timer = undefined;
    const [oldest] = this.#unfinished;
    if (oldest === undefined || this.#reported !== undefined) return;
    const ageMs = this.#ageOf(oldest);
    if (ageMs < HANG_MS) {
      this.#timer = this.#clock.schedule(HANG_MS - ageMs, this.#check);
      return;
    }
    this.#reported = oldest;
    this.#logger.error("wal.device-hung", this.#describe(oldest), { operation: oldest.kind, unfinished: this.#unfinished.size });
  };

  /** After a hang of the WAL's device, logs that the device responds again. It logs nothing while any I/O has been pending for HANG_MS. */
  #noteProgress(reported: Operation): void {
    const [oldest] = this.#unfinished;
    if (oldest !== undefined && this.#ageOf(oldest) >= HANG_MS) return;
    this.#reported = undefined;
    this.#logger.info("wal.device-responding", "the WAL device responds again", { hungMs: Math.round(this.#ageOf(reported)) });
    if (oldest !== undefined) this.#timer ??= this.#clock.schedule(HANG_MS - this.#ageOf(oldest), this.#check);
  }

  #ageOfOldest(...kinds: readonly OperationKind[]): number {
    for (const operation of this.#unfinished) if (kinds.includes(operation.kind)) return this.#ageOf(operation);
    return 0;
  }

  #ageOf({ startedMs }: Operation): number {
    return this.#clock.monotonicMs() - startedMs;
  }

  #describe(oldest: Operation): string {
    const seconds = Math.floor(this.#ageOf(oldest) / 1000);
    return `the WAL device does not respond: ${NAMES[oldest.kind]} has not finished for ${seconds} s`;
  }
}

const NAMES: Readonly<Record<OperationKind, string>> = { open: "opening it", read: "a read", write: "a write", flush: "a flush" };
