/** Keeps what this broker's evacuators have said about their waits and failures, for the status of the cluster. It decides nothing. */
import type { Clock } from "../../base/clock.ts";
import type { TroubleReport } from "../../base/trouble.ts";
import type { EvacuationStatus, SideWait } from "../../machine/evacuator-process.ts";

interface Attempts {
  sideWait?: (SideWait & { readonly atMs: number }) | undefined;
  /** The error that the newest evacuator has reported. Its message may arrive after its exit code. */
  said?: TroubleReport | undefined;
  /** The error of the last failed evacuator, or this broker's own description if that process has reported none. */
  failure?: TroubleReport;
}

export class AttemptReports {
  readonly #clock: Pick<Clock, "monotonicMs">;
  /** By WAL id, because each attempt changes the epoch of the failed broker. */
  readonly #attempts = new Map<string, Attempts>();

  constructor(clock: Pick<Clock, "monotonicMs">) {
    this.#clock = clock;
  }

  noteBegun(walId: string): void {
    Object.assign(this.#of(walId), { sideWait: undefined, said: undefined });
  }

  noteStatus(walId: string, status: EvacuationStatus): void {
    const attempts = this.#of(walId);
    attempts.sideWait = status.kind === "side-wait" ? { ...status.wait, atMs: this.#clock.monotonicMs() } : undefined;
    if (status.kind === "trouble") Object.assign(attempts, { said: status.trouble, failure: status.trouble });
  }

  /** Returns the cause of the failure. That is `seen`, unless the evacuator has named one. */
  noteFailed(walId: string, seen: TroubleReport): TroubleReport {
    const attempts = this.#of(walId);
    attempts.sideWait = undefined;
    attempts.failure = attempts.said ?? seen;
    return attempts.failure;
  }

  getSideWait(walId: string): SideWait | undefined {
    const wait = this.#attempts.get(walId)?.sideWait;
    if (wait === undefined) return undefined;
    const { atMs, leftMs, ...facts } = wait;
    return { ...facts, leftMs: Math.max(0, Math.round(leftMs - (this.#clock.monotonicMs() - atMs))) };
  }

  getFailure(walId: string): TroubleReport | undefined {
    return this.#attempts.get(walId)?.failure;
  }

  /** Forgets the WALs that need no takeover any more. */
  retain(isAwaited: (walId: string) => boolean): void {
    for (const walId of this.#attempts.keys()) if (!isAwaited(walId)) this.#attempts.delete(walId);
  }

  #of(walId: string): Attempts {
    return this.#attempts.getOrInsert(walId, {});
  }
}
