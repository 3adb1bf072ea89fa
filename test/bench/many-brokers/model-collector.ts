/**
 * What the collector asks of the controller. It removes dead objects, and puts replaced ones into pages. In a steady state as many of these
 * pages are due as are written. So each new page is paged in at once, and stands for one that is a day old.
 */
import type { Change } from "../../../src/controller/changes.ts";
import type { ClusterImage } from "../../../src/metadata/image.ts";
import { isSettled } from "../../../src/metadata/maps/settled-counts.ts";
import { hashMembers, toReplacedMember } from "../../../src/metadata/pages/page-members.ts";
import { pageKey } from "../../../src/storage/upload/object-keys.ts";

export const REPLACED_PER_PAGE = 1_000;
const PASS_MS = 2_000;

export class ModelCollector {
  readonly #makeKey: () => string;
  readonly #steps: Change[] = [];
  #nextPassMs = 0;

  constructor(makeKey: () => string) {
    this.#makeKey = makeKey;
  }

  /** One change for each slot at most. */
  plan(nowMs: number, image: ClusterImage): Change[] {
    if (this.#steps.length === 0 && nowMs >= this.#nextPassMs) {
      this.#nextPassMs = nowMs + PASS_MS;
      this.#planPass(image);
    }
    return this.#steps.splice(0, 1);
  }

  #planPass(image: ClusterImage): void {
    const garbage = [...image.garbage.values()].filter(({ object }) => object.page === undefined);
    const dead = garbage.filter(({ replacedAtMs }) => replacedAtMs === undefined);
    if (dead.length > 0) this.#steps.push({ kind: "remove-objects", objectKeys: dead.map(({ object }) => object.key) });
    const replaced = garbage.filter(({ object, replacedAtMs }) => replacedAtMs !== undefined && isSettled(image, object.key));
    if (replaced.length < REPLACED_PER_PAGE) return;
    const members = replaced.slice(0, REPLACED_PER_PAGE).map(toReplacedMember);
    const memberKeys = members.map(({ object }) => object.key);
    const objectKey = pageKey(this.#makeKey());
    this.#steps.push(
      { kind: "page-replaced", objectKey, sizeBytes: 110_000, hash: hashMembers(members), memberKeys },
      { kind: "page-in", objectKey, stream: undefined, members },
      { kind: "remove-objects", objectKeys: memberKeys },
    );
  }
}
