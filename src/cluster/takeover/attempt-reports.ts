/**
 * Keeps the reports of this broker's child processes that recover a failed broker's WAL: what they wait for, and their errors. The reports
 * are only used for display in the cluster's status.
 */
import type { Clock } from "../../base/clock.ts";
import type { TroubleReport } from "../../base/trouble.ts";
import type { EvacuationStatus, SideWait } from "../../machine/evacuator-process.ts";

interface Attempts {
  sideWait?: (SideWait & { readonly atMs: number }) | undefined;
  /**
   * The error that the most recent process for recovering the failed broker's WAL has reported. The report may arrive after that process
   * has exited.
   */
  said?: TroubleReport | undefined;
  /**
   * The error of the last failed attempt to recover the WAL. It comes from the recovery process, or from this broker if that process has
   * reported none.
   */
  failure?: TroubleReport;
}

export class AttemptReports {
  readonly #clock: Pick<Clock, "monotonicMs">;
  /**
   * What is known about the attempts to recover each failed broker's WAL, by WAL id. The broker epoch would not work as the key, because
   * each attempt changes it.
   */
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

  /**
   * Records that an attempt to recover the WAL has failed, and returns the cause. The cause is the error that the recovery process has
   * reported. If it has reported none, it is `seen`, the error that this broker has observed.
   */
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

  /** Forgets the reports about the WALs for which `isAwaited` returns false, because they no longer need a failover. */
  retain(isAwaited: (walId: string) => boolean): void {
    for (const walId of this.#attempts.keys()) if (!isAwaited(walId)) this.#attempts.delete(walId);
  }

  #of(walId: string): Attempts {
    return this.#attempts.getOrInsert(walId, {});
  }
}
