/** The Kafka clients with which a group coordinator reaches source clusters, one for each link. Idle ones are closed. */
import type { Clock, TimerHandle } from "../../base/clock.ts";
import type { KafkaClient } from "../../client/kafka-client.ts";
import type { Link } from "../../metadata/links/link-maps.ts";
import { type Sources, toSourceKey } from "../link-ports.ts";

const IDLE_MS = 3_000;

interface Pooled {
  readonly client: KafkaClient;
  users: number;
  timer?: TimerHandle;
}

export class SourcePool {
  readonly #sources: Sources;
  readonly #clock: Clock;
  readonly #pooled = new Map<string, Pooled>();
  #isClosed = false;

  constructor(sources: Sources, clock: Clock) {
    this.#sources = sources;
    this.#clock = clock;
  }

  /**
   * Runs `work` with the Kafka client for the link's source cluster. After a failure the next caller gets a new client, which reads the
   * link's file in `link.dir` again.
   */
  async use<Result>(link: Link, work: (source: KafkaClient) => Promise<Result>): Promise<Result> {
    const key = toSourceKey(link);
    const pooled = this.#pooled.getOrInsertComputed(key, () => ({ client: this.#sources.open(link), users: 0 }));
    const forget = (): void => void (this.#pooled.get(key) === pooled && this.#pooled.delete(key));
    const close = (): void => {
      forget();
      pooled.client.close();
    };
    pooled.timer?.cancel();
    pooled.users += 1;
    try {
      return await work(pooled.client);
    } catch (error) {
      forget();
      throw error;
    } finally {
      pooled.users -= 1;
      if (pooled.users === 0 && (this.#isClosed || this.#pooled.get(key) !== pooled)) close();
      else if (pooled.users === 0) pooled.timer = this.#clock.schedule(IDLE_MS, close);
    }
  }

  close(): void {
    this.#isClosed = true;
    for (const { client, timer } of this.#pooled.values()) {
      timer?.cancel();
      client.close();
    }
    this.#pooled.clear();
  }
}
