/**
 * Chooses the place of the WAL's remote replica for `wal=mirror:DEVICE,auto:`. `replica-choice.ts` says whether a peer or a zone bucket is
 * wanted, and the preferences of `peer:` and `express:` choose which one. If the wanted kind is unavailable, the other one is taken.
 *
 * Both kinds are sound places, so nothing is urgent about a working replica. It moves at most once in two windows, by default 20 minutes.
 */
import type { Clock } from "../../base/clock.ts";
import type { SidePlace } from "../../storage/wal/sides/wal-side.ts";
import { type ReplicaChoice, type ReplicaKind, SLICES } from "./replica-choice.ts";
import type { SidePreference } from "./side-preference.ts";

export interface AutoPreferenceOptions {
  readonly preferences: Readonly<Record<ReplicaKind, SidePreference>>;
  readonly choice: Pick<ReplicaChoice, "wanted" | "reason" | "look">;
  /** The bytes of producers queue in the network. */
  readonly isNetworkFull: () => boolean;
  /** `wal.auto.window.ms` */
  readonly windowMs: number;
  readonly clock: Pick<Clock, "monotonicMs">;
}

const WINDOWS_BETWEEN_MOVES = 2;
const NAMES: Readonly<Record<ReplicaKind, string>> = { peer: "a peer", express: "a zone bucket" };

export class AutoPreference implements SidePreference {
  readonly #options: AutoPreferenceOptions;
  /** A working replica is not moved before this time. */
  #nextMoveMs = Number.NEGATIVE_INFINITY;

  constructor(options: AutoPreferenceOptions) {
    this.#options = options;
  }

  isPreferred(place: SidePlace): boolean {
    return this.#at(place).isPreferred(place);
  }

  choose(isUrgent?: boolean): SidePlace | string {
    const { preferences, choice } = this.#options;
    const first = preferences[choice.wanted].choose(isUrgent);
    if (typeof first !== "string") return first;
    const second = preferences[choice.wanted === "peer" ? "express" : "peer"].choose(isUrgent);
    return typeof second === "string" ? `${first}; ${second}` : second;
  }

  takeBetter(place: SidePlace, mayMove: boolean): { readonly place: SidePlace; readonly reason: string } | undefined {
    const { preferences, choice, isNetworkFull, windowMs, clock } = this.#options;
    choice.look(place.kind === "peer" && isNetworkFull());
    if (!mayMove || kindOf(place) === choice.wanted || clock.monotonicMs() < this.#nextMoveMs) return undefined;
    const better = preferences[choice.wanted].choose();
    if (typeof better === "string") return undefined;
    // An attempt that fails counts too, because it may have copied the WAL.
    this.#nextMoveMs = clock.monotonicMs() + WINDOWS_BETWEEN_MOVES * windowMs;
    return { place: better, reason: choice.reason };
  }

  explain(place: SidePlace): string {
    const { preferences, choice, clock } = this.#options;
    if (kindOf(place) === choice.wanted) return choice.reason;
    const better = preferences[choice.wanted].choose();
    const waitMinutes = Math.ceil((this.#nextMoveMs - clock.monotonicMs()) / 60_000);
    const next = waitMinutes > 0 ? `is next, in ${waitMinutes} min` : "is next";
    const outlook = typeof better === "string" ? `is not used, because ${better}` : next;
    return `${choice.reason}; ${NAMES[choice.wanted]} ${outlook}`;
  }

  findFault(place: SidePlace, sinceAnswerMs: number): string | undefined {
    return this.#at(place).findFault(place, sinceAnswerMs);
  }

  /** The replica does not return at once to a kind that has just failed. */
  noteLost(place: SidePlace): void {
    const { windowMs, clock } = this.#options;
    this.#nextMoveMs = Math.max(this.#nextMoveMs, clock.monotonicMs() + windowMs / SLICES);
    this.#at(place).noteLost(place);
  }

  noteDeclined(place: SidePlace): void {
    this.#at(place).noteDeclined(place);
  }

  close(): void {
    for (const preference of Object.values(this.#options.preferences)) preference.close();
  }

  #at(place: SidePlace): SidePreference {
    return this.#options.preferences[kindOf(place)];
  }
}

const kindOf = (place: SidePlace): ReplicaKind => (place.kind === "peer" ? "peer" : "express");
