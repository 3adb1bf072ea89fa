/**
 * Looks up the schema ids of produced records in the schema registry.
 *
 * Invariants
 * - Each caller gets the result of a request that was sent after its call. So a schema that was just registered is never rejected.
 * - A topic has one request in flight. All callers that want the same id meanwhile share the next request for it.
 * - After a request whose id is not accepted, the topic's next one waits for a rate limiter. It allows all topics together 200 a second.
 */
import type { Clock } from "../../base/clock.ts";
import { withDeadline } from "../../base/waits/deadline.ts";
import type { SchemaDemand } from "../../partition/topic-rules.ts";
import type { SchemaId } from "../../schema/wire-format.ts";

export type Verdict =
  { readonly kind: "accepted"; readonly schema?: Buffer } | { readonly kind: "refused" | "unavailable"; readonly message: string };

const START_INTERVAL_MS = 5;
const MAX_WAITING_IDS = 256;
/**
 * The timeout for looking up a schema id in the registry. While a topic has a look-up that is overdue, further batches for that topic get a
 * retriable error at once. If they waited, they would block all other requests on their producers' connections.
 */
export const LOOKUP_TIMEOUT_MS = 3_000;

const SILENT: Verdict = { kind: "unavailable", message: "The schema registry has not responded in time." };
const CROWDED: Verdict = { kind: "unavailable", message: `${MAX_WAITING_IDS} other ids of this topic wait for the schema registry.` };

interface Question {
  readonly demand: SchemaDemand;
  readonly id: SchemaId;
  readonly verdict: PromiseWithResolvers<Verdict>;
}

interface TopicQueue {
  /** The look-ups that are not sent yet. */
  readonly waiting: Map<string, Question>;
  /** When the pending request was sent, by the monotonic clock. */
  sentMs: number | undefined;
}

export class IdLookups {
  readonly #clock: Clock;
  readonly #ask: (demand: SchemaDemand, id: SchemaId) => Promise<Verdict>;
  readonly #queues = new Map<string, TopicQueue>();
  #lastStartMs = 0;

  /** `ask` sends one look-up to the registry. It must never reject. */
  constructor(clock: Clock, ask: (demand: SchemaDemand, id: SchemaId) => Promise<Verdict>) {
    this.#clock = clock;
    this.#ask = ask;
  }

  /**
   * Looks up a schema id, and waits at most `withinMs` for the result. The look-up continues after a timeout, so that its result is cached
   * when the producer retries.
   */
  async lookUp(demand: SchemaDemand, id: SchemaId, withinMs: number): Promise<Verdict> {
    const verdict = this.enqueue(demand, id);
    const nowMs = this.#clock.monotonicMs();
    const leftMs = Math.min(withinMs, (this.#queues.get(demand.topicName)?.sentMs ?? nowMs) + LOOKUP_TIMEOUT_MS - nowMs);
    return leftMs <= 0 ? SILENT : withDeadline(this.#clock, leftMs, verdict, () => SILENT);
  }

  /** Queues a look-up without a deadline. */
  enqueue(demand: SchemaDemand, id: SchemaId): Promise<Verdict> {
    const running = this.#queues.get(demand.topicName);
    const queue = running ?? { waiting: new Map<string, Question>(), sentMs: undefined };
    const key = `${demand.scope} ${id}`;
    if (queue.waiting.size >= MAX_WAITING_IDS && !queue.waiting.has(key)) return Promise.resolve(CROWDED);
    const question = queue.waiting.getOrInsertComputed(key, () => ({ demand, id, verdict: Promise.withResolvers<Verdict>() }));
    if (running === undefined) void this.#run(demand.topicName, queue);
    return question.verdict.promise;
  }

  async #run(topicName: string, queue: TopicQueue): Promise<void> {
    const clock = this.#clock;
    this.#queues.set(topicName, queue);
    for (const [key, { demand, id, verdict }] of queue.waiting) {
      queue.waiting.delete(key);
      queue.sentMs = clock.monotonicMs();
      const answered = await this.#ask(demand, id);
      queue.sentMs = undefined;
      verdict.resolve(answered);
      if (answered.kind === "accepted") continue;
      const nowMs = clock.monotonicMs();
      this.#lastStartMs = Math.max(this.#lastStartMs, nowMs) + START_INTERVAL_MS;
      await clock.sleep(this.#lastStartMs - nowMs);
    }
    this.#queues.delete(topicName);
  }
}
