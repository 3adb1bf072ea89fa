/** An owner cannot open one of the partitions that a consumer reads through a relay. All times are virtual. */
import { expect, test } from "bun:test";
import { ErrorCodes } from "../../../src/protocol/error-codes.ts";
import { isOfSegment, isPut } from "../world/store-rules.ts";
import { listValues, ScriptedZones } from "./scripted-zones.ts";

const POLL_MS = 1_000;
const ERROR = `error ${ErrorCodes.KAFKA_STORAGE_ERROR}`;

test("a relayed consumer gets the owner's open partition, keeps its long poll, and gets the other one once it is open", () => {
  const cluster = new ScriptedZones();
  expect(cluster.connect(3).produce(2, "rare")()).toBe(0);
  const heal = cluster.addStoreRule((request) => (isOfSegment(request) && !isPut(request) ? { kind: "hold-request" } : undefined));
  cluster.move(2, 1);
  cluster.run(7_000);
  const [producer, consumer] = [cluster.connect(1), cluster.connect(1, "b")];
  for (let offset = 0; offset < 3; offset++) {
    expect(producer.produce(0, `busy ${offset}`)()).toBe(offset);
    expect(listValues(consumer.fetch({ 0: offset, 2: 0 }, POLL_MS)())).toEqual([`busy ${offset}`, ERROR]);
  }
  const startMs = cluster.scheduler.nowMs;
  for (let round = 0; round < 5; round++) expect(listValues(consumer.fetch({ 0: 3, 2: 0 }, POLL_MS)())).toEqual([ERROR]);
  expect(cluster.scheduler.nowMs - startMs).toBeGreaterThan(4 * POLL_MS);
  heal();
  cluster.run(35_000);
  expect(listValues(consumer.fetch({ 0: 3, 2: 0 }, POLL_MS)())).toEqual(["rare"]);
  cluster.finish();
});
