/** A WAL with `express:` stays out of its own zone, whatever names `zone.buckets` has. */
import { expect, test } from "bun:test";
import { Trouble } from "../../../../src/base/trouble.ts";
import { makeOwnZoneCheck } from "../../../../src/broker/wal/own-zone-check.ts";
import { listWantedBuckets } from "../../../../src/broker/wal/wanted-buckets.ts";
import type { Cloud } from "../../../../src/cloud/cloud.ts";
import { BucketPreference } from "../../../../src/cluster/sides/bucket-preference.ts";
import { parseObjectStore } from "../../../../src/config/storage-urls.ts";
import { ManualClock } from "../../support/manual-clock.ts";
import { onBug } from "../../support/on-bug.ts";
import { RecordingLogger } from "../../support/recording-telemetry.ts";

/** The broker is in rack a. `ids`: in the names of the buckets of a, b and so on. Undefined: the machine's id cannot be read. */
function begin(ids: readonly number[], machine: { id: number | undefined }) {
  const zoneBuckets = ids.map((id, at) => ({ zone: "abc"[at]!, store: `s3://${"abc"[at]}-weir--use1-az${id}--x-s3` }));
  const config = { walRemote: { kind: "express" } as const, rack: "a", zoneBuckets, objectStore: parseObjectStore("memory:", "test") };
  const readZoneId = async (): Promise<string> => {
    if (machine.id === undefined) throw new Trouble({ code: "cloud-unreachable", message: "no answer", retryable: true });
    return `use1-az${machine.id}`;
  };
  const [clock, logger] = [new ManualClock(), new RecordingLogger()];
  const cloud: Cloud = { name: "aws", sources: [], readZone: async () => "a", readZoneId };
  const check = makeOwnZoneCheck(config, { clock, onBug, logger, findCloud: () => cloud });
  const preference = new BucketPreference({ buckets: listWantedBuckets(config), ...check, probe: async () => {}, clock, onBug });
  return { clock, logger, preference, zoneBuckets };
}

async function choose(ids: readonly number[], machineId: number | undefined) {
  const { clock, logger, preference, zoneBuckets } = begin(ids, { id: machineId });
  for (const _ of [1, 2]) {
    await clock.advance(2_000);
    await clock.settle();
  }
  preference.close();
  const choice = preference.choose();
  return [
    typeof choice === "string" ? choice : zoneBuckets.find(({ store }) => choice.kind === "bucket" && store === choice.store)?.zone,
    logger.names().length,
  ];
}

test("a bucket with the machine's zone id is left out, with one warning", async () => {
  expect(await choose([4, 5, 6], 4)).toEqual(["b", 0]);
  expect(await choose([4, 5, 6], 5)).toEqual(["c", 1]);
  expect(await choose([4, 5], 5)).toEqual([expect.stringContaining("own zone use1-az5"), 1]);
});

test("without the machine's zone id, the broker warns and takes that of its rack's bucket", async () => {
  expect(await choose([4, 5, 6], undefined)).toEqual(["b", 1]);
  expect(await choose([4, 4, 6], undefined)).toEqual(["c", 2]);
});

test("a zone id that could not be read at first is read again, and the WAL then leaves a bucket of that zone", async () => {
  const machine: { id: number | undefined } = { id: undefined };
  const { clock, preference, zoneBuckets } = begin([4, 5, 6], machine);
  const [b, c] = [1, 2].map((at) => ({ kind: "bucket", store: zoneBuckets[at]!.store }) as const);
  const pass = async (seconds: number): Promise<void> => {
    for (let second = 0; second < seconds; second++) await clock.advance(1_000).then(() => clock.settle());
  };
  await pass(2);
  expect({ choice: preference.choose(), fault: preference.findFault(b!) }).toEqual({ choice: b!, fault: undefined });
  machine.id = 5;
  await pass(6);
  expect({ choice: preference.choose(), fault: preference.findFault(b!) }).toEqual({
    choice: c!,
    fault: expect.stringContaining("own zone use1-az5"),
  });
  preference.close();
});
