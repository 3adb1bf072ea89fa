/** How the collector deletes what pages list, and how replaced objects wait in pages. */
import { afterEach, describe, expect, test } from "bun:test";
import { DeletionRate } from "../../../../src/controller/gc/deletion-rate.ts";
import { deleteAtLimitedRate } from "../../../../src/controller/gc/limited-deletion.ts";
import { HOUR_MS, MINUTE_MS, NEVER, PagedWorld, unavailable } from "../pages/paged-world.ts";

let world: PagedWorld;
afterEach(() => world.close());

/** A deleted topic whose objects are all in pages. Answers the keys of the topmost pages. */
async function deletePagedTopic(count: number, width: number, depth: number): Promise<readonly string[]> {
  world = await new PagedWorld().start();
  const topicId = await world.fill("deleted", count);
  await world.pageOut(topicId, width, depth);
  const pageKeys = world.getRanges(topicId).map(({ object }) => object.key);
  await world.deleteTopic(topicId);
  return pageKeys;
}

describe("a page without references", () => {
  test("is paged in before it is deleted, so that its members go too, after one grace period (rule D1)", async () => {
    await deletePagedTopic(27, 3, 3);
    const live = await world.fill("live", 4);
    await world.pageOut(live, 2);
    await world.pass(2 * MINUTE_MS);
    expect((await world.listKeys()).length).toBe(4 + 2);
    expect(world.broker.image.garbage.size).toBe(0);
  });

  test("keeps its members for the grace period, and counts as them", async () => {
    await deletePagedTopic(8, 4, 1);
    await world.pass(MINUTE_MS - 2_000);
    expect([(await world.listKeys()).length, world.gauge("weir_unreferenced_objects")]).toEqual([8 + 2, 8]);
    await world.pass(4_000);
    expect([(await world.listKeys()).length, world.gauge("weir_unreferenced_objects")]).toEqual([0, 0]);
  });

  test("is read together with others, and a new controller goes on where the last one ended", async () => {
    await deletePagedTopic(256, 4, 3);
    world.store.beforeGet = () => world.clock.sleep(1_000);
    await world.pass(MINUTE_MS + 1_500);
    expect(world.broker.image.garbage.size).toBe(4 + 16);
    await world.start();
    await world.pass(MINUTE_MS);
    await world.pass(5_000);
    expect(await world.listKeys()).toEqual([]);
  });

  test.each(["missing", "damaged", "of another list"])("that is %s is passed over and reported until it is restored", async (fault) => {
    const [key, other] = (await deletePagedTopic(12, 4, 1)).map((each) => world.toBucketKey(each));
    const bytes = (await world.store.get(key!))!.slice();
    if (fault === "missing") await world.store.delete([key!]);
    else await world.store.put(key!, fault === "damaged" ? bytes.with(20, bytes[20]! ^ 1) : (await world.store.get(other!))!);
    await world.pass(30 * MINUTE_MS);
    expect((await world.listKeys()).length).toBe(fault === "missing" ? 4 : 5);
    expect([world.gauge("weir_undeletable_pages"), world.countEvents("objects.page-unreadable")]).toEqual([1, 1]);
    await world.store.put(key!, bytes);
    await world.pass(12 * MINUTE_MS);
    expect([await world.listKeys(), world.gauge("weir_undeletable_pages")]).toEqual([[], 0]);
  });

  test("that the store does not answer for is not taken for damaged, and holds up no other page", async () => {
    const [key] = await deletePagedTopic(12, 4, 1);
    world.store.beforeGet = (asked) => asked.endsWith(key!) && Promise.reject(unavailable(asked));
    await world.pass(MINUTE_MS + 5_000);
    expect([(await world.listKeys()).length, world.gauge("weir_undeletable_pages")]).toEqual([5, 0]);
    expect(world.countEvents("objects.delete-failed")).toBe(1);
    world.store.beforeGet = () => {};
    await world.pass(MINUTE_MS);
    expect(await world.listKeys()).toEqual([]);
  });
});

