/**
 * Waits for a Linux eventfd on the event loop, without a thread. It opens the descriptor as a stream, which Bun polls.
 *
 * An open stream keeps the process alive, and Bun has no way to prevent that. Opening a new stream for each event would cost more CPU than
 * a thread. So the stream stays open while it is used, and is closed after a second without use.
 */
import type { Clock } from "../base/clock.ts";
import { messageOf } from "../base/trouble.ts";

const IDLE_MS = 1000;

export interface EventReaderOptions {
  readonly descriptor: number;
  readonly clock: Clock;
  readonly onEvent: () => void;
  /** Called once if the runtime cannot wait for this descriptor. No event is noticed after that. */
  readonly onBroken: (reason: string) => void;
  /**
   * Returns whether an I/O operation is in flight, whose completion will signal the eventfd. The eventfd is watched for as long as that is
   * true.
   */
  readonly isBusy: () => boolean;
}

interface EventStream {
  read(): Promise<{ readonly done: boolean }>;
  cancel(): Promise<void>;
}

export class EventReader {
  readonly #options: EventReaderOptions;
  #stream: EventStream | undefined;
  #wasUsed = false;

  constructor(options: EventReaderOptions) {
    this.#options = options;
  }

  /**
   * Call this before starting an operation that will signal the eventfd. It makes sure that the eventfd is watched, so that `onEvent` is
   * called.
   */
  expectEvent(): void {
    this.#wasUsed = true;
    if (this.#stream !== undefined) return;
    const stream: EventStream = Bun.file(this.#options.descriptor).stream().getReader();
    this.#stream = stream;
    void this.#readAll(stream);
    this.#closeWhenUnused(stream);
  }

  close(): void {
    const stream = this.#stream;
    this.#stream = undefined;
    void stream?.cancel();
  }

  async #readAll(stream: EventStream): Promise<void> {
    for (;;) {
      let broken: string | undefined;
      try {
        if ((await stream.read()).done) broken = "its stream has ended";
      } catch (error) {
        broken = messageOf(error);
      }
      if (this.#stream !== stream) return;
      if (broken !== undefined) {
        this.close();
        this.#options.onBroken(`the runtime cannot wait for an eventfd: ${broken}`);
        return;
      }
      this.#options.onEvent();
    }
  }

  #closeWhenUnused(stream: EventStream): void {
    this.#wasUsed = false;
    this.#options.clock.schedule(IDLE_MS, () => {
      if (this.#stream !== stream) return;
      if (this.#wasUsed || this.#options.isBusy()) this.#closeWhenUnused(stream);
      else this.close();
    });
  }
}
