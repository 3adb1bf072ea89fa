// Slow: `npm test` leaves this file to CI.
/** One side of a mirror is damaged, short or old, and the other one knows better. All times are virtual. */
import { describe, expect, test } from "bun:test";
import { readDeviceOrder } from "../../../src/cli/offline/device-order.ts";
import type { ObjectStore } from "../../../src/objectstore/object-store.ts";
import { storeTrouble } from "../../../src/objectstore/troubles.ts";
import { abandonWal } from "../../../src/recovery/abandonment.ts";
import { evacuate } from "../../../src/recovery/evacuation.ts";
import { sideHeaderKey } from "../../../src/storage/wal/sides/bucket-keys.ts";
import { produceValues } from "../../support/raw-client.ts";
import { SECOND_BUCKET, type SimHost, WAL_PATH, type WalKindName } from "../world/sim-hosts.ts";
import { readCopyHeaders } from "../world/volume-content.ts";
import { flipByte, listCommits } from "../world/volume-damage.ts";
import { awaitTakeover, listEvents, TOPIC } from "./failure-scripts.ts";
import { ScriptedHosts } from "./scripted-hosts.ts";

const VALUES = ["first", "second", "third", "fourth"];
/** For machines that return up to 90 s apart. `status.test.ts` has the default. */
const LONG_WAIT = "takeover.side.wait.ms=120000";

/** Each broker owns one partition, whose records are one commit each, and only in its WAL. Snapshots lack the last two. */
function start(count = 2, kind: WalKindName = "peer") {
  const cluster = new ScriptedHosts({ hosts: [..."abc".slice(0, count)].map((zone) => ({ kind, zone })), settings: [LONG_WAIT] });
  cluster.run(3_000);
  cluster.createTopic(1, TOPIC, count);
  for (const value of VALUES.slice(0, 2)) cluster.produce(TOPIC, value);
  const snapshots = new Map(cluster.hosts.map((host) => [host, host.disk.bytes.slice()]));
  for (const value of VALUES.slice(2)) cluster.produce(TOPIC, value);
  const owner = cluster.hosts[0]!;
  const holder = cluster.brokers.tryFindHolder(owner)!;
  const { walId, side } = cluster.getRemoteWal(owner);
  const partition = cluster.listOwners(TOPIC).indexOf(1);
  const getCommits = (host: SimHost) => listCommits(host.disk, walId, 0, host === owner ? undefined : side.number);
  const restore = (host: SimHost): void => host.disk.bytes.set(snapshots.get(host)!);
  return { cluster, owner, holder, walId, partition, getCommits, restore };
}

type Scene = ReturnType<typeof start>;

function cutPower({ cluster }: Scene): void {
  for (const host of cluster.hosts) cluster.brokers.crash(host);
}

function expectAll({ cluster }: Scene): void {
  for (const host of cluster.hosts) cluster.runUntilServing(host);
  const isServed = (nodeId: number): boolean => cluster.brokers.tryFindHost(nodeId) !== undefined;
  cluster.runUntil("all partitions have a leader", () => cluster.listOwners(TOPIC).every(isServed));
  cluster.run(2_000);
  expect(cluster.fetch(TOPIC)).toEqual(cluster.listOwners(TOPIC).map(() => VALUES));
  expect([cluster.history.findings, listEvents(cluster, "wal.records-rescued")]).toEqual([[], []]);
}

function finish({ cluster }: Scene, host: SimHost, command: Parameters<ScriptedHosts["runCommand"]>[1]): string | undefined {
  const running = cluster.runCommand(host, command);
  cluster.runUntil("the command has ended", () => running.result !== undefined, 150_000);
  return running.result;
}

/** Of each file below rescued/: its name, and which values it has. */
function listRescued(scene: Scene): readonly (readonly string[])[] {
  const { bucket }: { bucket: ObjectStore } = scene.cluster.brokers;
  const prefix = `${scene.cluster.image.clusterId}/rescued/${scene.walId}/`;
  const files: string[][] = [];
  finish(scene, scene.cluster.hosts[0]!, async () => {
    for (const { key } of (await bucket.list(prefix)).objects) {
      const bytes = Buffer.from((await bucket.get(key))!);
      files.push([key.slice(prefix.length), ...VALUES.filter((value) => bytes.includes(value))]);
    }
  });
  return files;
}

