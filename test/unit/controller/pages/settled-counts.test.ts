/** How a broker settles its object keys, and what the orphan sweep makes of its count. */
import { afterEach, describe, expect, test } from "bun:test";
import { ignoreTrouble, Trouble } from "../../../../src/base/trouble.ts";
import type { Change, ChangeOutcome } from "../../../../src/controller/changes.ts";
import { KeyTracker } from "../../../../src/controller/key-tracker.ts";
import { parseWriterKey } from "../../../../src/metadata/log/keys.ts";
import { ENDED_EPOCHS, readEndedEpochs } from "../../../../src/metadata/maps/ended-epochs.ts";
import { isSettled, SETTLED_COUNTS } from "../../../../src/metadata/maps/settled-counts.ts";
import { EndlessRetry } from "../../../../src/objectstore/endless-retry.ts";
import { ScopedStore } from "../../../../src/objectstore/scoped-store.ts";
import { mergedKey } from "../../../../src/storage/upload/object-keys.ts";
import { ObjectWriter } from "../../../../src/storage/upload/object-writer.ts";
import { onBug } from "../../support/on-bug.ts";
import { NO_METRICS } from "../../support/recording-telemetry.ts";
import { SeededRandom } from "../../support/seeded-random.ts";
import { commitRange, createTopic, objectCommit } from "../cluster-harness.ts";
import { HOUR_MS, MINUTE_MS, NEVER, PagedWorld, unavailable } from "./paged-world.ts";

let world: PagedWorld;
afterEach(() => world.close());

const getCount = (epoch = world.broker.brokerEpoch): number | undefined => SETTLED_COUNTS.get(world.broker.image, epoch)?.get("wal-1");

describe("a writer's count", () => {
  test("begins at 0, passes what is committed with one request of its own, and then costs nothing", async () => {
    world = await new PagedWorld().start();
    expect(getCount()).toBe(0);
    await world.fill("topic", 3);
    const { slot } = world.broker.image;
    await world.pass(HOUR_MS);
    expect([getCount(), world.broker.image.slot]).toEqual([4, slot + 1]);
  });

  test("travels with the commits of a busy or a quiet broker", async () => {
    world = await new PagedWorld().start();
    const topicId = await world.drive(createTopic(world.broker, "topic"));
    const { slot } = world.broker.image;
    for (const [at, pauseMs] of [1_000, 1_000, 10_000, HOUR_MS, HOUR_MS].entries()) {
      await world.drive(world.broker.commitObject(objectCommit(await world.upload(), 1, [commitRange(topicId, 0, at, at + 1)])));
      await world.pass(pauseMs);
    }
    expect([getCount(), world.broker.image.slot]).toEqual([5, slot + 5]);
  });

  test("stands still at a key whose job goes on, which a metric and one line show", async () => {
    world = await new PagedWorld().start();
    await world.fill("before", 2);
    const slow = await world.upload();
    await world.fill("after", 2);
    await world.pass(HOUR_MS);
    expect([getCount(), world.countEvents("objects.unsettled")]).toEqual([3, 1]);
    expect(world.gauge("weir_unsettled_object_age_seconds")).toBeGreaterThanOrEqual(3_600);
    await world.drive(world.broker.commitObject(objectCommit(slow, 1, [])));
    await world.pass(MINUTE_MS);
    expect([getCount(), world.gauge("weir_unsettled_object_age_seconds")]).toEqual([6, 0]);
  });

  test("passes the key of an aborted job, whose PUT arrives minutes later and is deleted", async () => {
    world = await new PagedWorld().start();
    const { clock, logger, broker } = world;
    const store = new ScopedStore(world.store, broker.image.clusterId);
    let sentKey = "";
    store.createOnce = (key) => {
      sentKey = key;
      return Promise.reject(unavailable(key));
    };
    const retry = new EndlessRetry(clock, new SeededRandom(1), logger, { failing: "upload.waiting", working: "upload.resumed" });
    const job = new AbortController();
    const writing = new ObjectWriter({ store, retry, makeObjectKey: (request) => broker.makeObjectKey(request) }).write(
      new Uint8Array(1),
      "background",
      job.signal,
      mergedKey,
    );
    job.abort(new Error("moved"));
    await expect(writing).rejects.toThrow("moved");
    await world.fill("later", 2);
    await world.pass(4 * MINUTE_MS);
    await world.upload(sentKey);
    await world.pass(5 * MINUTE_MS);
    expect([getCount(), (await world.listKeys()).length]).toEqual([4, 2]);
  });

  test("passes a key that was passed over, a commit that was refused, and a page that could not be written", async () => {
    world = await new PagedWorld().start();
    const topicId = await world.fill("topic", 2);
    const refused = await world.upload(world.broker.makeObjectKey({ insteadOf: await world.upload() }));
    await expect(world.drive(world.broker.commitObject(objectCommit(refused, 1, [commitRange(topicId, 0, 7, 8)])))).rejects.toThrow(
      "rejected",
    );
    const { createOnce } = world.store;
    world.store.createOnce = (key) => Promise.reject(unavailable(key));
    await expect(world.broker.pageOut({ topicId, partition: 0 }, world.getRanges(topicId), NEVER)).rejects.toThrow("unavailable");
    world.store.createOnce = createOnce;
    await world.pass(10 * MINUTE_MS);
    expect([getCount(), (await world.listKeys()).length]).toEqual([6, 2]);
  });
});

