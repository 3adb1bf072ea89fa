/** Acknowledgements, locks and share sessions, through the handlers. */
import { expect, test } from "bun:test";
import { ErrorCodes } from "../../../src/protocol/error-codes.ts";
import type { DeadLetterPort } from "../../../src/share/dead-letter-port.ts";
import { AcknowledgeType } from "../../../src/share/window.ts";
import { QueueWorld, type WorldOptions } from "./queue-world.ts";

const { GAP, ACCEPT, RELEASE, REJECT, RENEW } = AcknowledgeType;
const { INVALID_RECORD_STATE, INVALID_REQUEST, NOT_LEADER_OR_FOLLOWER, SHARE_SESSION_NOT_FOUND } = ErrorCodes;
const LOCK_MS = 30_000;

/** Member a holds the one batch. */
async function start(records: number, options: WorldOptions = {}) {
  const world = await QueueWorld.start(options);
  await world.produce(records);
  const [a, b] = [world.member("a"), world.member("b")];
  expect([await a.take(), await b.take()]).toEqual([[`0-${records - 1}x1`], []]);
  return { world, a, b };
}

test("each type of acknowledgement has its effect, and is counted", async () => {
  const { world, a, b } = await start(5);
  expect(await a.ack([0, 4, ACCEPT, REJECT, GAP, RELEASE, RENEW])).toBe(0);
  expect([await world.readStart(), await b.take()]).toEqual([3, ["3-3x2"]]);
  expect(world.scrape("weir_share_deliveries_total")).toEqual({ accepted: 1, rejected: 1, gap: 1, released: 1, expired: 0, abandoned: 0 });
  expect([await a.ack([4, 4, ACCEPT]), await b.ack([3, 3, ACCEPT]), await world.readStart()]).toEqual([0, 0, 5]);
});

test("an acknowledgement is answered when it is durable, and until then its records are not acquired and do not expire", async () => {
  const { world, a, b } = await start(2);
  await world.advance(LOCK_MS - 1);
  world.api.storage.isDurableAtOnce = false;
  const answer = a.beginAck([0, 1, ACCEPT, RELEASE]);
  await world.advance(1_000);
  expect({ answer: Bun.peek.status(answer), acquired: await b.take() }).toEqual({ answer: "pending", acquired: [] });
  world.api.storage.release();
  expect({ ackError: await world.run(answer), acquired: await b.take() }).toEqual({ ackError: 0, acquired: ["1-1x2"] });
});

test("the window after a dropped one reads the state only after that one's last write", async () => {
  const { world, a, b } = await start(2);
  const delay = Promise.withResolvers<void>();
  world.writeDelay = delay.promise;
  const answer = a.beginAck([0, 0, ACCEPT]);
  world.api.services.shares.drop(world.key());
  const fetched = b.beginFetch();
  await world.advance(0);
  delay.resolve();
  expect({ ackError: await world.run(answer), acquired: (await world.run(fetched)).acquired }).toEqual({
    ackError: 0,
    acquired: ["1-1x1"],
  });
});

test("only the holder of a lock acknowledges, for all ranges or none, and offsets below the start have no effect", async () => {
  const { world, a, b } = await start(4);
  expect({ otherMemberError: await b.ack([0, 0, ACCEPT]), holderError: await a.ack([2, 2, ACCEPT]) }).toEqual({
    otherMemberError: INVALID_RECORD_STATE,
    holderError: 0,
  });
  expect(await a.ack([0, 0, REJECT], [2, 3, ACCEPT])).toBe(INVALID_RECORD_STATE);
  expect(await a.ack([0, 1, REJECT], [1, 1, ACCEPT])).toBe(INVALID_RECORD_STATE);
  expect({ holderError: await a.ack([0, 1, ACCEPT]), belowStartError: await b.ack([0, 2, RELEASE]), acquired: await b.take() }).toEqual({
    holderError: 0,
    belowStartError: 0,
    acquired: [],
  });
  expect(world.scrape("weir_share_deliveries_total")).toMatchObject({ accepted: 3, rejected: 0, released: 0 });
});

