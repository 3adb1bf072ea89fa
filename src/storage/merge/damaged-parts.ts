/**
 * The parts of segment objects that merging could not read, and skips. A part is tried again after a minute, because the damage may have
 * happened on the way here. After a second failure it is tried a day after the first, because an operator may have restored the object.
 */
import type { Clock } from "../../base/clock.ts";

const FIRST_RETRY_MS = 60_000;
const FORGOTTEN_MS = 86_400_000;

interface DamagedObject {
  readonly foundMs: number;
  readonly parts: Set<string>;
  readonly skipped: Set<string>;
  isRetried: boolean;
}

export class DamagedParts {
  readonly #clock: Pick<Clock, "monotonicMs">;
  readonly #objects = new Map<string, DamagedObject>();

  constructor(clock: Pick<Clock, "monotonicMs">) {
    this.#clock = clock;
  }

  /** Those of the last day. */
  get count(): number {
    return [...this.#objects.values()].reduce((sum, { parts }) => sum + parts.size, 0);
  }

  listSkipped(objectKey: string): ReadonlySet<string> | undefined {
    return this.#objects.get(objectKey)?.skipped;
  }

  /** Returns whether the damage is new. */
  add(objectKey: string, part: string): boolean {
    const object = this.#objects.get(objectKey) ?? {
      foundMs: this.#clock.monotonicMs(),
      parts: new Set(),
      skipped: new Set(),
      isRetried: false,
    };
    this.#objects.set(objectKey, object);
    const isNew = !object.parts.has(part);
    object.parts.add(part);
    object.skipped.add(part);
    return isNew;
  }

  /** Call it only between passes, because a pass relies on what is skipped. */
  review(): void {
    const nowMs = this.#clock.monotonicMs();
    for (const [objectKey, object] of this.#objects) {
      if (nowMs - object.foundMs >= FORGOTTEN_MS) this.#objects.delete(objectKey);
      if (object.isRetried || nowMs - object.foundMs < FIRST_RETRY_MS) continue;
      object.isRetried = true;
      object.skipped.clear();
    }
  }
}
