/** The rates of a tenant, with real connections under a virtual clock: the largest burst, the achieved rate, and what others notice. */

import { expect, test } from "bun:test";
import type { RequestContext } from "../../../src/api/handler.ts";
import { timeHandlers } from "../../../src/api/request-time.ts";
import { TENANTS, type TenantLimits } from "../../../src/metadata/maps/tenants.ts";
import { OwnResourceType } from "../../../src/metadata/own-resources.ts";
import { nameQuotaEntity, QuotaKey } from "../../../src/security/quota-entity.ts";
import { Quotas } from "../../../src/security/quotas.ts";
import { TenantQuotas } from "../../../src/security/tenants/tenant-quotas.ts";
import { fakeConfig } from "../support/fake-config.ts";
import { FakeMetadata } from "../support/fake-metadata.ts";
import { NO_METRICS } from "../support/recording-telemetry.ts";
import { frameOf, makeServer, serialHandler, TEST_LIMITS } from "./fakes.ts";

const [PRODUCE, FETCH, HEARTBEAT, SHARE_FETCH] = [0, 1, 12, 78];
/** Of a request, without its length. */
const REQUEST_BYTES = 1_000;
const RATE = 100_000;

interface Served {
  readonly key: number;
  readonly user: string;
  readonly atMs: number;
  readonly bytes: number;
  readonly throttleMs: number;
}

/** Its handlers use the quotas as the real ones do, and never answer. So no client learns of a throttle, as with acks=0. */
async function startBroker(limits: TenantLimits, { requestMs = 0, batchBytes = 1_000 } = {}) {
  const metadata = new FakeMetadata();
  const server = makeServer([], { idleMs: 500 });
  const { clock, shared } = server;
  const parts = { config: fakeConfig(), clock, metrics: NO_METRICS, metadata };
  const tenantQuotas = new TenantQuotas(parts);
  const quotas = new Quotas({ ...parts, tenantQuotas });
  const served: Served[] = [];
  const serve = async (key: number, context: RequestContext): Promise<undefined> => {
    const note = (bytes: number, throttleMs: number) =>
      void served.push({ key, user: context.connection.principal.slice(5), atMs: clock.monotonicMs(), bytes, throttleMs });
    clock.standStill(requestMs);
    if (key === PRODUCE) return note(context.requestBytes, quotas.countProduced(context, context.requestBytes));
    if (key === HEARTBEAT) return note(0, 0);
    const room = quotas.getFetchRoom(context);
    if (room.throttleMs > 0) return note(0, room.throttleMs);
    await Promise.resolve();
    const bytes = Math.max(room.maxBytes, batchBytes);
    return note(bytes, quotas.countFetched(context, bytes));
  };
  const handlers = [PRODUCE, FETCH, HEARTBEAT, SHARE_FETCH].map((key) => serialHandler((_, context) => serve(key, context), key));
  shared.dispatcher.setHandlers(timeHandlers({ quotas, clock }, handlers));
  shared.tenants = tenantQuotas;
  const setLimits = (next: TenantLimits) =>
    metadata.alterConfigs([
      TENANTS.change(metadata.image, "shop", [["shop", { name: "shop", admins: [], limits: next, isClosed: false }]]),
    ]);
  await setLimits(limits);
  const connect = (user: string) => {
    const { connection, socket } = server.connect();
    connection.setPrincipal(`User:${user}`);
    const frame = (key: number) => frameOf(key, 1, 0, new Uint8Array(REQUEST_BYTES - 10 - user.length), user);
    const send = (key: number, count = 1) => connection.data(Buffer.concat(Array(count).fill(frame(key))));
    return { connection, socket, frame, send };
  };
  const run = async (forMs: number, eachMs?: () => void): Promise<void> => {
    for (const endMs = clock.monotonicMs() + forMs; clock.monotonicMs() < endMs; await clock.advance(1)) {
      // `advance` takes back the time for which a handler has stood still.
      clock.standStill(Math.max(0, (served.at(-1)?.atMs ?? 0) - clock.monotonicMs()));
      eachMs?.();
      await clock.settle();
    }
  };
  return { ...server, metadata, quotas, served, setLimits, connect, run };
}

const sumBytes = (served: readonly Served[]): number => served.reduce((sum, { bytes }) => sum + bytes, 0);
const within = (served: readonly Served[], fromMs: number, forMs: number) =>
  served.filter(({ atMs }) => atMs >= fromMs && atMs < fromMs + forMs);
const findLargestBurst = (served: readonly Served[], forMs: number): number =>
  Math.max(...served.map(({ atMs }) => sumBytes(within(served, atMs, forMs))));
