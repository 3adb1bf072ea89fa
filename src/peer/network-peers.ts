/**
 * The connections of one broker with all others. Each broker connects to each other one, and sends its requests over that connection
 * (`peer-client.ts`). It receives the others' requests over the connections that they have made (`inbound-connection.ts`). So a pair has
 * two connections, and neither side waits for the other to begin.
 *
 * This file decides who may connect, by the certificate fingerprint that the transport has verified.
 */
import { assert } from "../base/assert.ts";
import type { Clock } from "../base/clock.ts";
import type { Random } from "../base/random.ts";
import type { ConnectionEvents, TransportConnection, TransportListener } from "../base/transport.ts";
import { messageOf } from "../base/trouble.ts";
import { withDeadline } from "../base/waits/deadline.ts";
import type { HostAndPort } from "../config/config.ts";
import type { Logger, Metrics } from "../telemetry/telemetry.ts";
import { InboundConnection } from "./inbound-connection.ts";
import { LoopWatch } from "./loop-watch.ts";
import { PeerArrival } from "./peer-arrival.ts";
import { type PeerCall, type PeerCallKind, type PeerHandler, PING } from "./peer-call.ts";
import { PeerChannel } from "./peer-channel.ts";
import { PeerClient } from "./peer-client.ts";
import { PeerMetrics } from "./peer-metrics.ts";
import { type PeerNetwork, type PeerPlace, type PeerState, type StreamHandler, unreachable } from "./peer-network.ts";
import { PeerStreams } from "./peer-streams.ts";
import type { PeerTransport } from "./peer-transport.ts";
import { isPingDue, orderPeers } from "./ping-plan.ts";

/**
 * The minimum pause between two reads of the metadata log that are triggered by connections with an unknown certificate. Such a read checks
 * whether the certificate belongs to a new broker.
 */
const NEWCOMERS_PAUSE_MS = 250;
/**
 * The maximum number of connections with an unknown certificate that wait while the metadata log is read for new brokers. Further ones are
 * rejected.
 */
const STRANGERS_MAX = 64;
/** The maximum time for which a connection with an unknown certificate waits for the metadata log to be read. */
const MEET_MS = 8000;
const FORMER_MAX = 32;
/**
 * Before an unreachable broker is reported as lost, the metadata log is read to see whether it has shut down gracefully. This is the
 * maximum time to wait for that read.
 */
const LEARN_MS = 250;
/** The number of ping intervals for which this broker pings all others, after one of them has reported a missing ping response. */
const ALERT_TICKS = 2;

/** The network transport, the clock and the other dependencies that the simulator replaces with its own. */
export interface NetworkPeersParts {
  readonly transport: PeerTransport;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
  readonly metrics: Metrics;
  readonly onBug: (error: unknown) => void;
}

export interface NetworkPeersOptions extends NetworkPeersParts {
  readonly nodeId: number;
  readonly listen: HostAndPort;
  /** The host at which other brokers reach the listener. */
  readonly advertisedHost: string;
}

export class NetworkPeers implements PeerNetwork {
  readonly local: Omit<PeerPlace, "nodeId">;
  private readonly options: NetworkPeersOptions;
  private readonly listener: TransportListener;
  private readonly clients = new Map<number, PeerClient>();
  private readonly inboundChannels = new Map<number, PeerChannel>();
  private readonly strangers = new Set<PeerArrival>();
  private readonly streams: PeerStreams;
  /**
   * The certificate fingerprints of the brokers that have most recently left the cluster or restarted. Such a process may reconnect before
   * it learns that it has left. Its rejection is then logged only at the debug level.
   */
  private readonly former: string[] = [];
  private readonly handlers = new Map<string, PeerHandler>();
  private readonly lostListeners: ((nodeId: number) => void)[] = [];
  private readonly loop: LoopWatch;
  private readonly metrics: PeerMetrics;
  private newcomers: Newcomers | undefined;
  private learn: () => Promise<void> = () => Promise.resolve();
  private isClosed = false;
  isDraining = false;
  isNetworkBusy = (): boolean => false;
  getVolumePulse: PeerNetwork["getVolumePulse"] = () => undefined;
  #isCutOff = (): boolean => false;
  /** The node ids of the other brokers, in the order in which `ping-plan.ts` schedules their pings. */
  #pingOrder: readonly number[] = [];
  #tick = 0;
  #alertEndTick = 0;

