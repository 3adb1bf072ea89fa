import { describe, expect, test } from "bun:test";
import { NO_START } from "../../../../src/coordinator/share-state-port.ts";
import { isRefusal } from "../../../../src/group/members/member-types.ts";
import { settle } from "../../support/manual-clock.ts";
import { SeededRandom } from "../../support/seeded-random.ts";
import { ShareWorld } from "./share-world.ts";

describe("members", () => {
  test("share the partitions, and one that is silent for its session loses its own, also after a load", async () => {
    const world = await ShareWorld.start();
    expect([await world.beat("a"), await world.beat("a")]).toEqual([[], [0, 1]]);
    expect([await world.beat("b"), await world.beat("a")]).toEqual([[1], [0]]);
    await world.crash();
    await world.pass(40_000);
    expect(await world.beat("a")).toEqual([0]);
    await world.pass(5_000);
    expect([await world.beat("a"), await world.beat("b")]).toEqual([[0, 1], "unknown-member"]);
  });

  test("are answered only when the answer is durable", async () => {
    const world = await ShareWorld.start();
    const joining = world.send("a");
    await settle();
    expect(Bun.peek.status(joining)).toBe("pending");
    expect(await world.finish(joining)).toMatchObject({ memberEpoch: 2, heartbeatIntervalMs: 5_000 });
  });

  test("get no new target within the assignment interval, but lose at once what they no longer subscribe to", async () => {
    const world = await ShareWorld.start();
    await world.beat("a");
    await world.beat("a");
    expect(await world.finish(world.send("b"))).toMatchObject({ memberEpoch: 3, assignment: new Map() });
    expect(await world.finish(world.send("a", { topics: ["other"] }))).toMatchObject({ memberEpoch: 3, assignment: new Map() });
    expect(await world.beat("b")).toEqual([0, 1]);
  });

  test("are taken with their epoch or the one before, and a heartbeat that changes nothing writes nothing", async () => {
    const world = await ShareWorld.start();
    await world.beat("a");
    await world.beat("a");
    const written = world.harness.log.stream.batches.length;
    const outcomes = [];
    for (const memberEpoch of [1, 2, 3, 4]) outcomes.push(await world.beat("a", { memberEpoch }));
    expect(outcomes).toEqual(["fenced-member-epoch", [0, 1], [0, 1], "fenced-member-epoch"]);
    expect(world.harness.log.stream.batches.length).toBe(written);
  });

  test("an empty group does not expire", async () => {
    const world = await ShareWorld.start();
    await world.useAndLeave();
    await world.pass(120_000);
    await world.finish(world.harness.shard.expire());
    expect(world.index).toEqual(["t:0,1"]);
  });
});

