/** `weir cluster clients` and its route, with a real client at two brokers. */
import { expect } from "bun:test";
import { Kafka, logLevel, Partitioners } from "kafkajs";
import type { ClientList } from "../../../../src/console/api/clients/client-schemas.ts";
import { LocalBrokers } from "../../../support/local-brokers.ts";
import { testIf } from "../../../support/tools.ts";
import { hasWeir, weirMissing } from "../../../support/weir-process.ts";

testIf(hasWeir, weirMissing)(
  "the commands and the route name the application whose records two brokers reject, with the cause and the remedy",
  async () => {
    await using cluster = await LocalBrokers.start([1, 2], { cloud: "none" });
    await using clients = new AsyncDisposableStack();
    await cluster.run(1, ["topic", "create", "orders", "--partitions", "2", "--config", "max.message.bytes=1000"]);
    for (const partition of [0, 1]) await cluster.run(1, ["cluster", "move", `orders:${partition}`, "--to", String(partition + 1)]);
    const kafka = new Kafka({ clientId: "checkout", brokers: [cluster.get(1).bootstrap], logLevel: logLevel.NOTHING });
    const producer = kafka.producer({ createPartitioner: Partitioners.DefaultPartitioner });
    clients.defer(() => producer.disconnect());
    await producer.connect();
    for (const partition of [0, 1]) {
      await producer.send({ topic: "orders", messages: [{ partition, value: "small" }] });
      await expect(producer.send({ topic: "orders", messages: [{ partition, value: "x".repeat(2000) }] })).rejects.toThrow();
    }

    const list = await cluster.run(2, ["cluster", "clients"]);
    expect(list).toMatch(/MESSAGE_TOO_LARGE in Produce, topic orders, 2 times.*\n +reason .*max\.message\.bytes.*\n +remedy /);
    expect(list).not.toContain("weir-cli");
    expect(await cluster.run(2, ["cluster", "clients", "--all"])).toContain("weir-cli");
    expect(await cluster.run(2, ["cluster", "clients", "--topic", "other"])).not.toContain("checkout");
    expect(await cluster.run(2, ["cluster", "clients", "--user", "ANONYMOUS", "--detail"])).toMatch(/^orders +\d.*B\/s +- /m);
    expect(await cluster.run(2, ["cluster"])).toContain("1 application got errors in the last hour");
    expect(await cluster.run(2, ["topic", "describe", "orders"])).toMatch(/^writers +checkout \(user ANONYMOUS\)$/m);

    const { applications } = JSON.parse(await cluster.run(1, ["cluster", "clients", "--problems", "--output", "json"]));
    const { items, missing } = await cluster.read<ClientList>(2, `/clients?application=${applications[0].id}`);
    const errors = [{ error: "MESSAGE_TOO_LARGE", count: 2, reason: applications[0].errors[0].reason, isProblem: true }];
    expect({ items, missing }).toMatchObject({ items: [{ clientId: "checkout", errors }], missing: [] });
  },
  300_000,
);