  /** Starts to listen for other brokers. Throws a Trouble if the address cannot be bound. */
  constructor(options: NetworkPeersOptions) {
    this.options = options;
    const { transport, listen, advertisedHost } = options;
    this.streams = new PeerStreams(transport);
    this.loop = new LoopWatch(options.clock, (delayMs) => this.#ping(delayMs));
    this.metrics = new PeerMetrics(
      options.metrics,
      () => new Map(Array.from(this.clients, ([nodeId, client]) => [nodeId, client.getState(this.loop.overdueMs)])),
    );
    this.handle(PING, async (_from, pulse) => {
      if (pulse?.isAlert === true) this.#alertEndTick = this.#tick + ALERT_TICKS;
      const volume = this.getVolumePulse();
      return {
        loopDelayMs: this.loop.delayMs,
        ...(this.#isCutOff() ? { isCutOff: true as const } : {}),
        ...(this.isNetworkBusy() ? { isBusy: true as const } : {}),
        ...(this.isDraining ? { isDraining: true as const } : {}),
        ...(volume === undefined ? {} : { volume }),
      };
    });
    this.listener = transport.listen(listen, {
      accept: (connection, fingerprint) => this.accept(connection, fingerprint),
      refused: (remoteAddress, reason) => this.refuse(remoteAddress, reason),
    });
    this.local = { host: advertisedHost, port: this.listener.port, fingerprint: transport.fingerprint };
  }

  setPeers(peers: readonly PeerPlace[]): void {
    if (this.isClosed) return;
    const wanted = new Map(peers.filter(({ nodeId }) => nodeId !== this.options.nodeId).map((place) => [place.nodeId, place]));
    for (const [nodeId, client] of this.clients) {
      const place = wanted.get(nodeId);
      if (place !== undefined && isSame(place, client.place)) continue;
      this.clients.delete(nodeId);
      this.former.push(client.place.fingerprint);
      if (this.former.length > FORMER_MAX) this.former.shift();
      const reason = place === undefined ? "it is no longer a broker of this cluster" : "it was started again";
      client.close(reason);
      if (place?.fingerprint === client.place.fingerprint) continue;
      this.inboundChannels.get(nodeId)?.close(reason);
      this.streams.closeAll(nodeId);
    }
    for (const [nodeId, place] of wanted) if (!this.clients.has(nodeId)) this.clients.set(nodeId, new PeerClient(place, this.clientParts));
    this.#pingOrder = orderPeers(this.options.nodeId, this.clients.keys());
    this.loop.run(this.clients.size > 0);
  }

  /**
   * Sends the pings that are due. If some broker has not answered this one's previous ping, the pings carry an alert, which makes their
   * receivers ping all brokers. A received alert is not forwarded, so the alerts stop when their cause does.
   */
  #ping(delayMs: number): void {
    const clients = this.#pingOrder.map((nodeId) => this.clients.get(nodeId)!).filter((client) => client.isConnected);
    const isAlert = clients.some((client) => client.owesPing);
    const isAll = ++this.#tick <= this.#alertEndTick || isAlert;
    const streaming = this.streams.listPeers();
    for (const [place, client] of clients.entries()) {
      const isInUse = client.hasOpenRequests || streaming.has(client.place.nodeId);
      if (isAll || isInUse || isPingDue(place, clients.length, this.#tick)) client.ping(delayMs, isAlert);
    }
  }

  async request<Request, Reply>(
    nodeId: number,
    call: PeerCall<Request, Reply>,
    request: NoInfer<Request>,
    deadlineMs: number,
  ): Promise<Reply> {
    const kind: PeerCallKind = call;
    const { clock } = this.options;
    const startMs = clock.monotonicMs();
    try {
      const client = this.clients.get(nodeId);
      if (client === undefined) throw unreachable(nodeId, "it is not a broker of this cluster, or not known yet");
      const answer = await client.request(call, request, deadlineMs);
      this.metrics.requestSeconds[kind].observe((clock.monotonicMs() - startMs) / 1000);
      return answer;
    } catch (error) {
      this.metrics.failedRequests[kind].add(1);
      throw error;
    }
  }

  tell<Request>(nodeId: number, call: PeerCall<Request, unknown>, request: NoInfer<Request>): void {
    this.clients.get(nodeId)?.tell(call, request);
  }

  handle<Request, Reply>(call: PeerCall<Request, Reply>, handler: NoInfer<PeerHandler<Request, Reply>>): void {
    assert(!this.handlers.has(call), `"${call}" has a handler already`);
    // Only brokers of this cluster can connect, so a request is trusted to have the type of its call.
    this.handlers.set(call, handler as PeerHandler);
  }

  async openStream(nodeId: number, events: ConnectionEvents): Promise<TransportConnection> {
    const client = this.clients.get(nodeId);
    if (client === undefined) throw unreachable(nodeId, "it is not a broker of this cluster, or not known yet");
    return this.streams.open(client.place, events);
  }

  onStream(handler: StreamHandler, firstByte?: number): void {
    assert(!this.streams.handlers.has(firstByte), "these streams have a handler already");
    this.streams.handlers.set(firstByte, handler);
  }

  onLost(listener: (nodeId: number) => void): void {
    this.lostListeners.push(listener);
  }

  reportCutOff(isCutOff: () => boolean): void {
    this.#isCutOff = isCutOff;
  }

  onRefreshNeeded(learn: () => Promise<void>): void {
    this.learn = learn;
    this.newcomers = new Newcomers(this.options.clock, learn);
  }

  /**
   * Reads the metadata log for at most `limitMs`, to learn whether an unreachable broker has shut down gracefully. It never rejects,
   * because an unresponsive object store must not hide a broker's failure.
   */
  private learnWithin(limitMs: number): Promise<void> {
    return withDeadline(this.options.clock, limitMs, this.learn()).catch(() => {});
  }

  getState(nodeId: number): PeerState | undefined {
    return this.clients.get(nodeId)?.getState(this.loop.overdueMs);
  }

  async close(): Promise<void> {
    if (this.isClosed) return;
    this.setPeers([]);
    this.isClosed = true;
    this.listener.close();
    for (const channel of [...this.inboundChannels.values()]) channel.close("this broker stops");
    for (const arrival of [...this.strangers]) arrival.close();
  }

  private get clientParts() {
    const { transport, clock, random, logger } = this.options;
    const onLost = (nodeId: number): void => {
      this.metrics.losses.add(1);
      for (const listener of this.lostListeners) listener(nodeId);
    };
    return { transport, clock, random, logger, onLost, learn: () => this.learnWithin(LEARN_MS) };
  }

  private accept(connection: TransportConnection, fingerprint: string): ConnectionEvents {
    const arrival: PeerArrival = new PeerArrival(connection, this.options.clock, () => this.strangers.delete(arrival));
    const admit = (): void => arrival.admit((firstByte) => this.route(connection, fingerprint, firstByte));
    if (this.findNode(fingerprint) !== undefined) admit();
    else void this.meet(arrival, connection.remoteAddress, fingerprint, admit);
    return arrival;
  }

  /**
   * Hands an accepted connection to the protocol that its first byte selects. The certificate is looked up again, because the other broker
   * may have left the cluster since the handshake.
   */
  private route(connection: TransportConnection, fingerprint: string, firstByte: number): ConnectionEvents {
    const nodeId = this.findNode(fingerprint);
    if (nodeId !== undefined && firstByte === 0) return this.acceptInbound(nodeId, connection);
    const events = nodeId === undefined ? undefined : this.streams.accept(nodeId, connection, firstByte);
    if (events === undefined) connection.terminate();
    return events ?? { data: () => {}, drained: () => {}, ended: () => {} };
  }

  private acceptInbound(nodeId: number, connection: TransportConnection): ConnectionEvents {
    const { clock, logger, onBug } = this.options;
    const channel: PeerChannel = new PeerChannel({
      message: (message) => inbound.take(message),
      closed: (reason) => {
        inbound.ended();
        if (this.inboundChannels.get(nodeId) !== channel) return;
        this.inboundChannels.delete(nodeId);
        logger.debug("peer.disconnected", `the connection from broker ${nodeId} has ended`, { peer: nodeId, reason });
      },
    });
    const inbound: InboundConnection = new InboundConnection(nodeId, channel, {
      clock,
      findHandler: (kind) => this.handlers.get(kind),
      onBug,
    });
    channel.attach(connection);
    const previous = this.inboundChannels.get(nodeId);
    this.inboundChannels.set(nodeId, channel);
    previous?.close("it has connected again");
    return channel;
  }

  /**
   * Handles a connection with an unknown certificate, which may be that of a new broker. The metadata log is read to find out. Until then,
   * nothing that the connection sends is processed.
   */
  private async meet(arrival: PeerArrival, address: string, fingerprint: string, admit: () => void): Promise<void> {
    const refuse = (reason: string): void => {
      this.refuse(address, reason, fingerprint);
      arrival.close();
    };
    if (this.isClosed || this.strangers.size >= STRANGERS_MAX) return refuse("too many unknown processes connect at once");
    this.strangers.add(arrival);
    arrival.hold();
    const timer = this.options.clock.schedule(MEET_MS, () =>
      refuse(`its certificate is unknown, and the metadata log was not read within ${MEET_MS} ms`),
    );
    let reason = "its certificate belongs to no broker of this cluster";
    try {
      await this.newcomers?.checkAgain();
    } catch (error) {
      reason = `its certificate is unknown, and the metadata log cannot be read: ${messageOf(error)}`;
    }
    timer.cancel();
    // The connection has closed meanwhile.
    if (!this.strangers.delete(arrival)) return;
    if (this.findNode(fingerprint) === undefined) return refuse(reason);
    admit();
  }

  private findNode(fingerprint: string): number | undefined {
    for (const [nodeId, { place }] of this.clients) if (place.fingerprint === fingerprint) return nodeId;
    return undefined;
  }

  private refuse(remoteAddress: string, reason: string, fingerprint?: string): void {
    this.metrics.refusedConnections.add(1);
    // A starting broker listens before it knows the others. They may reach it then, because they still dial its previous process.
    const isStarting = this.newcomers === undefined && this.clients.size === 0;
    const level = fingerprint !== undefined && (isStarting || this.former.includes(fingerprint)) ? "debug" : "warn";
    this.options.logger[level]("peer.refused", "a connection to the listener for other brokers (peer.listener) was rejected", {
      address: remoteAddress,
      reason,
      fingerprint,
    });
  }
}

function isSame(left: PeerPlace, right: PeerPlace): boolean {
  return left.host === right.host && left.port === right.port && left.fingerprint === right.fingerprint;
}

/**
 * Triggers a read of the metadata log when a process with an unknown certificate connects to the inter-broker listener. Reads run one at a
 * time with a pause between them, so that unknown processes cannot cause constant reads.
 */
class Newcomers {
  private readonly clock: Clock;
  private readonly learn: () => Promise<void>;
  private running: Promise<void> = Promise.resolve();
  /**
   * The next read of the metadata log, which waiting callers share. It has not begun yet, so it will see everything that is in the log now.
   */
  private next: Promise<void> | undefined;
  private lastEndMs = Number.NEGATIVE_INFINITY;

  constructor(clock: Clock, learn: () => Promise<void>) {
    this.clock = clock;
    this.learn = learn;
  }

  /**
   * Requests a fresh read of the metadata log, one that begins after this call. Resolves when that read has ended, or rejects with its
   * error.
   */
  checkAgain(): Promise<void> {
    this.next ??= this.checkAfter(this.running);
    return this.next;
  }

  private async checkAfter(previous: Promise<void>): Promise<void> {
    await previous.catch(() => {});
    const pauseMs = this.lastEndMs + NEWCOMERS_PAUSE_MS - this.clock.monotonicMs();
    if (pauseMs > 0) await this.clock.sleep(pauseMs);
    this.running = this.next ?? Promise.resolve();
    this.next = undefined;
    try {
      await this.learn();
    } finally {
      this.lastEndMs = this.clock.monotonicMs();
    }
  }
}