describe("initialization and deletion that stop halfway or repeat", () => {
  test("no state is made before the group's record is durable, and no partition is assigned before it has state", async () => {
    const world = await ShareWorld.start();
    void world.send("a");
    await settle();
    expect(world.state.states.size).toBe(0);
    world.state.fate = ({ partition }) => (partition === 0 ? "done" : "refused");
    await world.pass(5_000);
    expect({ assigned: await world.beat("a"), index: world.index }).toEqual({ assigned: [], index: ["+t:0,1"] });
    expect(world.harness.log.logger.names()).toContain("group.share-state-waits");
    world.state.fate = () => "done";
    await world.pass(2_000);
    expect({ assigned: await world.beat("a"), starts: world.starts() }).toEqual({ assigned: [0, 1], starts: [NO_START, NO_START] });
  });

  test("the next coordinator finishes an initialization without a heartbeat", async () => {
    const world = await ShareWorld.start();
    world.state.fate = () => "refused";
    await world.beat("a");
    await world.crash();
    world.state.fate = () => "done";
    await world.pass(100);
    expect({ index: world.index, starts: world.starts() }).toEqual({ index: ["t:0,1"], starts: [NO_START, NO_START] });
  });

  test("an initialization that arrives late changes nothing, whatever the group's epoch was by then", async () => {
    const world = await ShareWorld.start();
    world.state.fate = () => "unanswered";
    await world.beat("a");
    world.state.fate = () => "late";
    for (const memberId of ["b", "c", "d", "e"]) await world.beat(memberId);
    await world.crash();
    await world.pass();
    for (const partition of [0, 1]) world.consume(partition, 7);
    world.state.fate = () => "done";
    await world.pass(5_000);
    expect(world.state.late).not.toBeEmpty();
    for (const arrive of world.state.late) arrive();
    expect({ index: world.index, starts: world.starts() }).toEqual({ index: ["t:0,1"], starts: [7, 7] });
  });

  test("the next coordinator finishes a deletion, and a member gets the topic only afterwards, with new state", async () => {
    const world = await ShareWorld.start();
    await world.useAndLeave();
    world.state.fate = ({ partition }) => (partition === 0 ? "done" : "refused");
    expect(await world.finish(world.groups.deleteOffsets("g", [world.topicId]))).toMatchObject({ error: "not-available" });
    await world.crash();
    expect({ firstAssigned: await world.beat("a"), nextAssigned: await world.beat("a"), index: world.index }).toEqual({
      firstAssigned: [],
      nextAssigned: [],
      index: ["-t"],
    });
    world.state.fate = () => "done";
    await world.pass(4_000);
    expect({ index: world.index, starts: world.starts() }).toEqual({ index: [], starts: [undefined, undefined] });
    expect({ firstAssigned: await world.beat("a"), nextAssigned: await world.beat("a"), starts: world.starts() }).toEqual({
      firstAssigned: [],
      nextAssigned: [0, 1],
      starts: [NO_START, NO_START],
    });
  });

  test("a deletion that arrives late leaves the topic's new state alone", async () => {
    const world = await ShareWorld.start();
    await world.useAndLeave();
    world.state.fate = () => "late";
    await world.finish(world.groups.deleteOffsets("g", [world.topicId]));
    world.state.fate = () => "done";
    await world.pass(4_000);
    expect(world.index).toEqual([]);
    await world.useAndLeave();
    expect(world.state.late).not.toBeEmpty();
    for (const arrive of world.state.late) arrive();
    expect(world.starts()).toEqual([7, 7]);
  });

  test("a coordinator whose log takes no more writes deletes nothing, although it has not noticed that", async () => {
    const world = await ShareWorld.start();
    await world.useAndLeave();
    world.state.fate = () => "refused";
    await world.finish(world.groups.deleteOffsets("g", [world.topicId]));
    world.state.fate = () => "done";
    await world.around.clock.advance(10_000);
    expect(world.starts()).toEqual([7, 7]);
    await world.pass(4_000);
    expect(world.starts()).toEqual([undefined, undefined]);
  });

  test("a group stays until its state is gone, and then a load finds nothing of it", async () => {
    const world = await ShareWorld.start();
    await world.useAndLeave();
    world.state.fate = () => "refused";
    expect(await world.finish(world.harness.shard.deleteGroup("g"))).toBe("not-available");
    expect(world.index).toEqual(["-t"]);
    world.state.fate = () => "done";
    expect(await world.finish(world.harness.shard.deleteGroup("g"))).toBeUndefined();
    expect(world.state.states.size).toBe(0);
    expect(world.around.shareOwners.dropped).toContain(world.key(1));
    await world.crash();
    expect(world.harness.shard.groupCount).toBe(0);
  });

  test("a coordinator that has lost the group sends nothing more", async () => {
    const world = await ShareWorld.start();
    await world.useAndLeave();
    world.state.fate = () => "refused";
    const deleting = world.harness.shard.deleteGroup("g");
    await world.pass(100);
    world.harness.shard.close();
    world.state.fate = () => "done";
    expect({ deletion: await world.finish(deleting), starts: world.starts() }).toEqual({ deletion: "not-coordinator", starts: [7, 7] });
  });
});

describe("altered offsets", () => {
  test("replace the state under a new, durable group epoch each time, and the owner drops its window", async () => {
    const world = await ShareWorld.start();
    await world.useAndLeave();
    for (const [startOffset, epoch] of [
      [3, 5],
      [1, 6],
    ] as const) {
      expect(await world.finish(world.alter(startOffset))).toBeUndefined();
      await world.crash();
      expect(world.state.states.get(world.key(0))).toMatchObject({ startOffset, stateEpoch: epoch });
      expect(world.groups.getGroup("g")?.epoch).toBe(epoch);
    }
    expect({ starts: world.starts(), dropped: world.around.shareOwners.dropped }).toEqual({
      starts: [1, 7],
      dropped: [world.key(0), world.key(0)],
    });
  });

  test("need an empty group, and a member that joins meanwhile waits for them", async () => {
    const world = await ShareWorld.start();
    await world.useAndLeave();
    world.state.fate = () => "late";
    const [altering, joining] = [world.alter(3), world.send("a")];
    await world.pass(500);
    expect(world.groups.getGroup("g")?.size).toBe(0);
    world.state.fate = () => "done";
    await world.finish(joining);
    expect({ alterError: await altering, starts: world.starts() }).toEqual({ alterError: undefined, starts: [3, 7] });
    expect(await world.alter(0)).toMatchObject({ error: "non-empty-group" });
  });

  test("that were set but not answered are not replaced by the next coordinator", async () => {
    const world = await ShareWorld.start();
    world.state.fate = () => "unanswered";
    void world.alter(3, [0, 1]);
    await world.pass(100);
    await world.crash();
    world.state.fate = () => "done";
    await world.pass(100);
    expect({ index: world.index, starts: world.starts() }).toEqual({ index: ["t:0,1"], starts: [3, 3] });
  });

  test("replace state that a deleted group of the same name has left under a higher epoch", async () => {
    const world = await ShareWorld.start();
    await world.state.initialize({ groupId: "g", topicId: world.topicId, partition: 0 }, 40, 9);
    expect({ alterError: await world.finish(world.alter(3)), starts: world.starts() }).toEqual({
      alterError: undefined,
      starts: [3, undefined],
    });
  });
});

