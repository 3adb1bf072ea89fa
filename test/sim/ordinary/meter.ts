/**
 * What one client had to do, and when it was done. Work falls due whether or not the cluster keeps up, so a latency includes the time
 * in the client's own queue and its throttle times.
 */

export interface Work {
  readonly dueMs: number;
  /** 1 for a commit of offsets. */
  readonly bytes: number;
  /** Infinite while it is open. */
  doneMs: number;
}

export interface Span {
  readonly fromMs: number;
  readonly toMs: number;
}

const isWithin = (atMs: number, { fromMs, toMs }: Span): boolean => atMs >= fromMs && atMs < toMs;
const sumBytes = (works: readonly Work[]): number => works.reduce((sum, { bytes }) => sum + bytes, 0);

export class Meter {
  #works: Work[] = [];

  add(dueMs: number, bytes: number): Work {
    const work = { dueMs, bytes, doneMs: Number.POSITIVE_INFINITY };
    this.#works.push(work);
    return work;
  }

  /** The application has ended, and nobody waits for its open work any more. */
  dropOpen(): void {
    this.#works = this.#works.filter(({ doneMs }) => Number.isFinite(doneMs));
  }

  countDue(span: Span): number {
    return sumBytes(this.#works.filter(({ dueMs }) => isWithin(dueMs, span)));
  }

  countDone(span: Span): number {
    return sumBytes(this.#works.filter(({ doneMs }) => isWithin(doneMs, span)));
  }

  /** The bytes that were due and not done at that time. */
  countBacklog(atMs: number): number {
    return sumBytes(this.#works.filter(({ dueMs, doneMs }) => dueMs <= atMs && doneMs > atMs));
  }

  /** Of the work that fell due in the spans. Open work counts with its age. 0: there was none. */
  findLatencyMs(quantile: number, spans: readonly Span[], nowMs: number): number {
    const latenciesMs = this.#works
      .filter(({ dueMs }) => spans.some((span) => isWithin(dueMs, span)))
      .map(({ dueMs, doneMs }) => Math.min(doneMs, nowMs) - dueMs)
      .sort((left, right) => left - right);
    return latenciesMs[Math.ceil(quantile * latenciesMs.length) - 1] ?? 0;
  }
}
