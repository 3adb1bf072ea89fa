/**
 * Counts dead letters by share group and topic, for a metric. Clients choose these names, so only the most recently used MAX_COUNTED_PAIRS
 * pairs are kept.
 */
import { BoundedMap } from "../../base/collections/bounded-map.ts";
import type { Metrics } from "../../telemetry/telemetry.ts";
import type { LetterSource } from "./letter-records.ts";

const RESULTS = ["sent", "sent-without-copy", "dropped"] as const;
export type LetterResult = (typeof RESULTS)[number];

export const MAX_COUNTED_PAIRS = 1_000;

interface Counts {
  readonly groupId: string;
  readonly topic: string;
  readonly byResult: Record<LetterResult, number>;
}

export class LetterCounts {
  readonly #counts = new BoundedMap<string, Counts>(MAX_COUNTED_PAIRS);

  constructor(metrics: Metrics) {
    metrics.observedSeries(
      "weir_share_dead_letters_total",
      "Records of share groups that were due for a dead-letter topic, by their source topic. The result is sent, sent-without-copy (the record was gone or too large) or dropped (a setting is wrong).",
      ["group", "topic", "result"],
      () =>
        this.#counts
          .values()
          .flatMap(({ groupId, topic, byResult }) =>
            RESULTS.map((result) => ({ labels: { group: groupId, topic, result }, value: byResult[result] })),
          ),
    );
  }

  add({ groupId, topic }: LetterSource, result: LetterResult, count: number): void {
    const name = `${topic}:${groupId}`;
    const counts = this.#counts.get(name) ?? { groupId, topic, byResult: { sent: 0, "sent-without-copy": 0, dropped: 0 } };
    counts.byResult[result] += count;
    this.#counts.set(name, counts);
  }
}
