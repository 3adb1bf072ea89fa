/** Which brokers `/metrics/targets` lists, and at which addresses. */
import { expect, test } from "bun:test";
import { listScrapeTargets } from "../../../src/console/scrape-targets.ts";
import type { BrokerMetadata } from "../../../src/controller/broker-metadata.ts";
import { HTTP_NOTES, type HttpAddress } from "../../../src/metadata/maps/broker-notes.ts";
import { FAILURES, RECENT_MS } from "../../../src/metadata/maps/event-maps.ts";
import { MemoryStore } from "../../../src/objectstore/memory-store.ts";
import { DEADLINE_MS, drive, LISTENERS, MEMBER, openCluster } from "../controller/cluster-harness.ts";
import { ManualClock } from "../support/manual-clock.ts";

function makeCluster() {
  const clock = new ManualClock();
  const store = new MemoryStore(clock);
  let seed = 0;
  async function start(nodeId: number, machine: string, http: Omit<HttpAddress, "machine">): Promise<BrokerMetadata> {
    const opened = await drive(clock, openCluster({ store, clock, nodeId, seed: ++seed }));
    const [listeners, member] = [[{ ...LISTENERS[0]!, host: machine }], { ...MEMBER, peerHost: machine }];
    return drive(clock, opened.register({ walId: `wal-${nodeId}`, rack: "a", listeners, member, http: { ...http, machine } }));
  }
  return { clock, start };
}

const list = ({ image }: BrokerMetadata, nodeId: number, { callerHost = "10.9.9.9", nowMs = 0 } = {}): string[] =>
  listScrapeTargets(image, { nodeId, callerHost, nowMs }).map(({ targets, labels }) => `${labels.broker_id} ${targets[0]}`);

const EVERYWHERE = { host: "0.0.0.0", port: 8080 };

test("a listener on all interfaces is listed at its machine's address, and a broker without a listener is not listed", async () => {
  const { start } = makeCluster();
  await start(1, "fd00::1", { host: "::", port: 8080 });
  await start(2, "10.0.0.2", { host: "", port: 0 });
  const last = await start(3, "10.0.0.3", { host: "192.168.0.3", port: 8081 });
  expect(listScrapeTargets(last.image, { nodeId: 3, callerHost: "10.9.9.9", nowMs: 0 })).toEqual([
    { targets: ["[fd00::1]:8080"], labels: { broker_id: "1", rack: "a", machine: "fd00::1" } },
    { targets: ["192.168.0.3:8081"], labels: { broker_id: "3", rack: "a", machine: "10.0.0.3" } },
  ]);
});

test("a loopback address is given only to a Prometheus on that machine", async () => {
  const { start } = makeCluster();
  await start(1, "10.0.0.1", { host: "127.0.0.1", port: 8080 });
  const last = await start(2, "10.0.0.2", { host: "127.0.0.1", port: 8080 });
  expect(list(last, 2, { callerHost: "127.0.0.1" })).toEqual(["1 10.0.0.1:8080", "2 127.0.0.1:8080"]);
  expect(list(last, 2)).toEqual(["1 10.0.0.1:8080", "2 10.0.0.2:8080"]);
});

test("a failed broker stays for a day after its removal, unless another broker has its address", async () => {
  const { clock, start } = makeCluster();
  const first = await start(1, "10.0.0.1", EVERYWHERE);
  const lost = { atMs: 0, firstAtMs: 0, count: 1, brokerEpoch: 1, status: "lost" } as const;
  const failures = [7, 8, 9].map((nodeId) => [nodeId, lost] as const);
  const notes = [[6, "10.0.0.6"] as const, [7, "10.0.0.7"] as const, [8, "10.0.0.1"] as const].map(
    ([nodeId, machine]) => [nodeId, { ...EVERYWHERE, machine, brokerEpoch: 1 }] as const,
  );
  const changes = [...FAILURES.planChanges(first.image, failures), ...HTTP_NOTES.planChanges(first.image, notes)];
  await drive(clock, first.alterConfigs(changes, DEADLINE_MS));
  expect(list(first, 1, { nowMs: RECENT_MS - 1 })).toEqual(["1 10.0.0.1:8080", "7 10.0.0.7:8080", "9 broker-9.invalid:8080"]);
  expect(list(first, 1, { nowMs: RECENT_MS })).toEqual(["1 10.0.0.1:8080"]);
  // The next registration removes the address that nobody needs any more.
  const { image } = await start(2, "10.0.0.2", EVERYWHERE);
  expect([1, 6, 7].filter((nodeId) => HTTP_NOTES.get(image, nodeId) !== undefined)).toEqual([1, 7]);
});