const countByUser = (served: readonly Served[]): number[] => [...Map.groupBy(served, ({ user }) => user).values()].map((all) => all.length);

test.each([1, 20])(
  "%d connections that ignore throttling get the tenant's rate, evenly, after a tenth of a second's worth",
  async (count) => {
    const { served, connect, run, gate, clock } = await startBroker({ produceBytesPerSecond: RATE });
    await clock.advance(60_000);
    const clients = Array.from({ length: count }, (_, index) => connect(`shop.user${index}`));
    for (const { send } of clients) send(PRODUCE, 500);
    await run(3_000);
    expect(findLargestBurst(served, 10)).toBe(RATE / 10 + REQUEST_BYTES);
    const later = within(served, 61_000, 2_000);
    expect(sumBytes(later)).toBe(2 * RATE);
    expect(findLargestBurst(later, 10)).toBe(REQUEST_BYTES);
    expect(countByUser(later)).toEqual(Array(count).fill(200 / count));
    // The throttle time is that until the connection's next turn.
    expect(later.at(-1)?.throttleMs).toBe(10 * count);
    expect([gate.budget.usedBytes, gate.heldBytes, clients.every(({ socket }) => socket.isPaused)]).toEqual([0, 0, true]);
  },
);

test("a new connection for each request, as over HTTP, gains nothing; those that are cancelled while they wait cost nothing", async () => {
  const { served, connect, run, clock } = await startBroker({ produceBytesPerSecond: RATE });
  const clients: ReturnType<typeof connect>[] = [];
  await run(1_000, () => {
    clients.push(connect("shop.alice"));
    clients.at(-1)!.send(PRODUCE);
  });
  expect(sumBytes(served)).toBeWithin(1.09 * RATE, 1.12 * RATE);
  for (const { connection } of clients) {
    connection.terminate();
    connection.ended();
  }
  served.length = 0;
  await clock.advance(100);
  connect("shop.alice").send(PRODUCE);
  expect(served).toMatchObject([{ throttleMs: 0 }]);
});

test("a request whose length arrives alone counts for its own quota", async () => {
  const { served, connect, run } = await startBroker({ produceBytesPerSecond: 1 });
  connect("shop.alice").send(PRODUCE);
  for (const key of [PRODUCE, HEARTBEAT]) {
    const { connection, frame } = connect("shop.bob");
    for (const part of [frame(key).subarray(0, 4), frame(key).subarray(4)]) connection.data(part);
  }
  await run(10);
  expect(served.map(({ key }) => key)).toEqual([PRODUCE, HEARTBEAT]);
});

test("neither other users nor the tenant's heartbeats wait for its bytes, and a connection that waits is not idle", async () => {
  const { served, connect, run, clock } = await startBroker({ produceBytesPerSecond: 1 });
  const { send, connection, socket } = connect("shop.alice");
  send(PRODUCE, 2);
  for (const user of ["shop", "shops.bob", "carol"]) connect(user).send(PRODUCE);
  connect("shop.alice").send(HEARTBEAT);
  expect(served.map(({ user }) => user)).toEqual(["shop.alice", "shop", "shops.bob", "carol", "shop.alice"]);
  await run(600);
  connection.checkDeadlines(clock.monotonicMs());
  await clock.advance(TEST_LIMITS.progressTimeoutMs + 1);
  connection.checkDeadlines(clock.monotonicMs());
  expect([socket.state, served.length]).toEqual(["open", 5]);
});

test("a limit that is set, raised or removed holds at once, also for requests that wait", async () => {
  const { served, connect, run, setLimits } = await startBroker({});
  const { send } = connect("shop.alice");
  const countAfter = async (limits: TenantLimits, requests: number): Promise<number> => {
    await setLimits(limits);
    served.length = 0;
    if (requests > 0) send(PRODUCE, requests);
    await run(150);
    return served.length;
  };
  expect(await countAfter({}, 50)).toBe(50);
  expect(await countAfter({ produceBytesPerSecond: 1 }, 50)).toBe(1);
  const raised = await countAfter({ produceBytesPerSecond: RATE }, 0);
  expect(raised).toBeWithin(11, 27);
  expect(await countAfter({}, 0)).toBe(49 - raised);
});