test("a key that has met a full queue is written off, unless its job sends it again", async () => {
  world = await new PagedWorld().start();
  const { clock, logger, broker } = world;
  const writtenOff: string[] = [];
  let isBusy = true;
  const submit = async (change: Change): Promise<ChangeOutcome> => {
    if (isBusy) throw new Trouble({ code: "metadata-busy", message: "busy", retryable: true });
    if (change.kind === "write-off-object") writtenOff.push(change.objectKey);
    return { kind: "done" };
  };
  const log = { image: broker.image };
  const writer = { brokerEpoch: broker.brokerEpoch, walId: "wal-1" };
  const keys = new KeyTracker({ log, channel: { submit }, writer, clock, logger, random: new SeededRandom(1), metrics: NO_METRICS, onBug });
  const send = (objectKey: string) =>
    keys.submit({ kind: "page-replaced", objectKey, sizeBytes: 1, hash: "", memberKeys: [] }).catch(ignoreTrouble);
  const [dropped, retried] = [keys.make(), keys.make()];
  await send(dropped);
  for (let minute = 0; minute < 12; minute++) {
    await send(retried);
    await world.pass(MINUTE_MS);
  }
  isBusy = false;
  await world.pass(2 * MINUTE_MS);
  await send(retried);
  await world.pass(HOUR_MS);
  expect(writtenOff).toEqual([dropped]);
  keys.close();
});

describe("the orphan sweep", () => {
  test("keeps the members of pages, deletes orphans from the count on, and skips the settled keys in its listing (rule D2)", async () => {
    world = await new PagedWorld().start();
    await world.pageOut(await world.fill("topic", 1_200), 100);
    await world.pass(MINUTE_MS);
    const live = await world.listKeys();
    expect(parseWriterKey(await world.upload())?.count).toBe(getCount()!);
    await world.start();
    await world.pass(2 * MINUTE_MS);
    expect(world.store.listedCount).toBe(1_000 + 1);
    expect(await world.listKeys()).toEqual(live);
  });

  test("removes the count together with the note, after which the epoch's last objects are settled", async () => {
    world = await new PagedWorld().start();
    const epoch = world.broker.brokerEpoch;
    const [last] = world.getRanges(await world.fill("topic", 1));
    await world.start();
    const seen = new Set<string>();
    const look = (): unknown =>
      seen.add(`${getCount(epoch)} ${readEndedEpochs(world.broker.image)} ${isSettled(world.broker.image, last!.object.key)}`);
    look();
    world.broker.onChange(look);
    await world.pass(2 * HOUR_MS);
    expect([...seen]).toEqual([`0 ${epoch} false`, "undefined  true"]);
  });

  test("removes an empty count whose note is gone, which a raise of the format may have left", async () => {
    world = await new PagedWorld().start();
    const epoch = world.broker.brokerEpoch;
    await world.start();
    await world.migrate();
    const { broker } = world;
    const notes = readEndedEpochs(broker.image).map((each) => [each, undefined] as const);
    await world.drive(broker.alterConfigs([ENDED_EPOCHS.change(broker.image, "", notes)], HOUR_MS));
    expect([readEndedEpochs(broker.image), SETTLED_COUNTS.get(broker.image, epoch)]).toEqual([[], new Map()]);
    await world.pass(2 * HOUR_MS);
    expect(SETTLED_COUNTS.get(broker.image, epoch)).toBeUndefined();
    const { slot } = broker.image;
    await world.pass(3 * HOUR_MS);
    expect(broker.image.slot).toBe(slot);
  });

  test("goes on with an epoch that ended before the migration", async () => {
    world = await new PagedWorld().start();
    const epoch = world.broker.brokerEpoch;
    const topicId = await world.fill("topic", 4);
    await world.upload();
    await world.start();
    await world.migrate();
    await world.pass(2 * HOUR_MS);
    expect([(await world.listKeys()).length, SETTLED_COUNTS.get(world.broker.image, epoch)]).toEqual([4, undefined]);
    await world.pageOut(topicId, 4);
  });
});
