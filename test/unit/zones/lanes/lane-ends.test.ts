/** How relayed connections and their lanes begin and end, and what a login allows. */
import { describe, expect, test } from "bun:test";
import { NOISE } from "../compression/stream-bytes.ts";
import { BATCHES, KIB, LaneRig, makeRequest, TOPIC } from "./lane-rig.ts";

describe("a connection", () => {
  test("reaches the owner after its TLS handshake, with the client's address and certificate", async () => {
    const rig = new LaneRig();
    const client = Object.assign(rig.accept(true), { peerSubject: "CN=ann" });
    await rig.run();
    expect(rig.served).toEqual([]);
    client.events.secured?.();
    await rig.finish();
    const expected = { relayId: 1, listenerName: "CLIENT", remoteAddress: client.remoteAddress, isTls: true, peerSubject: "CN=ann" };
    expect([rig.served, client.state]).toMatchObject([[{ socket: expected, calls: ["secured"] }], "open"]);
  });

  test("is closed if its handshake stands still, or if its owner is lost", async () => {
    const rig = new LaneRig();
    const silent = rig.accept(true);
    await rig.clock.advance(10_000);
    rig.world.mayOpen = false;
    expect([silent.state, rig.accept().state, rig.outbound.isEmpty]).toEqual(["terminated", "terminated", true]);
  });

  test("whose client has left is known as closed before its last bytes are read", async () => {
    const rig = new LaneRig();
    const client = await rig.connect();
    const { served } = client;
    served.setPaused(true);
    client.send(makeRequest(0, 100));
    client.end();
    await rig.run();
    expect([served.socket.readPeer?.(), served.received, served.calls]).toEqual(["closed", [], []]);
    served.setPaused(false);
    await rig.run();
    expect([served.received.length, served.calls]).toEqual([1, ["ended"]]);
  });

  test("is awaited until the client's kernel has the latest bytes, and closed if that kernel says so", async () => {
    const rig = new LaneRig();
    const client = await rig.connect();
    const ask = async () => {
      client.served.socket.readPeer?.();
      await rig.run();
      return client.served.socket.readPeer?.();
    };
    client.room = 0;
    client.served.respond(Uint8Array.of(0));
    const states = [await ask()];
    client.peer = "awaited";
    client.read();
    states.push(await ask());
    for (const peer of ["open", "closed"] as const) {
      client.peer = peer;
      states.push(await ask());
    }
    expect(states).toEqual(["awaited", "awaited", "open", "closed"]);
  });

  test("is drained at the owner when its relay leaves", async () => {
    const rig = new LaneRig();
    const { served } = await rig.connect();
    rig.outbound.listEnds()[0]!.leave();
    await rig.run();
    expect(served.calls).toEqual(["drain"]);
  });

  test("is drained at the owner when its port has closed", async () => {
    const rig = new LaneRig();
    const { served } = await rig.connect();
    for (const hasPort of [true, false]) {
      rig.world.hasPort = hasPort;
      rig.outbound.check();
      await rig.run();
      expect(served.calls).toEqual(hasPort ? [] : ["drain"]);
    }
  });
});

describe("a lane", () => {
  test("that is lost ends its connections, and only a client that has left has its requests finished", async () => {
    const rig = new LaneRig();
    const [present, left] = [await rig.connect(), await rig.connect()];
    left.served.setPaused(true);
    left.end();
    await rig.run();
    present.send(makeRequest(0, 100));
    for (const { lane } of [rig.atRelay, rig.atOwner]) lane.ended();
    await rig.run();
    expect([present.state, present.served.calls, left.served.calls]).toEqual(["terminated", ["terminate", "ended"], ["ended"]]);
    const later = await rig.connect();
    expect([later.state, rig.served.flatMap(({ received }) => received)]).toEqual(["open", []]);
  });

  test("replaces the former one of its relay at the owner", async () => {
    const rig = new LaneRig();
    const former = await rig.connect();
    rig.outbound.close(2);
    const later = await rig.connect();
    expect([former.served.calls, rig.inbound.listEnds().length, later.state]).toEqual([["terminate", "ended"], 1, "open"]);
  });

  test.each([
    ["an unknown type", [0, 0, 0, 2, 99, 0]],
    ["a repeat of bytes that were not sent", [0, 0, 0, 4, 4, 0, 9, 9]],
  ])("is closed after %s", async (_, bytes) => {
    const rig = new LaneRig();
    const client = await rig.connect();
    rig.atRelay.lane.data(Uint8Array.from(bytes));
    expect([client.state, rig.atRelay.state, rig.damages.length, rig.outbound.isEmpty]).toEqual(["terminated", "terminated", 1, true]);
  });

  test.each([
    ["has a silent connection", "open", false],
    ["has had no connection for 10 s", "terminated", false],
    ["has not confirmed a connection for 5 s", "terminated", true],
  ])("that %s is %s", async (situation, state, isStuck) => {
    const rig = new LaneRig();
    const client = await rig.connect();
    if (situation.includes("no connection")) client.end();
    await rig.run();
    if (isStuck) rig.accept();
    for (let second = 0; second <= (isStuck ? 5 : 10); second++) {
      expect(rig.atRelay.state).toBe("open");
      rig.outbound.check();
      await rig.clock.advance(1_000);
    }
    expect(rig.atRelay.state).toBe(state as never);
  });

  test("still repeats batches that were on their way to a connection when it ended", async () => {
    const rig = new LaneRig();
    const [first, second] = [await rig.connect(), await rig.connect()];
    first.served.respondWithRecords(0, 5);
    first.end();
    await rig.run();
    second.served.respondWithRecords(0, 5);
    await rig.run();
    const batches = Buffer.concat(BATCHES.slice(0, 5));
    expect([second.sent.equals(batches), rig.counts.repeated]).toEqual([true, batches.length]);
  });
});

