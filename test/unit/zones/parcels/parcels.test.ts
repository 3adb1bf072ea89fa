import { describe, expect, test } from "bun:test";
import { Trouble } from "../../../../src/base/trouble.ts";
import { Bandwidth } from "../../../../src/flow/network/bandwidth.ts";
import { ByteWriter } from "../../../../src/metadata/byte-codec.ts";
import { MemoryStore } from "../../../../src/objectstore/memory-store.ts";
import type { ObjectStore } from "../../../../src/objectstore/object-store.ts";
import { type ParcelPlace, writePlace } from "../../../../src/zones/parcels/parcel-place.ts";
import { ParcelReader } from "../../../../src/zones/parcels/parcel-reader.ts";
import { CLUSTER_TIMING, chooseTimings, ZONE_TIMING } from "../../../../src/zones/parcels/parcel-timing.ts";
import { ParcelWriter } from "../../../../src/zones/parcels/parcel-writer.ts";
import { RelayBuffers } from "../../../../src/zones/relay-buffers.ts";
import { onBug } from "../../support/on-bug.ts";
import { NO_METRICS, RecordingLogger } from "../../support/recording-telemetry.ts";
import { BusyClock } from "../busy-clock.ts";

/** Any checksum will do, and this one is fast. */
const crc32c = (bytes: Uint8Array, start: number, end: number): number => Bun.hash.crc32(bytes.subarray(start, end));
const bytesOf = (text: string): Uint8Array => new TextEncoder().encode(text);
const textOf = (bytes: Uint8Array | undefined) => bytes && new TextDecoder().decode(bytes);

/** A request takes the next of `delaysMs`, or else `usualMs`. */
function makeZoneBucket(clock: BusyClock) {
  const store: ObjectStore = new MemoryStore(clock);
  const zone = { store, requests: 0, usualMs: 0, delaysMs: [] as number[] };
  const [put, get] = [store.put.bind(store), store.get.bind(store)];
  const wait = async (signal: AbortSignal | undefined): Promise<void> => {
    zone.requests += 1;
    const delayMs = zone.delaysMs.shift() ?? zone.usualMs;
    if (delayMs > 0) await clock.sleep(delayMs, signal);
  };
  store.put = (key, bytes, options) => wait(options?.signal).then(() => put(key, bytes, options));
  store.get = (key, range, options) => wait(options?.signal).then(() => get(key, range, options));
  return zone;
}

function setUp(limitsKeyWrites = false) {
  const clock = new BusyClock();
  const logger = new RecordingLogger();
  const store: ObjectStore = Object.assign(new MemoryStore(clock), { limitsKeyWrites });
  const requests = { puts: 0, gets: 0 };
  /** What the next PUTs do. */
  const faults: ("hang" | "fail")[] = [];
  const [put, get] = [store.put.bind(store), store.get.bind(store)];
  store.put = (key, bytes, options) => {
    requests.puts += 1;
    const fault = faults.shift();
    if (fault === "fail") return Promise.reject(new Trouble({ code: "store-unavailable", message: "503", retryable: true }));
    return fault === "hang" ? clock.sleep(3_600_000, options?.signal) : put(key, bytes, options);
  };
  store.get = (key, range, options) => {
    requests.gets += 1;
    return get(key, range, options);
  };
  const parts = {
    buffers: new RelayBuffers(clock, true),
    bill: { addPut: () => {}, addGet: () => {} },
    bandwidth: new Bandwidth(clock),
    store,
    clock,
    logger,
    crc32c,
    metrics: NO_METRICS,
    onBug,
  };
  const writer = new ParcelWriter({ ...parts, brokerEpoch: 7, timings: { cluster: CLUSTER_TIMING, zone: ZONE_TIMING } });
  const zone = makeZoneBucket(clock);
  const add = async (section: number, text: string, afterMs: number) => {
    const place = writer.add(section, bytesOf(text));
    await clock.advance(afterMs);
    return Bun.peek.status(place) === "pending" ? "pending" : await place;
  };
  const listKeys = async () => (await store.list("parcels/")).objects.map(({ key }) => key);
  const reader = new ParcelReader({ ...parts, zoneStores: { openOfEpoch: async () => zone.store } });
  const read = async (place: ParcelPlace) => {
    const target = new Uint8Array(place.sizeBytes);
    return (await reader.read(place, target)) ? target : undefined;
  };
  return { clock, logger, store, requests, faults, writer, read, add, listKeys, zone };
}

