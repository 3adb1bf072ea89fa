/** Bounds how much of something visitors hold at once, each and together. */
import { ApiProblem } from "../api/problems.ts";

const RETRY = { headers: { "retry-after": "1" } };

export class Places {
  readonly #what: string;
  readonly #most: { readonly each: number; readonly all: number };
  readonly #held = new Map<string, number>();
  #total = 0;

  /** `what`: a plural, for the refusal. */
  constructor(what: string, most: { readonly each: number; readonly all: number }) {
    this.#what = what;
    this.#most = most;
  }

  /** Throws an ApiProblem. The caller gives the places back once, by the returned function. */
  take(visitor: string, count = 1): () => void {
    const { each, all } = this.#most;
    if ((this.#held.get(visitor) ?? 0) + count > each) {
      throw new ApiProblem(429, "too-many-requests", `one visitor may have ${each} ${this.#what} at a broker`, RETRY);
    }
    if (this.#total + count > all) throw new ApiProblem(503, "broker-busy", `this broker has its limit of ${all} ${this.#what}`, RETRY);
    this.#add(visitor, count);
    return () => this.#add(visitor, -count);
  }

  #add(visitor: string, count: number): void {
    const held = (this.#held.get(visitor) ?? 0) + count;
    this.#total += count;
    if (held === 0) this.#held.delete(visitor);
    else this.#held.set(visitor, held);
  }
}
