/** Two brokers upload at different moments. Broker 1 has the progress of applications, and broker 2 has their output. */
import { expect, test } from "bun:test";
import { completePoint } from "../../../src/backup/complete-point.ts";
import { SegmentBuilder } from "../../../src/backup/segment-builder.ts";
import { LaterRanges } from "../../../src/backup/transactions/later-ranges.ts";
import { groupByObject, readBatches } from "../../../src/backup/transactions/range-batches.ts";
import { describeSkippedInput } from "../../../src/cli/offline/skipped-input.ts";
import { GROUPS_TOPIC } from "../../../src/config/topics/topic-names.ts";
import type { ClusterImage } from "../../../src/metadata/image.ts";
import type { ImageListener } from "../../../src/metadata/log/metadata-log.ts";
import { EMPTY_WAL_NOTES } from "../../../src/metadata/maps/broker-notes.ts";
import type { MetadataRecord } from "../../../src/metadata/records.ts";
import { iterateRecords } from "../../../src/protocol/records.ts";
import { tryReadUploadProof, uploadKey, yieldedKey } from "../../../src/storage/upload/object-keys.ts";
import { encodeBatch } from "../../support/record-batch.ts";
import { AuditedWorld } from "../audit/audited-world.ts";
import { createTopic } from "../controller/cluster-harness.ts";
import { applyAll, makeBuilder } from "./commit-samples.ts";
import { Vault } from "./vault.ts";

const CONNECT_KEY = '["files",{"name":"a"}]';
const SHARES = "__share_group_state";
const OF_FIRST = [GROUPS_TOPIC, SHARES, "positions", "app-changelog"];
const OF_SECOND = ["out", "app-repartition"];
const NONCE = "0".repeat(16);

interface UploadOptions {
  /** The slot that the broker knew at the cut. Default: the newest. null: the broker is of release 0.2.0. */
  readonly slot?: number | null;
  readonly endsCut?: boolean;
  readonly key?: string;
  readonly hasCheckpoint?: boolean;
}

async function openScene(ofSecond = OF_SECOND) {
  const base = await AuditedWorld.open(0);
  const { store } = base;
  const { world } = new Vault(base.clock);
  for (const name of [...OF_FIRST, ...OF_SECOND]) await base.drive(createTopic(base.broker, name, 1));
  let image: ClusterImage = base.broker.image;
  const idOf = (name: string): string => image.getTopic(name)!.topicId;
  const listeners = new Set<ImageListener>();
  const apply = (...records: MetadataRecord[]): void => {
    image = applyAll(image, records);
    for (const listener of listeners) listener(image, new Set(["*"]));
  };
  const move = (name: string, nodeId: number): void => {
    const leaderEpoch = image.getPartitionState(idOf(name), 0)!.leaderEpoch + 1;
    apply({ type: "partition-owner", topicId: idOf(name), partition: 0, nodeId, walId: `wal-${nodeId}`, leaderEpoch });
  };
  apply(
    { type: "topic-deleted", topicId: base.topicId },
    { type: "broker-registered", nodeId: 2, incarnation: image.clusterId, walId: "wal-2", rack: undefined, listeners: [] },
    { type: "topic-config", topicId: idOf("positions"), name: "cleanup.policy", value: "compact" },
  );
  for (const name of ofSecond) move(name, 2);

  const upload = async (name: string, value: string, options: UploadOptions = {}): Promise<void> => {
    const { slot = image.slot, endsCut = true, key = "k", hasCheckpoint = false } = options;
    const stream = { topicId: idOf(name), partition: 0 };
    const { leaderEpoch, committedEndOffset: offset, ownerWalId } = image.getPartitionState(stream.topicId, 0)!;
    const unique = `${image.slot}`.padStart(NONCE.length, "0");
    const nonce = slot === null ? unique : uploadKey(unique, { slot, endsCut });
    const builder = new SegmentBuilder({ store, crc32c: world.crc32c, writer: ownerWalId, nonce });
    const bytes = encodeBatch({ keys: [key], values: [value] });
    await builder.add(stream, leaderEpoch, { bytes, baseOffset: offset, lastOffset: offset, maxTimestampMs: 1 });
    const [record] = await builder.finish();
    if (record?.type === "object-committed") apply({ ...record, ranges: record.ranges.map((range) => ({ ...range, hasCheckpoint })) });
  };

  /** One of `steps` happens before each reading of the metadata log. Gives the values that the point has beyond its image. */
  const complete = async (...steps: (() => unknown)[]) => {
    const first = image;
    const log = {
      get image() {
        return image;
      },
      onImage: (listener: ImageListener) => listeners.add(listener) && { [Symbol.dispose]: () => listeners.delete(listener) },
      readToEnd: async () => void (await steps.shift()?.()),
    };
    const cluster = { ...(await base.openCluster()), store, log: log as never };
    const usual = { uploadIntervalMs: 1_000, signal: new AbortController().signal, hasWholeTransactions: false };
    const startMs = base.clock.wallMs();
    const options = { ...usual, cluster, builder: makeBuilder(store, "p1"), readTimeMs: () => base.clock.wallMs() };
    const { records, unconfirmedBrokers, timeMs } = await base.drive(completePoint(options, world));
    const added = new LaterRanges(first);
    added.follow(applyAll(first, records), new Set(["*"]));
    const values: string[] = [];
    for (const [object, ranges] of groupByObject(added.ranges))
      for await (const [, batches] of readBatches(store, object, ranges, world))
        for (const { bytes } of batches) for (const { value } of iterateRecords(bytes, 0)) values.push(Buffer.from(value!).toString());
    return { values: values.sort(), listed: unconfirmedBrokers, hasWaited: timeMs > startMs, unusedSteps: steps.length };
  };
  await upload(GROUPS_TOPIC, "first offset");
  return { upload, complete, apply, move, idOf, getImage: () => image };
}

