/**
 * The network: byte streams between hosts, in order, in pieces of any size, with a bounded window. Delay, connections that are reset, half-open
 * connections (one direction has died and nobody is told), and partitions, during which everything waits as TCP's retransmission would have it.
 */

import type {
  AcceptEvents,
  ConnectionEvents,
  ListenOptions,
  TcpMovement,
  Transport,
  TransportConnection,
  TransportListener,
} from "../../../src/base/transport.ts";
import { Trouble } from "../../../src/base/trouble.ts";
import type { Faults } from "./faults.ts";
import { SMALL_PACKET_BYTES } from "./network-limits.ts";
import type { SimProcess } from "./process.ts";
import { isRelayPort, type ServingBroker } from "./relay-ports.ts";

const WINDOW_BYTES = 48 * 1024;
const TYPICAL_MS = 0.4;
const TAIL_MS = 800;
/** Later than any run ends. */
const NEVER_MS = 1e9;

const wayOf = (from: string, to: string): string => `${from} to ${to}`;
const isClient = ({ host }: SimProcess): boolean => host.startsWith("client");

interface Listening {
  readonly process: SimProcess;
  readonly events: AcceptEvents;
  isClosed: boolean;
}

export class SimNetwork {
  readonly faults: Faults;
  /** One write in ten arrives in two pieces. Pieces never join again, so a long transfer ends up in tiny ones, and becomes slow. */
  splitsWrites = true;
  private readonly listeners = new Map<string, Listening>();
  private readonly ends = new Set<End>();
  /** Hosts, and ways from one to another, that are cut off until the time given. */
  private readonly cutOffUntilMs = new Map<string, number>();
  /** When the last of them ends. */
  private allReachedMs = 0;
  private nextPort = 40_000;
  readonly #silent = new Set<string>();
  readonly #shut = new Map<string, "refuse" | "drop">();
  /** By `HOST:PORT`, or `HOST:relay` for all relay ports. */
  readonly #broken = new Map<string, "refuse" | "drop">();
  readonly #onlyForClients = new Set<string>();
  /** Name -> address. */
  readonly names = new Map<string, string>();
  /** Each running broker adds one. It returns that broker if a relay has brought it the client with this address. */
  readonly relayedClientFinders = new Set<(clientAddress: string) => ServingBroker | undefined>();
  /** By way. */
  readonly #distancesMs = new Map<string, number>();

  constructor(faults: Faults) {
    this.faults = faults;
  }

  transportOf(process: SimProcess): Transport {
    return {
      listen: (options, events) => this.listen(process, options, events),
      connect: (host, port, events) => this.connect(process, this.names.get(host) ?? host, port, events),
    };
  }

  /** Packets from and to the host wait until then. */
  cutOff(host: string, untilMs: number): void {
    this.cut(host, untilMs);
  }

  /** Packets between these two wait until then; others reach both. */
  cutBetween(hostA: string, hostB: string, untilMs: number): void {
    this.cutOneWay(hostA, hostB, untilMs);
    this.cutOneWay(hostB, hostA, untilMs);
  }

  /** Packets in this direction wait until then. */
  cutOneWay(from: string, to: string, untilMs: number): void {
    this.cut(wayOf(from, to), untilMs);
  }

  /** Each packet between these two takes so much longer. */
  setDistance(hostA: string, hostB: string, oneWayMs: number): void {
    this.#distancesMs.set(wayOf(hostA, hostB), oneWayMs).set(wayOf(hostB, hostA), oneWayMs);
  }

  /** No packet passes from or to this address ever again. */
  silence(host: string): void {
    this.#silent.add(host);
  }

  /** The connections of clients to this address end, and new ones are refused or get no answer. Brokers reach it. */
  shutOutClients(host: string, how: "refuse" | "drop"): void {
    this.#shut.set(host, how);
    for (const end of [...this.ends]) if (isClient(end.process) && end.peer.process.host === host) end.reset();
  }

