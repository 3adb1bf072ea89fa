/**
 * Writes to the WAL device and retries a failed write with the same bytes at the same position, because an append cannot be undone. If
 * writes have failed for `failAfterMs`, the writer stops for good and reports no write as durable any more.
 */
import { assert } from "../../base/assert.ts";
import { longestPauseMs } from "../../base/backoff.ts";
import type { Clock } from "../../base/clock.ts";
import { messageOf, Trouble } from "../../base/trouble.ts";
import type { WalDevice } from "./wal-device.ts";

const BACKOFF = { firstPauseMs: 10, maxPauseMs: 1_000 };

export interface WriteEvents {
  /** Is called when a write has failed and will be retried. `failingWrites` counts the writes that are failing now, including this one. */
  onFailing(reason: string, failingWrites: number): void;
  /**
   * Is called when the disk works again, which means that every failed write has succeeded on a retry. `repeats` is the number of retries.
   */
  onWorking(repeats: number): void;
  onGivenUp(trouble: Trouble): void;
}

export class DurableWriter {
  readonly #device: WalDevice;
  readonly #clock: Clock;
  readonly #failAfterMs: number;
  readonly #events: WriteEvents;
  /**
   * The device offsets of the writes that are not durable yet, in any order. The list is short, because the WAL limits its concurrent
   * writes (`writeDepth`).
   */
  readonly #offsets: number[] = [];
  #failing = 0;
  #repeats = 0;
  #stopped = false;

  constructor(device: WalDevice, clock: Clock, failAfterMs: number, events: WriteEvents) {
    this.#device = device;
    this.#clock = clock;
    this.#failAfterMs = failAfterMs;
    this.#events = events;
  }

  get inFlight(): number {
    return this.#offsets.length;
  }

  /** Whether a write that begins at `deviceOffset` is in flight, or is being retried. */
  isWriting(deviceOffset: number): boolean {
    return this.#offsets.includes(deviceOffset);
  }

  /**
   * Writes `bytes` at `deviceOffset`, and calls `onDurable` once they are durable. The caller must not change `bytes` until then.
   * `onDurable` is never called after the writer has stopped.
   */
  write(bytes: Uint8Array, deviceOffset: number, onDurable: () => void): void {
    // Two writes to the same position must not be in flight together, because they could reach the device in either order.
    assert(!this.isWriting(deviceOffset), "two writes to one place are in flight", deviceOffset);
    this.#offsets.push(deviceOffset);
    this.#attempt(bytes, deviceOffset, onDurable, undefined, 0);
  }

  /** Stops retrying failed disk writes. The outcome of writes that are still in flight is not reported. */
  stop(): void {
    this.#stopped = true;
  }

  #attempt(bytes: Uint8Array, deviceOffset: number, onDurable: () => void, failingSinceMs: number | undefined, failures: number): void {
    const settled = (error?: unknown, failed = false): void => {
      if (this.#stopped) return;
      if (failed) this.#repeat(bytes, deviceOffset, onDurable, failingSinceMs, failures + 1, error);
      else this.#succeeded(deviceOffset, onDurable, failingSinceMs !== undefined);
    };
    this.#device.write(bytes, deviceOffset).then(
      () => settled(),
      (error: unknown) => settled(error, true),
    );
  }

  #succeeded(deviceOffset: number, onDurable: () => void, wasFailing: boolean): void {
    const index = this.#offsets.indexOf(deviceOffset);
    assert(index >= 0, "a write becomes durable twice", deviceOffset);
    this.#offsets[index] = this.#offsets.at(-1)!;
    this.#offsets.pop();
    if (wasFailing) {
      this.#failing -= 1;
      if (this.#failing === 0) {
        this.#events.onWorking(this.#repeats);
        this.#repeats = 0;
      }
    }
    onDurable();
  }

  #repeat(
    bytes: Uint8Array,
    deviceOffset: number,
    onDurable: () => void,
    failingSinceMs: number | undefined,
    failures: number,
    error: unknown,
  ): void {
    const now = this.#clock.monotonicMs();
    const since = failingSinceMs ?? now;
    if (failingSinceMs === undefined) this.#failing += 1;
    this.#repeats += 1;
    const reason = messageOf(error);
    if (now - since >= this.#failAfterMs) {
      this.#stopped = true;
      this.#events.onGivenUp(
        new Trouble({
          code: "wal-failed",
          message: `WAL ${this.#device.description}: a write at byte ${deviceOffset} has failed for ${Math.round(now - since)} ms: ${reason}`,
          remedy: "check the volume; the broker starts again under a new WAL epoch and recovers what was acknowledged",
          retryable: false,
          exitCode: 70,
          cause: error,
        }),
      );
      return;
    }
    this.#events.onFailing(reason, this.#failing);
    this.#clock.schedule(longestPauseMs(BACKOFF, failures), () => {
      if (!this.#stopped) this.#attempt(bytes, deviceOffset, onDurable, since, failures);
    });
  }
}