const SECOND_LISTED = [{ nodeId: 2, topics: ["app-repartition", "out"], topicCount: 2 }];

test("a point takes the output that is uploaded after its image, and none of the later progress", async () => {
  const { upload, complete } = await openScene();
  const later = async () => {
    for (const name of [GROUPS_TOPIC, SHARES]) await upload(name, "later progress");
    await upload("positions", "later progress", { key: CONNECT_KEY });
    await upload("positions", "compacted output", { key: '["a","b"]' });
  };
  const result = await complete(later, () => upload("out", "output"));
  expect(result).toMatchObject({ values: ["compacted output", "output"], listed: [], hasWaited: true });
});

test("a changelog is taken after the offsets and before the other output", async () => {
  const { upload, complete } = await openScene();
  const result = await complete(
    () => upload("app-changelog", "state"),
    () => upload("out", "output"),
    () => upload("app-changelog", "later state"),
    () => upload("out", "output of the state"),
  );
  expect(result).toMatchObject({ values: ["output", "output of the state", "state"], listed: [] });
});

test("an upload that was cut before the image proves nothing, however late it ends", async () => {
  const { upload, complete, getImage } = await openScene();
  const slot = getImage().slot - 1;
  const backlog = Array.from({ length: 10 }, () => () => upload("out", "old", { slot }));
  const { values, listed } = await complete(...backlog, () => upload("out", "output"));
  expect([values.at(-1), listed]).toEqual(["output", []]);
  await upload(GROUPS_TOPIC, "offset");
  expect((await complete(() => upload("out", "old", { slot }))).listed).toEqual(SECOND_LISTED);
});

test("a silent broker is listed, and so is one of release 0.2.0, whose output is taken", async () => {
  const { upload, complete } = await openScene();
  expect(await complete()).toMatchObject({ values: [], listed: SECOND_LISTED });
  expect(await complete(() => upload("out", "output", { slot: null }))).toMatchObject({ values: ["output"], listed: SECOND_LISTED });
});

test("a broker that has moved its partitions away or stopped with an empty WAL is not listed", async () => {
  const { complete, move, apply, getImage } = await openScene();
  expect((await complete(() => move("out", 1))).listed).toEqual([{ nodeId: 2, topics: ["app-repartition"], topicCount: 1 }]);
  apply(EMPTY_WAL_NOTES.record(2, getImage().getBroker(2)!.brokerEpoch));
  expect((await complete()).listed).toEqual([]);
});

test("a single broker is awaited only if a part of its cut is left", async () => {
  const { upload, complete } = await openScene([]);
  expect(await complete(() => {})).toEqual({ values: [], listed: [], hasWaited: false, unusedSteps: 1 });
  await upload(GROUPS_TOPIC, "offset", { endsCut: false });
  expect((await complete(() => upload("out", "output"))).values).toEqual(["output"]);
});

test("the output of deleted repartition records is awaited, also from a single broker", async () => {
  const { upload, complete, apply, idOf } = await openScene([]);
  apply({ type: "log-start-offset", topicId: idOf("app-repartition"), partition: 0, offset: 1 });
  expect((await complete(() => upload("out", "output"))).values).toEqual(["output"]);
});

test("records that are deleted between the image and their upload are taken", async () => {
  const { upload, complete, apply, idOf } = await openScene();
  const purge = () => apply({ type: "log-start-offset", topicId: idOf("app-repartition"), partition: 0, offset: 1 });
  const result = await complete(purge, () => upload("app-repartition", "output", { hasCheckpoint: true }));
  expect(result).toMatchObject({ values: ["output"], listed: [] });
});

test("a topic that is deleted before its upload is listed", async () => {
  const { upload, complete, apply, idOf } = await openScene();
  const remove = () => apply({ type: "topic-deleted", topicId: idOf("out") });
  expect((await complete(remove, () => upload("app-repartition", "v"))).listed).toEqual([{ nodeId: 2, topics: ["out"], topicCount: 1 }]);
});

test("a partition that is created before a changelog is taken is listed, because the point lacks its output", async () => {
  const { upload, complete, apply, idOf } = await openScene();
  const result = await complete(
    () => apply({ type: "partitions-added", topicId: idOf("out"), placements: [{ nodeId: 2, walId: "wal-2", count: 1 }] }),
    () => upload("app-changelog", "state"),
    () => upload("out", "output"),
    () => upload("app-changelog", "later state"),
    () => upload("out", "output of the state"),
  );
  expect(result.listed).toContainEqual({ nodeId: 2, topics: ["out"], topicCount: 1 });
});

test("the key of an upload names its slot in letters, and keys of release 0.2.0 name none", () => {
  const key = `data/1-wal-1-${NONCE}`;
  expect(uploadKey(key, { slot: 120, endsCut: true })).toBe(`${key}-cutbca`);
  expect(tryReadUploadProof(`${key}-partj-raw`)).toEqual({ slot: 9, endsCut: false });
  expect([key, yieldedKey(key), `${key}-page`].map(tryReadUploadProof)).toEqual([undefined, undefined, undefined]);
});

test("the operator is told of listed brokers and of a point of release 0.2.0", () => {
  const describe = (unconfirmedBrokers: unknown) => describeSkippedInput({ unconfirmedBrokers } as never);
  expect(describe([])).toBe("");
  expect(describe(undefined)).toMatch(/release 0\.2\.0 has made this point.* ahead of/);
  expect(describe([{ nodeId: 2, topics: ["out"], topicCount: 3 }])).toMatch(/ahead of the output.*2 +out and 2 more/s);
});
