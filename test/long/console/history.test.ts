/** The past of charts in a cluster. Nobody has looked before. */
import { expect } from "bun:test";
import { Kafka, logLevel } from "kafkajs";
import type { History, LagHistory } from "../../../src/console/api/stats/stats-schemas.ts";
import { askUntil, LocalBrokers } from "../../support/local-brokers.ts";
import { testIf } from "../../support/tools.ts";
import { createTopic } from "../../support/topics.ts";
import { hasWeir, weirMissing } from "../../support/weir-process.ts";

const countRecords = ({ producedRecords, stepMs }: History): number =>
  Math.round(producedRecords.reduce<number>((sum, rate) => sum + ((rate ?? 0) * stepMs) / 1000, 0));

testIf(hasWeir, weirMissing)(
  "all brokers show the same past, a lost broker's share is marked, and a topic that is created again starts empty",
  async () => {
    await using cluster = await LocalBrokers.start([1, 2, 3]);
    const { bootstrap } = cluster.get(1);
    for (const topic of ["orders", "again"]) await createTopic(bootstrap, topic, 3);
    const admin = new Kafka({ brokers: [bootstrap], logLevel: logLevel.NOTHING }).admin();
    await admin.connect();
    await using _admin = { [Symbol.asyncDispose]: () => admin.disconnect() };
    const lines = Array.from({ length: 300 }, (_, key) => `${key}:value\n`).join("");
    for (const topic of ["orders", "again"]) await cluster.run(1, ["produce", topic, "--key-separator", ":"], lines);
    await admin.setOffsets({
      groupId: "billing",
      topic: "orders",
      partitions: [0, 1, 2].map((partition) => ({ partition, offset: "10" })),
    });

    const readTopic = (id: number, topic: string) => cluster.read<History>(id, `/cluster/history?topic=${topic}`);
    const readLag = (id: number) => cluster.read<LagHistory>(id, "/groups/billing/history");
    await askUntil(
      () => Promise.all([readTopic(1, "again"), readLag(1)]),
      ([history, { lag }]) => countRecords(history) === 300 && lag.at(-1) === 270,
    );
    for (const id of [1, 2, 3]) {
      const [history, { lag, lagMs }] = [await readTopic(id, "orders"), await readLag(id)];
      expect([countRecords(history), history.producedRecords[0], history.isPartial.includes(true)]).toEqual([300, null, false]);
      expect([lag[0], lag.at(-1), lagMs.at(-1)! > 0]).toEqual([null, 270, true]);
    }

    await admin.deleteGroups(["billing"]);
    expect(new Set((await readLag(2)).lag)).toEqual(new Set([null]));
    await admin.deleteTopics({ topics: ["again"] });
    await createTopic(bootstrap, "again", 3);
    expect(countRecords(await readTopic(1, "again"))).toBe(0);

    await cluster.get(3).kill();
    const rest = await readTopic(1, "orders");
    expect(countRecords(rest)).toBeWithin(1, 300);
    expect(rest.isPartial[rest.producedRecords.findIndex((rate) => rate !== null && rate > 0)]).toBe(true);
  },
  300_000,
);
