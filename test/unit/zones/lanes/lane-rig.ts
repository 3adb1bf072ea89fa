/** A relay and an owner with their real lanes. The test plays the clients, the server, the network between them and the bucket. */
import type { ConnectionEvents } from "../../../../src/base/transport.ts";
import { Trouble } from "../../../../src/base/trouble.ts";
import type { TopicView } from "../../../../src/metadata/cluster-metadata.ts";
import type { PartitionLog } from "../../../../src/partition/partition-log.ts";
import { OutputQueue } from "../../../../src/server/output-queue.ts";
import { PrivateSlice } from "../../../../src/storage/stream/private-slice.ts";
import type { ReadLimits } from "../../../../src/storage/types.ts";
import { InboundLanes, type InboundLanesOptions } from "../../../../src/zones/lanes/inbound-lanes.ts";
import type { Lane } from "../../../../src/zones/lanes/lane.ts";
import { OutboundLanes, type OutboundLanesOptions } from "../../../../src/zones/lanes/outbound-lanes.ts";
import type { ParcelPlace } from "../../../../src/zones/parcels/parcel-place.ts";
import type { RelayedEvents, RelayedSocket } from "../../../../src/zones/relayed-clients.ts";
import { FakeSocket, FakeSource } from "../../server/fakes.ts";
import { ManualClock } from "../../support/manual-clock.ts";
import { onBug } from "../../support/on-bug.ts";
import { RecordingLogger } from "../../support/recording-telemetry.ts";
import { SeededRandom } from "../../support/seeded-random.ts";
import { NOISE, TOOLS } from "../compression/stream-bytes.ts";

export const KIB = 1024;
export const TOPIC = { topicId: "AAAAAAAAAAAAAAAAAAAAAQ" } as TopicView;
const PARTITION = { topicId: TOPIC.topicId, partition: 0 } as PartitionLog;
const STAGING = new Uint8Array(64 * KIB);

/** Batch N has the offset N. Every 20th is larger than the least window. */
export const BATCHES = Array.from({ length: 200 }, (_, offset) => {
  const batch = Buffer.alloc(offset % 20 === 7 ? 150 * KIB : 61 + ((offset * 7_919) % 9_000), NOISE.subarray(offset * 100));
  batch.writeBigInt64BE(BigInt(offset));
  batch.writeInt32BE(batch.length - 12, 8);
  return batch;
});

/** A request of which only the size and the API key matter. */
export function makeRequest(apiKey: number, sizeBytes: number, noiseAt = 0): Buffer {
  const request = Buffer.alloc(sizeBytes, NOISE.subarray(noiseAt));
  request.writeInt32BE(sizeBytes - 4);
  request.writeInt16BE(apiKey, 4);
  return request;
}

/** One end of the stream between the brokers. It notes whose bytes each write has had. */
export class Wire extends FakeSocket {
  readonly log: { readonly tenant: string | undefined; readonly bytes: Buffer }[] = [];
  tenant: string | undefined;
  /** The events of this end. */
  lane!: Lane;

  setTenant(tenant: string | undefined): void {
    this.tenant = tenant;
  }

  override write(bytes: Uint8Array): number {
    const takenBytes = super.write(bytes);
    if (takenBytes > 0) this.log.push({ tenant: this.tenant, bytes: this.writes.at(-1)! });
    return takenBytes;
  }

  get sentBytes(): number {
    return this.log.reduce((sum, { bytes }) => sum + bytes.length, 0);
  }

  /** Delivers at most `maxBytes` to the other end. */
  carryTo(other: Wire, maxBytes = Number.POSITIVE_INFINITY): void {
    if (this.writes.length === 0 || other.state !== "open") return;
    const bytes = Buffer.concat(this.writes.splice(0));
    if (bytes.length > maxBytes) this.writes.push(bytes.subarray(maxBytes));
    other.lane.data(bytes.subarray(0, maxBytes));
  }
}

/** The server's end of one connection. Like `Connection`, it writes through an `OutputQueue`. */
export class Served implements RelayedEvents {
  readonly socket: RelayedSocket;
  readonly received: Buffer[] = [];
  readonly responses: Uint8Array[] = [];
  /** The events other than `data` and `drained`. */
  readonly calls: string[] = [];
  readonly output: OutputQueue;
  isPaused = false;
  /** Is called once, when all responses are written. */
  onWritten: (() => void) | undefined;
  #isCalling = false;

  constructor(socket: RelayedSocket) {
    this.socket = socket;
    this.output = new OutputQueue(socket, STAGING, () => this.drained());
  }

