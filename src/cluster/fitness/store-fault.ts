/**
 * Tracks one failure of this broker to write to or read from the object store, from the first stall until the broker's cordon ends.
 *
 * 1. Requests are stalled, or a probe has failed. Every 2 s, this broker asks other brokers to try the same request.
 * 2. The probes of one other broker have succeeded `successes` times in a row over `aloneMs`, and the last 12 probes of this broker have
 * failed. Two are enough if they hang. The fault is then this broker's own, and it is cordoned. If the bucket also fails now and then for
 * all, no broker may succeed that often in a row. So after 24 failures of this broker, or 6 that hang, the other one may fail in a third of
 * its probes.
 * 3. The cordon ends when probes have succeeded at the start and the end of a waiting period without a stall. The period is 5 s for the
 * first cordon and 60 s for the second, and doubles with each further one.
 *
 * A bucket that rejects a share of all requests must not pass step 2 by chance. For example, at 50 % a broker makes 24 requests without a
 * failure once in 17 million attempts. At a higher share that is rarer still. At a lower share, 12 failures in a row are rare instead.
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
 * This broker's object store requests may hang although its probes succeed. That counts as its own fault only after this long. A request
 * that hangs because of an outage for all brokers is abandoned and retried within this time.
 */
const EXCUSED_MS = 70_000;
/**
 * Once another broker's probes have shown that only this broker cannot use the object store, that finding survives failed probes for this
 * long after the last successful one. Otherwise one failure would restart the wait for this broker's failover. The period is shorter than
 * that wait, so an outage for all brokers does cancel the failover.
 */
const GRACE_MS = 7_500;
/**
 * The number of object store probes that must fail in a row on this broker before the fault can count as its own. It is `count`, or only
 * `slowCount` if the failed probes have taken `slowMs` together.
 */
const OWN_FAILURES = { count: 12, slowCount: 2, slowMs: 6_000 };
/**
 * After this many failed probes of this broker in a row, some of the other broker's probes may fail too (`WITH_FAILURES`). That is weaker
 * proof that the fault is this broker's own, so more failures are required than in `OWN_FAILURES`.
 */
const LASTING_FAILURES = { count: 24, slowCount: 6, slowMs: 18_000 };
const WITH_FAILURES = { successes: 24, failures: 12 };
/**
 * The maximum number of object store probes in one call of `step`. The probes that decide whether this broker is at fault are spread over
 * several calls, so that one good or bad second does not decide.
 */
const PROBES_PER_STEP = 4;
const PROBE_WHILE_MARKED_MS = 5_000;
const HOLD = { firstHoldMs: 5_000, relapse: { withinMs: 600_000, firstPauseMs: 60_000, maxPauseMs: 1_800_000 } };
const UNMARK_WITHIN_MS = 5_000;

/** The state while another broker's probes of the object store succeed, and this broker's requests fail. */
interface Alone {
  readonly sinceMs: number;
  ableId: number;
  /** The number of successful probes of `ableId` in a row. */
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
    // Count the other broker's successful probes from zero if a different broker has succeeded this time. If the store fails at random, one
    // of several brokers would succeed by chance more often than a single one.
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
   * Runs more probes on both brokers, to prove that the fault is this broker's own. It is called after the other broker has succeeded once
   * more.
   */
  async #gatherProof(alone: Alone): Promise<void> {
    const { checks, makeCheck, aloneMs, successes, clock } = this.#options;
    const forMs = clock.monotonicMs() - alone.sinceMs;
    const missing = Math.max(0, successes - alone.successes - 1);
    // While this broker's probes hang, each call of `step` takes long. So once it has been failing alone for the required time (`aloneMs`),
    // the other broker runs all the probes that it still has to pass at once.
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
    // Probe here once more, because an outage for all brokers may have ended while the other broker was probing.
    if (isAble) await this.#probe();
    alone.isProven = isAble && this.#hasFailed(LASTING_FAILURES);
  }

  /**
   * Runs up to `PROBES_PER_STEP` probes of the object store on this broker, counting the one that `step` has already run if the last probe
   * failed. It stops early if a probe succeeds, if the probes fail slowly, or if enough have failed to show a fault.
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