const HARMS = {
  "a wrong byte in its last commit": (scene: Scene, host: SimHost) => flipByte(scene.getCommits(host).at(-1)!),
  "a wrong LSN in its last commit": (scene: Scene, host: SimHost) => flipByte(scene.getCommits(host).at(-1)!, 40),
  "a wrong byte in an earlier commit": (scene: Scene, host: SimHost) => flipByte(scene.getCommits(host)[1]!),
  "lost its last commit": (scene: Scene, host: SimHost) => scene.getCommits(host).at(-1)!.fill(0),
  "become an old snapshot": (scene: Scene, host: SimHost) => scene.restore(host),
};

describe.each(["owner", "holder"] as const)("after a power cut, the %s's volume", (harmed) => {
  const cases = Object.keys(HARMS).flatMap((harm) => (["owner", "holder"] as const).map((first) => [harm, first] as const));
  test.each(cases)("has %s, and the %s is back first", (harm, first) => {
    const scene = start();
    cutPower(scene);
    HARMS[harm as keyof typeof HARMS](scene, scene[harmed]);
    scene.cluster.brokers.boot(scene[first]);
    scene.cluster.run(harm.includes("last commit") && !harm.startsWith("lost") ? 90_000 : 8_000);
    for (const host of scene.cluster.hosts) scene.cluster.brokers.boot(host);
    expectAll(scene);
  });
});

test.each(["owner", "holder"] as const)(
  "the %s returns on an old snapshot, and waits for the other side for more than a minute",
  (harmed) => {
    const scene = start(3);
    const { cluster, owner, holder } = scene;
    cutPower(scene);
    scene.restore(scene[harmed]);
    for (const host of cluster.hosts) if (host !== (harmed === "owner" ? holder : owner)) cluster.brokers.boot(host);
    cluster.run(70_000);
    for (const host of cluster.hosts) cluster.brokers.boot(host);
    expectAll(scene);
  },
);

test("both sides are damaged in different commits", () => {
  const scene = start();
  cutPower(scene);
  for (const index of [0, 3]) flipByte(scene.getCommits(scene.owner)[index]!);
  flipByte(scene.getCommits(scene.holder)[2]!);
  for (const host of scene.cluster.hosts) scene.cluster.brokers.boot(host);
  expectAll(scene);
  expect(listEvents(scene.cluster, "wal.side-incomplete")).toHaveLength(2);
});

test("a holder that returns long after the owner's start has failed on a damaged commit is used at once", () => {
  const scene = start();
  const { cluster, owner, holder, walId } = scene;
  cutPower(scene);
  flipByte(scene.getCommits(owner)[1]!);
  cluster.brokers.launcher.damagedWals.add(walId);
  cluster.brokers.boot(owner);
  cluster.runUntil("eight attempts have failed", () => (cluster.image.getRemoteWal(walId)?.attempt?.count ?? 0) >= 8, 240_000);
  cluster.brokers.boot(holder);
  expect(awaitTakeover(cluster, 1)).toBeLessThan(12_000);
  expectAll(scene);
});

test("a running holder's copy is damaged, and the owner's device in another commit", () => {
  const scene = start();
  const { cluster, owner, holder, walId } = scene;
  cluster.brokers.crash(owner);
  flipByte(scene.getCommits(holder)[1]!);
  flipByte(scene.getCommits(owner)[2]!);
  cluster.brokers.launcher.damagedWals.add(walId);
  cluster.run(20_000);
  cluster.brokers.boot(owner);
  expectAll(scene);
});

test("a mirror whose last object in the bucket is damaged is recovered from its device", () => {
  const scene = start(1, "mirror-s3");
  const { cluster, owner, walId } = scene;
  const { bucket }: { bucket: ObjectStore } = cluster.brokers;
  finish(scene, owner, async () => {
    const { objects } = await bucket.list(`${cluster.image.clusterId}/wal/${walId}/`);
    await bucket.put(objects.at(-2)!.key, new Uint8Array(200).fill(1));
  });
  cutPower(scene);
  cluster.brokers.boot(owner);
  expectAll(scene);
});