test("the longer of the user's and the tenant's throttle wins", async () => {
  const { served, connect, run, metadata, quotas, setLimits } = await startBroker({
    produceBytesPerSecond: 1_000,
    fetchBytesPerSecond: 10,
  });
  const sets = [{ name: QuotaKey.PRODUCER_BYTE_RATE, expected: undefined, value: "50" }];
  const name = nameQuotaEntity(new Map([["user", null]]));
  await metadata.alterConfigs([{ resource: { kind: "other", type: OwnResourceType.CLIENT_QUOTA, name }, sets }]);
  connect("shop.alice").send(PRODUCE, 2);
  await run(1_000);
  await setLimits({ produceBytesPerSecond: 10, fetchBytesPerSecond: 10 });
  const { connection, send } = connect("shop.bob");
  send(PRODUCE);
  expect(served.map(({ throttleMs }) => throttleMs)).toEqual([10_000, 99_900]);
  expect(quotas.getFetchRoom({ clientId: null, connection })).toEqual({ maxBytes: 1, throttleMs: 0 });
});

test.each([FETCH, SHARE_FETCH])("readers with API key %d take turns at the tenant's rate", async (key) => {
  const { served, connect, run } = await startBroker({ fetchBytesPerSecond: RATE });
  const clients = Array.from({ length: 5 }, (_, index) => connect(`shop.user${index}`));
  let seen = 0;
  const askAgain = (): void => {
    for (; seen < served.length; seen++) clients[Number(served[seen]!.user.at(-1))]!.send(key);
  };
  for (const { send } of clients) send(key);
  await run(3_000, askAgain);
  const later = within(served, 1_000, 2_000);
  expect(sumBytes(later)).toBe(2 * RATE);
  expect(findLargestBurst(later, 100)).toBe(RATE / 10);
  expect(countByUser(later)).toEqual([4, 4, 4, 4, 4]);
});

test("after a batch of many seconds' worth, a fetch gets its throttle time at once, and no records", async () => {
  const { served, connect, run } = await startBroker({ fetchBytesPerSecond: 1_000 }, { batchBytes: 60_100 });
  connect("shop.alice").send(FETCH);
  await run(1);
  connect("shop.bob").send(FETCH);
  expect(served.at(-1)).toMatchObject({ user: "shop.bob", bytes: 0, throttleMs: 59_999 });
});

test("all requests share the tenant's request time, and producers do not starve heartbeats", async () => {
  const { served, connect, run } = await startBroker({ requestPercentage: 10 }, { requestMs: 1 });
  for (const [index, key] of [PRODUCE, PRODUCE, PRODUCE, HEARTBEAT].entries()) connect(`shop.user${index}`).send(key, 500);
  await run(8_000);
  const later = within(served, 6_000, 2_000);
  expect(later.length).toBeWithin(198, 203);
  for (const count of countByUser(later)) expect(count).toBeWithin(48, 53);
  expect(countByUser(later)).toHaveLength(4);
});

test("one slow request stops its tenant for a second at most", async () => {
  const { served, connect, run } = await startBroker({ requestPercentage: 1 }, { requestMs: 500 });
  for (const user of ["shop.alice", "shop.bob"]) connect(user).send(HEARTBEAT);
  await run(1_000);
  expect(served[1]!.atMs - served[0]!.atMs - 500).toBeWithin(900, 1_000);
});

test("the requests of a client that has left get only the rate that connected clients do not need", async () => {
  const { served, connect, run, clock } = await startBroker({ produceBytesPerSecond: RATE });
  const [left, live] = [connect("shop.job"), connect("shop.app")];
  left.send(PRODUCE, 200);
  live.send(PRODUCE, 100);
  left.socket.peer = "closed";
  left.connection.checkDeadlines(clock.monotonicMs());
  const beganMs = clock.monotonicMs();
  await run(4_000);
  expect(new Set(within(served, beganMs + 1, 900).map(({ user }) => user))).toEqual(new Set(["shop.app"]));
  expect(countByUser(served)).toEqual([200, 100]);
});

test("a request other than Produce keeps its place when its client leaves, so an old commit does not overwrite a newer one", async () => {
  const { served, connect, run, clock } = await startBroker({ requestPercentage: 10 }, { requestMs: 50 });
  const [busy, left, again] = [connect("shop.busy"), connect("shop.old"), connect("shop.new")];
  busy.send(HEARTBEAT, 10);
  await run(1);
  left.send(HEARTBEAT);
  again.send(HEARTBEAT);
  expect(left.socket.isPaused).toBe(true);
  left.socket.peer = "closed";
  left.connection.checkDeadlines(clock.monotonicMs());
  await run(2_000);
  expect(served.map(({ user }) => user).filter((user) => user !== "shop.busy")).toEqual(["shop.old", "shop.new"]);
});