test.each(["not-now", "lost"] as const)(
  "an acknowledgement whose write fails (%s) is answered with an error, repeated, and never rolled back",
  async (fault) => {
    const { world, a, b } = await start(2);
    world.writeFault = fault;
    const answer = a.beginAck([0, 1, ACCEPT]);
    await world.advance(2 * LOCK_MS);
    expect({ ackError: await answer, acquired: await b.take() }).toEqual({ ackError: ErrorCodes.COORDINATOR_NOT_AVAILABLE, acquired: [] });
    world.writeFault = undefined;
    await world.advance(1_000);
    expect({ startOffset: await world.readStart(), acquired: await b.take() }).toEqual({ startOffset: 2, acquired: [] });
  },
);

test("a frozen partition takes acknowledgements and acquires nothing, and waiting members learn the new leader", async () => {
  const { world, a, b } = await start(2);
  const frozen = world.api.partitions.freeze([world.key()]);
  const waiting = b.beginFetch({ maxWaitMs: 10_000 });
  expect(await a.ack([0, 0, RELEASE])).toBe(0);
  world.api.partitions.markHandedOver(frozen);
  expect({ ackError: await a.ack([1, 1, ACCEPT]), waitingFetch: Bun.peek.status(waiting) }).toEqual({
    ackError: 0,
    waitingFetch: "pending",
  });
  world.api.metadata.setPartition(world.topicId, 0, { ownerNodeId: 2, leaderEpoch: 7 });
  const { error, response } = await world.run(waiting);
  expect({ error, currentLeader: response.responses[0]?.partitions[0]?.currentLeader }).toEqual({
    error: NOT_LEADER_OR_FOLLOWER,
    currentLeader: { leaderId: 2, leaderEpoch: 7 },
  });
  expect(await a.ack([0, 0, ACCEPT])).toBe(NOT_LEADER_OR_FOLLOWER);
});

test("a refused acknowledgement names no leader, because franz-go would go to broker 0 and stay there", async () => {
  const { world, b } = await start(1);
  const answers = [await world.run(b.sendAck([0, 0, ACCEPT])), (await b.fetch({}, [[0, 0, ACCEPT]])).response];
  const currentLeader = { leaderId: -1, leaderEpoch: -1 };
  expect(answers.map(({ responses }) => responses[0]?.partitions[0])).toMatchObject([
    { errorCode: INVALID_RECORD_STATE, currentLeader },
    { acknowledgeErrorCode: INVALID_RECORD_STATE, currentLeader },
  ]);
});

test("a freeze that ends without a move keeps the locks, and waiting members are served", async () => {
  const { world, a, b } = await start(2);
  const frozen = world.api.partitions.freeze([world.key()]);
  const waiting = b.beginFetch({ maxWaitMs: 10_000 });
  await a.ack([0, 0, RELEASE]);
  world.api.partitions.unfreeze(frozen);
  await world.advance(100);
  expect([(await world.run(waiting)).acquired, await a.ack([1, 1, ACCEPT])]).toEqual([["0-0x2"], 0]);
});

test("a release, an expired lock and a closed session store the count, and the limit archives the record", async () => {
  const { world, a, b } = await start(1, { group: { "share.delivery.count.limit": "4" } });
  await a.ack([0, 0, RELEASE]);
  await world.reopen();
  expect(await a.take()).toEqual(["0-0x2"]);
  await world.advance(LOCK_MS);
  await world.reopen();
  expect(await a.take()).toEqual(["0-0x3"]);
  a.connection.abort();
  await world.advance(0);
  await world.reopen();
  expect({ acquired: await b.take(), afterRelease: await b.take({}, [[0, 0, RELEASE]]), startOffset: await world.readStart() }).toEqual({
    acquired: ["0-0x4"],
    afterRelease: [],
    startOffset: 1,
  });
  expect(world.scrape("weir_share_unprocessed_records_total")).toEqual({ delivery_limit: 1, retention: 0 });
});

test("a poison record does not take its neighbours to the limit", async () => {
  const { world, a } = await start(8);
  const rounds: string[] = [];
  for (let acquired = ["0-7x1"]; acquired.length > 0; acquired = await a.take()) {
    rounds.push(acquired.join());
    const [first, last] = acquired[0]!.split(/[-x]/).map(Number) as [number, number];
    await a.ack([first, last, first <= 1 && last >= 1 ? RELEASE : ACCEPT]);
  }
  expect(rounds).toEqual(["0-7x1", "0-7x2", "0-7x3", "0-3x4", "0-0x5", "1-1x5", "2-2x5", "3-3x5", "4-7x4"]);
  expect(world.scrape("weir_share_deliveries_total").accepted).toBe(7);
});

