/** Memory of uploads is used again when the store has answered. Memory given back is poisoned in these worlds. */

import { expect, test } from "bun:test";
import { MemoryStore } from "../../../../src/objectstore/memory-store.ts";
import type { PutResult } from "../../../../src/objectstore/object-store.ts";
import { verifySegment } from "../../support/verify-segment.ts";
import { crc32c, makeBatch, openStream, openWorld, STREAM_A, STREAM_B, settleTurns, syncJobs, tryAppendBatch } from "../storage-harness.ts";

class WatchedStore extends MemoryStore {
  readonly given: { readonly key: string; readonly bytes: Uint8Array }[] = [];

  override createOnce(key: string, bytes: Uint8Array): Promise<PutResult> {
    this.given.push({ key, bytes });
    return super.createOnce(key, bytes);
  }
}

test("several objects are built in the same memory, and each is stored whole", async () => {
  let store: WatchedStore | undefined;
  const world = await openWorld({
    makeStore: (clock) => {
      store = new WatchedStore(clock);
      return store;
    },
  });
  world.metadata.add(STREAM_A);
  world.metadata.add(STREAM_B);
  const streams = [openStream(world, STREAM_A), openStream(world, STREAM_B)];
  for (let round = 0; round < 4; round += 1) {
    for (const stream of streams)
      for (let i = 0; i < 3; i += 1) expect(tryAppendBatch(world, stream, makeBatch(stream.nextOffset, 2, 1, 700 + round))).toBe(true);
    await world.clock.advance(1_000);
    await settleTurns(world.clock);
  }
  const given = store?.given ?? [];
  expect(given).toHaveLength(4);
  const places = new Set(given.map(({ bytes }) => bytes.buffer));
  expect(places.size).toBe(1);
  for (const { key } of given) {
    const stored = await store?.get(key);
    if (stored === undefined) throw new Error(`${key} is not there`);
    expect((await verifySegment(key, stored, crc32c, syncJobs)).batches).toBe(6);
  }
});
