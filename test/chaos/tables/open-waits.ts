/** Knows what a run waits for, so that a run which hangs can say where. */
export class OpenWaits {
  readonly #waits = new Set<{ readonly what: string; readonly sinceMs: number }>();

  /** Settles as `work` does. */
  track<Result>(what: string, work: Promise<Result>): Promise<Result> {
    const wait = { what, sinceMs: performance.now() };
    this.#waits.add(wait);
    return work.finally(() => this.#waits.delete(wait));
  }

  /** The oldest comes first. */
  describe(): string[] {
    return [...this.#waits].map(({ what, sinceMs }) => `it has waited ${((performance.now() - sinceMs) / 1000).toFixed(0)} s for ${what}`);
  }
}
