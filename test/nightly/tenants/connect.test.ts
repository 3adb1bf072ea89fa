// Watches: src/api/tenants/short-names.ts src/protocol/name-prefix.ts scripts/protocol/name-fields.ts
/** Two tenants run Kafka Connect workers with the same group, topics and connector at once, while a broker is killed. */
import { expect } from "bun:test";
import { ConnectWorker } from "../../conformance/kafka/applications/connect-worker.ts";
import { hasMirrorMaker } from "../../conformance/kafka/applications/mirror-maker.ts";
import { insist } from "../../conformance/kafka/transactions-raw.ts";
import { noKafkaTools } from "../../conformance/support/clients.ts";
import { adminOf, createServedTopic, loginOf, startTenantBrokers, TENANT_NAMES } from "../../conformance/support/tenant-brokers.ts";
import { fetchAll, produceValues } from "../../support/raw-client.ts";
import { TemporaryFolder } from "../../support/temporary.ts";
import { testIf } from "../../support/tools.ts";
import { hasWeir, weirMissing } from "../../support/weir-process.ts";

const PARTITIONS = [0, 1, 2];

testIf(hasWeir && hasMirrorMaker, hasWeir ? noKafkaTools : weirMissing)(
  "each tenant's connector copies that tenant's records",
  async () => {
    await using cluster = await startTenantBrokers();
    await using running = new AsyncDisposableStack();
    const start = async (tenant: string) => {
      await createServedTopic(cluster, adminOf(tenant), "orders", PARTITIONS.length);
      const worker = new ConnectWorker(
        running.use(new TemporaryFolder("connect")).path,
        cluster.get(1).bootstrap,
        loginOf(adminOf(tenant)),
      );
      running.defer(() => worker.stop());
      await worker.start();
      await worker.addConnector("copy", "orders");
      return { tenant, worker };
    };
    const workers = await Promise.all(TENANT_NAMES.map(start));
    for (const step of [0, 1]) {
      for (const { tenant } of workers) {
        for (const partition of PARTITIONS) {
          const produce = () =>
            cluster.askLeader("orders", partition, { user: adminOf(tenant) }, (leader) =>
              produceValues(leader, "orders", partition, [`${tenant}-${step}`]),
            );
          expect((await insist(produce, ({ errorCode }) => errorCode)).errorCode).toBe(0);
        }
      }
      if (step === 1) await cluster.get(3).kill();
      for (const { tenant, worker } of workers) {
        for (const partition of PARTITIONS) {
          // Connect delivers at least once.
          const fetch = () =>
            cluster.askLeader("copy.orders", partition, { user: adminOf(tenant) }, (leader) => fetchAll(leader, "copy.orders", partition));
          const read = async () => new Set((await fetch().catch(() => [])).map(({ value }) => `${value}`));
          await worker.until("the records are copied", async () => (await read()).has(`${tenant}-${step}`));
          expect([...(await read())]).toEqual([`${tenant}-0`, `${tenant}-1`].slice(0, step + 1));
        }
      }
    }
    for (const { worker } of workers) expect(await worker.listConnectors()).toEqual(["copy"]);
  },
  600_000,
);