  /** Makes a call to the socket, during which no event may arrive. */
  call(action: () => void): void {
    this.#isCalling = true;
    action();
    this.#isCalling = false;
  }

  setPaused(isPaused: boolean): void {
    this.isPaused = isPaused;
    this.call(() => (isPaused ? this.socket.pause() : this.socket.resume()));
  }

  respond(bytes: Uint8Array): void {
    this.responses.push(bytes);
    this.output.push([bytes]);
    this.drained();
  }

  /** Responds with the batches [firstOffset, nextOffset). */
  respondWithRecords(firstOffset: number, nextOffset: number, { isCold = false, isInMemory = true } = {}): void {
    const bytes = Buffer.concat(BATCHES.slice(firstOffset, nextOffset));
    const slice = Object.assign(new FakeSource(bytes, isInMemory), { firstOffset, nextOffset });
    this.socket.planFetched([{ topic: TOPIC, log: PARTITION, slice, isCold }]);
    this.responses.push(bytes);
    this.output.push([slice]);
    this.drained();
  }

  data(chunk: Uint8Array): void {
    this.#check(this.isPaused ? "data while paused" : undefined);
    this.received.push(Buffer.from(chunk));
    this.socket.recycle?.(chunk.fill(0xdb));
  }

  drained(): void {
    this.#check();
    this.call(() => {
      if (this.output.flush(Number.POSITIVE_INFINITY).outcome !== "empty") return;
      this.onWritten?.();
      this.onWritten = undefined;
    });
  }

  ended(): void {
    this.#check();
    this.calls.push("ended");
    this.output.dispose();
  }

  secured(): void {
    this.calls.push("secured");
  }

  drain(): void {
    this.calls.push("drain");
  }

  terminate(): void {
    this.calls.push("terminate");
  }

  #check(fault?: string): void {
    if (this.#isCalling) throw new Error("an event within a call to the socket");
    if (this.calls.includes("ended")) throw new Error("an event after the end");
    if (fault !== undefined) throw new Error(fault);
  }
}

export class Client extends FakeSocket {
  readonly requests: Uint8Array[] = [];
  events!: ConnectionEvents;
  served!: Served;
  hasEnded = false;

  send(chunk: Uint8Array): void {
    this.requests.push(chunk);
    this.events.data(Uint8Array.from(chunk));
  }

  read(bytes = Number.POSITIVE_INFINITY): void {
    this.room = bytes;
    if (!this.hasEnded) this.events.drained();
  }

  end(): void {
    if (!this.hasEnded) this.events.ended();
    this.hasEnded = true;
  }
}

export class LaneRig {
  readonly clock = new ManualClock();
  readonly random: SeededRandom;
  readonly outbound: OutboundLanes;
  readonly inbound: InboundLanes;
  /** The ends of the latest stream. */
  atRelay = new Wire();
  atOwner = new Wire();
  readonly clients: Client[] = [];
  readonly served: Served[] = [];
  readonly parcels: Uint8Array[] = [];
  readonly damages: string[] = [];
  /** The bytes by API and way, such as "Fetch lane", and those that were "repeated". */
  readonly counts: Record<string, number> = {};
  /** Records below `uploadedEnd` are in the bucket. Each of its requests takes up to `bucketMs`, and `failingPercent` of them fail. */
  readonly world = {
    usesParcels: false,
    allowsParcels: true,
    uploadedEnd: 0,
    bucketMs: 0,
    failingPercent: 0,
    mayOpen: true,
    hasPort: true,
  };

