/** The image stays small while a topic of any size is deleted. */
import { expect, test } from "bun:test";
import { DueObjects } from "../../../../src/controller/gc/due-objects.ts";
import type { ObjectState } from "../../../../src/metadata/entities.ts";
import type { SegmentObject } from "../../../../src/metadata/range-run.ts";

const WIDTH = 32;

/** The garbage of an image, which begins with 100 pages of 33 million objects each. */
class Garbage {
  readonly states = new Map<string, ObjectState>();
  readonly due: DueObjects;
  mayPageIn = true;

  constructor() {
    for (let index = 0; index < 100; index++) this.#add(String(index), 5);
    this.due = new DueObjects([...this.states.keys()], {
      pages: {
        isPassedOver: () => false,
        pageIn: async (pages) => ({ keys: pages.flatMap((page) => this.#pageIn(page)), trouble: undefined }),
      },
      findDue: (key) => this.states.get(key),
      mayPageIn: () => this.mayPageIn,
    });
  }

  #add(key: string, depth: number): string {
    const page = depth === 0 ? {} : { page: { depth, hash: "", objectCount: WIDTH ** depth, storedBytes: 0, hasYielded: false } };
    this.states.set(key, { references: 0, object: { number: 0, key, sizeBytes: 1, nodeId: 1, walId: "", ...page } });
    return key;
  }

  #pageIn({ key, page }: SegmentObject): readonly string[] {
    return [this.#add(key, 0), ...Array.from({ length: WIDTH }, (_, index) => this.#add(`${key}.${index}`, page!.depth - 1))];
  }
}

test("pages are paged in depth first, and a pass that ends leaves them to the next", async () => {
  const garbage = new Garbage();
  let [deletedCount, largestSize] = [0, 0];
  for await (const keys of garbage.due.requests()) {
    largestSize = Math.max(largestSize, garbage.states.size);
    expect(keys.filter((key) => garbage.states.get(key)!.object.page !== undefined)).toEqual([]);
    for (const key of keys) garbage.states.delete(key);
    garbage.due.noteDeleted(keys.length);
    deletedCount += keys.length;
    garbage.mayPageIn = deletedCount < 100_000;
  }
  expect(deletedCount).toBeGreaterThanOrEqual(100_000);
  expect(largestSize).toBeLessThan(6_000);
  expect(new Set(garbage.due.pageKeys)).toEqual(new Set(garbage.states.keys()));
});

test("no page is paged in while 10,000 objects wait for a deletion that the store refuses", async () => {
  const garbage = new Garbage();
  let askedCount = 0;
  for await (const keys of garbage.due.requests()) {
    askedCount += keys.length;
    expect(askedCount).toBeLessThan(10_200);
  }
  expect(askedCount).toBeGreaterThanOrEqual(10_000);
});