  /**
   * New connections to this port are refused or get no answer, also those of brokers. So it is with a name or a load balancer that still
   * leads to a former address. The host's relay ports have that name too. Returns the function that ends the fault.
   */
  breakAddress(host: string, port: number, how: "refuse" | "drop"): () => void {
    const places = [`${host}:${port}`, `${host}:relay`];
    for (const place of places) this.#broken.set(place, how);
    return () => {
      for (const place of places) this.#broken.delete(place);
    };
  }

  /** Only clients get an answer at this port. */
  shutOutBrokers(host: string, port: number): void {
    this.#onlyForClients.add(`${host}:${port}`);
  }

  admitClients(host: string): void {
    this.#shut.delete(host);
  }

  private cut(place: string, untilMs: number): void {
    this.cutOffUntilMs.set(place, untilMs);
    this.allReachedMs = Math.max(this.allReachedMs, untilMs);
  }

  heal(nowMs: number): void {
    this.#shut.clear();
    this.#broken.clear();
    for (const host of this.cutOffUntilMs.keys()) this.cutOffUntilMs.set(host, nowMs);
  }

  waitOf(from: string, to: string, nowMs: number): number {
    if (this.#silent.has(from) || this.#silent.has(to)) return NEVER_MS;
    const distanceMs = this.#distancesMs.size === 0 ? 0 : (this.#distancesMs.get(wayOf(from, to)) ?? 0);
    if (nowMs >= this.allReachedMs) return distanceMs;
    const untilMs = [from, to, wayOf(from, to)].map((place) => this.cutOffUntilMs.get(place) ?? 0);
    return distanceMs + Math.max(0, Math.max(...untilMs) - nowMs);
  }

  /** Resets up to `count` connections. */
  resetSome(count: number, pick: (bound: number) => number): void {
    const open = [...this.ends];
    for (let index = 0; index < count && open.length > 0; index++) open.splice(pick(open.length), 1)[0]?.reset();
  }

  /** Both ends of each connection between these two learn at once that it is reset. What is on its way is lost. */
  resetBetween(hostA: string, hostB: string): void {
    const hosts = [hostA, hostB];
    for (const end of [...this.ends]) if (hosts.includes(end.process.host) && hosts.includes(end.peer.process.host)) end.reset();
  }

  /** Resets the connections that were made to these ports, also half-open ones. */
  resetPorts(isMeant: (port: number) => boolean): void {
    for (const end of [...this.ends]) if (isMeant(end.dialledPort ?? 0)) end.reset();
  }

  /** The open connections of clients to relay ports. */
  countRelayedClients(): number {
    return [...this.ends].filter((end) => isClient(end.process) && isRelayPort(end.dialledPort ?? 0)).length;
  }

  /** `connection` is a client's, to a relay's port. No real client can know this. */
  tryFindServingBroker(connection: TransportConnection): ServingBroker | undefined {
    const { remoteAddress } = (connection as End).peer;
    return this.relayedClientFinders
      .values()
      .map((find) => find(remoteAddress))
      .find((broker) => broker !== undefined);
  }

  forget(end: End): void {
    this.ends.delete(end);
  }

  private listen(process: SimProcess, options: ListenOptions, events: AcceptEvents): TransportListener {
    const port = options.port === 0 ? this.nextPort++ : options.port;
    const place = `${process.host}:${port}`;
    const before = this.listeners.get(place);
    if (before !== undefined && !before.isClosed && !before.process.isDead) {
      throw new Trouble({ code: "listen-port-in-use", message: `${place} is in use`, retryable: false });
    }
    const listening: Listening = { process, events, isClosed: false };
    this.listeners.set(place, listening);
    process.deathListeners.add(() => {
      if (this.listeners.get(place) === listening) this.listeners.delete(place);
    });
    return {
      port,
      close: () => {
        listening.isClosed = true;
      },
    };
  }

  private connect(process: SimProcess, host: string, port: number, events: ConnectionEvents): Promise<TransportConnection> {
    const { promise, resolve, reject } = Promise.withResolvers<TransportConnection>();
    if (!process.effect("net.connect")) return promise;
    const { scheduler } = process;
    const waitMs = Math.max(this.waitOf(process.host, host, scheduler.nowMs), this.waitOf(host, process.host, scheduler.nowMs));
    const shut =
      this.#broken.get(`${host}:${isRelayPort(port) ? "relay" : port}`) ?? (isClient(process) ? this.#shut.get(host) : undefined);
    if (waitMs === NEVER_MS || shut === "drop") return promise;
    if (!isClient(process) && this.#onlyForClients.has(`${host}:${port}`)) return promise;
    const wayMs = (): number => TYPICAL_MS * (0.5 + process.random.nextFloat()) + waitMs;
    const listening = this.listeners.get(`${host}:${port}`);
    if (listening === undefined || listening.isClosed || listening.process.isDead || shut === "refuse") {
      process.post(wayMs(), "net.refused", () => reject(new Error("connection refused")));
      return promise;
    }
    const client = new End(this, process, `${process.host}:${this.nextPort++}`);
    const server = new End(this, listening.process, `${process.host}:${this.nextPort}`);
    client.dialledPort = server.dialledPort = port;
    client.peer = server;
    server.peer = client;
    client.events = events;
    // The kernel of a paused process completes the handshake for it.
    listening.process.post(wayMs(), "net.accept", () => {
      if (listening.isClosed || client.isOver) return client.reset();
      this.ends.add(client);
      this.ends.add(server);
      server.events = listening.events.accept(server);
      server.deliverHeld();
    });
    process.post(2 * wayMs(), "net.connected", () => {
      if (client.isOver) return reject(new Error("connection reset"));
      resolve(client);
    });
    client.watchProcess();
    server.watchProcess();
    return promise;
  }
}

class End implements TransportConnection {
  readonly remoteAddress: string;
  readonly process: SimProcess;
  peer!: End;
  dialledPort: number | undefined;
  events: ConnectionEvents | undefined;
  isOver = false;
  private readonly network: SimNetwork;
  private wasTold = false;
  private isPaused = false;
  private isClosing = false;
  /** Packets that we send vanish. */
  private isDeaf = false;
  private inFlightBytes = 0;
  private wantsRoom = false;
  private lastArrivalMs = 0;
  /** Both of what this end has sent. */
  private lastLargeArrivalMs = 0;
  private movedMs = 0;
  private arrivedBytes = 0;
  private readonly held: Uint8Array[] = [];
  private readonly onDeath = (): void => {
    this.reset();
    this.drop();
  };

  constructor(network: SimNetwork, process: SimProcess, remoteAddress: string) {
    this.network = network;
    this.process = process;
    this.remoteAddress = remoteAddress;
  }

  /** A process that dies resets its connections. */
  watchProcess(): void {
    this.process.deathListeners.add(this.onDeath);
  }

  write(bytes: Uint8Array): number {
    if (this.isOver || this.isClosing || !this.process.effect("net.write")) return 0;
    const taken = Math.min(bytes.length, WINDOW_BYTES - this.inFlightBytes);
    if (taken < bytes.length) this.wantsRoom = true;
    if (taken <= 0) return 0;
    const { random } = this.process;
    const { rates, strikes } = this.network.faults;
    if (rates.netHalfOpen > 0 && random.nextFloat() < rates.netHalfOpen) {
      strikes.hit("net.half-open");
      this.isDeaf = true;
    }
    if (rates.netReset > 0 && random.nextFloat() < rates.netReset) {
      strikes.hit("net.reset");
      this.process.scheduler.post(undefined, random.nextFloat() * 2, "net.reset", () => this.reset());
    }
    this.inFlightBytes += taken;
    const cut = this.network.splitsWrites && taken > 4 && random.chance(10) ? 1 + random.nextInt(taken - 1) : taken;
    this.send(bytes.slice(0, cut));
    if (cut < taken) this.send(bytes.slice(cut, taken));
    return taken;
  }

  /** On a limited network the bytes of a chunk trickle in all the time. */
  readMovement(): TcpMovement {
    const { host, scheduler } = this.process;
    const { limits } = this.network.faults;
    const isCut = this.isDeaf || this.network.waitOf(host, this.peer.process.host, scheduler.nowMs) > 0;
    const isTrickling = !isCut && (limits.has(host) || limits.has(this.peer.process.host)) && scheduler.nowMs < this.lastLargeArrivalMs;
    if (isTrickling) this.movedMs = scheduler.nowMs;
    // A fraction of a byte stands for those of the chunk that is arriving.
    return {
      bytes: this.arrivedBytes + this.movedMs / 1e6,
      agoMs: scheduler.nowMs - this.movedMs,
      isSending: this.wantsRoom || isTrickling,
    };
  }

  pause(): void {
    this.isPaused = true;
  }

  resume(): void {
    this.isPaused = false;
    if (this.held.length > 0) this.process.post(0, "net.resumed", () => this.deliverHeld());
  }

  close(): void {
    if (this.isOver || this.isClosing) return;
    this.isClosing = true;
    const { peer } = this;
    if (!this.isDeaf) peer.process.post(this.arrivalIn(), "net.fin", () => peer.end());
    this.process.post(TYPICAL_MS, "net.closed", () => this.end());
  }

  terminate(): void {
    this.reset();
  }

  /** Both sides lose what is in flight. */
  reset(): void {
    if (this.isOver) return;
    const { peer } = this;
    this.isOver = true;
    this.process.post(0, "net.ended", () => this.end());
    if (this.isDeaf || peer.isDeaf) return;
    const waitMs = this.network.waitOf(this.process.host, peer.process.host, this.process.scheduler.nowMs);
    if (waitMs === NEVER_MS) return;
    peer.process.post(TYPICAL_MS + waitMs, "net.rst", () => {
      peer.isOver = true;
      peer.end();
    });
  }

  deliverHeld(): void {
    while (!this.isPaused && this.held.length > 0 && this.events !== undefined && !this.wasTold) this.take(this.held.shift()!);
  }

  private send(chunk: Uint8Array): void {
    if (this.isDeaf) return;
    const { peer } = this;
    this.process.scheduler.note("net.send", this.process.number, chunk.length);
    const delayMs = this.arrivalIn(chunk.length);
    if (this.inFlightBytes > SMALL_PACKET_BYTES) this.lastLargeArrivalMs = this.lastArrivalMs;
    if (delayMs < NEVER_MS / 2) peer.process.post(delayMs, "net.chunk", () => peer.arrive(chunk));
  }

  private arrivalIn(bytes = 0): number {
    const { random, scheduler } = this.process;
    const { rates, strikes, limits } = this.network.faults;
    let delayMs = TYPICAL_MS * (0.3 + random.nextFloat());
    delayMs += limits.carry(this.process.host, this.peer.process.host, bytes, this.process, this.inFlightBytes);
    if (rates.netTail > 0 && random.nextFloat() < rates.netTail) {
      strikes.hit("net.slow");
      delayMs += random.nextFloat() * TAIL_MS;
    }
    delayMs += this.network.waitOf(this.process.host, this.peer.process.host, scheduler.nowMs);
    // In order: an event's own lateness is below half a millisecond.
    this.lastArrivalMs = Math.max(this.lastArrivalMs + 0.5, scheduler.nowMs + delayMs);
    return this.lastArrivalMs - scheduler.nowMs;
  }

  private arrive(chunk: Uint8Array): void {
    if (this.isOver || this.wasTold) return;
    this.peer.movedMs = this.process.scheduler.nowMs;
    this.peer.arrivedBytes += chunk.length;
    if (this.isPaused || this.events === undefined || this.held.length > 0) this.held.push(chunk);
    else this.take(chunk);
  }

  private take(chunk: Uint8Array): void {
    const { peer } = this;
    peer.inFlightBytes -= chunk.length;
    if (peer.wantsRoom) {
      peer.wantsRoom = false;
      peer.process.post(0, "net.drained", () => {
        if (!peer.wasTold && !peer.isOver) peer.events?.drained();
      });
    }
    this.events?.data(chunk);
  }

  private end(): void {
    if (this.wasTold) return;
    this.wasTold = true;
    this.isOver = true;
    const { events } = this;
    this.drop();
    events?.ended();
  }

  /** Whoever still knows this end keeps nothing alive by it: a dead broker's memory is gone. */
  private drop(): void {
    this.network.forget(this);
    this.process.deathListeners.delete(this.onDeath);
    this.events = undefined;
    this.held.length = 0;
  }
}
