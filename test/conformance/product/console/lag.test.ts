/** Lag in time and open transactions at a real broker: after a restart, of a share group, and of a transaction that hangs. */
import { expect } from "bun:test";
import type { FindingList } from "../../../../src/console/api/clients/client-schemas.ts";
import type { ClusterOverview } from "../../../../src/console/api/cluster/cluster-schemas.ts";
import type { GroupList, GroupPartitionList } from "../../../../src/console/api/groups/group-schemas.ts";
import { produceApi } from "../../../../src/protocol/messages/produce.ts";
import { commitRaw } from "../../../support/group-scenes.ts";
import { askUntil, LocalBrokers } from "../../../support/local-brokers.ts";
import { connectTo, createQueue } from "../../../support/queues.ts";
import { createTopicRaw, deleteRecordsRaw, initProducerId, produceBatch, produceRequest } from "../../../support/raw-client.ts";
import { encodeBatch } from "../../../support/record-batch.ts";
import { testIf } from "../../../support/tools.ts";
import { hasWeir, weirMissing } from "../../../support/weir-process.ts";

/** The group "behind" has the only finding. */
async function expectSilencing(cluster: LocalBrokers): Promise<void> {
  const count = async () => {
    const metrics = await (await fetch(`${cluster.originOf(1)}/metrics`)).text();
    const counted = /^weir_findings\{code="group-records-deleted",severity="info"\} (\d+)$/m.exec(metrics)?.[1];
    return [(await cluster.read<FindingList>(1, "/findings")).total, Number(counted)];
  };
  const silence = ["cluster", "silence", "group-records-deleted", "--group"];
  await cluster.run(1, [...silence, "other, 100%"]);
  expect(await count()).toEqual([1, 1]);
  await cluster.run(1, [...silence, "behind"]);
  expect(await count()).toEqual([0, 0]);
  expect(await cluster.run(1, ["cluster", "silence"])).toMatch(/group +other, 100%\n.*group +behind\n$/);
  await cluster.run(1, [...silence, "behind", "--undo"]);
  expect(await count()).toEqual([1, 1]);
  await expect(cluster.run(1, [...silence, "behind", "--undo"])).rejects.toThrow("silence-not-found");
  await expect(cluster.run(1, ["config", "set", "broker", "all", "findings.silenced=behind"])).rejects.toThrow("neither CODE");
}

const HOUR_MS = 3_600_000;
const SETTINGS = { cloud: "none", "offsets.topic.num.partitions": "1", "transaction.partition.verification.enable": "false" };

testIf(hasWeir, weirMissing)(
  "the oldest unread record is found in the bucket, and a hanging transaction is named and aborted",
  async () => {
    await using cluster = await LocalBrokers.start([1], SETTINGS);
    {
      using kafka = await connectTo(cluster.get(1).bootstrap);
      await createTopicRaw(kafka, "orders", { partitions: 1 });
      for (const hours of [5, 3, 1])
        await produceBatch(kafka, "orders", 0, encodeBatch({ values: ["v"], timestampMs: Date.now() - hours * HOUR_MS }));
      const batch = encodeBatch({
        values: ["open"],
        timestampMs: Date.now(),
        ...(await initProducerId(kafka)),
        baseSequence: 0,
        attributes: 0x10,
      });
      await kafka.request(produceApi, 9, { ...produceRequest("orders", 0, batch), transactionalId: "never-registered" });
      await commitRaw(kafka, "behind", "orders", [1n]);
      await commitRaw(kafka, "held", "orders", [3n]);
      await createQueue(cluster.get(1).bootstrap, { group: "workers", topic: "jobs", partitions: 1 });
      await produceBatch(kafka, "jobs", 0, encodeBatch({ values: ["a", "b"], timestampMs: Date.now() }));
      await cluster.run(1, ["consume", "jobs", "--share-group", "workers", "--max-messages", "1"]);
    }
    await cluster.get(1).stop();
    await cluster.add(1, SETTINGS);

    const { items } = await askUntil(
      () => cluster.read<GroupList>(1, "/groups?sort=lagMs&order=desc"),
      (list) => list.items.filter(({ lagMs }) => lagMs !== null).length === 3,
    );
    expect(items.map(({ group, lag, lagMs }) => [group, lag, Math.floor(lagMs! / HOUR_MS)])).toEqual([
      ["behind", "3", 3],
      ["held", "1", 0],
      ["workers", "1", 0],
    ]);
    const readRow = async (group: string) => (await cluster.read<GroupPartitionList>(1, `/groups/${group}/partitions`)).items[0]!;
    const { transaction } = await askUntil(
      () => readRow("held"),
      (row) => row.transaction !== null,
    );
    expect(transaction).toMatchObject({ state: "hanging", firstOffset: "3", transactionalId: null, timesOutInMs: null });
    expect([await readRow("behind"), await readRow("workers")]).toMatchObject([{ next: "1", transaction: null }, { next: "1" }]);

    const abort = transaction!.command!.split(" ").slice(1);
    expect(await cluster.run(1, [...abort, "--dry-run"])).toEndWith("Nothing was changed.\n");
    expect(await cluster.run(1, ["transaction", "list"])).toMatch(/orders +0 +3 +1 +hanging/);
    await cluster.run(1, abort);
    expect(await readRow("held")).toMatchObject({ lag: "2", lagMs: 0, next: null, transaction: null });

    using kafka = await connectTo(cluster.get(1).bootstrap);
    await deleteRecordsRaw(kafka, "orders", 3);
    expect(await readRow("behind")).toMatchObject({ deleted: "2" });
    const message = '2 records of orders were deleted before group "behind" had read them.';
    expect((await cluster.read<ClusterOverview>(1, "/cluster")).attention).toContainEqual(
      expect.objectContaining({ group: "behind", message }),
    );
    for (const command of ["group describe behind", "topic describe orders", "cluster clients --problems"])
      expect(await cluster.run(1, command.split(" ")), command).toContain(message);
    expect(await cluster.run(1, ["group", "describe", "workers"])).not.toContain(message);
    const readMessages = async (query: string) =>
      (await cluster.read<FindingList>(1, `/findings?${query}`)).items.map((each) => each.message);
    expect({ ofGroup: await readMessages("group=behind"), ofOtherTopic: await readMessages("topic=other") }).toEqual({
      ofGroup: [message],
      ofOtherTopic: [],
    });
    const offsets = await cluster.run(1, ["group", "describe", "behind", "--output", "csv"]);
    expect(offsets).toBe("orders,0,1\n");
    expect(await cluster.run(1, ["group", "reset", "behind", "--from-file", "-", "--dry-run"], offsets)).toMatch(/^orders +0 +1 +3$/m);
    const printed = await cluster.run(1, ["cluster"]);
    for (const text of [`note     ${message}`, "The cluster is healthy."]) expect(printed).toContain(text);
    await expectSilencing(cluster);
    await expect(cluster.run(1, abort)).rejects.toThrow("transaction-not-open");
  },
  300_000,
);
