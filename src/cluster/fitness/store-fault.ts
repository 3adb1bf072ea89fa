/**
 * Tracks one failure of this broker to write to or read from the object store, from the first stall until the broker's cordon ends.
 *
 * 1. Requests are stalled, or a probe has failed. Every 2 s, this broker asks other brokers to try the same request.
 * 2. This broker is cordoned if the fault proves to be its own. For that, its last 12 probes must have failed, or its last 2 if they hang.
 * And one other broker must have passed `successes` probes in a row, over `aloneMs`. That may never happen if the bucket also fails now and
 * then for all brokers. So once 24 probes of this broker have failed, or 6 have hung, the other broker may fail a third of its probes.
 * 3. The cordon ends after a waiting period without a stall, if probes succeed at its start and its end. The period is 5 s for the first
 * cordon and 60 s for the second, and doubles with each further one.
 *
 * A bucket that fails some of all brokers' requests at random must not get a broker cordoned by chance. For example, if half of all
 * requests fail, 24 successes in a row occur once in 17 million attempts. If more fail, that is rarer still. If fewer fail, 12 failures in
 * a row are rare instead.
 */
import type { Clock } from "../../base/clock.ts";
import { HoldDown } from "../../base/hold-down.ts";
import type { BrokerMetadata } from "../../controller/broker-metadata.ts";
import { getOwnRegistration, hasMark } from "../../metadata/balance/marks.ts";
import type { Check, StoreChecks, StoreMark } from "./store-checks.ts";
import type { ProbeFailure } from "./store-probe.ts";

export interface StoreFaultOptions {
  readonly mark: StoreMark;
  readonly aloneMs: number;
  /** The number of object store probes that one other broker must pass in a row before a failure counts as this broker's own fault. */
  readonly successes: number;
  /** How many times in a row this broker was cordoned for this fault before its last restart. */
  readonly count: number;
  readonly isStalled: () => boolean;
  /** Describes the probe that this broker and the others must run. */
  readonly makeCheck: () => Check;
  readonly probe: (check: Check) => Promise<ProbeFailure | undefined>;
  /** Returns whether this broker, although already cordoned, must keep asking other brokers to probe the object store. */
  readonly needsOthers: () => boolean;
  /** Returns whether this broker, although already cordoned, needs another broker to write the cordon to the metadata log again. */
  readonly needsSlot: () => boolean;
  readonly getFirstAskedId: () => number | undefined;
  /** Called once for each cordon, with the broker whose probes have succeeded. */
  readonly onFound: (ableId: number) => void;
  readonly checks: Pick<StoreChecks, "findAble" | "isAble" | "orderMark">;
  readonly metadata: Pick<BrokerMetadata, "image" | "brokerEpoch" | "unmark">;
  readonly nodeId: number;
  readonly clock: Pick<Clock, "monotonicMs">;
}

/**
 * If this broker's object store requests hang while its probes succeed, it counts as at fault only after this long. A request may still
 * hang from an outage for all brokers, but it is abandoned and retried within this time.
 */
const EXCUSED_MS = 70_000;
/**
 * Suppose that another broker's probes have shown that only this broker cannot use the object store. If the other broker's probes then fail
 * too, that conclusion still holds for this long after its last success. Otherwise one failed probe would restart the wait for this
 * broker's failover. The period is shorter than that wait, so an outage for all brokers does cancel the failover.
 */
const GRACE_MS = 7_500;
/**
 * The number of object store probes that must fail in a row on this broker before the fault can count as its own. It is `count`, or only
 * `slowCount` if the failed probes have taken `slowMs` together.
 */
const OWN_FAILURES = { count: 12, slowCount: 2, slowMs: 6_000 };
/**
 * Once this broker has failed this many probes in a row, a weaker proof that it is at fault is enough: the other broker may fail some of
 * its probes too (`WITH_FAILURES`). To make up for that, these counts are higher than those of `OWN_FAILURES`.
 */
const LASTING_FAILURES = { count: 24, slowCount: 6, slowMs: 18_000 };
const WITH_FAILURES = { successes: 24, failures: 12 };
/**
 * The maximum number of this broker's own probes in one call of `#probeAgain`. They are spread over several calls, so that one good or bad
 * second does not decide whether this broker is at fault.
 */
const PROBES_PER_STEP = 4;
const PROBE_WHILE_MARKED_MS = 5_000;
const HOLD = { firstHoldMs: 5_000, relapse: { withinMs: 600_000, firstPauseMs: 60_000, maxPauseMs: 1_800_000 } };
const UNMARK_WITHIN_MS = 5_000;

