// Slow: `npm test` leaves this file to CI.
/** The bucket is emptied, rolled back or reconfigured under running brokers. */

import { expect, test } from "bun:test";
import type { MemoryStore } from "../../../src/objectstore/memory-store.ts";
import { toText } from "../../../src/protocol/causes/conditions.ts";
import { produceApi } from "../../../src/protocol/messages/produce.ts";
import { createTopicRaw, produceRequest } from "../../support/raw-client.ts";
import { encodeBatch } from "../../support/record-batch.ts";
import type { WalKindName } from "../world/sim-hosts.ts";
import { ScriptedHosts } from "./scripted-hosts.ts";

const TIMED_OUT = 7;

class Scene extends ScriptedHosts {
  constructor(kinds: readonly WalKindName[]) {
    super({ hosts: kinds.map((kind) => ({ kind })), sizes: { uploadIntervalMs: 1_000 } });
    this.createTopic(1, "orders", kinds.length);
    this.produce("orders", "a");
    this.run(3_000);
  }

  /** One record for each partition. Answers the error codes. */
  tryProduce(value = "x"): readonly number[] {
    return this.listOwners("orders").map((owner, partition) => {
      const request = { ...produceRequest("orders", partition, encodeBatch({ values: [value] })), timeoutMs: 1_000 };
      return this.ask(owner, (connection) => connection.request(produceApi, 12, request)).responses[0]!.partitionResponses[0]!.errorCode;
    });
  }

  keepWriting(forMs: number): void {
    for (const endMs = this.scheduler.nowMs + forMs; this.scheduler.nowMs < endMs; this.run(1_000)) this.tryProduce();
  }

  /** Returns the function that restores them. */
  async remove(isMeant: (key: string) => boolean): Promise<() => Promise<unknown>> {
    const { bucket } = this.brokers;
    const keys = (await bucket.list("")).objects.map(({ key }) => key).filter(isMeant);
    const contents = await Promise.all(keys.map((key) => bucket.get(key)));
    await bucket.delete(keys);
    return () => Promise.all(keys.map((key, index) => bucket.put(key, contents[index]!)));
  }

  listFaults(): readonly unknown[] {
    return [...new Set(this.events.filter(({ event }) => event === "store.fault").map(({ fields }) => fields.fault))].sort();
  }

  listProblems(): string {
    return this.hosts
      .flatMap(({ current }) => [...current!.broker!.getReadinessProblems().map(toText), ...current!.broker!.getImpairments().map(toText)])
      .join("\n");
  }
}

/** Returns the function that ends it. */
function ignoreConditions(bucket: MemoryStore): () => void {
  const { createOnce } = bucket;
  bucket.createOnce = (key, bytes) => bucket.put(key, bytes).then(() => ({ outcome: "created" }));
  return () => Object.assign(bucket, { createOnce });
}

test.each<[WalKindName[]]>([[["device"]], [["s3"]], [["peer", "peer"]]])(
  "brokers of the kinds %j stop acknowledging when the prefix is emptied, and continue when it is restored",
  async (kinds) => {
    const scene = new Scene(kinds);
    const restore = await scene.remove(() => true);
    scene.keepWriting(7_000);
    expect(scene.tryProduce("refused")).toEqual(kinds.map(() => TIMED_OUT));
    expect(scene.listFaults()).toContain("metadata-log");
    expect(scene.listProblems()).toContain("has lost the metadata log");
    await restore();
    scene.run(15_000);
    scene.produce("orders", "b");
    expect(scene.listProblems()).toBe("");
    for (const values of scene.fetch("orders")) expect(values.filter((value) => value !== "x")).toEqual(["a", "b"]);
  },
);

test("a broker stops when the bucket is replaced by an older copy", async () => {
  const scene = new Scene(["device"]);
  const old = new Set((await scene.brokers.bucket.list("")).objects.map(({ key }) => key));
  scene.keepWriting(10_000);
  await scene.remove((key) => !old.has(key));
  scene.keepWriting(7_000);
  expect([scene.tryProduce(), scene.listFaults()]).toEqual([[TIMED_OUT], ["metadata-log"]]);
});

test("without weir.cluster alone, a broker serves and says what is wrong", async () => {
  const scene = new Scene(["device"]);
  await scene.remove((key) => key === "weir.cluster");
  scene.keepWriting(62_000);
  expect([scene.tryProduce(), scene.listFaults()]).toEqual([[0], ["cluster-object"]]);
  expect(scene.hosts[0]!.current!.broker!.getWarnings().map(toText).join()).toContain("weir.cluster in sim://bucket is gone");
});

test.each([
  ["device", "bucket"],
  ["s3-second", "secondBucket"],
] as const)("a broker of the kind %s writes nothing while its %s ignores conditions", (kind, bucket) => {
  const scene = new Scene([kind]);
  const end = ignoreConditions(scene.brokers[bucket]);
  scene.keepWriting(62_000);
  expect([scene.tryProduce(), scene.listFaults()]).toEqual([[TIMED_OUT], ["conditional-writes"]]);
  const written: string[] = [];
  scene.addStoreRule(({ bytes, key }) => void (bytes !== undefined && !key.includes("/probe/") && written.push(key)));
  scene.ask(1, (connection) => createTopicRaw(connection, "late").catch(() => {}));
  scene.keepWriting(20_000);
  expect(written).toEqual([]);
  end();
  scene.run(15_000);
  expect([scene.tryProduce(), scene.listProblems()]).toEqual([[0], ""]);
  expect(scene.image.getTopic("late")).toBeDefined();
});

test("an outage is no fault, and neither are slots that were pruned", () => {
  const scene = new Scene(["device", "device"]);
  const end = scene.addStoreRule(() => ({ kind: "refuse" }));
  scene.keepWriting(70_000);
  end();
  scene.run(5_000);
  for (let count = 0; count < 40; count++) scene.createTopic(1, `topic-${count}`, 1);
  expect([scene.tryProduce(), scene.listFaults()]).toEqual([[0, 0], []]);
});

test("an idle broker that others may join adds twelve requests an hour to its polls, and still notices an empty bucket", async () => {
  const scene = new Scene(["device"]);
  scene.run(600_000);
  const requests: string[] = [];
  scene.addStoreRule(({ operation }) => void requests.push(operation));
  scene.run(3_600_000);
  expect(requests.length).toBeLessThanOrEqual(60 + 12);
  await scene.remove(() => true);
  scene.run(900_000);
  expect(scene.listFaults()).toEqual(["cluster-object", "metadata-log"]);
});

test("a clock that disagrees with the bucket's is reported, and so is its correction", () => {
  const scene = new Scene(["device"]);
  const [host] = scene.hosts;
  host!.current!.process.wallOffsetMs = 0;
  scene.run(10_000);
  scene.events.length = 0;
  scene.faults.clockOffsetsMs.set(host!.address, -7_200_000);
  scene.run(10_000);
  expect(host!.current!.broker!.getWarnings().map(toText).join()).toContain("is 120 min behind the object store's");
  scene.faults.clockOffsetsMs.clear();
  scene.run(10_000);
  expect(scene.events.map(({ event }) => event).filter((event) => event.startsWith("clock."))).toEqual(["clock.doubted", "clock.trusted"]);
});
