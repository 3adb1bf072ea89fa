/**
 * Tracks one failure of this broker to write to or read from the object store: from the first stall to the broker's cordon (mark), and to
 * the end of that cordon.
 *
 * 1. Work is stalled, or a probe has failed. The broker asks others to try the same, every 2 s.
 * 2. Another broker has been able each time for `aloneMs`, and the last two probes of this one fail. The fault is then its own, and it is marked.
 * 3. The mark ends when probes have succeeded at both ends of a hold without a stall. The hold is 5 s, then 60 s, and doubles with each relapse.
 */
import { longestPauseMs } from "../../base/backoff.ts";
import type { Clock } from "../../base/clock.ts";
import type { BrokerMetadata } from "../../controller/broker-metadata.ts";
import { getOwnRegistration, hasMark } from "../../metadata/balance/marks.ts";
import type { Check, StoreChecks, StoreMark } from "./store-checks.ts";
import type { ProbeFailure } from "./store-probe.ts";

export interface StoreFaultOptions {
  readonly mark: StoreMark;
  readonly aloneMs: number;
  /** The count of the process before this one. */
  readonly count: number;
  readonly isStalled: () => boolean;
  /** What others and this broker must try. */
  readonly makeCheck: () => Check;
  readonly probe: (check: Check) => Promise<ProbeFailure | undefined>;
  /** Whether a broker with the mark must go on asking. */
  readonly needsOthers: () => boolean;
  /** Whether a broker with the mark needs another one to write it again. */
  readonly needsSlot: () => boolean;
  readonly getFirstAskedId: () => number | undefined;
  /** Once for each mark. */
  readonly onFound: (ableId: number) => void;
  readonly checks: Pick<StoreChecks, "findAble" | "orderMark">;
  readonly metadata: Pick<BrokerMetadata, "image" | "brokerEpoch" | "unmark">;
  readonly nodeId: number;
  readonly clock: Pick<Clock, "monotonicMs">;
}

/** After an outage for all, a request that hangs is given up and repeated within this time. Until then, a probe that succeeds excuses it. */
const EXCUSED_MS = 70_000;
/**
 * So long after the last success of another broker, a failed check does not undo the proof, because the wait for a takeover would begin
 * again. It is shorter than that wait, so an outage for all does.
 */
const GRACE_MS = 7_500;
const PROBE_WHILE_MARKED_MS = 5_000;
const FIRST_HOLD_MS = 5_000;
const RELAPSE_HOLD = { firstPauseMs: 60_000, maxPauseMs: 1_800_000 };
const RELAPSE_WITHIN_MS = 600_000;
const UNMARK_WITHIN_MS = 5_000;

export class StoreFault {
  readonly #options: StoreFaultOptions;
  /** The failure of the last probe. */
  #failure: ProbeFailure | undefined;
  #failuresInARow = 0;
  #probeDueMs: number | undefined;
  /** While other brokers can do what this one cannot. */
  #alone: { readonly sinceMs: number; ableId: number; isProven: boolean; ableMs: number; hasMissed: boolean } | undefined;
  /** For a broker with the mark: since when its work has gone well. */
  #soundSinceMs: number | undefined;
  #count: number;
  #markedMs: number;
  #wasMarked: boolean;

  constructor(options: StoreFaultOptions) {
    this.#options = options;
    this.#count = options.count;
    this.#markedMs = options.clock.monotonicMs();
    this.#wasMarked = this.isMarked;
  }

  get isMarked(): boolean {
    return hasMark(this.#options.metadata.image, getOwnRegistration(this.#options), this.#options.mark);
  }

  /** The cause may be an outage for all. */
  get isTroubled(): boolean {
    return this.#failure !== undefined || this.#options.isStalled();
  }

  get failure(): ProbeFailure | undefined {
    return this.#failure;
  }

  /** The broker that has last done the work, while the fault is proven to be this broker's own. */
  get ableId(): number | undefined {
    const alone = this.#alone;
    if (alone?.isProven !== true) return undefined;
    return alone.hasMissed && this.#options.clock.monotonicMs() - alone.ableMs > GRACE_MS ? undefined : alone.ableId;
  }

  /** Until the mark can end. Undefined: the work does not go well yet. */
  get holdLeftMs(): number | undefined {
    const holdMs = this.#count <= 1 ? FIRST_HOLD_MS : longestPauseMs(RELAPSE_HOLD, this.#count - 1);
    return this.#soundSinceMs === undefined ? undefined : Math.max(0, this.#soundSinceMs + holdMs - this.#options.clock.monotonicMs());
  }

  /** For a broker that may have no work of its own that could stall. */
  probeSoon(): void {
    this.#probeDueMs ??= 0;
  }

  /** Rejects with a Trouble. The next step tries again. */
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
    if (this.isMarked && !this.#wasMarked) this.#count++;
    this.#wasMarked = this.isMarked;
    if (this.isMarked) this.#markedMs = nowMs;
    else this.#soundSinceMs = undefined;
    if (nowMs - this.#markedMs >= RELAPSE_WITHIN_MS) this.#count = 0;
  }

  async #probe(): Promise<void> {
    const { probe, makeCheck, clock } = this.#options;
    this.#failure = await probe(makeCheck());
    this.#failuresInARow = this.#failure === undefined ? 0 : this.#failuresInARow + 1;
    this.#probeDueMs = this.#failure === undefined ? undefined : clock.monotonicMs() + (this.isMarked ? PROBE_WHILE_MARKED_MS : 0);
  }

  async #compare(): Promise<void> {
    const { checks, metadata, makeCheck, getFirstAskedId, needsSlot, onFound, aloneMs, clock } = this.#options;
    const ableId = await checks.findAble(makeCheck(), getFirstAskedId());
    if (ableId === undefined) {
      if (this.#alone !== undefined) this.#alone.hasMissed = true;
      if (this.ableId === undefined) this.#alone = undefined;
      return;
    }
    this.#alone ??= { sinceMs: clock.monotonicMs(), ableId, isProven: false, ableMs: 0, hasMissed: false };
    const alone = this.#alone;
    [alone.ableId, alone.ableMs, alone.hasMissed] = [ableId, clock.monotonicMs(), false];
    if (!alone.isProven) {
      const forMs = clock.monotonicMs() - alone.sinceMs;
      // After a failure, each step begins with a probe.
      if (this.#failure === undefined) await this.#probe();
      alone.isProven = (forMs >= aloneMs && this.#failuresInARow >= 2) || (forMs >= EXCUSED_MS && this.isTroubled);
      if (alone.isProven && !this.isMarked) onFound(ableId);
    }
    if (!alone.isProven || (this.isMarked && !needsSlot())) return;
    this.#followMark();
    const verdict = { brokerEpoch: metadata.brokerEpoch, count: this.#count + Number(!this.isMarked) };
    await checks.orderMark(ableId, { ...makeCheck(), verdict });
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
