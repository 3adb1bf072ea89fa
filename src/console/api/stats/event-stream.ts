/**
 * Server-sent events that repeat the current stats at an interval. Each repetition is called a round. A slow client misses rounds, and
 * receives an event that says how many it has missed. `access/admission.ts` adds the heartbeats, and limits the number of streams.
 */
import type { Clock } from "../../../base/clock.ts";
import { LinkedController } from "../../../base/waits/linked-controller.ts";

export const ROUND_MS = 2_000;
/**
 * The maximum number of rounds (periodic updates of the stats) that are queued for a slow HTTP client. While the queue is full, further
 * rounds are skipped.
 */
export const QUEUED_ROUNDS_MAX = 4;
/**
 * The event stream ends after this many consecutive rounds (periodic updates of the stats) were skipped because the HTTP client did not
 * read.
 */
export const SKIPPED_ROUNDS_MAX = 60;

export type ServerEvent = readonly [name: string, data: unknown];

export interface EventStreamOptions {
  readonly clock: Clock;
  /** Aborts when the reader has disconnected. */
  readonly signal: AbortSignal;
  /**
   * Is called when the HTTP client first reads from the stream. It must return a function that builds the events for each periodic update
   * of the stats. The signal `ended` aborts when the stream ends.
   */
  readonly begin: (ended: AbortSignal) => () => Promise<readonly ServerEvent[]>;
  /**
   * Returns the final event if the stream must end, for example because the login has ended. It is called before each update of the stats
   * is built, and again before that update is sent.
   */
  readonly findEnd: () => ServerEvent | undefined;
  readonly rounds: number;
}

export const EVENT_HEADERS = { "content-type": "text/event-stream", "cache-control": "no-store", "x-accel-buffering": "no" };

export const encodeEvents = (events: readonly ServerEvent[]): string =>
  events.map(([name, data]) => `event: ${name}\ndata: ${JSON.stringify(data)}\n\n`).join("");

export function openEventStream(options: EventStreamOptions): ReadableStream<Uint8Array> {
  const { clock, begin, findEnd, rounds } = options;
  const ending = new LinkedController(options.signal);
  const ended = ending.signal;
  const queue: string[] = [];
  let isStarted = false;
  let wake = (): void => {};
  let isCancelled = false;
  const push = (text: string): void => {
    queue.push(text);
    wake();
  };
  const run = async (): Promise<void> => {
    const makeRound = begin(ended);
    for (let round = 1, skipped = 0; !ended.aborted && skipped < SKIPPED_ROUNDS_MAX && findEnd() === undefined; round++) {
      if (queue.length >= QUEUED_ROUNDS_MAX) skipped++;
      else {
        push(encodeEvents([...(skipped > 0 ? [["skipped", { events: skipped }] as const] : []), ...(await makeRound())]));
        skipped = 0;
      }
      if (round >= rounds) return;
      await clock.sleep(ROUND_MS, ended).catch(() => {});
    }
  };
  const start = (controller: ReadableStreamDefaultController<Uint8Array>): void => {
    isStarted = true;
    run()
      .catch((error: unknown) => controller.error(error))
      .finally(() => {
        ending.abort();
        wake();
      });
  };
  return new ReadableStream<Uint8Array>(
    {
      async pull(controller) {
        if (!isStarted) start(controller);
        if (queue.length === 0 && !ended.aborted) {
          const news = Promise.withResolvers<void>();
          wake = news.resolve;
          await news.promise;
        }
        if (isCancelled) return;
        const end = findEnd();
        const text = end === undefined ? queue.shift() : encodeEvents([end]);
        if (text !== undefined) controller.enqueue(Buffer.from(text));
        if (text !== undefined && end === undefined) return;
        ending.abort();
        controller.close();
      },
      cancel() {
        isCancelled = true;
        ending.abort();
      },
    },
    { highWaterMark: 0 },
  );
}
