/** The frames between an owner and a holder: their bytes, any split into chunks, and seeded damage. */
import { expect, test } from "bun:test";
import type { TransportConnection } from "../../../../src/base/transport.ts";
import { encodeReplicaMessage, ReplicaFrameReader, type ReplicaMessage } from "../../../../src/cluster/replicas/replica-frames.ts";
import { DamagedBytes } from "../../../../src/metadata/byte-codec.ts";
import { WAL_BLOCK_BYTES } from "../../../../src/storage/wal/wal-device.ts";
import { deviceOffsetOf, encodeHeader, usedBytesOf } from "../../../../src/storage/wal/wal-format.ts";
import { crc32c, makePayload } from "../../storage/wal/wal-harness.ts";
import { SeededRandom } from "../../support/seeded-random.ts";
import { CommitChain, REGION_BLOCKS } from "./commit-chain.ts";
import { CopyWorld, MEMORY_BYTES } from "./copy-world.ts";

/** Brokers of different releases exchange these bytes. */
const RECORDED: readonly (readonly [ReplicaMessage, string])[] = [
  [{ type: "discard", walId: "w", numbers: [2, 300] }, "02060001770202ac02"],
  [{ type: "confirm" }, "030000"],
  [{ type: "begun" }, "040000"],
  [{ type: "durable", lsn: 2 ** 35 }, "050600808080808001"],
  [{ type: "confirmed" }, "060000"],
  [{ type: "move" }, "070000"],
  [{ type: "refused", code: "c", reason: "é" }, "080500016302c3a9"],
  [{ type: "begin", header: new Uint8Array(WAL_BLOCK_BYTES) }, `010010${"00".repeat(WAL_BLOCK_BYTES)}`],
];

function split(bytes: Uint8Array, random: SeededRandom): Uint8Array[] {
  const chunks: Uint8Array[] = [];
  for (let at = 0; at < bytes.length; at += chunks.at(-1)!.length) {
    chunks.push(Uint8Array.from(bytes.subarray(at, at + random.nextInt(random.chance(50) ? 5 : 9_000))));
  }
  return chunks;
}

/** A commit comes as its bytes. Each chunk is overwritten when the reader gives it back. */
function readAll(bytes: Uint8Array, random: SeededRandom): (ReplicaMessage | Buffer)[] {
  const reader = new ReplicaFrameReader((chunk) => chunk.fill(0xdb));
  const frames: (ReplicaMessage | Buffer)[] = [];
  for (const chunk of split(bytes, random)) {
    reader.push(chunk);
    for (let frame = reader.next(700); frame !== undefined; frame = reader.next(1 + random.nextInt(3_000))) {
      if (frame.type === "commit") frames.push(Buffer.from(frame.bytes));
      else frames.push(frame.type === "entries" ? Buffer.concat([frames.pop() as Buffer, frame.bytes]) : frame);
    }
  }
  return frames;
}

/** Frame boundaries are hit more often than other places. */
function damage(frames: readonly Uint8Array[], random: SeededRandom): Buffer {
  const parts: Uint8Array[] = frames.map((frame) => Uint8Array.from(frame));
  const at = random.nextInt(parts.length);
  const frame = parts[at]!;
  const kind = random.nextInt(5);
  if (kind < 2) frame[random.nextInt(kind === 0 ? Math.min(frame.length, 80) : frame.length)]! ^= 1 << random.nextInt(8);
  else if (kind === 2) parts[at] = frame.subarray(0, random.nextInt(frame.length));
  else parts.splice(at, 0, kind === 3 ? makePayload(at, 1 + random.nextInt(200)) : parts[random.nextInt(parts.length)]!);
  return Buffer.concat(parts);
}

const onWire = ({ bytes }: { readonly bytes: Uint8Array }): Buffer => Buffer.from(bytes.subarray(0, usedBytesOf(bytes)));

