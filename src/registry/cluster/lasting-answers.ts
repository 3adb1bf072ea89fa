/**
 * Caches the schemas that a broker has received from the leader of `_schemas`, by request URL. It holds only responses to a look-up by id
 * or GUID, and never a "not found". So consumers are served while the leader changes.
 */
import { LruCache } from "../../base/collections/lru-cache.ts";
import type { RegistryAnswer } from "../../protocol/registry-request.ts";

export interface LastingAnswer {
  readonly answer: RegistryAnswer;
  /** Whoever may read it may have the response. */
  readonly subject: string;
  /** By the monotonic clock. */
  readonly keptAtMs: number;
}

const MAX_BYTES = 16 * 1024 ** 2;
const ENTRY_BYTES = 300;

export class LastingAnswers {
  readonly #answers = new LruCache<LastingAnswer>(MAX_BYTES);
  #version = "";

  /** Forgets everything if `version` has changed. */
  follow(version: string): void {
    if (version === this.#version) return;
    this.#version = version;
    this.#answers.clear();
  }

  get(target: string): LastingAnswer | undefined {
    return this.#answers.peek(target);
  }

  set(target: string, lasting: LastingAnswer): void {
    this.#answers.set(target, lasting, ENTRY_BYTES + target.length + lasting.subject.length + lasting.answer.body.length);
  }

  delete(target: string): void {
    this.#answers.delete(target);
  }
}
