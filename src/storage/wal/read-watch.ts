/**
 * Distinguishes a WAL device with a bad block from a device that is lost. When all reads have failed for 5 s, the WAL's header is read:
 * - If the header is this WAL's, only some blocks are bad, and the callers keep retrying their reads.
 * - If the header is another WAL's, or stays unreadable for `failAfterMs`, the device is lost. The broker must stop even if it is idle,
 *   because it could never upload the records that it has acknowledged.
 *
 * The watch does not probe an idle device. It need not, because records that exist only on the device are read for their upload within
 * `upload.interval.ms`.
 */
import type { Clock, TimerHandle } from "../../base/clock.ts";
import type { Crc32c } from "../../base/crc32c.ts";
import { messageOf, Trouble } from "../../base/trouble.ts";
import { readHeader } from "./header-store.ts";
import type { WalDevice } from "./wal-device.ts";
import type { WalHeader } from "./wal-format.ts";

/** The WAL's header is checked when reads have failed for this long, and then again at this interval. */
const CHECK_INTERVAL_MS = 5_000;

export interface ReadWatchOptions {
  readonly device: WalDevice;
  /** The header that this broker wrote when it opened the WAL. If the device later shows another WAL id or WAL epoch, it counts as lost. */
  readonly header: WalHeader;
  readonly crc32c: Crc32c;
  readonly clock: Clock;
  readonly failAfterMs: number;
  /** Is called when reads from the WAL's device keep failing and even the WAL's header cannot be read. It is called once per outage. */
  readonly onUnreadable: (reason: string) => void;
  /** Is called when any read succeeds again after the WAL's header was unreadable. */
  readonly onReadable: () => void;
  /** Is called once, when the WAL's device has stayed unreadable for `failAfterMs` or no longer holds this WAL. No more checks follow. */
  readonly onLost: (trouble: Trouble) => void;
}

export class ReadWatch {
  readonly #options: ReadWatchOptions;
  /** The monotonic time since which all reads of the WAL device have failed. It is undefined if the last read succeeded. */
  #failingSinceMs: number | undefined;
  /** True if a read from the WAL's device has failed since the broker last began to check whether the WAL's header is readable. */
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

  /** Reads from the device, and records whether the read succeeded or failed. */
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
    this.#checkLater();
  }

  #checkLater(): void {
    this.#timer?.cancel();
    this.#timer = this.#options.clock.schedule(CHECK_INTERVAL_MS, () => {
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
    // Some reads from the WAL's device have failed, but the WAL's header is intact. So only some blocks are bad, and the device does not
    // count as lost. The callers report and retry their failed reads. The header check repeats while reads keep failing and none succeeds.
    this.#noteReadable();
    this.#failingSinceMs = this.#hasFailedAgain ? clock.monotonicMs() : undefined;
    if (this.#hasFailedAgain) this.#checkLater();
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
    this.#checkLater();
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
