/**
 * Disk I/O for the WAL through the Rust addon. Each read, write or flush becomes a numbered request to native threads or to Linux AIO. The
 * threads report finished requests by a callback, and Linux AIO reports them by an eventfd. The event loop then collects all waiting
 * results at once.
 *
 * Invariants:
 * - The promise of a request is resolved or rejected exactly once.
 * - Until then, the buffer of a write is referenced here, so that it is not garbage-collected while a thread or the kernel reads it.
 * - The device keeps the event loop alive while a request is in flight, and only then.
 */
import { AssertionFailure } from "../base/assert.ts";
import type { Clock } from "../base/clock.ts";
import type { AddonError, NativeDevice, OpenDeviceOptions } from "./addon.ts";
import { EventReader } from "./event-reader.ts";
import type { RawAddon, RawCompletion, RawDevice } from "./raw-addon.ts";

/**
 * The maximum number of I/O requests in flight on one WAL device. Exceeding it fails an assertion, because the caller must then lack flow
 * control.
 */
export const pendingJobsMax = 4096;

interface PendingJob {
  readonly resolve: (bytes: Uint8Array | undefined) => void;
  readonly reject: (error: AddonError) => void;
  /** This reference is never read. It keeps a write's memory alive. */
  readonly bytes: Uint8Array | undefined;
}

class DeviceFailure extends Error implements AddonError {
  override readonly name = "DeviceFailure";
  readonly code: string;

  constructor(code: string, message: string) {
    super(message);
    this.code = code;
  }
}

/** Opens the file or block device of a WAL through the addon. Throws an AddonError if that fails. */
export function openNativeDevice(addon: RawAddon, options: OpenDeviceOptions, clock: Clock): NativeDevice {
  return new QueuedDevice(addon, options, clock);
}

class QueuedDevice implements NativeDevice {
  readonly kind: "file" | "block";
  readonly capacityBytes: number;
  readonly logicalBlockBytes: number;
  readonly #raw: RawDevice;
  readonly #path: string;
  /** Watches the eventfd by which Linux AIO reports completed writes. It is undefined if native threads do all I/O. */
  #events: EventReader | undefined;
  #strategy: string;
  /**
   * The error with which all further writes are rejected. It is set if the write method `aio` was explicitly requested, and has turned out
   * not to work.
   */
  #refusal: DeviceFailure | undefined;
  readonly #pending = new Map<number, PendingJob>();
  #lastToken = 0;
  #closed: Promise<void> | undefined;
  #finishClose: (() => void) | undefined;

  constructor(addon: RawAddon, options: OpenDeviceOptions, clock: Clock) {
    this.#path = options.path;
    this.#raw = addon.openDevice(options, () => this.#takeCompletions());
    this.kind = this.#raw.kind;
    this.capacityBytes = this.#raw.capacityBytes;
    this.#strategy = this.#raw.strategy;
    this.logicalBlockBytes = this.#raw.logicalBlockBytes;
    const descriptor = this.#raw.eventDescriptor ?? undefined;
    if (descriptor === undefined) return;
    this.#events = new EventReader({
      descriptor,
      clock,
      onEvent: () => this.#takeCompletions(),
      onBroken: (reason) => this.#stopAio(reason, options.writeMethod === "aio"),
      isBusy: () => this.#pending.size > 0,
    });
  }

  get strategy(): string {
    return this.#strategy;
  }

  write(bytes: Uint8Array, deviceOffset: number): Promise<void> {
    if (this.#refusal !== undefined) return Promise.reject(this.#refusal);
    if (this.#closed === undefined) this.#events?.expectEvent();
    return this.#submit((token) => this.#raw.submitWrite(token, bytes, deviceOffset), bytes) as Promise<void>;
  }

  async read(deviceOffset: number, lengthBytes: number): Promise<Uint8Array> {
    const bytes = await this.#submit((token) => this.#raw.submitRead(token, deviceOffset, lengthBytes), undefined);
    if (bytes?.length !== lengthBytes) throw new AssertionFailure(`a read of ${lengthBytes} bytes gave ${bytes?.length}`);
    return bytes;
  }

  async flush(): Promise<void> {
    await this.#submit((token) => this.#raw.submitFlush(token), undefined);
  }

  close(): Promise<void> {
    this.#closed ??= new Promise((resolve) => {
      this.#finishClose = () => {
        this.#events?.close();
        this.#raw.close();
        resolve();
      };
      if (this.#pending.size === 0) this.#finishClose();
    });
    return this.#closed;
  }

  #submit(queue: (token: number) => void, bytes: Uint8Array | undefined): Promise<Uint8Array | undefined> {
    return new Promise((resolve, reject) => {
      if (this.#closed !== undefined) throw new DeviceFailure("CLOSED", `${this.#path} is closed`);
      if (this.#pending.size >= pendingJobsMax) throw new AssertionFailure(`${pendingJobsMax} jobs are in flight on ${this.#path}`);
      this.#lastToken += 1;
      queue(this.#lastToken);
      this.#pending.set(this.#lastToken, { resolve, reject, bytes });
    });
  }

  #stopAio(reason: string, isFatal: boolean): void {
    this.#events = undefined;
    this.#raw.stopAio(reason);
    this.#strategy = this.#raw.strategy;
    if (isFatal) this.#refusal = new DeviceFailure("AIO_REFUSED", `Linux AIO does not work here: ${reason}`);
    this.#takeCompletions();
  }

  #takeCompletions(): void {
    for (const completion of this.#raw.takeCompletions()) this.#settle(completion);
    if (this.#pending.size === 0) this.#finishClose?.();
  }

  #settle(completion: RawCompletion): void {
    const job = this.#pending.get(completion.token);
    if (job === undefined) throw new AssertionFailure(`job ${completion.token} on ${this.#path} completed twice or was never submitted`);
    this.#pending.delete(completion.token);
    const { code, message, bytes } = completion;
    if (typeof code === "string") job.reject(new DeviceFailure(code, message ?? code));
    else job.resolve(bytes ?? undefined);
  }
}