test("a lock's deadline belongs to one acquisition, and a renewal replaces it", async () => {
  const { world, a, b } = await start(3);
  await world.advance(LOCK_MS - 1_000);
  expect({ ackError: await a.ack([0, 0, RELEASE], [1, 1, RENEW]), acquired: await a.take() }).toEqual({ ackError: 0, acquired: ["0-0x2"] });
  await world.advance(1_000);
  expect(await b.take()).toEqual(["2-2x2"]);
  await world.advance(LOCK_MS - 1_000);
  expect(await b.take()).toEqual(["0-0x3", "1-1x2"]);
});

test("a fetch with session epoch 0 keeps the locks, and only the end of the present connection releases them", async () => {
  const { world, a, b } = await start(1);
  const old = a.connection;
  const waiting = a.beginFetch({ maxWaitMs: 10_000 });
  await world.advance(0);
  Object.assign(a, { epoch: 0, connection: new AbortController() });
  expect({ byNewFetch: await a.take(), byWaitingFetch: (await world.run(waiting)).acquired }).toEqual({
    byNewFetch: [],
    byWaitingFetch: [],
  });
  old.abort();
  await world.advance(0);
  expect(await b.take()).toEqual([]);
  a.connection.abort();
  await world.advance(0);
  expect(await b.take()).toEqual(["0-0x2"]);
});

test("after a reset of the offsets the old window cannot write, and the next one has the new start", async () => {
  const { world, a } = await start(4);
  await world.run(world.api.services.shareState.initialize(world.key(), 2, 1));
  expect({ ackError: await a.ack([0, 3, ACCEPT]), startOffset: await world.readStart(), acquired: await a.take() }).toEqual({
    ackError: NOT_LEADER_OR_FOLLOWER,
    startOffset: 1,
    acquired: ["1-3x1"],
  });
});

test("an acknowledgement with a huge range or an unknown type is rejected before its range is expanded", async () => {
  const { a } = await start(2);
  expect([await a.ack([0, 2 ** 62, ACCEPT]), await a.ack([0, 2 ** 62, ACCEPT, ACCEPT]), await a.ack([0, 0, 5])]).toEqual(
    Array(3).fill(INVALID_REQUEST),
  );
});

test("a window is unloaded when its last session has gone and its writes are done, and its lag and age are still exposed", async () => {
  const { world, a, b } = await start(2);
  const { shares } = world.api.services;
  world.writeFault = "not-now";
  a.connection.abort();
  b.connection.abort();
  await world.advance(1_000);
  expect({ sessions: shares.sessions.size, isLoaded: shares.find(world.key()) !== undefined }).toEqual({ sessions: 0, isLoaded: true });
  world.writeFault = undefined;
  await world.advance(1_000);
  expect({ window: shares.find(world.key()), waiters: world.log.waiters.size }).toEqual({ window: undefined, waiters: 0 });
  await world.produce(3);
  expect(world.scrape("weir_share_oldest_unfinished_seconds")).toContainKey("0");
  expect({ lag: world.scrape("weir_share_lag"), acquired: await world.member("c").take() }).toEqual({
    lag: { 0: 5 },
    acquired: ["0-1x2", "2-4x1"],
  });
});

test("a dead letter is sent after its record is stored as archiving and before it is archived, and again after a move", async () => {
  const sent: string[] = [];
  const answers: ((result: "sent") => void)[] = [];
  const deadLetters: DeadLetterPort = {
    isEnabled: () => true,
    send(_key, range, cause) {
      sent.push(`${range.firstOffset} ${cause}`);
      return new Promise((resolve) => answers.push(resolve));
    },
  };
  const { world, a } = await start(3, { deadLetters, group: { "share.delivery.count.limit": "2" } });
  world.api.storage.isDurableAtOnce = false;
  const answer = a.beginAck([0, 2, REJECT, GAP, RELEASE]);
  await world.advance(0);
  expect(sent).toEqual([]);
  world.api.storage.isDurableAtOnce = true;
  world.api.storage.release();
  expect({ ackError: await world.run(answer), acquired: await a.take(), afterRelease: await a.take({}, [[2, 2, RELEASE]]) }).toEqual({
    ackError: 0,
    acquired: ["2-2x2"],
    afterRelease: [],
  });
  expect({ sent: sent.splice(0), startOffset: await world.readStart() }).toEqual({
    sent: ["0 rejected", "2 delivery-limit"],
    startOffset: 0,
  });
  await world.reopen();
  expect({ acquired: await a.take(), sent }).toEqual({ acquired: [], sent: ["0 unknown", "2 unknown"] });
  for (const resolve of answers) resolve("sent");
  await world.advance(0);
  expect(await world.readStart()).toBe(3);
});

