/**
 * Tells a WAL device with a bad block from one that is lost. When reads have only failed for a while, the header is read. If it is this
 * WAL's, the failed reads are retried. If it is another one, or unreadable for `failAfterMs`, the broker must stop, even if it is idle:
 * what it acknowledged could never be uploaded.
 *
 * Nothing is read while reads succeed, or while there are none: what lies on the device alone is read for its upload within
 * `upload.interval.ms`.
 */
import type { Clock, TimerHandle } from "../../base/clock.ts";
import type { Crc32c } from "../../base/crc32c.ts";
import { messageOf, Trouble } from "../../base/trouble.ts";
import { readHeader } from "./header-store.ts";
import type { WalDevice } from "./wal-device.ts";
import type { WalHeader } from "./wal-format.ts";

/** Reads fail for so long before the header is looked at, and between two looks. */
const LOOK_EVERY_MS = 5_000;

export interface ReadWatchOptions {
  readonly device: WalDevice;
  /** As durable on the device: of this opening. */
  readonly header: WalHeader;
  readonly crc32c: Crc32c;
  readonly clock: Clock;
  readonly failAfterMs: number;
  /** The header cannot be read either: said once, until `onReadable`. */
  readonly onUnreadable: (reason: string) => void;
  /** A read succeeds again, the header's or another one. */
  readonly onReadable: () => void;
  /** Once; nothing is watched any more. */
  readonly onLost: (trouble: Trouble) => void;
}

export class ReadWatch {
  readonly #options: ReadWatchOptions;
  /** When reads began to fail; undefined: the last one succeeded. */
  #failingSinceMs: number | undefined;
  /** A read has failed since the header was looked at. */
  #hasFailedAgain = false;
  #isHeaderUnreadable = false;
  #timer: TimerHandle | undefined;
  #isStopped = false;

  constructor(options: ReadWatchOptions) {
    this.#options = options;
  }

  get description(): string {
    return this.#options.device.description;
  }

  /** The device's read; how it ends is noted. */
  async read(deviceOffset: number, lengthBytes: number): Promise<Uint8Array> {
    try {
      const bytes = await this.#options.device.read(deviceOffset, lengthBytes);
      this.#succeeded();
      return bytes;
    } catch (error) {
      this.#failed();
      throw error;
    }
  }

  stop(): void {
    this.#isStopped = true;
    this.#timer?.cancel();
    this.#timer = undefined;
  }

  #succeeded(): void {
    this.#failingSinceMs = undefined;
    this.#timer?.cancel();
    this.#timer = undefined;
    this.#noteReadable();
  }

  #failed(): void {
    if (this.#isStopped) return;
    this.#hasFailedAgain = true;
    if (this.#failingSinceMs !== undefined) return;
    this.#failingSinceMs = this.#options.clock.monotonicMs();
    this.#lookLater();
  }

  #lookLater(): void {
    this.#timer?.cancel();
    this.#timer = this.#options.clock.schedule(LOOK_EVERY_MS, () => {
      this.#checkDevice().catch((error: unknown) => this.#noteUnreadable(error));
    });
  }

  async #checkDevice(): Promise<void> {
    const { device, crc32c, header, clock } = this.#options;
    this.#hasFailedAgain = false;
    const read = await readHeader(device, crc32c);
    if (this.#isStopped || this.#failingSinceMs === undefined) return;
    const isOurs = read.kind === "valid" && read.header.walId === header.walId && read.header.walEpoch === header.walEpoch;
    if (!isOurs) {
      const found = read.kind === "valid" ? `WAL ${read.header.walId} of epoch ${read.header.walEpoch}` : "no Weir header";
      this.#lose(`reads fail, and the device now holds ${found} instead of WAL ${header.walId} of epoch ${header.walEpoch}`);
      return;
    }
    // A bad place: whoever reads it says so, and tries again. The device is looked at again for as long as that fails and nothing else is
    // read.
    this.#noteReadable();
    this.#failingSinceMs = this.#hasFailedAgain ? clock.monotonicMs() : undefined;
    if (this.#hasFailedAgain) this.#lookLater();
  }

  #noteUnreadable(error: unknown): void {
    if (this.#isStopped || this.#failingSinceMs === undefined) return;
    const { clock, failAfterMs, onUnreadable } = this.#options;
    const reason = messageOf(error);
    const failingMs = clock.monotonicMs() - this.#failingSinceMs;
    if (failingMs >= failAfterMs) {
      this.#lose(`no read has succeeded for ${Math.round(failingMs)} ms, not even of its header: ${reason}`, error);
      return;
    }
    if (!this.#isHeaderUnreadable) {
      this.#isHeaderUnreadable = true;
      onUnreadable(reason);
    }
    this.#lookLater();
  }

  #noteReadable(): void {
    if (!this.#isHeaderUnreadable) return;
    this.#isHeaderUnreadable = false;
    this.#options.onReadable();
  }

  #lose(why: string, cause?: unknown): void {
    this.stop();
    this.#options.onLost(
      new Trouble({
        code: "wal-failed",
        message: `WAL ${this.#options.device.description}: ${why}`,
        remedy:
          "check that the volume is attached and healthy; the broker starts again under a new WAL epoch and recovers what was acknowledged",
        retryable: false,
        exitCode: 70,
        cause,
      }),
    );
  }
}
