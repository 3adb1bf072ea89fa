// Slow: `npm test` leaves this file to CI.
/** Whatever somebody has written into the coordinator's log, the next coordinator loads it, serves, and no assertion ends the process. */
import { expect, test } from "bun:test";
import { encodeChange } from "../../../src/group/consumer/consumer-group-records.ts";
import { buildBatches } from "../../../src/group/group-records.ts";
import type { GroupRecord } from "../../../src/group/group-types.ts";
import { encodeRecordKey, encodeRecordValue } from "../../../src/protocol/coordinator-record.ts";
import {
  type GroupMetadataValue,
  groupMetadataRecord,
  newGroupMetadataKey,
  newGroupMetadataValue,
  newMemberMetadata,
} from "../../../src/protocol/messages/records/group-metadata.ts";
import { forge } from "../coordinator/forge.ts";
import { settle } from "../support/manual-clock.ts";
import { SeededRandom } from "../support/seeded-random.ts";
import { tableCrc32c } from "../support/table-crc32c.ts";
import { pickStep, World } from "./shard-world.ts";

/** More: WEIR_FORGED_SEEDS. */
const SEEDS = Number(process.env.WEIR_FORGED_SEEDS ?? 15);

async function run(seed: number): Promise<number> {
  const random = new SeededRandom(seed);
  const world = new World(1_500);
  await world.h.shard.load();
  let setAside = 0;
  for (let life = 0; life < 4; life++) {
    for (let number = 0; number < 120; number++) {
      await pickStep(random, BigInt(life * 10_000 + number), world.openProducers)(world);
      await settle();
    }
    await world.crash(forge(world.h.log.remains, random));
    expect(world.h.shard.state).toBe("active");
    setAside += world.h.log.logger.names().filter((event) => event === "group.record-unreadable").length;
  }
  return setAside;
}

test("forged records", async () => {
  let setAside = 0;
  for (let seed = 1; seed <= SEEDS; seed++) setAside += await run(seed);
  expect(setAside).toBeGreaterThan(SEEDS);
}, 1_200_000);

const MEMBER = newMemberMetadata({
  memberId: "m1",
  clientId: "c",
  clientHost: "/127.0.0.1",
  sessionTimeout: 5_000,
  rebalanceTimeout: 2_000,
});

function classicGroup(fields: Partial<GroupMetadataValue>): GroupRecord {
  const value = newGroupMetadataValue({
    protocolType: "consumer",
    generation: 3,
    protocol: "range",
    leader: "m1",
    members: [MEMBER],
    ...fields,
  });
  return {
    key: encodeRecordKey(groupMetadataRecord, newGroupMetadataKey({ group: "c0" })),
    value: encodeRecordValue(groupMetadataRecord, value, 3),
  };
}

const SUBSCRIPTION = {
  instanceId: undefined,
  rackId: undefined,
  clientId: "c",
  clientHost: "/127.0.0.1",
  rebalanceTimeoutMs: 2_000,
  topics: ["t0", "t1"],
  pattern: "",
  serverAssignor: undefined,
  classic: undefined,
};

const FORGERIES: readonly [what: string, isReadable: boolean, make: (topicId: string) => readonly GroupRecord[]][] = [
  ["a group with members and no protocol", false, () => [classicGroup({ protocol: null })]],
  ["a group with the same member twice", false, () => [classicGroup({ members: [MEMBER, MEMBER] })]],
  [
    "a group whose members have the same instance id",
    false,
    () => [classicGroup({ members: ["m1", "m2"].map((memberId) => ({ ...MEMBER, memberId, groupInstanceId: "i" })) })],
  ],
  [
    "a group with a leader who is no member, and timeouts below zero",
    true,
    () => [classicGroup({ leader: "?", generation: -7, members: [{ ...MEMBER, sessionTimeout: -1, rebalanceTimeout: -9 }] })],
  ],
  [
    "an assignor that nobody has",
    true,
    () => [encodeChange("k0", { kind: "member", memberId: "m9", value: { ...SUBSCRIPTION, serverAssignor: "evil" } })],
  ],
  [
    "partitions below zero, and twice",
    true,
    (topicId) => [
      encodeChange("k0", { kind: "member", memberId: "m8", value: SUBSCRIPTION }),
      encodeChange("k0", { kind: "member", memberId: "m9", value: SUBSCRIPTION }),
      encodeChange("k0", { kind: "target", memberId: "m8", value: new Map([[topicId, [-1, 0, 0, 9]]]) }),
      encodeChange("k0", { kind: "target", memberId: "m9", value: new Map([[topicId, [-1, 0, 1]]]) }),
    ],
  ],
];

test.each(FORGERIES)("%s", async (_, isReadable, make) => {
  const world = new World(Number.MAX_SAFE_INTEGER);
  const topicId = world.h.around.metadata.topics.get("t0")?.topicId ?? "";
  const [batch] = buildBatches(make(topicId), 0, 1 << 20, tableCrc32c) ?? [];
  const { bytes, recordCount } = batch!;
  await world.crash({ logStartOffset: 0, batches: [{ baseOffset: 0, lastOffset: recordCount - 1, maxTimestampMs: 0, bytes }] });
  expect(world.h.log.logger.names().filter((event) => event === "group.record-unreadable")).toHaveLength(isReadable ? 0 : 1);
  for (let round = 0; round < 3; round++) {
    world.join("c0", "client");
    world.beat("k0", `m${round}`, undefined, false);
    await world.h.log.quiet();
    await world.h.around.clock.advance(6_000);
  }
  expect(world.h.shard.state).toBe("active");
});
