/** For each topic, how much its producers write to this broker, and how much of that comes from the broker's own zone. */
import type { Clock } from "../../base/clock.ts";
import type { RecordPathFields } from "../../protocol/cost-report.ts";
import type { TopicInflow } from "./load-report.ts";

export interface ProducerMeterOptions {
  /** Returns the bytes produced since the start, by topic id. */
  readonly listProduced: () => Iterable<readonly [string, RecordPathFields]>;
  readonly clock: Pick<Clock, "monotonicMs">;
}

const AVERAGE_MS = 10_000;
/** Topics with a produce rate below this many bytes a second are left out of the list of producer rates. */
const LEAST_LISTED = 100;
/** The maximum number of topics in the list of producer rates. */
const MAX_LISTED = 1_000;

interface Entry {
  /** The bytes produced to the topic as of the last sample: from this broker's zone (`localBytes`), and from everywhere (`allBytes`). */
  localBytes: number;
  allBytes: number;
  /** The moving averages of the topic's produce rate in bytes a second: from this broker's zone (`local`), and from everywhere (`all`). */
  local: number;
  all: number;
  sampledMs: number;
}

export class ProducerMeter {
  readonly #options: ProducerMeterOptions;
  readonly #entries = new Map<string, Entry>();
  #sampledMs: number;

  constructor(options: ProducerMeterOptions) {
    this.#options = options;
    this.#sampledMs = options.clock.monotonicMs();
  }

  sample(): void {
    const sampledMs = this.#options.clock.monotonicMs();
    const elapsedMs = sampledMs - this.#sampledMs;
    if (elapsedMs <= 0) return;
    this.#sampledMs = sampledMs;
    const weight = -Math.expm1(-elapsedMs / AVERAGE_MS);
    for (const [topicId, { local, crossed, relayed, unknown }] of this.#options.listProduced()) {
      const entry = this.#entries.getOrInsert(topicId, { localBytes: 0, allBytes: 0, local: 0, all: 0, sampledMs });
      const all = local + crossed + relayed + unknown;
      entry.local += (((local - entry.localBytes) * 1000) / elapsedMs - entry.local) * weight;
      entry.all += (((all - entry.allBytes) * 1000) / elapsedMs - entry.all) * weight;
      entry.localBytes = local;
      entry.allBytes = all;
      entry.sampledMs = sampledMs;
    }
    for (const [topicId, entry] of this.#entries) if (entry.sampledMs !== sampledMs) this.#entries.delete(topicId);
  }

  listBusiest(): readonly TopicInflow[] {
    return [...this.#entries]
      .filter(([, { all }]) => all >= LEAST_LISTED)
      .sort(([, left], [, right]) => right.all - left.all)
      .slice(0, MAX_LISTED)
      .map(([topicId, { local, all }]) => ({ topicId, local: Math.round(local), all: Math.round(all) }));
  }
}