describe("parcels", () => {
  test("the items of one interval share a PUT, and those of one section share a GET", async () => {
    const { clock, requests, writer, read, add } = setUp();
    expect(await add(1, "a quiet broker does not wait", 1)).toMatchObject({ number: 1 });
    const texts = ["one", "two", "three", "four"];
    const places = texts.map((text, at) => writer.add(at % 2, bytesOf(text)));
    await clock.advance(90);
    expect(requests.puts).toBe(1);
    await clock.advance(20);
    expect(await Promise.all(places.map(async (place) => textOf(await read((await place)!))))).toEqual(texts);
    expect(requests).toEqual({ puts: 2, gets: 2 });
  });

  test("what is added just before the parcel is due still gets in, and a full parcel leaves at once", async () => {
    const { clock, writer, add } = setUp();
    await add(1, "first", 1);
    await clock.advance(90);
    const late = writer.add(1, bytesOf("late"));
    await clock.advance(10);
    expect(await late).toMatchObject({ number: 2 });
    expect(await writer.add(1, new Uint8Array(8 * 1024 * 1024))).toMatchObject({ number: 3 });
  });

  test("no reader gets memory that is used again, also of a section that the cache does not keep", async () => {
    const { clock, writer, read } = setUp();
    const items = [40, 1, 20, 20, 1].map((mebibytes, at) => new Uint8Array(mebibytes << 20).fill(at + 1));
    const places = items.map((item) => writer.add(1, item));
    await clock.advance(200);
    const copies = await Promise.all([...places, ...places].map(async (place) => read((await place)!)));
    expect(copies.map((copy, at) => Buffer.compare(copy!, items[at % items.length]!))).toEqual(Array(10).fill(0));
  });

  test("a slow PUT is hedged", async () => {
    const { faults, add } = setUp();
    faults.push("hang");
    expect(await add(1, "one", 310)).toMatchObject({ number: 1 });
  });

  test("a slow PUT is not hedged where a key takes one write a second", async () => {
    const { faults, requests, add } = setUp(true);
    faults.push("hang");
    expect({ status: await add(1, "one", 900), puts: requests.puts }).toEqual({ status: "pending", puts: 1 });
  });

  test("after a failure nothing waits for the bucket, until an empty parcel is stored", async () => {
    const { clock, logger, faults, requests, add } = setUp();
    faults.push("hang", "fail");
    expect(await add(1, "one", 1_900)).toBe("pending");
    await clock.advance(200);
    faults.push("fail", "fail");
    expect([await add(1, "probes", 0), await add(1, "does not", 400)]).toEqual([undefined, undefined]);
    expect(requests.puts).toBe(4);
    await clock.advance(2_000);
    expect([await add(1, "probes", 1), await add(1, "is stored", 100)]).toMatchObject([undefined, { number: 4 }]);
    expect(logger.names()).toEqual(["parcels.failing", "parcels.working"]);
  });

  test("a damaged or missing parcel gives no bytes", async () => {
    const { store, logger, writer, read, clock, listKeys } = setUp();
    const place = writer.add(1, bytesOf("one"));
    await clock.advance(1);
    const [key = ""] = await listKeys();
    await store.put(key, bytesOf("WEIRPCL1owe"));
    expect(await read((await place)!)).toBeUndefined();
    await store.delete([key]);
    expect(await read((await place)!)).toBeUndefined();
    expect(logger.names()).toEqual(["parcels.unreadable", "parcels.unreadable"]);
  });

  test("they are deleted after a minute or at the end, and then no timer runs", async () => {
    const { clock, writer, add, listKeys } = setUp();
    await add(1, "one", 59_000);
    await add(1, "two", 1);
    expect(await listKeys()).toHaveLength(2);
    await clock.advance(12_000);
    expect(await listKeys()).toHaveLength(1);
    writer.stop();
    await writer.deleteAll();
    expect([await listKeys(), clock.timerCount]).toEqual([[], 0]);
  });
});