test("a device with a damaged last commit waits for a second bucket that is unavailable for a minute", () => {
  const scene = start(1, "mirror-second");
  const { cluster, owner } = scene;
  cutPower(scene);
  flipByte(scene.getCommits(owner).at(-1)!);
  const endOutage = cluster.addStoreRule(({ isClusterBucket }) => (isClusterBucket ? undefined : { kind: "refuse" }));
  const command = cluster.runCommand(Object.assign(owner, { state: "up", address: "10.9.9.9" }), (config, world) =>
    evacuate(config, world, { nodeId: 1, devicePlace: `file:${WAL_PATH}`, mayLeaveUnassigned: true }),
  );
  cluster.run(60_000);
  endOutage();
  cluster.runUntil("the command has ended", () => command.result !== undefined);
  cluster.brokers.startBroker(owner);
  expectAll(scene);
});

test("a WAL is read from the corrected address of its bucket when the former one fails", () => {
  const scene = start(1, "s3-second");
  const { cluster, owner } = scene;
  cluster.kill(owner);
  owner.settings = [`wal=${SECOND_BUCKET}?endpoint=http://new.test`];
  const result = finish(scene, owner, (config, world) => {
    const trouble = storeTrouble("store-unavailable", { store: SECOND_BUCKET, operation: "get", key: "", detail: "gone" });
    const openSideStore = (store: string) => (store === SECOND_BUCKET ? Promise.reject(trouble) : world.openSideStore(store));
    return evacuate(config, { ...world, openSideStore }, { nodeId: 1, mayLeaveUnassigned: true });
  });
  expect(result).toBe("done");
  cluster.brokers.startBroker(owner);
  expectAll(scene);
});