test("every message has its recorded bytes", () => {
  for (const [message, hex] of RECORDED) expect(Buffer.from(encodeReplicaMessage(message)).toString("hex")).toBe(hex);
});

test("frames are the same however they are split, and damaged ones are read or refused", () => {
  let refused = 0;
  for (let seed = 1; seed <= 300; seed++) {
    const random = new SeededRandom(seed);
    const chain = new CommitChain(1);
    const frames = Array.from({ length: 6 }, () =>
      random.chance(40)
        ? onWire(chain.seal(80 + random.nextInt(3) * random.nextInt(2_500)))
        : RECORDED[random.nextInt(RECORDED.length)]![0],
    );
    const encoded = frames.map((frame) => (frame instanceof Buffer ? frame : encodeReplicaMessage(frame as ReplicaMessage)));
    expect(readAll(Buffer.concat(encoded), random)).toEqual(frames);
    try {
      readAll(damage(encoded, random), random);
    } catch (error) {
      expect(error).toBeInstanceOf(DamagedBytes);
      refused++;
    }
  }
  expect(refused).toBeGreaterThan(50);
});

test("whatever a stream brings, the holder stays inside the region, and its copy ends at a commit that the owner has made", () => {
  const world = new CopyWorld();
  const owner = world.addOwner();
  const { chain } = owner;
  const regionBytes = REGION_BLOCKS * WAL_BLOCK_BYTES;
  const connection = { write: ({ length }: Uint8Array) => length, pause() {}, resume() {}, terminate() {} } as TransportConnection;
  for (let number = 2; number < 150; number++) {
    const random = new SeededRandom(number);
    const header = chain.getHeader(number);
    const commits = Array.from({ length: 4 }, () => chain.next(80 + random.nextInt(random.chance(10) ? 40_000 : 5_000))).flat();
    const stream = world.holder.accept(chain.nodeId, connection);
    stream.data(encodeReplicaMessage({ type: "begin", header: encodeHeader(header, crc32c) }));
    world.list(owner, number);
    world.run(1);
    for (const chunk of split(damage([...commits.map(onWire), encodeReplicaMessage({ type: "confirm" })], random), random))
      stream.data(chunk);
    world.run(1);
    stream.ended();
    const scanned = world.scan(owner, world.seal(owner), header.side.first);
    expect(scanned.damage).toBeUndefined();
    expect([header.side.first.lsn, ...commits.map(({ endLsn }) => endLsn)]).toContain(scanned.end.lsn);
    for (const write of world.device.journal.splice(0)) {
      if (write.kind !== "write") continue;
      const offset = write.deviceOffset % regionBytes;
      expect(write.deviceOffset >= regionBytes && offset + write.bytes.length <= regionBytes).toBe(true);
      expect(offset < 2 * WAL_BLOCK_BYTES || offset >= deviceOffsetOf(0, header)).toBe(true);
    }
  }
  expect(world.sim.bugs).toEqual([]);
});

test("a stream is not read while the holder's memory is full", () => {
  const world = new CopyWorld();
  const { chain } = world.addOwner();
  const socket = { isPaused: false };
  const connection = {
    write: ({ length }: Uint8Array) => length,
    pause: () => void Object.assign(socket, { isPaused: true }),
    resume: () => void Object.assign(socket, { isPaused: false }),
  };
  const stream = world.holder.accept(chain.nodeId, connection as TransportConnection);
  stream.data(encodeReplicaMessage({ type: "begin", header: encodeHeader(chain.getHeader(2), crc32c) }));
  world.run(1);
  world.device.holds = true;
  let takenBytes = 0;
  for (; !socket.isPaused && takenBytes <= MEMORY_BYTES; takenBytes += WAL_BLOCK_BYTES) stream.data(onWire(chain.seal(WAL_BLOCK_BYTES)));
  expect(takenBytes).toBe(MEMORY_BYTES);
  world.device.completeAll();
  world.run(1);
  expect(socket.isPaused).toBe(false);
});
