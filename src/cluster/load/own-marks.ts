/**
 * Watches this broker's cordons (marks), which keep partitions away from it. It logs them, exports them as metrics, and removes the expired
 * ones.
 */
import type { Clock } from "../../base/clock.ts";
import { ignoreTrouble } from "../../base/trouble.ts";
import type { BrokerMetadata } from "../../controller/broker-metadata.ts";
import { getOwnRegistration, listMarks, MARKS, type Mark, readMarkEnd } from "../../metadata/balance/marks.ts";
import type { Logger, Metrics } from "../../telemetry/telemetry.ts";

export interface OwnMarksOptions {
  readonly metadata: Pick<BrokerMetadata, "image" | "onChange" | "brokerEpoch" | "unmark">;
  readonly nodeId: number;
  readonly clock: Pick<Clock, "wallMs">;
  readonly logger: Logger;
  readonly metrics: Metrics;
  /** Called when the last of this broker's cordons has ended. */
  readonly onCleared: () => void;
}

const REMOVE_WITHIN_MS = 10_000;

const MEANINGS: Readonly<Record<Mark, string>> = {
  leaving: "this broker is leaving the cluster, and receives no partitions",
  operator: "an operator keeps this broker empty; it receives only partitions that no other broker can take",
  slow: "this broker's WAL is slow; it receives no partitions, and its capacity counts half",
  notice: "the cloud may soon take this machine back; it receives only partitions that no other broker can take",
  unwritable: "this broker has failed to write to the object store; it receives no partitions until its writes have worked for a while",
  unreadable: "this broker has failed to read segment objects; it gives its partitions away until its reads have worked for a while",
  unproven: "clients may not reach this broker at its advertised address yet; it receives only partitions that no other broker can take",
  unreachable: "clients cannot reach this broker; it receives no partitions until it is tried again",
  keyless: "this broker has no keys for OAUTHBEARER, while another has; it gives its partitions away until it has read them",
};

export class OwnMarks {
  readonly #options: OwnMarksOptions;
  #marks: readonly Mark[] = [];

  constructor(options: OwnMarksOptions) {
    const { metadata, metrics } = options;
    this.#options = options;
    const help = "1 while this broker is cordoned by this mark, which keeps partitions away from it.";
    for (const mark of MARKS) metrics.observedGauge("weir_broker_mark", help, () => Number(this.#marks.includes(mark)), { mark });
    metadata.onChange(() => this.#follow());
    this.#follow();
  }

  /** Removes one expired cordon of this broker from the metadata log. If that fails, the next call tries again. */
  async removeExpired(): Promise<void> {
    const { metadata, clock } = this.#options;
    const expired = this.#marks.find(
      (mark) => (readMarkEnd(metadata.image, getOwnRegistration(this.#options), mark) ?? Number.NaN) <= clock.wallMs(),
    );
    if (expired !== undefined) await metadata.unmark(getOwnRegistration(this.#options), expired, REMOVE_WITHIN_MS).catch(ignoreTrouble);
  }

  #follow(): void {
    const { metadata, logger, onCleared } = this.#options;
    // Stop tracking this broker's cordons, which keep partitions away from it, once its registration has been replaced. A failover removes
    // the cordons, but that must not count as uncordoning the broker.
    if (metadata.image.getBroker(this.#options.nodeId)?.brokerEpoch !== metadata.brokerEpoch) return;
    const before = this.#marks;
    this.#marks = listMarks(metadata.image, getOwnRegistration(this.#options));
    for (const mark of this.#marks) if (!before.includes(mark)) logger.info("broker.marked", MEANINGS[mark], { mark });
    for (const mark of before)
      if (!this.#marks.includes(mark)) logger.info("broker.unmarked", `this broker is no longer cordoned as "${mark}"`, { mark });
    if (before.length > 0 && this.#marks.length === 0) onCleared();
  }
}
