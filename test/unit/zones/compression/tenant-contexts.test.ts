/** Each tenant's bytes are compressed apart, so the sizes of pieces tell nothing about another tenant. */
import { expect, test } from "bun:test";
import { CompressedConnection } from "../../../../src/zones/compression/compressed-connection.ts";
import { CONTEXTS_MAX, PIECE_HEADER_BYTES, PieceReader, PieceWriter } from "../../../../src/zones/compression/pieces.ts";
import { FakeSocket } from "../../server/fakes.ts";
import { ManualClock } from "../../support/manual-clock.ts";
import { SeededRandom } from "../../support/seeded-random.ts";
import { NOISE, TEXT, TOOLS } from "./stream-bytes.ts";

/** It shrinks only if its context has seen it before. */
const SECRET = NOISE.subarray(0, 1_000);
const SAMPLE = TEXT.subarray(0, 2_000);

function setUp() {
  const [clock, socket] = [new ManualClock(), new FakeSocket()];
  const options = { ...TOOLS, clock, takeTurn: () => true, onWritten() {}, onDamaged: (reason: string) => expect.unreachable(reason) };
  const received: Uint8Array[] = [];
  const events = { data: (chunk: Uint8Array) => void received.push(chunk), drained() {}, ended() {} };
  const [sender, receiver] = [0, 1].map(() => new CompressedConnection(options).accept(socket, () => events));
  receiver!.data(Uint8Array.of(0x6c));
  /** Checks that the bytes arrive, and returns what was sent for them. That arrives in two chunks. */
  const send = (tenant: string | undefined, bytes: Uint8Array, cutAt = 0): Buffer => {
    sender!.setTenant(tenant);
    sender!.write(bytes);
    const sent = Buffer.concat(socket.writes.splice(0));
    for (const chunk of [sent.subarray(0, cutAt), sent.subarray(cutAt)]) receiver!.data(Uint8Array.from(chunk));
    expect(Buffer.concat(received.splice(0)).equals(bytes)).toBe(true);
    return sent;
  };
  return { clock, send };
}

test("the size of a piece depends on its tenant's earlier bytes, and not on another's", () => {
  const guess = (tenant: string, secret: Uint8Array): number => {
    const { send } = setUp();
    send("bank", secret);
    return send(tenant, SECRET).length;
  };
  expect(guess("shop", SECRET)).toBe(guess("shop", SAMPLE));
  expect(guess("bank", SECRET)).toBeLessThan(guess("bank", SAMPLE) / 10);
});

test("bytes without a tenant are raw, and enter no context", () => {
  const { send } = setUp();
  expect([send(undefined, SAMPLE).length, send(undefined, SECRET).length]).toEqual([2_008, 1_008]);
  expect(send("", SECRET).length).toBeGreaterThan(SECRET.length);
});

test("a further tenant is raw while all contexts are in use, and then gets one that has forgotten everything", async () => {
  const { clock, send } = setUp();
  for (let tenant = 0; tenant < CONTEXTS_MAX; tenant++) send(String(tenant), SECRET);
  await clock.advance(9_999);
  expect(send("late", SAMPLE).length).toBe(SAMPLE.length + PIECE_HEADER_BYTES);
  await clock.advance(1);
  expect(send("late", SECRET).length).toBeGreaterThan(SECRET.length);
  expect(send("late", SECRET).length).toBeLessThan(100);
});

test("the bytes of many tenants arrive, while their contexts change hands", async () => {
  const [random, { clock, send }] = [new SeededRandom(1), setUp()];
  for (let round = 0; round < 600; round++) {
    const [tenant, at] = [random.nextInt(random.pick([3, 2 * CONTEXTS_MAX])), random.nextInt(10_000)];
    send(tenant === 0 ? undefined : String(tenant), TEXT.subarray(at, at + 1 + random.nextInt(2_000)), random.nextInt(30));
    await clock.advance(random.nextInt(150));
  }
});

test("a stream of one tenant has no switch, so a WAL replica can go to a broker of an earlier release", () => {
  const { send } = setUp();
  const [writer, piece] = [new PieceWriter(TOOLS), Buffer.alloc(70_000)];
  for (const bytes of [SAMPLE, SECRET, SAMPLE])
    expect(send("", bytes)).toEqual(piece.subarray(0, writer.write(bytes, 0, bytes.length, false, piece, 0)));
});

test.each([0, CONTEXTS_MAX + 1])("a switch to context %d is damage", (context) => {
  const reader = new PieceReader(TOOLS, () => {});
  reader.push(Uint8Array.of(0, 0, context, 0, 0, 0, 0, 0));
  expect(() => reader.next()).toThrow(`a switch to context ${context}`);
});