  constructor(roomBytes = 1024 * KIB, seed = 1) {
    this.random = new SeededRandom(seed);
    const { world, counts } = this;
    const count = (name: string, bytes: number): void => {
      counts[name] = (counts[name] ?? 0) + bytes;
    };
    const writer = { add: (_: number, bytes: Uint8Array) => this.#writeParcel(bytes) };
    const range = { objectKey: "object", baseOffset: 0, maxTimestampMs: 0, sizeBytes: 1 << 30 };
    const findRange = (_: unknown, offset: number) => (offset < world.uploadedEnd ? { ...range, endOffset: world.uploadedEnd } : undefined);
    const options: OutboundLanesOptions & InboundLanesOptions = {
      ...{ clock: this.clock, crc32c: TOOLS.crc32c, logger: new RecordingLogger(), onBug, roomBytes, writer },
      count: (api, way, bytes) => count(`${api} ${way}`, bytes),
      onRepeated: (bytes) => count("repeated", bytes),
      onDamaged: (reason) => this.damages.push(reason),
      countWork: () => {},
      way: Object.assign(world, { noteProduced() {}, noteFetched() {} }),
      reader: { read: (place, target) => this.#readParcel(place, target) },
      shipper: { ship: (_, bytes) => [{ bytes, place: writer.add(0, bytes) }] },
      storage: { openRanges: () => ({ read: (_, fromOffset, limits) => this.#readUploaded(fromOffset, limits) }) },
      ranges: { findRange } as InboundLanesOptions["ranges"],
      metadata: { image: { getTopicById: () => TOPIC } },
      topicRules: { get: () => world as never },
      fetchedEnds: { advance: () => ({ written: 0, read: 0, onLane: 0 }) },
      topicTraffic: { moveToLane() {} },
      mayOpen: () => world.mayOpen,
      hasPort: () => world.hasPort,
      meter: () => undefined,
      streams: { getState: () => ({ isConnected: true, silentMs: 0 }) as never, openStream: async (_, lane) => this.#open(lane as Lane) },
      serve: (socket) => {
        this.served.push(new Served(socket));
        socket.start(this.served.at(-1)!);
      },
    };
    this.outbound = new OutboundLanes(options);
    this.inbound = new InboundLanes(options);
  }

  accept(isTls = false): Client {
    const client = new Client();
    client.events = this.outbound.accept(2, { listenerName: "CLIENT", isTls }, client);
    this.clients.push(client);
    return client;
  }

  /** Connects a client, and logs it in unless `tenant` is null. */
  async connect(tenant: string | null = ""): Promise<Client> {
    const client = this.accept();
    await this.run();
    client.served = this.served.at(-1)!;
    if (tenant !== null) client.served.socket.noteLogin(tenant);
    await this.run();
    return client;
  }

  /** Carries all bytes until the lane is quiet. No time passes. */
  async run(): Promise<void> {
    do {
      this.atRelay.carryTo(this.atOwner);
      this.atOwner.carryTo(this.atRelay);
      for (const client of this.clients) if (client.state === "closed" || client.state === "terminated") client.end();
      await this.clock.settle();
    } while (this.#isCarrying(this.atRelay, this.atOwner) || this.#isCarrying(this.atOwner, this.atRelay));
  }

  /** Lets time pass until nothing is left to do, and returns how long that took. */
  async finish(): Promise<number> {
    const startMs = this.clock.monotonicMs();
    for (await this.run(); this.clock.timerCount > 0; await this.run()) await this.clock.advance(10);
    await this.run();
    return this.clock.monotonicMs() - startMs;
  }

  #isCarrying(from: Wire, to: Wire): boolean {
    return from.writes.length > 0 && to.state === "open";
  }

  #open(lane: Lane): Wire {
    [this.atRelay, this.atOwner] = [Object.assign(new Wire(), { lane }), new Wire()];
    this.atOwner.lane = this.inbound.accept(1, this.atOwner) as Lane;
    return this.atRelay;
  }

  /** Resolves to whether the request succeeds. */
  async #askBucket(): Promise<boolean> {
    if (this.world.bucketMs > 0) await this.clock.sleep(this.random.nextInt(this.world.bucketMs));
    return !this.random.chance(this.world.failingPercent);
  }

  async #writeParcel(bytes: Uint8Array): Promise<ParcelPlace | undefined> {
    if (!(await this.#askBucket())) return undefined;
    const section = { isInZoneBucket: false, brokerEpoch: 1, sectionAt: 8, sectionBytes: bytes.length, sectionCrc: 0 };
    return { ...section, number: this.parcels.push(Uint8Array.from(bytes)) - 1, at: 0, sizeBytes: bytes.length };
  }

  async #readParcel({ number }: ParcelPlace, target: Uint8Array): Promise<boolean> {
    const isRead = await this.#askBucket();
    if (isRead) target.set(this.parcels[number]!);
    return isRead;
  }

  /** It returns a few batches at a time. A failure is an error, or a changed byte. */
  async #readUploaded(fromOffset: number, { endOffset, maxBytes }: ReadLimits): Promise<PrivateSlice> {
    const isRead = await this.#askBucket();
    if (!isRead && this.random.chance(50)) throw new Trouble({ code: "store-unavailable", message: "503", retryable: true });
    let leftBytes = maxBytes;
    const batches = BATCHES.slice(fromOffset, Math.min(endOffset, fromOffset + 8)).filter(({ length }) => {
      leftBytes -= length;
      return leftBytes >= 0;
    });
    const bytes = new Uint8Array(Buffer.concat(batches));
    if (!isRead) bytes[30]! ^= 1;
    return new PrivateSlice(fromOffset, fromOffset + batches.length, bytes, undefined);
  }
}