describe("a side that returns after the takeover rescues what it has more", () => {
  test.each(["owner", "holder"] as const)("the %s's last commit was damaged", (harmed) => {
    const scene = start();
    const { cluster, partition } = scene;
    const late = harmed === "owner" ? scene.holder : scene.owner;
    cutPower(scene);
    flipByte(scene.getCommits(scene[harmed]).at(-1)!);
    cluster.brokers.boot(scene[harmed]);
    cluster.run(200_000);
    expect(cluster.fetch(TOPIC)[partition]).toEqual(VALUES.slice(0, 3));
    expect(listEvents(cluster, "takeover.end-assumed").map(({ fields }) => fields.walId)).toContain(scene.walId);
    cluster.brokers.boot(late);
    cluster.runUntilServing(late);
    expect(listRescued(scene)).toEqual([[`topic=orders/partition=${partition}/00000000000000000003.log`, "fourth"]]);
    expect(listEvents(cluster, "wal.records-rescued").map(({ fields }) => fields.offsets)).toEqual([`orders-${partition}:3-3`]);
  });

  test("the holder was only cut off, and frees its copy afterwards", () => {
    const scene = start(3);
    const { cluster, owner, holder, walId } = scene;
    const holderId = cluster.getNodeId(holder);
    cluster.brokers.freeze(holder);
    cluster.brokers.crash(owner);
    flipByte(scene.getCommits(owner).at(-1)!);
    cluster.brokers.boot(owner);
    cluster.runUntil("the owner serves", () => owner.current?.broker !== undefined, 150_000);
    awaitTakeover(cluster, holderId);
    cluster.brokers.thaw(holder);
    cluster.runUntil("the holder has ended", () => holder.current === undefined);
    cluster.brokers.startBroker(holder);
    cluster.runUntilServing(holder);
    cluster.run(1_000);
    expect(listRescued(scene).map(([, ...values]) => values)).toEqual([["fourth"]]);
    expect(readCopyHeaders(holder.disk).map((header) => header.walId)).not.toContain(walId);
  });

  test("the bucket had lost its last objects", () => {
    const scene = start(2, "mirror-s3");
    const { cluster, owner, walId } = scene;
    const { bucket }: { bucket: ObjectStore } = cluster.brokers;
    cluster.brokers.crash(owner);
    finish(scene, cluster.hosts[1]!, async () => {
      const { objects } = await bucket.list(`${cluster.image.clusterId}/wal/${walId}/`);
      await bucket.delete(objects.slice(-3, -1).map(({ key }) => key));
    });
    awaitTakeover(cluster, 1);
    cluster.brokers.boot(owner);
    cluster.runUntilServing(owner);
    expect(listRescued(scene).map(([, ...values]) => values)).toEqual([["third", "fourth"]]);
    expect(listEvents(cluster, "wal.records-rescued")[0]?.message).toContain("some were acknowledged");
  });

  test.each(["whole", "without its header"])("the WAL was abandoned while its bucket was down, which returns %s", (state) => {
    const scene = start(2, "express");
    const { cluster, owner, walId } = scene;
    const bucket = cluster.brokers.tryFindFastBucket(owner)!;
    const header = `${cluster.image.clusterId}/${sideHeaderKey(walId, cluster.getRemoteWal(owner).side.number)}`;
    const endOutage = cluster.failFastBucket(bucket.zone, { kind: "refuse" });
    cluster.brokers.lose(owner);
    finish(scene, cluster.hosts[0]!, async (config, world) => {
      await abandonWal(config, world, { walId, accept: () => true, isForced: true });
      if (state !== "whole") await bucket.delete([header]);
    });
    endOutage();
    cluster.runUntil("the side is swept", () => listEvents(cluster, "wal.records-rescued").length > 0, 400_000);
    expect(listRescued(scene)).toEqual([[`topic=orders/partition=${scene.partition}/00000000000000000000.log`, ...VALUES]]);
  });

  test("the owner's device was an old snapshot, and its bucket was down for longer than the wait", () => {
    const scene = start(1, "mirror-second");
    const { cluster, owner } = scene;
    cutPower(scene);
    scene.restore(owner);
    const endOutage = cluster.addStoreRule(({ isClusterBucket }) => (isClusterBucket ? undefined : { kind: "refuse" }));
    cluster.brokers.boot(owner);
    cluster.runUntil("the owner serves", () => owner.current?.broker !== undefined, 200_000);
    endOutage();
    cluster.runUntil("the side is swept", () => listEvents(cluster, "wal.records-rescued").length > 0, 400_000);
    expect(listRescued(scene).map(([, ...values]) => values)).toEqual([["third", "fourth"]]);
  });

  test("the volume of a broker that has gone on without it is evacuated", () => {
    const scene = start(2, "mirror-s3");
    const { cluster, owner, walId } = scene;
    const { bucket }: { bucket: ObjectStore } = cluster.brokers;
    cluster.brokers.crash(owner);
    finish(scene, cluster.hosts[1]!, async () => {
      const { objects } = await bucket.list(`${cluster.image.clusterId}/wal/${walId}/`);
      await bucket.delete(objects.slice(-3, -1).map(({ key }) => key));
    });
    awaitTakeover(cluster, 1);
    cluster.runUntilServing(cluster.add({ kind: "mirror-s3", zone: "a", nodeId: 1 }));
    Object.assign(owner, { state: "up", address: "10.9.9.9" });
    expect(finish(scene, owner, (_, world) => readDeviceOrder(WAL_PATH, world))).toContain("wal-replaced");
    expect(listRescued(scene).map(([, ...values]) => values)).toEqual([["third", "fourth"]]);
  });

  test("the WAL was abandoned", () => {
    const scene = start(3);
    const { cluster, owner, holder, walId } = scene;
    cluster.brokers.lose(owner);
    cluster.brokers.crash(holder);
    cluster.run(30_000);
    const survivor = cluster.hosts.find((host) => host !== holder)!;
    expect(finish(scene, survivor, (config, world) => abandonWal(config, world, { walId, accept: () => true, isForced: true }))).toBe(
      "done",
    );
    cluster.brokers.boot(holder);
    cluster.runUntil("it has waited for its own copy", () => holder.current?.broker !== undefined, 150_000);
    expect(listRescued(scene).map(([, ...values]) => values)).toEqual([VALUES]);
  });
});