describe("replaced objects", () => {
  const options = { pageWidth: 4, replacedRetentionMs: 4 * HOUR_MS };
  const countPages = async (): Promise<number> => (await world.listKeys()).filter((key) => key.endsWith("-page")).length;

  test("wait in pages, are paged once, and are deleted when their own time has come", async () => {
    world = await new PagedWorld().start(options);
    await world.replace(await world.fill("early", 6));
    await world.pass(30 * MINUTE_MS);
    await world.replace(await world.fill("late", 6));
    await world.pass(5 * MINUTE_MS);
    expect([world.broker.image.garbage.size, world.gauge("weir_replaced_objects"), await countPages()]).toEqual([3, 12, 3]);
    await world.pass(200 * MINUTE_MS);
    expect((await world.listKeys()).length).toBe(2 + 12 + 3);
    await world.pass(10 * MINUTE_MS);
    expect([(await world.listKeys()).length, world.gauge("weir_replaced_objects"), await countPages()]).toEqual([2 + 6 + 1, 6, 1]);
    await world.pass(30 * MINUTE_MS);
    expect([(await world.listKeys()).length, world.broker.image.garbage.size]).toEqual([2, 0]);
  });

  test("wait in pages of pages when they are many", async () => {
    world = await new PagedWorld().start(options);
    await world.replace(await world.fill("many", 16));
    await world.pass(10 * MINUTE_MS);
    expect([world.broker.image.garbage.size, await countPages()]).toEqual([1, 5]);
    await world.pass(4 * HOUR_MS);
    expect((await world.listKeys()).length).toBe(1);
  });

  test("stay in the image if their ages are far apart", async () => {
    world = await new PagedWorld().start(options);
    await world.replace(await world.fill("early", 2));
    await world.pass(70 * MINUTE_MS);
    await world.replace(await world.fill("late", 2));
    await world.pass(5 * MINUTE_MS);
    expect([world.broker.image.garbage.size, await countPages()]).toEqual([4, 0]);
  });

  test("stay in the image after a migration if they are due soon", async () => {
    const withoutPages = { ...options, pageWidth: Number.POSITIVE_INFINITY };
    world = await new PagedWorld().start(withoutPages);
    await world.replace(await world.fill("old", 8));
    await world.pass(190 * MINUTE_MS);
    await world.migrate(options);
    await world.pass(5 * MINUTE_MS);
    expect([world.broker.image.garbage.size, await countPages()]).toEqual([8, 0]);
  });
});

describe("the pace", () => {
  const FINE = { deletedCount: 1, keptCount: 0, trouble: undefined };

  test("follows the need up to a limit, which rises slowly and halves when the store throttles", async () => {
    world = await new PagedWorld().start();
    const pace = new DeletionRate();
    expect([1, 50_000, 100_000, 1e9].map((count) => pace.choose(count))).toEqual([1, 1, 2, 3]);
    const run = (result: Parameters<DeletionRate["notePass"]>[1]): number => {
      pace.notePass(pace.choose(1e9), result);
      return pace.choose(1e9);
    };
    expect(Array.from({ length: 5 }, () => run(FINE))).toEqual([3.5, 4, 4.5, 5, 5]);
    expect(Array.from({ length: 3 }, () => run({ ...FINE, trouble: unavailable("key") }))).toEqual([2.5, 1.25, 1]);
    expect(run(FINE)).toBe(1.5);
  });

  test.each([
    [1_500, 40 * 200 + 1_500],
    [20_000, 5 * 20_000 + 7 * 200],
  ])("is kept with requests that take %d ms, of which at most eight overlap", async (latencyMs, maxMs) => {
    world = await new PagedWorld().start();
    const { clock, store } = world;
    let [running, mostRunning] = [0, 0];
    store.beforeDelete = async () => {
      mostRunning = Math.max(mostRunning, ++running);
      await clock.sleep(latencyMs);
      running--;
    };
    const requests = Array.from({ length: 40 }, (_, index) => [`cluster/data/${index}`]);
    const deleting = deleteAtLimitedRate(requests, { store, clock, mayGoOn: () => true, signal: NEVER, requestsPerSecond: 5 });
    const beganMs = clock.monotonicMs();
    const tookMs = deleting.then(() => clock.monotonicMs() - beganMs);
    await world.pass(maxMs + 5_000);
    expect([(await deleting).deletedCount, mostRunning]).toEqual([40, 8]);
    expect(await tookMs).toBeWithin(39 * 200, maxMs + 1);
  });
});
