/**
 * Chooses where the WAL's remote replica is stored, for `wal=mirror:DEVICE,auto:`. `replica-choice.ts` decides between another broker (a
 * peer) and a zone bucket. The logic of `peer:` or `express:` then picks the broker or the bucket. If the wanted kind is unavailable, the
 * other kind is used.
 *
 * Both kinds are safe, so moving a working replica is never urgent. Two moves are at least twice `wal.auto.window.ms` apart, by default 20
 * minutes. Only a surge, a sudden high load, moves the replica to a zone bucket at once. It may move back as soon as the load after the
 * surge is known. After a second surge it stays in the bucket for an hour.
 */
import type { Clock } from "../../base/clock.ts";
import type { Trouble } from "../../base/trouble.ts";
import type { SidePlace } from "../../storage/wal/sides/wal-side.ts";
import { type ReplicaChoice, type ReplicaKind, SLICES } from "./replica-choice.ts";
import type { BetterPlace, Drawback, SidePreference } from "./side-preference.ts";

export interface AutoPreferenceOptions {
  readonly preferences: Readonly<Record<ReplicaKind, SidePreference>>;
  readonly choice: Pick<ReplicaChoice, "wanted" | "isKnown" | "isSurging" | "isPeerOverloaded" | "reason" | "check">;
  /** Returns true if the network is saturated, so that produced bytes queue in it. */
  readonly isNetworkFull: () => boolean;
  /** Returns whether the broker that `place` names has reported slow writes to its volume. The cause may be load or a fault. */
  readonly hasSlowWrites: (place: SidePlace) => boolean;
  readonly hasZoneBuckets: boolean;
  /** The period over which the costs of the two kinds of replica are compared, from `wal.auto.window.ms`. */
  readonly windowMs: number;
  readonly clock: Pick<Clock, "monotonicMs">;
}

const WINDOWS_BETWEEN_MOVES = 2;
/**
 * When the WAL replica moves, up to this many brokers or buckets are tried without a pause. A target that declines is avoided only for a
 * moment. So after the usual pause between moves, the same target would be chosen again.
 */
const ATTEMPTS_OF_A_MOVE = 3;
const SECOND_SURGE = { withinWindows: 12, staysWindows: 6 };
const STUCK_AFTER_WINDOWS = 3;
const NAMES: Readonly<Record<ReplicaKind, string>> = { peer: "a peer", express: "a zone bucket" };

export class AutoPreference implements SidePreference {
  readonly #options: AutoPreferenceOptions;
  /** The earliest time at which a working WAL replica may move again between another broker and a zone bucket. */
  #nextMoveMs = Number.NEGATIVE_INFINITY;
  /** The earliest time at which a sudden high load (a surge) may move a working WAL replica to a zone bucket. */
  #nextSurgeMoveMs = Number.NEGATIVE_INFINITY;
  /** The last time at which a sudden high load (a surge) moved the replica to a zone bucket. */
  #surgedMs = Number.NEGATIVE_INFINITY;
  /**
   * The latest attempt to move the WAL replica. `place` is the target that `takeBetter` has returned. `count` is the number of targets
   * tried in a row, including this one.
   */
  #attempt: { readonly place: SidePlace; readonly count: number; readonly isSurge: boolean } | undefined;
  #declinedCount = 0;
  /** The last time at which the WAL replica was in the kind of place (another broker or a zone bucket) that `choice` wants. */
  #rightMs: number;

  constructor(options: AutoPreferenceOptions) {
    this.#options = options;
    this.#rightMs = options.clock.monotonicMs();
  }

  get isStuck(): boolean {
    const { hasZoneBuckets, windowMs, clock } = this.#options;
    return hasZoneBuckets && clock.monotonicMs() - this.#rightMs > STUCK_AFTER_WINDOWS * windowMs;
  }

  isPreferred(place: SidePlace): boolean {
    return this.#at(place).isPreferred(place);
  }

  choose(isUrgent?: boolean): SidePlace | string {
    const { preferences, choice } = this.#options;
    const first = preferences[choice.wanted].choose(isUrgent);
    if (typeof first !== "string" && this.findDrawback(first) === undefined) return first;
    const second = preferences[choice.wanted === "peer" ? "express" : "peer"].choose(isUrgent);
    if (typeof second !== "string") return second;
    return typeof first === "string" ? `${first}; ${second}` : first;
  }

  findDrawback(place: SidePlace): Drawback | undefined {
    return this.#at(place).findDrawback?.(place);
  }