describe("a holder gets SIGTERM while it has the only copy", () => {
  function loseTwoAndDrain(before: (scene: Scene) => void = () => {}) {
    const scene = start(3);
    const { cluster } = scene;
    cluster.brokers.lose(cluster.hosts[2]!);
    awaitTakeover(cluster, 3);
    cluster.run(5_000);
    for (const value of ["fifth"]) cluster.produce(TOPIC, value);
    const [lost, holder] = cluster.hosts as [SimHost, SimHost];
    before(scene);
    cluster.brokers.lose(lost);
    cluster.brokers.drain(holder);
    cluster.runUntil("the holder has ended", () => holder.current === undefined);
    return { cluster, holder };
  }

  test("it exits with 0, and an empty machine recovers everything", () => {
    const { cluster, holder } = loseTwoAndDrain();
    expect(holder.hasStoppedCleanly).toBe(true);
    cluster.brokers.lose(holder);
    const nodeId = (cluster.image.brokers().at(-1)?.nodeId ?? 0) + 1;
    cluster.add({ kind: "peer", zone: "a" });
    cluster.runUntil("it owns everything", () => cluster.listOwners(TOPIC).every((owner) => owner === nodeId));
    cluster.run(1_000);
    expect(cluster.fetch(TOPIC)).toEqual(Array(3).fill([...VALUES, "fifth"]));
  });

  test("it does not exit with 0 if it can upload nothing of the copy", () => {
    const { cluster, holder } = loseTwoAndDrain((scene) => {
      scene.cluster.addStoreRule(({ key, process }) =>
        key.includes("/copy.") || process.name.startsWith("evacuation") ? { kind: "refuse" } : undefined,
      );
    });
    expect([holder.hasStoppedCleanly, listEvents(cluster, "broker.keeps-copies").length]).toEqual([false, 1]);
  });
});

test("the evacuation of a holder's volume uploads the only copy of another WAL", () => {
  const scene = start();
  const { cluster, owner, holder } = scene;
  const order = { nodeId: cluster.getNodeId(holder), devicePlace: `file:${WAL_PATH}`, doubtsDevice: true, mayLeaveUnassigned: true };
  cluster.brokers.lose(owner);
  cluster.kill(holder);
  expect(finish(scene, holder, (config, world) => evacuate(config, world, order))).toBe("done");
  cluster.brokers.lose(holder);
  cluster.add({ kind: "peer", zone: "a", settings: ["takeover.side.wait.ms=10000"] });
  expectAll(scene);
});

test.each([false, true])("the upload of a copy repeats only the part whose outcome is unknown, which was applied: %p", (isApplied) => {
  const scene = start();
  const { cluster, owner, holder } = scene;
  const order = { nodeId: cluster.getNodeId(holder), devicePlace: `file:${WAL_PATH}`, doubtsDevice: true, mayLeaveUnassigned: true };
  cluster.brokers.lose(owner);
  cluster.kill(holder);
  const written: string[] = [];
  cluster.addStoreRule(({ key, bytes }) =>
    key.includes("/copy.") && bytes !== undefined && written.push(key) === 1 ? { kind: "reset", isApplied } : undefined,
  );
  expect(finish(scene, holder, (config, world) => evacuate(config, world, order))).toBe("done");
  expect(written.filter((key) => key === written[0])).toHaveLength(2);
});

test("a mirror whose device has damaged what it must upload gives the device up, and is taken over", () => {
  const scene = start(2, "mirror-s3");
  const { cluster, owner, partition } = scene;
  const release = cluster.addStoreRule(({ key, process }) =>
    process === owner.current?.process && key.includes("/data/") ? { kind: "refuse" } : undefined,
  );
  // These push the first records out of the ring, and out of the uploads that have begun.
  const large = "x".repeat(60_000);
  for (let count = 0; count < 18; count++) cluster.ask(owner, (connection) => produceValues(connection, TOPIC, partition, [large]));
  for (const commit of scene.getCommits(owner)) flipByte(commit);
  release();
  awaitTakeover(cluster, 1);
  cluster.run(1_000);
  expect(cluster.fetch(TOPIC)[partition]).toEqual([...VALUES, ...Array(18).fill(large)]);
});

test("a recovering broker whose evacuators always crash gives up its turn", () => {
  const scene = start(3, "s3");
  const { cluster, owner, walId } = scene;
  let broken: string | undefined;
  cluster.brokers.imageListeners.add((image) => {
    const evacuator = cluster.evacuators.at(-1);
    if (image.getRemoteWal(walId)?.attempt === undefined || evacuator === undefined) return;
    broken ??= evacuator.host;
    if (evacuator.host === broken) cluster.scheduler.post(undefined, 0, "test.kill", () => evacuator.kill("by the test"));
  });
  cluster.brokers.lose(owner);
  expect(awaitTakeover(cluster, 1)).toBeLessThan(8_000);
  expectAll(scene);
});
