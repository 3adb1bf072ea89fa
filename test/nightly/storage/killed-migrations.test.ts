// Watches: src/broker/start/migration.ts src/controller/registration.ts test/chaos/stored-clusters
/** Each cluster in `test/fixtures` loses nothing if its first start is killed before, during or after its migration. */
import { expect } from "bun:test";
import { SERVED_FORMAT } from "../../../src/metadata/cluster-format.ts";
import { expectMigrated, killAtEachWrite, MIGRATION, startAll, testStored } from "../../chaos/stored-clusters/migration.ts";
import { STORED_CLUSTERS } from "../../chaos/stored-clusters/stored-clusters.ts";

for (const stored of STORED_CLUSTERS) {
  testStored(stored, "opens completely after kill -9 at the writes of its start", async (cluster) => {
    const points = await killAtEachWrite(stored, cluster);
    console.log(`${stored.fixture}: ${points.length} kills: ${points.join("; ")}`);
    const atMigration = stored.formatLevel < SERVED_FORMAT ? [`before ${MIGRATION}`, `after ${MIGRATION}`] : [];
    expect(points.filter((point) => point.endsWith(MIGRATION))).toEqual(atMigration);
    await startAll(stored, cluster);
    await expectMigrated(stored, cluster);
  });
}
