/** Both ends of lanes, over a stream in memory. The owner's handler echoes each body, unless the test holds or fails it. */
import { describe, expect, test } from "bun:test";
import type { ConnectionEvents, TransportConnection } from "../../../../src/base/transport.ts";
import { DamagedBytes } from "../../../../src/metadata/byte-codec.ts";
import { MemoryBudget } from "../../../../src/storage/cache/memory-budget.ts";
import { InboundRelays } from "../../../../src/zones/lanes/inbound-relays.ts";
import { decodeLaneMessage, encodeLaneMessage, type LaneMessage, type LaneRequest } from "../../../../src/zones/lanes/lane-messages.ts";
import { OwnerChannels } from "../../../../src/zones/lanes/owner-channels.ts";
import type { ParcelPlace } from "../../../../src/zones/parcels/parcel-place.ts";
import { RelayBuffers } from "../../../../src/zones/relay-buffers.ts";
import { onBug } from "../../support/on-bug.ts";
import { NO_METRICS } from "../../support/recording-telemetry.ts";
import { SeededRandom } from "../../support/seeded-random.ts";
import { BusyClock } from "../busy-clock.ts";

const bytesOf = (text: string): Uint8Array => new TextEncoder().encode(text);
const textOf = (bytes: Uint8Array | string): string => (typeof bytes === "string" ? bytes : new TextDecoder().decode(bytes));
const placeOf = (number: number): ParcelPlace => ({
  isInZoneBucket: false,
  brokerEpoch: 1,
  number,
  sectionAt: 8,
  sectionBytes: 5,
  sectionCrc: 9,
  at: 0,
  sizeBytes: 3,
});

function setUp() {
  const clock = new BusyClock();
  const admitted: string[] = [];
  const reads = new Map<number, PromiseWithResolvers<Uint8Array | undefined>>();
  const readOf = (number: number) => reads.get(number) ?? reads.set(number, Promise.withResolvers()).get(number)!;
  const incoming = new MemoryBudget(100);
  const sentGroups: LaneRequest["groups"][] = [];
  const begin = ({ groups }: LaneRequest, body: Uint8Array) => {
    sentGroups.push(groups);
    if (textOf(body) === "fails") throw new Error("refused");
    admitted.push(textOf(body));
    return { admitted: undefined, answer: textOf(body) === "hangs" ? new Promise<never>(() => {}) : Promise.resolve(body) };
  };
  const read = async ({ number }: ParcelPlace, target: Uint8Array) => {
    const bytes = await readOf(number).promise;
    target.set(bytes ?? []);
    return bytes !== undefined;
  };
  const inbound = new InboundRelays(() => ({ begin, endWait: () => {} }), {
    clock,
    incoming,
    onBug,
    buffers: new RelayBuffers(clock, true),
    parcels: { read },
    onRepeated: () => {},
  });
  const peer = { isConnected: true, silentMs: 0, loopDelayMs: 0 };
  const openStream = async (_: number, ofRelay: ConnectionEvents): Promise<TransportConnection> => {
    // Byte by byte, so that every frame is cut everywhere.
    const toward = (getEvents: () => ConnectionEvents): TransportConnection => ({
      remoteAddress: "",
      write(bytes) {
        const copy = Uint8Array.from(bytes);
        clock.defer(() => {
          for (const byte of copy) getEvents().data(Uint8Array.of(byte));
        });
        return bytes.length;
      },
      terminate: () => clock.defer(() => getEvents().ended()),
      pause() {},
      resume() {},
      close() {},
    });
    const ofOwner = inbound.accept(
      2,
      toward(() => ofRelay),
    );
    return toward(() => ofOwner);
  };
  const channels = new OwnerChannels({ clock, metrics: NO_METRICS, peers: { openStream, getState: () => peer } });
  const closing = new AbortController();
  const client = { clientId: "app", connection: { principal: "User:a", host: "10.0.0.1", listenerName: "L", closed: closing.signal } };
  const ask = (text: string, place?: Promise<ParcelPlace | undefined>) =>
    channels
      .getLane(client, 1)!
      .ask({ apiKey: 0, apiVersion: 9, leftMs: 1_000, head: new Uint8Array(0), body: bytesOf(text), place })
      .then(textOf);
  return { clock, admitted, sentGroups, readOf, incoming, inbound, peer, channels, closing, client, ask };
}

