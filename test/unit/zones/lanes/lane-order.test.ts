/** Random traffic of several connections on one lane. Each must behave like a socket, whichever way its bytes take. */
import { expect, test } from "bun:test";
import { NOISE } from "../compression/stream-bytes.ts";
import { BATCHES, type Client, KIB, LaneRig, makeRequest, TOPIC } from "./lane-rig.ts";

type Ending = "client" | "both" | "close" | "halfClose" | "terminate";

const chooseRoom = (seed: number): number => [64 * KIB, 512 * KIB, 8_192 * KIB][seed % 3]!;

class Traffic {
  readonly rig: LaneRig;
  readonly endings = new Map<Client, Ending>();
  /** The bytes that wait in each client's kernel. */
  readonly #unread = new Map<Client, Buffer>();

  constructor(seed: number) {
    this.rig = new LaneRig(chooseRoom(seed), seed);
    Object.assign(this.rig.world, { bucketMs: 50, failingPercent: seed % 2 === 0 ? 0 : 10, uploadedEnd: 80, usesParcels: seed % 4 !== 3 });
  }

  async step(): Promise<void> {
    const { random, clients, clock, world, atRelay, atOwner } = this.rig;
    const [from, to] = random.chance(50) ? [atRelay, atOwner] : [atOwner, atRelay];
    const client = random.pick(clients);
    const choice = random.nextInt(100);
    if (choice < 25) this.#actAsClient(client);
    else if (choice < 45) this.#actAsServer(client);
    else if (choice < 70) from.carryTo(to, 1 + random.nextInt(random.pick([10, 20_000, 2_000_000])));
    else if (choice < 76) {
      from.room = random.pick([0, 3, 10_000, 2 ** 40, 2 ** 40]);
      from.lane.drained();
    } else if (choice < 92) await clock.endTurn();
    else if (choice < 99) await clock.advance(random.pick([5, 20, 20, 60, 60, 5_000]));
    else world.usesParcels = !world.usesParcels;
  }

  /** Lifts all limits, and lets everything arrive. */
  async finish(): Promise<void> {
    const { clients, atRelay, atOwner } = this.rig;
    for (const wire of [atRelay, atOwner]) {
      wire.room = Number.POSITIVE_INFINITY;
      wire.lane.drained();
    }
    for (const client of clients) {
      client.read();
      client.served.setPaused(false);
    }
    await this.rig.finish();
  }

  #actAsClient(client: Client): void {
    const { random } = this.rig;
    if (client.hasEnded) return;
    if (random.chance(30)) client.read(random.pick([0, 5, 40_000, 400_000]));
    else if (client.isPaused || client.state !== "open") return;
    else if (random.chance(1)) {
      this.endings.set(client, this.endings.has(client) ? "both" : "client");
      client.end();
    } else {
      let unread = this.#unread.get(client) ?? Buffer.alloc(0);
      const request = () => makeRequest(random.pick([0, 0, 1, 36]), 8 + random.nextInt(random.pick([50, 50_000])), random.nextInt(99_999));
      if (unread.length < 100) unread = Buffer.concat([unread, request(), request(), request()]);
      const length = 1 + random.nextInt(random.pick([8, 100_000]));
      client.send(unread.subarray(0, length));
      this.#unread.set(client, unread.subarray(length));
    }
  }

  #actAsServer(client: Client): void {
    const { random } = this.rig;
    const { served } = client;
    const choice = random.nextInt(100);
    if (served.calls.includes("ended") || (this.endings.get(client) ?? "client") !== "client") return;
    if (choice < 25) served.setPaused(random.chance(40));
    else if (choice < 35) served.call(() => served.socket.readPeer?.());
    else if (choice < 45) served.socket.noteProduced(TOPIC);
    else if (choice < 65) served.respond(NOISE.subarray(choice, choice + 1 + random.nextInt(random.pick([50, 100_000]))));
    else if (choice < 99 || client.hasEnded) {
      const first = random.nextInt(BATCHES.length - 12);
      served.respondWithRecords(first, first + 1 + random.nextInt(12), { isCold: random.chance(50), isInMemory: random.chance(80) });
    } else {
      const way = random.pick(["close", "halfClose", "terminate"] as const);
      this.endings.set(client, way);
      served.onWritten = () => served.socket[way]?.();
      served.drained();
    }
  }
}

function compare(received: readonly Uint8Array[], sent: readonly Uint8Array[]): "all" | "beginning" | "other bytes" {
  const [arrived, all] = [Buffer.concat(received), Buffer.concat(sent)];
  if (!all.subarray(0, arrived.length).equals(arrived)) return "other bytes";
  return arrived.length === all.length ? "all" : "beginning";
}

test("bytes arrive once and in order, a close comes behind them, and nothing is left afterwards", async () => {
  const seen = new Set<string>();
  for (let seed = 1; seed <= 12; seed++) {
    const traffic = new Traffic(seed);
    const { rig, endings } = traffic;
    for (const tenant of ["", "", "shop", "bank"]) await rig.connect(tenant);
    for (let step = 0; step < 1_200; step++) await traffic.step();
    await traffic.finish();
    for (const client of rig.clients) {
      const ending = endings.get(client);
      const { received, responses } = client.served;
      const some = expect.stringMatching(/^(all|beginning)$/);
      expect({ seed, ending, requests: compare(received, client.requests), responses: compare(client.writes, responses) }).toEqual({
        ...{ seed, ending },
        requests: ending === undefined || ending === "client" ? "all" : some,
        responses: ending === undefined || ending === "close" || ending === "halfClose" ? "all" : some,
      });
      if (ending === undefined) expect([seed, client.state, client.isPaused]).toEqual([seed, "open", false]);
      if (ending !== undefined && !client.hasEnded) expect([seed, client.state]).toEqual([seed, "half-closed"]);
      if (ending !== "both") seen.add(ending ?? "open");
      client.end();
    }
    await rig.finish();
    const { atRelay, atOwner } = rig;
    expect([seed, rig.damages, rig.outbound.listEnds(), rig.inbound.listEnds()]).toEqual([seed, [], [], []]);
    expect([seed, atRelay.lane.freeBytes, atOwner.lane.freeBytes]).toEqual([seed, chooseRoom(seed), chooseRoom(seed)]);
    expect([seed, ...rig.served.map(({ calls }) => calls)]).toEqual([seed, ...rig.served.map(() => ["ended"])]);
    for (const way of Object.keys(rig.counts)) seen.add(way);
  }
  const ways = ["Produce lane", "Produce parcel", "Produce peer", "Fetch lane", "Fetch parcel", "Fetch segment", "Fetch peer", "repeated"];
  expect([...seen].sort()).toEqual([...ways, "open", "client", "close", "halfClose", "terminate"].sort());
});