describe("a login", () => {
  test("puts a client's bytes into its tenant's compression, but never those of SaslAuthenticate", async () => {
    const rig = new LaneRig();
    const clients = [await rig.connect("shop"), await rig.connect("bank"), await rig.connect(null)];
    const requests = [0, 1, 2, 3].map((index) => makeRequest(index === 3 ? 36 : 0, 200, 1_000 * index));
    for (const [index, request] of requests.entries()) clients[index % 3]!.send(request);
    for (const [index, client] of clients.entries()) client.served.respond(requests[index]!);
    await rig.run();
    const listTenants = ({ log }: LaneRig["atRelay"]) =>
      requests.flatMap((request) => log.filter(({ bytes }) => bytes.includes(request)).map(({ tenant }) => tenant ?? "raw"));
    expect(listTenants(rig.atRelay)).toEqual(["shop", "bank", "raw", "raw"]);
    expect(listTenants(rig.atOwner)).toEqual(["shop", "bank", "raw"]);
  });

  test.each([
    ["AlterUserScramCredentials", 51, ["raw", ""]],
    ["RenewDelegationToken", 39, ["raw", ""]],
    ["DescribeDelegationToken", 41, ["", "raw"]],
  ])("does not put the secret of %s into the compression of other users", async (_, apiKey, tenants) => {
    const rig = new LaneRig();
    const client = await rig.connect();
    client.send(makeRequest(apiKey, 100));
    await rig.run();
    client.served.respond(NOISE.subarray(0, 100));
    await rig.run();
    expect([rig.atRelay, rig.atOwner].map(({ tenant }) => tenant ?? "raw")).toEqual(tenants);
  });

  test("keeps a tenant from learning which batches another one has fetched", async () => {
    const rig = new LaneRig();
    for (const tenant of ["shop", "bank"]) (await rig.connect(tenant)).served.respondWithRecords(0, 5);
    await rig.run();
    expect(rig.counts.repeated).toBeUndefined();
  });

  test("and an appended batch come before the first parcel, and only Produce takes one", async () => {
    const rig = new LaneRig();
    rig.world.usesParcels = true;
    const client = await rig.connect(null);
    const send = async (apiKey: number): Promise<number> => {
      await rig.run();
      client.send(makeRequest(apiKey, 20 * KIB));
      await rig.run();
      return rig.parcels.splice(0).length;
    };
    const counts = [await send(0)];
    client.served.socket.noteLogin("");
    counts.push(await send(0));
    client.served.socket.noteProduced(TOPIC);
    counts.push(await send(0), await send(1));
    rig.world.allowsParcels = false;
    client.served.socket.noteProduced(TOPIC);
    expect([...counts, await send(0)]).toEqual([0, 0, 1, 0, 0]);
  });
});

describe("uploaded records", () => {
  test.each([
    [{ allowsParcels: true }, false, "Fetch segment"],
    [{ allowsParcels: false }, true, "Fetch segment"],
    [{ allowsParcels: false }, false, "Fetch lane"],
  ])("with %j and isCold=%p are counted as %s", async (world, isCold, way) => {
    const rig = new LaneRig();
    Object.assign(rig.world, world, { uploadedEnd: 100 });
    const client = await rig.connect();
    client.served.respondWithRecords(0, 20, { isCold });
    await rig.finish();
    expect(rig.counts).toEqual({ [way]: client.sent.length });
    expect(rig.atOwner.sentBytes < KIB).toBe(way === "Fetch segment");
  });

  test("take the lane for 5 s after the relay has failed to read them, and later bytes wait for them", async () => {
    const rig = new LaneRig();
    Object.assign(rig.world, { uploadedEnd: 100, failingPercent: 100 });
    const client = await rig.connect();
    const fetch = async (): Promise<number> => {
      rig.counts["Fetch segment"] = 0;
      client.served.respondWithRecords(0, 1);
      client.served.respond(NOISE.subarray(0, 9));
      await rig.finish();
      return rig.counts["Fetch segment"];
    };
    const counts = [await fetch(), await fetch()];
    await rig.clock.advance(5_000);
    expect([...counts, await fetch()]).toEqual([61, 0, 61]);
    expect(client.sent.equals(Buffer.concat(client.served.responses))).toBe(true);
  });
});
