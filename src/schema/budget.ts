/** Limits the steps of work on a schema, which nested unions can make exponential. It counts no time, so all brokers get one result. */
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
