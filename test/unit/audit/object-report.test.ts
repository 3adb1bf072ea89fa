/** One object explained: its parts, which of them are in use, and keys as users have them at hand. */
import { expect, test } from "bun:test";
import { parseObjectKey, reportObject } from "../../../src/audit/object-report.ts";
import { HEADER_BYTES } from "../../../src/storage/segment/segment-format.ts";
import { DEADLINE_MS } from "../controller/cluster-harness.ts";
import { AuditedWorld } from "./audited-world.ts";

const CLUSTER = "qR8nUu0zT_Op3kCmdHmSuA";
const NAME = "12-gT-yNUKM-7-d9d8a28c7b3cbcf4";

test.each([
  `data/${NAME}`,
  NAME,
  `${CLUSTER}/data/${NAME}`,
  `prefix/of/data/${CLUSTER}/data/${NAME}`,
  `s3://bucket/${CLUSTER}/data/${NAME}`,
  `s3://bucket/a/prefix/${CLUSTER}/data/${NAME}`,
  `./weir-data/objects/${CLUSTER}/data/${NAME}`,
])("the key %s is understood", (text) => {
  expect(parseObjectKey(text, CLUSTER)).toBe(`data/${NAME}`);
});

test.each([
  ["meta/log/0000000000000001", "is not the key of a segment object"],
  ["orders", "is not the key of a segment object"],
  [`AAAAAAAAAAAAAAAAAAAAAA/data/${NAME}`, "belongs to cluster AAAAAAAAAAAAAAAAAAAAAA"],
])("the key %s is refused", (text, message) => {
  expect(() => parseObjectKey(text, CLUSTER)).toThrow(message);
});

test("parts are in use until their records are deleted or newer checkpoints exist", async () => {
  const world = await AuditedWorld.open(2);
  const { topicId: id, broker } = world;
  await world.drive(broker.advanceLogStarts([{ topicId: id, partition: 1, leaderEpoch: 0, offset: 10, releaseBelow: 0 }], DEADLINE_MS));
  await world.change(world.keys[0]!, (bytes) => {
    bytes[HEADER_BYTES + 1] = (bytes[HEADER_BYTES + 1] ?? 0) ^ 1;
    return bytes;
  });
  const report = await world.drive(reportObject(world.keys[0]!, await world.openCluster(), world.world));
  expect(report).toMatchObject({
    kind: "upload",
    nodeId: 1,
    walId: "wal-1",
    brokerEpoch: broker.brokerEpoch,
    use: "referenced",
    damage: [expect.stringContaining("block 0 of")],
  });
  const rows = report.parts.map((part) => [
    part.topic,
    part.partition,
    part.part,
    part.baseOffset,
    part.endOffset,
    part.isReferenced,
    part.isWhole,
  ]);
  expect(rows).toEqual([
    ["orders", 0, "block", 0, 5, true, false],
    ["orders", 0, "block", 5, 10, true, true],
    ["orders", 0, "checkpoint", null, 10, false, true],
    ["orders", 1, "block", 0, 5, false, true],
    ["orders", 1, "block", 5, 10, false, true],
    ["orders", 1, "checkpoint", null, 10, false, true],
  ]);
});

test("an object that is not there is named with what is lost", async () => {
  const world = await AuditedWorld.open(2);
  await world.store.delete([world.keys[0]!]);
  const cluster = await world.openCluster();
  await expect(reportObject(world.keys[0]!, cluster, world.world)).rejects.toMatchObject({
    code: "object-missing",
    message: expect.stringContaining("orders-0 offsets 0 to 9"),
  });
});