test("scattered rejections are sent together, and not a few for each read of their batch", async () => {
  let open = 0;
  const deadLetters: DeadLetterPort = { isEnabled: () => true, send: () => new Promise(() => open++) };
  const { world, a } = await start(400, { deadLetters });
  expect(await a.ack([0, 399, ...Array.from({ length: 400 }, (_, offset) => (offset % 2 === 0 ? REJECT : ACCEPT))])).toBe(0);
  await world.advance(0);
  expect(open).toBe(200);
});

test("a fetch for a group that does not exist makes no series, which would displace those of real groups", async () => {
  const world = await QueueWorld.start();
  await world.member("a").fetch({ groupId: "mistyped" });
  expect(world.scrape("weir_share_deliveries_total")).toEqual({});
  await world.member("b").fetch();
  expect(world.scrape("weir_share_deliveries_total").accepted).toBe(0);
});

test("a share session belongs to its principal", async () => {
  const { world, a } = await start(1);
  const stranger = Object.assign(world.member("a"), { principal: "User:other" });
  expect({ fetchError: (await stranger.fetch()).error, ackError: await stranger.ack([0, 0, REJECT]) }).toEqual({
    fetchError: SHARE_SESSION_NOT_FOUND,
    ackError: SHARE_SESSION_NOT_FOUND,
  });
  expect(await a.ack([0, 0, ACCEPT])).toBe(0);
});

test("the sessions of a broker are limited, and a closed one makes room", async () => {
  const { world, a } = await start(1, { broker: { "group.share.max.share.sessions": "2" } });
  const refused = world.member("c").beginFetch();
  await world.advance(10);
  expect((await world.run(refused)).error).toBe(ErrorCodes.SHARE_SESSION_LIMIT_REACHED);
  a.epoch = -1;
  expect([await a.ack(), await world.member("c").take()]).toEqual([0, ["0-0x2"]]);
});

test("at the default limit of sessions, only the application that keeps opening them is rejected", async () => {
  const { world } = await start(1);
  const { shares, clientState } = world.api.services;
  const client = { principal: "User:careless", host: "10.0.0.1", closed: new AbortController().signal };
  const owner = clientState.identify(client, "job");
  for (let member = 0; member < 3_000; member++) shares.sessions.enter("other", `${member}`, 0, client, owner);
  expect(shares.sessions.size).toBeWithin(2_000, 2_200);
  expect((await world.member("c").fetch()).error).toBe(0);
  expect(clientState.report().find(({ kind }) => kind === "share_sessions")?.application).toMatchObject({
    clientId: "job",
    isRejected: true,
  });
});

test("a broker without its lease acquires nothing, and confirms only what it has stored", async () => {
  let hasLease = true;
  const confirmations = { noteArrival: () => ({ callCount: 0, submittedLsn: 0 as never }), confirm: async () => true };
  const { world, a, b } = await start(2, { fencing: { confirmations, hasLease: () => hasLease, reachesPeer: () => true } });
  const waiting = b.beginFetch({ maxWaitMs: 10_000 });
  await world.advance(0);
  hasLease = false;
  expect([await a.ack([0, 0, RENEW]), await a.ack([1, 1, RELEASE])]).toEqual([NOT_LEADER_OR_FOLLOWER, 0]);
  expect(await world.run(waiting)).toMatchObject({ error: NOT_LEADER_OR_FOLLOWER, acquired: [] });
});

test("a broker that stops answers its waiting members at once, and uses up no delivery count", async () => {
  const { world, b } = await start(1);
  const waiting = b.beginFetch({ maxWaitMs: 10_000 });
  await world.advance(0);
  world.api.services.shares.close();
  expect([(await world.run(waiting)).error, (await world.member("c").fetch()).error, world.writes]).toEqual([6, 6, []]);
});
