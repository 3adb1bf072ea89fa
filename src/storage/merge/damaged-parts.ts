/**
 * Remembers the parts of segment objects that merging could not read, so that it skips them. A part is one partition's data in an object,
 * or the whole object. A part is tried again after a minute, because it may only have been corrupted in transit. If it fails again, it is
 * tried a day after the first failure, because an operator may have restored the object by then.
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

  /** The number of damaged parts of segment objects that were found within the last day. */
  get count(): number {
    return [...this.#objects.values()].reduce((sum, { parts }) => sum + parts.size, 0);
  }

  listSkipped(objectKey: string): ReadonlySet<string> | undefined {
    return this.#objects.get(objectKey)?.skipped;
  }

  /** Records that a part of a segment object is damaged. Returns true if that was not known yet. */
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

  /**
   * Lets merging retry the damaged parts of segment objects whose waiting time has passed. Call it only between two merges, because a
   * running merge assumes that a part which it has skipped stays skipped.
   */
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
