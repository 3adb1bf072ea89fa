// Slow: `npm test` leaves this file to CI.
/** Topics stay spread over three zones through a takeover and the loss of a zone, in the scripted world. */
import { expect, test } from "bun:test";
import type { SimHost } from "../world/sim-hosts.ts";
import { ScriptedHosts } from "./scripted-hosts.ts";

const TOPICS = ["orders", "clicks", "views"];

test("each topic stays in a zone until its last broker is lost, and returns with the zone", () => {
  const hosts = ["a", "b", "c", "c"].map((zone) => ({ kind: "s3", zone }) as const);
  const cluster = new ScriptedHosts({ hosts, settings: ["auto.leader.rebalance.enable=true"] });
  const [, , third, fourth] = cluster.hosts;
  const listZones = (topic: string): string =>
    [...new Set(cluster.listOwners(topic).map((owner) => cluster.image.getBroker(owner)?.rack))].sort().join("");
  const lose = (host: SimHost): void => {
    const nodeId = cluster.getNodeId(host);
    cluster.brokers.lose(host);
    const isGone = (topic: string): boolean => cluster.listOwners(topic).every((owner) => owner !== nodeId && owner >= 0);
    cluster.runUntil(`broker ${nodeId} has gone`, () => TOPICS.every(isGone), 15_000);
  };

  for (const topic of TOPICS) cluster.createTopic(1, topic, 3);
  expect(TOPICS.map(listZones)).toEqual(["abc", "abc", "abc"]);
  cluster.run(10_000);
  cluster.produce("orders", "a");
  lose(third!);
  expect(TOPICS.map(listZones)).toEqual(["abc", "abc", "abc"]);
  cluster.run(10_000);
  lose(fourth!);
  expect(TOPICS.map(listZones)).toEqual(["ab", "ab", "ab"]);
  cluster.run(5_000);
  cluster.produce("orders", "b");

  cluster.runUntilServing(cluster.add({ kind: "s3", zone: "c" }));
  cluster.runUntil("all topics are back", () => TOPICS.every((topic) => listZones(topic) === "abc"), 15_000);
  cluster.run(5_000);
  cluster.produce("orders", "c");
  const reasons = cluster.events.flatMap(({ event, fields }) => (event === "balance.move" ? [fields.reason] : []));
  expect(new Set(reasons)).toEqual(new Set(["spread"]));
  expect(cluster.fetch("orders")).toEqual(Array(3).fill(["a", "b", "c"]));
  expect(cluster.history.findings).toEqual([]);
});
