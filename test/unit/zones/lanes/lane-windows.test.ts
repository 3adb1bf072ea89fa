/** Connections that stand still hold back only their own sockets, and the memory for them has a bound. */
import { expect, test } from "bun:test";
import { LEAST_WINDOW_BYTES } from "../../../../src/zones/lanes/lane-pipe.ts";
import { NOISE } from "../compression/stream-bytes.ts";
import { BATCHES, type Client, KIB, LaneRig, makeRequest } from "./lane-rig.ts";

const ROOM_BYTES = 512 * KIB;
const sizeOf = (parts: readonly Uint8Array[]): number => parts.reduce((sum, { length }) => sum + length, 0);

async function stallConsumers(rig: LaneRig, count: number): Promise<void> {
  for (let index = 0; index < count; index++) {
    const client = await rig.connect();
    client.room = 0;
    client.served.respondWithRecords(0, 100);
  }
  await rig.finish();
}

/** The client sends chunks while the relay reads its socket, and the owner reads none. */
async function stallProducer(rig: LaneRig, client: Client, chunkBytes: number): Promise<void> {
  client.served.setPaused(true);
  while (!client.isPaused && client.state === "open") client.send(makeRequest(0, chunkBytes));
  await rig.run();
}

test("consumers that do not read take bounded memory at the relay, and another one gets its records", async () => {
  const rig = new LaneRig(ROOM_BYTES);
  await stallConsumers(rig, 30);
  const sentBytes = (rig.counts["Fetch lane"] ?? 0) - sizeOf(rig.clients.flatMap(({ writes }) => writes));
  expect(sentBytes).toBeWithin(30 * LEAST_WINDOW_BYTES, ROOM_BYTES + 31 * LEAST_WINDOW_BYTES);
  const client = await rig.connect();
  client.served.respondWithRecords(0, 100);
  await rig.finish();
  expect(client.sent.equals(Buffer.concat(BATCHES.slice(0, 100)))).toBe(true);
});

test("a consumer with the least window waits for no timer", async () => {
  const rig = new LaneRig(ROOM_BYTES);
  await stallConsumers(rig, 30);
  const client = await rig.connect();
  client.served.respondWithRecords(0, 100);
  await rig.run();
  expect(client.sent.length).toBe(sizeOf(BATCHES.slice(0, 100)));
});

test("a producer with the least window waits for no timer", async () => {
  const rig = new LaneRig(4 * LEAST_WINDOW_BYTES);
  const client = await rig.connect();
  for (let count = 0; count < 20; count++) {
    client.send(makeRequest(0, 40 * KIB));
    await rig.run();
    expect(client.isPaused).toBe(false);
  }
});

test("a credit joins the next request while the sender has room", async () => {
  const rig = new LaneRig(8_192 * KIB);
  const client = await rig.connect();
  rig.atRelay.log.length = 0;
  client.served.respond(NOISE.subarray(0, 100 * KIB));
  await rig.run();
  client.send(makeRequest(1, 100));
  await rig.finish();
  expect(rig.atRelay.log).toHaveLength(1);
});

test("a producer that the owner does not read is paused alone, and goes on when it is read", async () => {
  const rig = new LaneRig(ROOM_BYTES);
  const [stalled, other] = [await rig.connect(), await rig.connect()];
  await stallProducer(rig, stalled, 10 * KIB);
  expect(sizeOf(stalled.requests)).toBeLessThan(ROOM_BYTES / 4 + 10 * KIB);
  other.send(makeRequest(0, 100));
  await rig.finish();
  expect([stalled.isPaused, other.isPaused, sizeOf(other.served.received)]).toEqual([true, false, 100]);
  stalled.served.setPaused(false);
  await rig.finish();
  expect([stalled.isPaused, sizeOf(stalled.served.received)]).toEqual([false, sizeOf(stalled.requests)]);
});

test("large chunks take at most three times the room at the owner, and all sockets are read again when one connection ends", async () => {
  const rig = new LaneRig(ROOM_BYTES);
  for (let count = 0; count < 10; count++) await rig.connect();
  for (const client of rig.clients) await stallProducer(rig, client, 256 * KIB + LEAST_WINDOW_BYTES);
  expect(rig.clients.map(({ requests, isPaused }) => (isPaused ? requests.length : "read"))).toEqual([1, 1, 1, 1, 1, 1, 0, 0, 0, 0]);
  rig.served[0]!.socket.terminate();
  await rig.run();
  expect(rig.clients.slice(5).map(({ isPaused }) => isPaused)).toEqual([true, false, false, false, false]);
});

test("clients without a login cannot stop one that has logged in", async () => {
  const rig = new LaneRig(ROOM_BYTES);
  const user = await rig.connect();
  for (let count = 0; count < 10; count++) await stallProducer(rig, await rig.connect(null), 500 * KIB);
  const newcomer = await rig.connect(null);
  newcomer.send(makeRequest(36, 200));
  await rig.run();
  expect([user.isPaused, newcomer.state, sizeOf(newcomer.served.received)]).toEqual([false, "open", 200]);
});
