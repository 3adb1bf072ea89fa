/** This is broker 1, outside zone a. The brokers 2 and 3 are in zone a, and a client's id is its zone. */
import { expect, test } from "bun:test";
import type { ClusterImage } from "../../../../src/metadata/image.ts";
import { RELAY_ROUTES, toRouteEntry } from "../../../../src/metadata/maps/relay-routes.ts";
import type { PeerState } from "../../../../src/peer/peer-network.ts";
import { ANNOUNCE_AFTER_MS, RelayAddresses } from "../../../../src/zones/routes/relay-addresses.ts";
import { FakeMetadata } from "../../support/fake-metadata.ts";
import { ManualClock } from "../../support/manual-clock.ts";

async function setUp() {
  const [clock, metadata] = [new ManualClock(), new FakeMetadata()];
  const world = { restarts: 0, isFenced: false, isDown: false };
  const getBroker = (nodeId: number) => ({
    ...{ ...metadata.image.brokers()[0], ...world, nodeId, brokerEpoch: nodeId + 10 * world.restarts },
    listeners: ["CLIENT", "ADMIN"].map((name) => ({ name, host: `host-${nodeId}`, port: 9092 })),
  });
  const image: ClusterImage = Object.create(metadata.image, { getBroker: { value: getBroker } });
  const store = (relay = 0) => {
    const [name, value] = toRouteEntry({ owner: 1, zone: "a", relay, relayEpoch: relay, ports: new Map([["CLIENT", 19_100]]) });
    return metadata.alterConfigs(RELAY_ROUTES.planChanges(image, [[name, relay === 0 ? undefined : value]]));
  };
  await store(2);
  const clientZones = { find: ({ clientId }: { clientId: string | null }) => clientId ?? undefined };
  const peers = { state: { isConnected: true } as PeerState | undefined, getState: () => peers.state };
  const addresses = new RelayAddresses({ nodeId: 1, clock, metadata: { image }, clientZones, peers, isDown: () => world.isDown });
  const connect = (relayId: number | undefined, clientId: string | null = "a", listenerName = "CLIENT") => ({
    ...{ listenerName, host: "10.0.0.9", clientId, openedMs: clock.monotonicMs() },
    relayed: relayId === undefined ? undefined : { relayId },
  });
  const find = (clientId: string | null = "a", listenerName = "CLIENT", nodeId = 1) =>
    addresses.find(nodeId, { clientId, connection: connect(undefined, clientId, listenerName) });
  const move = (relay: number | undefined) => store(relay).then(() => addresses.refresh());
  return { clock, world, peers, addresses, connect, find, move };
}

test("a route is only for its zone, its owner and its listeners", async () => {
  const { find } = await setUp();
  expect(find()).toEqual({ host: "host-2", port: 19_100 });
  expect([find("b"), find(null), find("a", "ADMIN"), find("a", "CLIENT", 4)]).toEqual(Array(4).fill(undefined));
});

test.each([{ isConnected: false } as PeerState, undefined])("a bootstrap gets no address of a relay with the state %j", async (state) => {
  const { peers, addresses, connect, find } = await setUp();
  peers.state = state;
  expect(find()).toBeUndefined();
  expect(addresses.find(1, { clientId: "a", connection: connect(3) })?.host).toBe("host-2");
});

test.each([{ restarts: 1 }, { isFenced: true }, { isDown: true }])("a route ends when its relay has %j", async (change) => {
  const { clock, world, addresses, find } = await setUp();
  Object.assign(world, change);
  addresses.refresh();
  await clock.advance(ANNOUNCE_AFTER_MS);
  expect([find(), addresses.routes]).toEqual([undefined, []]);
});

test.each([
  [3, "host-3"],
  [undefined, undefined],
])("connections at the former address are outdated before responses name the relay %p", async (relay, host) => {
  const { clock, addresses, connect, find, move } = await setUp();
  const [former, ofOtherZone, ofOtherListener] = [connect(2), connect(undefined, "b"), connect(undefined, "a", "ADMIN")];
  expect(addresses.isOutdated(former, "bound")).toBe(false);
  await move(relay);
  const connections = [former, connect(relay), ofOtherZone, ofOtherListener];
  expect(connections.map((each) => addresses.isOutdated(each, "bound"))).toEqual([true, false, false, false]);
  await clock.advance(ANNOUNCE_AFTER_MS - 1);
  expect(find()?.host).toBe("host-2");
  await clock.advance(1);
  expect(find()?.host).toBe(host);
});

test("a client that comes late to a wrong address is served, until it has asked this broker for the right one", async () => {
  const { clock, addresses, connect, move } = await setUp();
  await move(3);
  await clock.advance(4_999);
  expect(addresses.isOutdated(connect(undefined), "bound")).toBe(true);
  await clock.advance(1);
  const late = connect(undefined);
  expect((["bound", "metadata", "bound"] as const).map((request) => addresses.isOutdated(late, request))).toEqual([false, false, true]);
});

test("a client that keeps asking for a coordinator whose relay has changed gets an error now and then, for ten minutes", async () => {
  const { clock, addresses, connect, move } = await setUp();
  const listRefused = (clientId = "a", nodeId = 1) => {
    const client = { clientId, connection: connect(undefined, clientId) };
    return [1, 2, 3, 4, 5, 6, 7, 8, 9].filter(() => addresses.mayBeStuck(nodeId, "billing", client));
  };
  expect(listRefused()).toEqual([]);
  await move(undefined);
  await clock.advance(ANNOUNCE_AFTER_MS);
  expect([listRefused(), listRefused("b"), listRefused("a", 4)]).toEqual([[2, 4, 8], [], []]);
  await clock.advance(600_001);
  await move(3);
  await clock.advance(ANNOUNCE_AFTER_MS);
  expect(listRefused()).toEqual([]);
});
