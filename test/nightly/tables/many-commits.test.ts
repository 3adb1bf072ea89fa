// Watches: src/table/commit src/table/iceberg
/** A week of a table in memory: a commit each minute, merges, failed jobs, new committers and an hourly sweep. */
import { expect, test } from "bun:test";
import { FULL, Lake, MINUTE } from "../../unit/table/iceberg/lake.ts";

test("after 10,000 commits there are at most 30 manifests, and no orphan is below the floor", async () => {
  const lake = await Lake.create();
  lake.lifetimes = { historyMs: 20 * MINUTE, retentionMs: -1 };
  let mostManifests = 0;
  for (let minute = 1; lake.version.sequenceNumber < 10_000; minute++) {
    await lake.append(lake.random.chance(20) ? FULL : { sizeBytes: 50_000 }, MINUTE);
    if (lake.random.chance(5)) lake.upload();
    const bySize = Map.groupBy(await lake.tables.listOpenFiles(lake.version), (file) => file.sizeBytes);
    for (const similar of bySize.values()) if (similar.length >= 10) await lake.merge(similar);
    mostManifests = Math.max(mostManifests, (await lake.readManifests()).length);
    if (minute % 60 === 0) await lake.maintain();
    if (minute % 1_000 === 0) lake.tables = lake.startCommitter();
  }
  await lake.maintain();
  expect(mostManifests).toBeLessThanOrEqual(30);
  expect(await lake.audit()).toEqual([]);
  expect(lake.version.floor).toBeGreaterThan(9_900);
  expect(lake.version.totals.rows).toBe(lake.version.offsets.get(0)!);
  expect(lake.files.stored.size - lake.version.totals.files).toBeLessThan(400);
  const { write, read, list } = lake.files.calls;
  console.log(`at most ${mostManifests} manifests; ${write} writes, ${read} reads and ${list} listings`);
});
