import { expect, spyOn, test } from "bun:test";
import { PeerClient } from "../../../src/peer/peer-client.ts";
import { isPingDue, orderPeers } from "../../../src/peer/ping-plan.ts";
import { introduce, SimPeers } from "./sim-peers.ts";

const upTo = (count: number): number[] => Array.from({ length: count }, (_, index) => index);

function startCluster(count: number) {
  const sim = new SimPeers();
  const brokers = upTo(count).map((index) => sim.start(index + 1));
  introduce(brokers);
  sim.run(2000);
  return { sim, brokers };
}

test("peers are ordered in a ring that begins above the own node id", () => {
  expect(orderPeers(7, [12, 1, 100, 3, 8])).toEqual([8, 12, 100, 1, 3]);
});

test("up to six peers are pinged at every tick, and any peer within 16 ticks", () => {
  for (const count of [1, 3, 6]) expect(upTo(count).every((place) => isPingDue(place, count, 5))).toBe(true);
  for (const count of [7, 29, 500]) {
    expect(upTo(count).every((place) => upTo(16).some((tick) => isPingDue(place, count, 11 + tick)))).toBe(true);
  }
});

test("an idle broker among 30 sends about four pings a tick, also after an alert", () => {
  const { sim, brokers } = startCluster(30);
  brokers[4]!.process.pause();
  sim.run(1000);
  brokers[4]!.process.wake();
  sim.run(2000);
  using ping = spyOn(PeerClient.prototype, "ping");
  sim.run(3000);
  expect(ping.mock.calls.length / brokers.length / 12).toBeWithin(3, 4.2);
});

test("all of 30 brokers notice a stopped one at most 500 ms after its watchers", () => {
  const { sim, brokers } = startCluster(30);
  const [stopped, ...others] = brokers;
  stopped!.process.pause();
  const listSilence = (): number[] => others.map(({ peers }) => peers.getState(1)!.silentMs);
  sim.run(1250);
  expect(Math.max(...listSilence())).toBeGreaterThanOrEqual(1000);
  expect(Math.min(...listSilence())).toBeGreaterThanOrEqual(Math.max(...listSilence()) - 510);
  expect(sim.bugs).toEqual([]);
});
