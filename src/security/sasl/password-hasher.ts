/**
 * Hashes the passwords of SASL PLAIN on the runtime's thread pool. At most AT_ONCE hashes run at a time, because the same threads also do
 * file IO. The others wait in a queue. Each connection has at most one authentication in progress, so the number of connections bounds that
 * queue.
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
      // If another hash is waiting, it starts in place of the one that has just ended, so `#running` stays the same.
      const next = this.#waiting.shift();
      if (next === undefined) this.#running--;
      else next();
    }
  }
}