describe("a lane", () => {
  test("admits in the client's order, whichever parcel is stored or read first", async () => {
    const { clock, admitted, readOf, incoming, ask } = setUp();
    const stored = Promise.withResolvers<ParcelPlace>();
    const answers = [ask("one", stored.promise), ask("two", Promise.resolve(placeOf(2))), ask("three")];
    readOf(2).resolve(bytesOf("two"));
    await clock.advance(10);
    stored.resolve(placeOf(1));
    await clock.advance(10);
    expect(admitted).toEqual([]);
    readOf(1).resolve(bytesOf("one"));
    await clock.advance(10);
    expect([admitted, await Promise.all(answers), incoming.usedBytes]).toEqual([["one", "two", "three"], ["one", "two", "three"], 0]);
  });

  test("brings the bytes of an unreadable parcel in their place, and avoids parcels for a while", async () => {
    const { clock, admitted, readOf, channels, ask } = setUp();
    readOf(1).resolve(undefined);
    void ask("one", Promise.resolve(placeOf(1)));
    void ask("two");
    await clock.advance(10);
    expect([admitted, channels.sendsDirectly(1)]).toEqual([["one", "two"], true]);
    await clock.advance(5_000);
    expect(channels.sendsDirectly(1)).toBe(false);
  });

  test("carries the client's groups with the first request that has them, also if an earlier one is sent late", async () => {
    const { clock, sentGroups, client, ask } = setUp();
    for (const groups of [undefined, ["Group:a", "Group:ü"], undefined]) {
      Object.assign(client.connection, { groups });
      void ask(
        "one",
        clock.sleep(5).then(() => undefined),
      );
      void ask("two");
    }
    await clock.advance(10);
    expect(sentGroups).toEqual([undefined, undefined, ["Group:a", "Group:ü"], undefined, [], undefined]);
  });

  test("admits nothing behind a request that has failed", async () => {
    const { clock, admitted, ask } = setUp();
    const answers = [
      ask("fails"),
      ask("behind"),
      ask(
        "unsent",
        clock.sleep(5).then(() => undefined),
      ),
    ];
    await clock.advance(10);
    expect([admitted, await Promise.all(answers)]).toEqual([[], ["unknown", "unknown", "not-sent"]]);
  });

  test("still forwards what a client has sent before it closed", async () => {
    const { clock, admitted, closing, channels, client, ask } = setUp();
    const lane = channels.getLane(client, 1);
    void ask(
      "last words",
      clock.sleep(5).then(() => undefined),
    );
    closing.abort();
    await clock.advance(10);
    expect([admitted, lane?.endReason]).toEqual([["last words"], "the client's connection was closed"]);
  });

  test("ends when its owner does not answer, and the next request has a new one", async () => {
    const { clock, ask } = setUp();
    const hanging = ask("hangs");
    await clock.advance(7_100);
    const next = ask("next");
    await clock.advance(10);
    expect([await hanging, await next]).toEqual(["unknown", "next"]);
  });

  test("ends when its owner has gone silent, and none is opened to such an owner", async () => {
    const { clock, peer, channels, client, readOf, incoming, ask } = setUp();
    const answer = ask("one", Promise.resolve(placeOf(1)));
    await clock.advance(10);
    peer.silentMs = 3_000;
    channels.check();
    await clock.advance(10);
    readOf(1).resolve(undefined);
    await clock.advance(10);
    expect([await answer, channels.getLane(client, 1), incoming.usedBytes]).toEqual(["unknown", undefined, 0]);
  });
});

test("a channel is closed ten seconds after its last lane has ended, and not while it has one", async () => {
  const { clock, channels, closing, ask } = setUp();
  const isClosedAfter = async (waitMs: number): Promise<boolean> => {
    await clock.advance(waitMs);
    channels.check();
    return channels.isEmpty;
  };
  void ask("one");
  expect(await isClosedAfter(20_000)).toBe(false);
  closing.abort();
  expect([await isClosedAfter(9_999), await isClosedAfter(1)]).toEqual([false, true]);
});

describe("the messages of lanes", () => {
  const request = { type: "ask", lane: 300, number: 2, apiKey: 0, apiVersion: 13, leftMs: 30_000, head: Uint8Array.of(1) } as const;
  /** Brokers of different releases exchange these bytes. */
  const RECORDED: readonly (readonly [LaneMessage, string])[] = [
    [{ type: "open", lane: 0, principal: "U", host: "h", listenerName: "L", clientId: "é" }, "0000000b010001550168014c02c3a9"],
    [{ ...request, body: Uint8Array.of(7) }, "0000000e02ac0202000db0ea010101010107"],
    [{ ...request, body: placeOf(3) }, "0000001602ac0202000db0ea0101010001030805090000000003"],
    [{ type: "bytes", lane: 1, number: 2, bytes: Uint8Array.of(7) }, "000000050301020107"],
    [{ type: "wake", lane: 1 }, "000000020401"],
    [{ type: "answer", lane: 1, number: 2, bytes: Uint8Array.of(7) }, "000000050501020107"],
    [{ type: "want", lane: 1, number: 2 }, "00000003060102"],
    [{ type: "end", lane: 1, reason: "x" }, "0000000407010178"],
    [
      { type: "packed", lane: 1, number: 2, bytes: Uint8Array.of(7), repeats: [{ at: 1, distance: 300, length: 70 }] },
      "0000000a08010201070101ac0246",
    ],
  ];

  test("have their recorded bytes", () => {
    for (const [message, hex] of RECORDED) {
      expect(encodeLaneMessage(message).toHex()).toBe(hex);
      expect(decodeLaneMessage(Uint8Array.fromHex(hex).subarray(4))).toEqual(message);
    }
  });

  test("that are changed at random are read, or refused as damaged", () => {
    const random = new SeededRandom(1);
    let refused = 0;
    for (let round = 0; round < 5_000; round++) {
      const bytes = Uint8Array.fromHex(random.pick(RECORDED)[1]).subarray(4);
      bytes[random.nextInt(bytes.length)] = random.nextInt(256);
      try {
        decodeLaneMessage(bytes);
      } catch (error) {
        expect(error).toBeInstanceOf(DamagedBytes);
        refused += 1;
      }
    }
    expect(refused).toBeGreaterThan(500);
  });
});
