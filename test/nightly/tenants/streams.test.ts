// Watches: src/api/tenants/short-names.ts src/protocol/name-prefix.ts scripts/protocol/name-fields.ts
/** Two tenants run the same Kafka Streams application with exactly-once at once, while a broker is killed. */
import { expect } from "bun:test";
import { join } from "node:path";
import { waitUntil } from "../../chaos/cluster/stage.ts";
import { StreamsCountChecker } from "../../conformance/kafka/applications/streams-check.ts";
import { buildStreams, hasStreams, noStreams, startStreams } from "../../conformance/kafka/applications/streams-program.ts";
import { insist, readCommitted } from "../../conformance/kafka/transactions-raw.ts";
import { SHORT_LIVED } from "../../conformance/support/clients.ts";
import {
  adminOf,
  countRelayed,
  createServedTopic,
  loginOf,
  startTenantBrokers,
  TENANT_NAMES,
} from "../../conformance/support/tenant-brokers.ts";
import { produceValues, readMetadata } from "../../support/raw-client.ts";
import { TemporaryFolder } from "../../support/temporary.ts";
import { testIf } from "../../support/tools.ts";
import { hasWeir, weirMissing } from "../../support/weir-process.ts";

const PARTITIONS = 3;
const GROUPS = 7;
/** In each of the two steps. */
const RECORDS = { shop: 90, bank: 120 };

for (const protocol of ["classic", "streams"]) {
  testIf(hasWeir && hasStreams, hasWeir ? noStreams : weirMissing)(
    `with the protocol ${protocol}, each tenant counts its own records exactly once`,
    async () => {
      await buildStreams("StreamsCount");
      using folder = new TemporaryFolder("tenant-streams");
      await using cluster = await startTenantBrokers();
      await using running = new AsyncDisposableStack();
      const start = async (tenant: (typeof TENANT_NAMES)[number]) => {
        const connection = running.use(await cluster.connect(1, { user: adminOf(tenant) }));
        await createServedTopic(cluster, adminOf(tenant), "in", PARTITIONS);
        await createServedTopic(cluster, adminOf(tenant), "out", 1);
        const login = Object.entries(loginOf(adminOf(tenant))).map(([key, value]) => `-D${key}=${value}`);
        const args = ["run", cluster.get(1).bootstrap, "1", join(folder.path, tenant), `${GROUPS}`, `${PARTITIONS}`, protocol, "one"];
        const program = startStreams("StreamsCount", args, () => {}, ["-Xmx256m", ...SHORT_LIVED, ...login]);
        running.defer(() => program.kill());
        return { tenant, connection, program, count: RECORDS[tenant] };
      };
      const applications = await Promise.all(TENANT_NAMES.map(start));

      for (const step of [0, 1]) {
        for (const { tenant, count } of applications) {
          for (let partition = 0; partition < PARTITIONS; partition++) {
            const values = Array.from({ length: count / PARTITIONS }, (_, index) => `${step * count + index * PARTITIONS + partition}`);
            const produce = () =>
              cluster.askLeader("in", partition, { user: adminOf(tenant) }, (leader) => produceValues(leader, "in", partition, values));
            expect((await insist(produce, ({ errorCode }) => errorCode)).errorCode).toBe(0);
          }
        }
        if (step === 1) await cluster.get(3).kill();
        for (const { tenant, program, count } of applications) {
          const read = () =>
            cluster.askLeader("out", 0, { user: adminOf(tenant) }, async (leader) => (await readCommitted(leader, "out")).values);
          const total = (step + 1) * count;
          await waitUntil(`${tenant} has counted ${total}`, async () => program.hasExited || (await read()).length >= total, {
            limitMs: 150_000,
          });
          const checker = new StreamsCountChecker();
          for (const [index, value] of (await read()).entries()) checker.take(`R 0 ${index} ${value}`);
          expect(checker.finish(total, GROUPS), program.errors).toEqual([]);
        }
      }
      for (const { connection } of applications) {
        const names = (await readMetadata(connection, null)).topics.map(({ name }) => name);
        expect(names.sort()).toEqual(["count-by-group-repartition", "count-counts-changelog", "in", "out"]);
      }
      expect(await countRelayed(cluster, "Produce")).toBeGreaterThan(0);
    },
    600_000,
  );
}