  takeBetter(place: SidePlace, mayMove: boolean): BetterPlace | undefined {
    const { choice, isNetworkFull, hasSlowWrites, windowMs, clock } = this.#options;
    const nowMs = clock.monotonicMs();
    choice.check(place.kind === "peer" && isNetworkFull(), place.kind === "peer" && hasSlowWrites(place));
    if (this.#attempt?.isSurge === true && kindOf(place) === "express") this.#noteSurgeMove(nowMs);
    const notBeforeMs = choice.isSurging ? this.#nextSurgeMoveMs : this.#nextMoveMs;
    if (kindOf(place) === choice.wanted) {
      this.#rightMs = nowMs;
      return this.#at(place).takeBetter?.(place, mayMove);
    }
    if (!mayMove || !choice.isKnown || nowMs < notBeforeMs) return undefined;
    const better = this.#chooseWanted();
    if (typeof better === "string") return undefined;
    this.#nextMoveMs = nowMs + WINDOWS_BETWEEN_MOVES * windowMs;
    if (choice.isSurging) this.#nextSurgeMoveMs = nowMs + windowMs / SLICES;
    this.#attempt = { place: better, count: this.#declinedCount + 1, isSurge: choice.isSurging };
    this.#declinedCount = 0;
    return { place: better, reason: choice.reason, mayPause: choice.isPeerOverloaded };
  }

  explain(place: SidePlace): string {
    const { choice, clock } = this.#options;
    if (kindOf(place) === choice.wanted) return choice.reason;
    if (!choice.isKnown) return `${NAMES[choice.wanted]} was not available, and the broker does not know its load yet`;
    const better = this.#chooseWanted();
    const waitMinutes = Math.ceil(((choice.isSurging ? this.#nextSurgeMoveMs : this.#nextMoveMs) - clock.monotonicMs()) / 60_000);
    const next = waitMinutes > 0 ? `is next, in ${waitMinutes} min` : "is next";
    const outlook = typeof better === "string" ? `is not used, because ${better}` : next;
    return `${choice.reason}; ${NAMES[choice.wanted]} ${outlook}`;
  }

  findFault(place: SidePlace, sinceAnswerMs: number): string | undefined {
    return this.#at(place).findFault(place, sinceAnswerMs);
  }

  /** The choice ignores a slice of the window in which it was not checked. */
  getCheckWithinMs(place: SidePlace): number {
    return Math.min(this.#options.windowMs / SLICES / 2, this.#at(place).getCheckWithinMs?.(place) ?? Infinity);
  }

  /**
   * Records that the WAL replica at `place` has failed. For a while, the replica is then not moved back to the same kind of storage
   * (another broker or a zone bucket).
   */
  noteLost(place: SidePlace): void {
    const { windowMs, clock } = this.#options;
    const returnMs = clock.monotonicMs() + windowMs / SLICES;
    this.#nextMoveMs = Math.max(this.#nextMoveMs, returnMs);
    if (kindOf(place) === "express") this.#nextSurgeMoveMs = returnMs;
    this.#at(place).noteLost(place);
  }

  noteDeclined(place: SidePlace, trouble?: Trouble): void {
    if (place === this.#attempt?.place && this.#attempt.count < ATTEMPTS_OF_A_MOVE) {
      this.#declinedCount = this.#attempt.count;
      this.#nextMoveMs = this.#options.clock.monotonicMs();
      this.#nextSurgeMoveMs = this.#nextMoveMs;
    }
    this.#at(place).noteDeclined(place, trouble);
  }

  /**
   * Returns a message if the WAL is too large for every other broker. With zone buckets that is no problem, because one of them can store
   * the replica.
   */
  findMisfit(): string | undefined {
    return this.#options.hasZoneBuckets ? undefined : this.#options.preferences.peer.findMisfit?.();
  }

  close(): void {
    for (const preference of Object.values(this.#options.preferences)) preference.close();
  }

  /**
   * Picks a broker or a zone bucket for the WAL replica, whichever kind `choice` wants. Returns a reason instead if none is available, or
   * if the best one is a broker that is slow or must be kept free (cordoned).
   */
  #chooseWanted(): SidePlace | string {
    const { preferences, choice } = this.#options;
    const place = preferences[choice.wanted].choose();
    return typeof place === "string" ? place : (this.findDrawback(place)?.reason ?? place);
  }

  #noteSurgeMove(nowMs: number): void {
    const { windowMs } = this.#options;
    const isSecond = nowMs - this.#surgedMs < SECOND_SURGE.withinWindows * windowMs;
    this.#nextMoveMs = nowMs + (isSecond ? SECOND_SURGE.staysWindows * windowMs : 0);
    this.#surgedMs = nowMs;
    this.#attempt = undefined;
  }

  #at(place: SidePlace): SidePreference {
    return this.#options.preferences[kindOf(place)];
  }
}

const kindOf = (place: SidePlace): ReplicaKind => (place.kind === "peer" ? "peer" : "express");
