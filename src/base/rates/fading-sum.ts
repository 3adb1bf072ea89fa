/** A sum in which each amount fades exponentially. A steady 5 a second with a `fadeMs` of 10,000 sums up to 50. */
export class FadingSum {
  readonly #fadeMs: number;
  #sum = 0;
  #atMs = Number.NEGATIVE_INFINITY;

  constructor(fadeMs: number) {
    this.#fadeMs = fadeMs;
  }

  add(amount: number, nowMs: number): void {
    this.#sum = this.get(nowMs) + amount;
    this.#atMs = nowMs;
  }

  get(nowMs: number): number {
    return this.#sum * Math.exp((this.#atMs - nowMs) / this.#fadeMs);
  }
}
