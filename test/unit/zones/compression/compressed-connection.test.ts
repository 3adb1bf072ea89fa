import { expect, test } from "bun:test";
import type { ConnectionEvents, TransportConnection } from "../../../../src/base/transport.ts";
import { FrameSender } from "../../../../src/peer/frame-sender.ts";
import { CompressedConnection } from "../../../../src/zones/compression/compressed-connection.ts";
import { CONTENT_BYTES_MAX } from "../../../../src/zones/compression/pieces.ts";
import { ManualClock } from "../../support/manual-clock.ts";
import { NOISE, TEXT, TOOLS } from "./stream-bytes.ts";

/** The test moves what the opening end writes to the accepting end, with `carry`. */
async function setUp() {
  const clock = new ManualClock();
  const net = { roomBytes: Number.POSITIVE_INFINITY, wire: [] as Uint8Array[], calls: [] as string[], turns: 0, pausesAtData: false };
  const received: Uint8Array[] = [];
  const note = (call: string) => () => void net.calls.push(call);
  const socket: TransportConnection = {
    ...{ remoteAddress: "", pause: note("pause"), resume: note("resume"), close: note("close"), terminate: note("terminate") },
    write(bytes) {
      const taken = Math.min(bytes.length, net.roomBytes);
      net.roomBytes -= taken;
      net.wire.push(Uint8Array.from(bytes.subarray(0, taken)));
      return taken;
    },
  };
  const options = { ...TOOLS, clock, takeTurn: () => ++net.turns > 0, onWritten: () => {}, onDamaged: note("damaged") };
  const sender = new FrameSender();
  const events: ConnectionEvents = {
    data(chunk) {
      received.push(chunk);
      if (net.pausesAtData) accepted.pause();
    },
    drained: () => sender.flush(),
    ended: note("ended"),
  };
  const opened = await new CompressedConnection(options).open(async () => socket, 0x77, events);
  const accepted = new CompressedConnection(options).accept(socket, () => events);
  sender.attach(opened);
  const carry = (): number => {
    const bytes = Buffer.concat(net.wire.splice(0));
    accepted.data(bytes);
    return bytes.length;
  };
  return { clock, net, opened, accepted, sender, carry, received };
}

test("a write leaves at once and shrinks, and the stream begins with its first byte", async () => {
  const { net, sender, carry, received } = await setUp();
  sender.send(TEXT);
  expect(net.wire[0]).toEqual(Uint8Array.of(0x77));
  expect(carry()).toBeLessThan(TEXT.length / 4);
  expect(TEXT.equals(Buffer.concat(received))).toBe(true);
});

test("a full socket takes the rest when it has room, and a close waits for that", async () => {
  const { net, opened, sender, carry, received } = await setUp();
  net.roomBytes = 0;
  for (const bytes of [TEXT, NOISE, TEXT.subarray(0, 70_000)]) sender.send(bytes);
  expect(sender.waitingBytes).toBeGreaterThan(NOISE.length);
  for (let isClosing = false; !net.calls.includes("close"); carry()) {
    if (sender.waitingBytes === 0 && !isClosing) opened.close();
    isClosing = sender.waitingBytes === 0;
    net.roomBytes = 5_000;
    opened.drained();
  }
  expect(Buffer.concat(received).equals(Buffer.concat([TEXT, NOISE, TEXT.subarray(0, 70_000)]))).toBe(true);
});

test("bytes that do not shrink go raw for a second", async () => {
  const { clock, net, sender, carry } = await setUp();
  sender.send(NOISE);
  expect([net.turns, carry()]).toEqual([3, expect.closeTo(NOISE.length, -3)]);
  await clock.advance(999);
  sender.send(TEXT);
  expect(carry()).toBeGreaterThan(TEXT.length);
  await clock.advance(1);
  sender.send(TEXT);
  expect(carry()).toBeLessThan(TEXT.length / 4);
});

test("a protocol that pauses gets no more, and the socket is read again only when the rest is delivered", async () => {
  const { clock, net, accepted, sender, carry, received } = await setUp();
  net.pausesAtData = true;
  sender.send(TEXT);
  carry();
  expect(received.map(({ length }) => length)).toEqual([CONTENT_BYTES_MAX]);
  accepted.resume();
  await clock.settle();
  expect([received.length, net.calls]).toEqual([2, ["pause", "pause"]]);
  net.pausesAtData = false;
  accepted.resume();
  await clock.settle();
  expect([TEXT.equals(Buffer.concat(received)), net.calls.at(-1)]).toEqual([true, "resume"]);
});

test("a damaged piece ends the connection once, and nothing behind it is delivered", async () => {
  const { net, accepted, sender, carry, received } = await setUp();
  sender.send(TEXT.subarray(0, 1_000));
  net.wire[1]![5]! ^= 1;
  carry();
  sender.send(TEXT.subarray(0, 1_000));
  carry();
  accepted.ended();
  expect([received, net.calls]).toEqual([[], ["damaged", "terminate", "ended"]]);
});
