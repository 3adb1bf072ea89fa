/**
 * Hashes passwords for PLAIN on the runtime's threads, few at a time: these threads also serve files. Each connection has at most one
 * authentication in progress, so that the number of connections bounds the queue.
 */
import { type ScramMechanism, saltPassword } from "../scram.ts";

const AT_ONCE = 2;

export class PasswordHasher {
  readonly #waiting: (() => void)[] = [];
  #running = 0;

  async salt(mechanism: ScramMechanism, password: string, salt: Uint8Array, iterations: number): Promise<Uint8Array> {
    if (this.#running >= AT_ONCE) await new Promise<void>((resolve) => this.#waiting.push(resolve));
    else this.#running++;
    try {
      return await saltPassword(mechanism, password, salt, iterations);
    } finally {
      // The slot goes to the next caller in the queue.
      const next = this.#waiting.shift();
      if (next === undefined) this.#running--;
      else next();
    }
  }
}
