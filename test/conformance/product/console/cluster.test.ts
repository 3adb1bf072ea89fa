/** Any broker answers for the whole cluster, also while one fails. */
import { afterAll, beforeAll, expect } from "bun:test";
import type { BrokerList, ClusterEventList, ClusterOverview } from "../../../../src/console/api/cluster/cluster-schemas.ts";
import { askUntil, LocalBrokers } from "../../../support/local-brokers.ts";
import { testIf } from "../../../support/tools.ts";
import { hasWeir, weirMissing } from "../../../support/weir-process.ts";

const IDS = [1, 2, 3];
const check = (name: string, body: () => Promise<void>) => testIf(hasWeir, weirMissing)(name, body, 300_000);
let cluster: LocalBrokers;

beforeAll(async () => {
  if (!hasWeir) return;
  cluster = await LocalBrokers.start(IDS, { "auto.leader.rebalance.enable": "false" });
  await cluster.run(1, ["topic", "create", "orders", "--partitions", "6"]);
}, 300_000);
afterAll(() => cluster?.[Symbol.asyncDispose]());

const overviewAt = (id: number) => cluster.read<ClusterOverview>(id, "/cluster");
const brokersAt = (id: number) => cluster.read<BrokerList>(id, "/brokers");
const partitionsOf = ({ brokers }: BrokerList, wanted: number) => brokers.find(({ id }) => id === wanted)?.partitions ?? 0;

check("each broker adds up the stats of all, and names their real addresses", async () => {
  await cluster.run(2, ["produce", "orders", "--key-separator", ":"], Array.from({ length: 600 }, (_, key) => `${key}:value\n`).join(""));
  await cluster.run(3, ["consume", "orders", "--from", "beginning", "--until-end"]);
  const overviews = await Promise.all(
    IDS.map((id) =>
      askUntil(
        () => overviewAt(id),
        ({ totals }) => totals?.fetchedRecords === 60,
      ),
    ),
  );
  for (const overview of overviews) {
    expect(overview).toMatchObject({
      health: { status: "healthy", reasons: [] },
      totals: { producedRecords: 60, fetchedBytes: overview.totals!.producedBytes },
      counts: { topics: 1, partitions: 6, offlinePartitions: 0, brokers: 3, servingBrokers: 3 },
      busiestTopics: [{ name: "orders", producedRecords: 60 }],
      missing: [],
    });
    expect(overview.latency).not.toBeNull();
  }
  const { brokers } = await brokersAt(2);
  expect(brokers).toMatchObject(
    IDS.map((id) => ({ id, zone: `zone-${id}`, addresses: [{ address: cluster.get(id).bootstrap }], partitions: 2 })),
  );
  expect(brokers.map(({ busyShare }) => typeof busyShare)).toEqual(["number", "number", "number"]);
  expect(brokers.map(({ rates }) => rates!.producedRecords > 0 && rates!.producedRecords < 60)).toEqual([true, true, true]);
});

check("a drain empties a broker and is listed with its reason, and an undrain removes the mark", async () => {
  expect(await (await cluster.post(1, "/brokers/2/drain")).json()).toEqual({ moving: 2, hidden: 0 });
  const isDone = (list: BrokerList) => partitionsOf(list, 2) === 0 && list.moves.every(({ state }) => state === "done");
  const { brokers, moves } = await askUntil(() => brokersAt(3), isDone);
  expect(brokers[1]!.marks).toEqual(["operator"]);
  const moved = { from: 2, count: 1, why: "an operator drains the broker", partitions: [{ topic: "orders" }] };
  expect(moves).toMatchObject([moved, moved]);
  expect((await cluster.post(3, "/brokers/2/undrain")).status).toBe(204);
  expect((await brokersAt(3)).brokers[1]!.marks).toEqual([]);
  expect(await (await cluster.post(1, "/brokers/9/drain")).json()).toMatchObject({ code: "broker-not-found" });
});

check("a broker that hangs makes the stats partial, and every request is answered until it is taken over", async () => {
  cluster.get(3).child.kill("SIGSTOP");
  const partial = await overviewAt(1);
  expect(partial.missing).toMatchObject([{ id: 3 }]);
  expect(partial.health.status).not.toBe("healthy");
  expect(partial.attention.map(({ broker }) => broker)).toContain(3);
  await cluster.get(3).kill();
  for (const id of [1, 2]) {
    await askUntil(
      () => brokersAt(id),
      (list) => partitionsOf(list, 1) + partitionsOf(list, 2) === 6,
    );
    const after = await askUntil(
      () => overviewAt(id),
      ({ attention }) => attention.length === 1 && attention[0]!.message.includes("took it over"),
    );
    expect(after).toMatchObject({
      health: { status: "degraded" },
      attention: [{ code: "broker-lost", broker: 3 }],
      counts: { brokers: 3, servingBrokers: 2, partitions: 6, offlinePartitions: 0 },
      missing: [],
    });
  }
  expect((await brokersAt(1)).moves).toEqual((await brokersAt(2)).moves);
});

check("a lost broker that the operator forgets is no warning any more, and its events stay", async () => {
  const forget = (id: number) => fetch(`${cluster.originOf(1)}/api/v1/brokers/${id}`, { method: "DELETE" });
  expect(await (await forget(2)).json()).toMatchObject({ code: "broker-in-use" });
  expect(await (await forget(9)).json()).toMatchObject({ code: "broker-not-found" });
  expect(await cluster.run(2, ["cluster", "forget", "3"])).toBe("broker 3 is removed from the list\n");
  expect(await overviewAt(2)).toMatchObject({ health: { status: "healthy" }, attention: [], counts: { brokers: 2 } });
  const kindsOf = async (broker: number) =>
    (await cluster.read<ClusterEventList>(2, `/cluster/events?broker=${broker}`)).items.map(({ kind }) => kind).reverse();
  expect((await kindsOf(3)).slice(-3)).toEqual(["failed", "taken-over", "forgotten"]);
  expect((await kindsOf(2)).filter((kind) => /mark|drain/.test(kind))).toEqual(["marked", "drained", "unmarked"]);
});