describe("parcels in a zone's bucket", () => {
  function setUpZone() {
    const parts = setUp();
    parts.writer.useZoneBucket(parts.zone.store);
    return parts;
  }

  test("the first leaves at once, later ones after 25 ms or with 512 KiB, and their PUTs overlap", async () => {
    const { clock, writer, zone, requests, read, add } = setUpZone();
    zone.usualMs = 10;
    const first = writer.add(1, bytesOf("one"));
    await clock.settle();
    expect(zone.requests).toBe(1);
    expect([await add(1, "two", 24), zone.requests]).toEqual(["pending", 1]);
    const second = writer.add(1, bytesOf("three"));
    await clock.advance(1);
    expect(zone.requests).toBe(2);
    void writer.add(1, new Uint8Array(512 * 1024));
    expect([zone.requests, Bun.peek.status(second)]).toEqual([3, "pending"]);
    await clock.advance(10);
    zone.usualMs = 0;
    expect([textOf(await read((await first)!)), requests]).toEqual(["one", { puts: 0, gets: 0 }]);
  });

  test("a slow PUT and a slow GET are hedged within milliseconds", async () => {
    const { clock, zone, read, add } = setUpZone();
    zone.delaysMs.push(900, 0, 900);
    const reading = read((await add(1, "one", 20)) as ParcelPlace);
    await clock.advance(20);
    expect([Bun.peek.status(reading), textOf(await reading)]).toEqual(["fulfilled", "one"]);
  });

  test("few PUTs are hedged when all are late", async () => {
    const { zone, add } = setUpZone();
    zone.usualMs = 30;
    for (let count = 0; count < 100; count++) await add(1, "one", 40);
    expect(zone.requests).toBeWithin(110, 121);
  });

  test("while the bucket is slow they go to the cluster's bucket at its pace", async () => {
    const { zone, logger, requests, add } = setUpZone();
    const addFor = async (ms: number): Promise<void> => {
      for (let count = 0; count < ms / 20; count++) await add(1, "one", 20);
    };
    zone.usualMs = 400;
    await addFor(2_000);
    expect(logger.names()).toEqual([]);
    await addFor(1_000);
    requests.puts = 0;
    await addFor(3_000);
    expect([requests.puts, logger.names()]).toEqual([30, ["parcels.zone-bucket-failing"]]);
    zone.usualMs = 0;
    await addFor(2_200);
    expect(await add(1, "one", ZONE_TIMING.intervalMs)).toMatchObject({ isInZoneBucket: true });
  });

  test.each([
    [undefined, true, 25, 100],
    [1, true, 1, 100],
    [500, true, 500, 500],
    [1, false, 1, 1],
  ])("zone.parcel.ms=%p, with a zone's bucket %p: %d ms there, and %d ms in the cluster's", (set, hasZoneBucket, zoneMs, clusterMs) => {
    const { zone, cluster } = chooseTimings({ getNumber: () => set ?? 100, isSet: () => set !== undefined }, hasZoneBucket);
    expect([zone.intervalMs, cluster.intervalMs]).toEqual([zoneMs, clusterMs]);
  });

  test("a place in the cluster's bucket keeps its bytes, for a rolling upgrade", () => {
    const w = new ByteWriter(16);
    writePlace(w, { isInZoneBucket: false, brokerEpoch: 7, number: 2, sectionAt: 8, sectionBytes: 9, sectionCrc: 0, at: 3, sizeBytes: 4 });
    expect([...w.view()]).toEqual([7, 2, 8, 9, 0, 0, 0, 0, 3, 4]);
  });
});
