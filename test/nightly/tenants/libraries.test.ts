// Watches: src/api/tenants/short-names.ts src/protocol/name-prefix.ts scripts/protocol/name-fields.ts
/** Two tenants run the same transactional programs with the same names at once, before and while a broker is killed. */
import { expect } from "bun:test";
import { waitUntil } from "../../chaos/cluster/stage.ts";
import { insist, readCommitted } from "../../conformance/kafka/transactions-raw.ts";
import { clientsWithTransactions } from "../../conformance/support/clients.ts";
import { adminOf, countRelayed, createServedTopic, startTenantBrokers, TENANT_NAMES } from "../../conformance/support/tenant-brokers.ts";
import { produceValues } from "../../support/raw-client.ts";
import { mustRunTool, testIf } from "../../support/tools.ts";
import { hasWeir, weirMissing } from "../../support/weir-process.ts";

const clients = clientsWithTransactions.filter(({ name }) => ["franz-go", "confluent-kafka", "kafkajs"].includes(name));
const whyNot = hasWeir ? clients.find(({ missing }) => missing !== undefined)?.missing : weirMissing;
const WRITTEN = [0, 1, 2].flatMap((transaction) => [0, 1, 2, 3, 4].map((index) => `c${transaction}-${index}`));
const inputsOf = (tenant: string): string[] => Array.from({ length: 10 }, (_, index) => `${tenant}-${index}`);

testIf(whyNot === undefined, whyNot ?? "")(
  "franz-go, confluent-kafka and KafkaJS get in each tenant what they get alone",
  async () => {
    for (const client of clients) await client.prepare();
    await using cluster = await startTenantBrokers();
    const runs = TENANT_NAMES.flatMap((tenant) => clients.map((client) => ({ tenant, client })));
    for (const round of ["calm", "kill"]) {
      for (const { tenant, client } of runs) {
        const [user, input] = [adminOf(tenant), `${client.name}-${round}-in`];
        for (const end of ["in", "out"]) await createServedTopic(cluster, user, `${client.name}-${round}-${end}`, 1);
        const produce = () => cluster.askLeader(input, 0, { user }, (leader) => produceValues(leader, input, 0, inputsOf(tenant)));
        expect((await insist(produce, ({ errorCode }) => errorCode)).errorCode).toBe(0);
      }
      if (round === "kill") await cluster.get(3).kill();
      const running = runs.map(async ({ tenant, client }) => {
        const [name, user] = [`${client.name}-${round}`, adminOf(tenant)];
        await mustRunTool([...client.command, cluster.get(1).bootstrap, `${name}-in`, `${name}-out`, name], {
          environment: { TEST_LOGIN: user },
        });
        const expected = [...WRITTEN, ...inputsOf(tenant).map((value) => `copy-${value}`)];
        const read = async () =>
          (await cluster.askLeader(`${name}-out`, 0, { user }, (leader) => readCommitted(leader, `${name}-out`))).values;
        await waitUntil(`${tenant} has the output of ${name}`, async () => (await read()).length >= expected.length);
        expect(await read()).toEqual(expected);
      });
      await Promise.all(running);
    }
    for (const api of ["Produce", "Fetch"] as const) expect(await countRelayed(cluster, api)).toBeGreaterThan(0);
  },
  400_000,
);