describe("changes of a share group's topics", () => {
  for (const when of ["while the group is served", "while nobody serves the group"]) {
    test(`a topic that is deleted and created again ${when} inherits nothing`, async () => {
      const world = await ShareWorld.start();
      await world.useAndLeave();
      if (when.includes("nobody")) world.harness.shard.close();
      await world.around.metadata.deleteTopics([world.topicId]);
      world.topicId = world.around.metadata.addTopic("t", 1).topicId;
      if (when.includes("nobody")) await world.crash();
      expect(world.index).toEqual([]);
      expect({ firstAssigned: await world.beat("a"), nextAssigned: await world.beat("a"), starts: world.starts(1) }).toEqual({
        firstAssigned: [],
        nextAssigned: [0],
        starts: [NO_START],
      });
    });
  }

  test("partitions that are added to a subscribed topic start at offset 0", async () => {
    const world = await ShareWorld.start();
    await world.beat("a");
    await world.beat("a");
    await world.around.metadata.createPartitions([{ topicId: world.topicId, totalCount: 3 }]);
    expect({ firstAssigned: await world.beat("a"), nextAssigned: await world.beat("a"), starts: world.starts(3) }).toEqual({
      firstAssigned: [0, 1],
      nextAssigned: [0, 1, 2],
      starts: [NO_START, NO_START, 0],
    });
  });
});

test("whatever happens, with crashes and rewrites: a load finds what memory had, and what is assigned has state", async () => {
  let rewrites = 0;
  for (let seed = 1; seed <= 4; seed++) {
    const world = await ShareWorld.start(2_000);
    const random = new SeededRandom(seed);
    const pick = <Item>(...items: Item[]): Item => random.pick(items);
    const beat = async (memberId: string): Promise<void> => {
      const answer = await world.send(memberId, { topics: pick(["t"], ["t"], ["t", "absent"], ["absent"]) });
      if (isRefusal(answer)) return;
      for (const partition of answer.assignment?.get(world.topicId) ?? []) expect(world.state.states.has(world.key(partition))).toBe(true);
    };
    world.state.fate = () => pick("done", "done", "done", "refused", "unanswered");
    for (let step = 0; step < 120; step++) {
      const action = pick<() => unknown>(
        () => beat("a"),
        () => beat(pick("a", "b")),
        () => ["a", "b"].map((memberId) => world.send(memberId, { memberEpoch: -1 })),
        () => world.alter(step, pick([0], [0, 1])),
        () =>
          pick<() => unknown>(
            () => world.groups.deleteOffsets("g", [world.topicId]),
            () => world.harness.shard.deleteGroup("g"),
          )(),
      );
      void action();
      await settle();
      if (random.nextFloat() < 0.9) await world.pass(pick(0, 1_000));
      world.harness.log.upload();
      if (step % 30 !== 29) continue;
      if (random.nextFloat() < 0.5) await world.crash();
      for (let round = 0; round < 3; round++) await world.pass(2_000);
      await world.harness.log.quiet();
      rewrites += world.harness.log.starts.length;
      const before = world.harness.dump();
      await world.crash();
      expect(world.harness.dump()).toEqual(before);
      const known = world.groups.getGroup("g")?.index.initialized.get(world.topicId)?.partitions ?? [];
      expect([...world.state.states.keys()].sort()).toEqual(known.map((partition) => world.key(partition)));
    }
  }
  expect(rewrites).toBeGreaterThan(3);
});
