// Slow: `npm test` leaves this file to CI.
/** `weir.zone` through drains, takeovers and the loss of its zone, in the scripted world. */
import { expect, test } from "bun:test";
import type { SimHost } from "../world/sim-hosts.ts";
import { ScriptedHosts } from "./scripted-hosts.ts";

const PARTITIONS = 6;

test.each(["drained", "lost"] as const)("a topic stays in its zone until the last broker there is %s, and returns with the zone", (how) => {
  const hosts = ["b", "a", "a", "c"].map((zone) => ({ kind: "s3", zone }) as const);
  const cluster = new ScriptedHosts({ hosts, settings: ["auto.leader.rebalance.enable=true"] });
  const [, second, third] = cluster.hosts;
  const listOwners = (): readonly number[] => cluster.listOwners("orders").toSorted();
  const remove = (host: SimHost): void => {
    const nodeId = cluster.getNodeId(host);
    if (how === "drained") cluster.brokers.drain(host);
    else cluster.brokers.lose(host);
    cluster.runUntil(
      `broker ${nodeId} has gone`,
      () => cluster.brokers.tryGetRegistration(host) === undefined && !listOwners().includes(nodeId),
      15_000,
    );
  };
  const run = (value: string): void => {
    cluster.run(15_000);
    cluster.produce("orders", value);
  };

  cluster.createTopic(1, "orders", PARTITIONS, { "weir.zone": "a" });
  run("a");
  expect(listOwners()).toEqual([2, 2, 2, 3, 3, 3]);
  remove(second!);
  expect(listOwners()).toEqual(Array(PARTITIONS).fill(3));
  run("b");
  remove(third!);
  expect(listOwners()).toEqual([1, 1, 1, 4, 4, 4]);
  run("c");
  expect(cluster.events.filter(({ event }) => event === "balance.zone-empty")).toMatchObject([{ fields: { zone: "a", topic: "orders" } }]);

  cluster.runUntilServing(cluster.add({ kind: "s3", zone: "a" }));
  cluster.runUntil("the topic is back", () => listOwners().every((owner) => owner === 5), 15_000);
  run("d");
  const reasons = cluster.events.flatMap(({ event, fields }) => (event === "balance.move" ? [fields.reason] : []));
  expect(reasons).toEqual(["zone", "zone"]);
  expect(cluster.fetch("orders")).toEqual(Array(PARTITIONS).fill(["a", "b", "c", "d"]));
  expect(cluster.history.findings).toEqual([]);
});
