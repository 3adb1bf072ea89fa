/**
 * Limits the number of steps that an operation on a schema may take, because nested unions can make the work exponential. It counts steps
 * instead of time, so that every broker accepts and rejects the same schemas.
 */
import { SchemaError } from "./schema.ts";

export class Budget {
  #stepsLeft: number;
  readonly #refusal: string;

  constructor(steps: number, refusal: string) {
    this.#stepsLeft = steps;
    this.#refusal = refusal;
  }

  spend(steps = 1): void {
    this.#stepsLeft -= steps;
    if (this.#stepsLeft < 0) throw new SchemaError(this.#refusal);
  }
}