/** The state that is kept while this broker alone fails to use the object store: its requests fail, and another broker's probes succeed. */
interface Alone {
  readonly sinceMs: number;
  ableId: number;
  /** How many object store probes in a row have succeeded on the broker `ableId`. */
  successes: number;
  isProven: boolean;
  ableMs: number;
  hasMissed: boolean;
}

export class StoreFault {
  readonly #options: StoreFaultOptions;
  /** The failure of the last probe. */
  #failure: ProbeFailure | undefined;
  #failuresInARow = { count: 0, tookMs: 0 };
  #probeDueMs: number | undefined;
  #alone: Alone | undefined;
  /** The time since which this broker's object store requests succeed again, while it is still cordoned. */
  #soundSinceMs: number | undefined;
  readonly #holdDown: HoldDown;
  #wasMarked: boolean;

  constructor(options: StoreFaultOptions) {
    this.#options = options;
    this.#holdDown = new HoldDown(HOLD, options.count, options.clock.monotonicMs());
    this.#wasMarked = this.isMarked;
  }

  get isMarked(): boolean {
    return hasMark(this.#options.metadata.image, getOwnRegistration(this.#options), this.#options.mark);
  }

  /** True if requests are stalled or a probe has failed. The cause may be an outage for all brokers. */
  get isTroubled(): boolean {
    return this.#failure !== undefined || this.#options.isStalled();
  }

  get failure(): ProbeFailure | undefined {
    return this.#failure;
  }

  /**
   * The node id of the other broker whose probe of the object store has last succeeded. It is undefined unless the probes have shown that
   * only this broker is failing.
   */
  get ableId(): number | undefined {
    const alone = this.#alone;
    if (alone?.isProven !== true) return undefined;
    return alone.hasMissed && this.#options.clock.monotonicMs() - alone.ableMs > GRACE_MS ? undefined : alone.ableId;
  }

  /**
   * The remaining time for which object store requests must keep succeeding before this broker is uncordoned. It is undefined while they do
   * not succeed yet.
   */
  get holdLeftMs(): number | undefined {
    const { holdMs } = this.#holdDown;
    return this.#soundSinceMs === undefined ? undefined : Math.max(0, this.#soundSinceMs + holdMs - this.#options.clock.monotonicMs());
  }

  /** Schedules a probe of the object store. Without it, a broker that makes no requests of its own would not notice a fault. */
  probeSoon(): void {
    this.#probeDueMs ??= 0;
  }

  /** Runs the probes that are due, and has this broker cordoned or uncordoned. Rejects with a Trouble, and the next call tries again. */
  async step(): Promise<void> {
    const { clock, needsOthers, needsSlot } = this.#options;
    this.#followMark();
    if (clock.monotonicMs() >= (this.#probeDueMs ?? Number.POSITIVE_INFINITY)) await this.#probe();
    if (this.isTroubled) this.#soundSinceMs = undefined;
    if (this.isTroubled && (!this.isMarked || needsOthers() || needsSlot())) return this.#compare();
    this.#alone = undefined;
    if (this.isMarked && !this.isTroubled) await this.#recover();
  }

  #followMark(): void {
    const nowMs = this.#options.clock.monotonicMs();
    if (this.isMarked && !this.#wasMarked) this.#holdDown.begin();
    this.#wasMarked = this.isMarked;
    if (this.isMarked) this.#holdDown.end(nowMs);
    else this.#soundSinceMs = undefined;
    this.#holdDown.expire(nowMs);
  }

  async #probe(): Promise<void> {
    const { probe, makeCheck, clock } = this.#options;
    const beganMs = clock.monotonicMs();
    this.#failure = await probe(makeCheck());
    const { count, tookMs } = this.#failuresInARow;
    this.#failuresInARow =
      this.#failure === undefined ? { count: 0, tookMs: 0 } : { count: count + 1, tookMs: tookMs + clock.monotonicMs() - beganMs };
    this.#probeDueMs = this.#failure === undefined ? undefined : clock.monotonicMs() + (this.isMarked ? PROBE_WHILE_MARKED_MS : 0);
  }

  async #compare(): Promise<void> {
    const { checks, metadata, makeCheck, getFirstAskedId, needsSlot, onFound, clock } = this.#options;
    const ableId = await checks.findAble(makeCheck(), getFirstAskedId());
    if (ableId === undefined) {
      if (this.#alone !== undefined) this.#alone.hasMissed = true;
      if (this.ableId === undefined) this.#alone = undefined;
      return;
    }
    // The successful probes must all come from the same broker, so start counting again if a different one has succeeded this time.
    // Otherwise, in a store that fails at random, a series of successes would too easily occur by chance.
    if (this.#alone?.isProven === false && this.#alone.ableId !== ableId) this.#alone = undefined;
    this.#alone ??= { sinceMs: clock.monotonicMs(), ableId, successes: 0, isProven: false, ableMs: 0, hasMissed: false };
    const alone = this.#alone;
    [alone.ableId, alone.ableMs, alone.hasMissed] = [ableId, clock.monotonicMs(), false];
    if (!alone.isProven) {
      await (this.#hasFailed(LASTING_FAILURES) ? this.#proveDespiteFailures(alone) : this.#gatherProof(alone));
      if (alone.isProven && !this.isMarked) onFound(ableId);
    }
    if (!alone.isProven || (this.isMarked && !needsSlot())) return;
    this.#followMark();
    const verdict = { brokerEpoch: metadata.brokerEpoch, count: this.#holdDown.count + Number(!this.isMarked) };
    await checks.orderMark(ableId, { ...makeCheck(), verdict });
  }

  /**
   * Runs more object store probes on this broker and on the broker `alone.ableId`, to prove that this broker is at fault. It is called
   * after each successful probe of that other broker.
   */
  async #gatherProof(alone: Alone): Promise<void> {
    const { checks, makeCheck, aloneMs, successes, clock } = this.#options;
    const forMs = clock.monotonicMs() - alone.sinceMs;
    const missing = Math.max(0, successes - alone.successes - 1);
    // To prove that this broker is at fault, the other broker must pass a number of object store probes. They are normally spread over
    // several calls of `step`, but each call is slow while this broker's own probes hang. So once this broker has been the only one to fail
    // for `aloneMs`, the other broker runs all its remaining probes at once.
    const count = forMs >= aloneMs && this.#keepsFailing ? missing : Math.min(missing, PROBES_PER_STEP - 1);
    const [isAble] = await Promise.all([checks.isAble(alone.ableId, makeCheck(), count), this.#probeAgain()]);
    if (!isAble) {
      this.#alone = undefined;
      return;
    }
    alone.successes += 1 + count;
    if (alone.successes < successes) return;
    alone.isProven = (forMs >= aloneMs && this.#keepsFailing) || (forMs >= EXCUSED_MS && this.isTroubled);
  }

  async #proveDespiteFailures(alone: Alone): Promise<void> {
    const { checks, makeCheck } = this.#options;
    const isAble = await checks.isAble(alone.ableId, makeCheck(), WITH_FAILURES.successes, WITH_FAILURES.failures);
    // This broker probes the object store again. The outage may have affected all brokers, and ended while the other broker was probing.
    if (isAble) await this.#probe();
    alone.isProven = isAble && this.#hasFailed(LASTING_FAILURES);
  }

  /**
   * Runs up to `PROBES_PER_STEP` probes of the object store on this broker. If the last probe has failed, that one counts as the first. It
   * stops early if a probe succeeds, if the probes take long to fail, or if enough have failed to show a fault.
   */
  async #probeAgain(): Promise<void> {
    if (this.#failure === undefined) await this.#probe();
    for (let done = 1; done < PROBES_PER_STEP && this.#failure !== undefined && !this.#keepsFailing; done++) {
      const { count, tookMs } = this.#failuresInARow;
      if (tookMs / count > OWN_FAILURES.slowMs / OWN_FAILURES.count) return;
      await this.#probe();
    }
  }

  get #keepsFailing(): boolean {
    return this.#hasFailed(OWN_FAILURES);
  }

  #hasFailed(least: typeof OWN_FAILURES): boolean {
    const { count, tookMs } = this.#failuresInARow;
    return count >= least.count || (count >= least.slowCount && tookMs >= least.slowMs);
  }

  async #recover(): Promise<void> {
    const { metadata, mark, clock } = this.#options;
    const isOver = this.holdLeftMs === 0;
    if (this.#soundSinceMs !== undefined && !isOver) return;
    await this.#probe();
    if (this.isTroubled) this.#soundSinceMs = undefined;
    else if (isOver) await metadata.unmark(getOwnRegistration(this.#options), mark, UNMARK_WITHIN_MS);
    else this.#soundSinceMs = clock.monotonicMs();
  }
}
