/**
 * Serves a Fetch at a relay. Its partitions may be led by this broker and by several others. All are fetched in parallel, and
 * the first with data ends the wait. In a fetch session, only the partitions that have changed cost time.
 */
import { PlainSignal } from "../../base/waits/plain-signal.ts";
import type { TopicView } from "../../metadata/cluster-metadata.ts";
import { ErrorCodes } from "../../protocol/error-codes.ts";
import type { RelayLane } from "../../zones/lanes/relay-lane.ts";
import type { Relay } from "../../zones/relay.ts";
import { dropRecords, type FetchRead, type FetchTarget, findTargetTopic, isSameTopic, type TargetRead } from "../fetch/fetch-read.ts";
import { type FetchWaitOptions, type FetchWaitServices, findSession, readWhenEnough, type SessionRead } from "../fetch/fetch-wait.ts";
import type { RemoteReading, SessionPartitions, Turn } from "../fetch/session-partitions.ts";
import { isAllowed, PERMISSIONS } from "../permissions.ts";
import type { ApiServices } from "../services.ts";
import { failUnreached, newRelayedRead, OwnerFetch } from "./owner-fetch.ts";
import { PollClient } from "./poll-client.ts";

type Services = FetchWaitServices & Pick<ApiServices, "storage">;

/**
 * How long a relay waits for slow leaders beyond the client's maximum wait, before it responds without them. That is enough time to
 * fetch records again after their transfer through the bucket has failed.
 */
const LATE_MS = 5_000;

/** Where the partitions of a fetch session, or of a single request, are read. */
interface Routing {
  /** The revision of the routes by which all partitions were routed. */
  revision: number;
  /** By the leader's node id. */
  readonly clients: Map<number, PollClient>;
  /** The current request's partitions whose leader cannot be reached. */
  unreached: TargetRead[];
}

const NO_READING: RemoteReading = { stop() {} };

export class RelayedFetch {
  readonly #services: Services;
  readonly #relay: Relay;
  readonly #clients = new WeakMap<RelayLane, PollClient>();
  readonly #sessions = new WeakMap<SessionPartitions, Routing>();

  constructor(services: Services, relay: Relay) {
    this.#services = services;
    this.#relay = relay;
  }

  /** Fetches the partitions from their leaders. Returns undefined if this broker is the relay for none of them. */
  tryRead(wanted: readonly FetchTarget[] | SessionRead, options: FetchWaitOptions): Promise<FetchRead> | undefined {
    return "session" in wanted ? this.#tryReadSession(wanted, options) : this.#tryReadAll(wanted, options);
  }

  /** The reads have the order of `targets`. */
  #tryReadAll(targets: readonly FetchTarget[], options: FetchWaitOptions): Promise<FetchRead> | undefined {
    if (!this.#relay.routes.isInUse) return undefined;
    const routing: Routing = { revision: 0, clients: new Map(), unreached: [] };
    const tryRelay = this.#makeRouter(routing, options);
    const own = targets.filter((target, turn) => tryRelay({ target, turn }) === undefined);
    if (own.length === targets.length) return undefined;
    return this.#read(routing, own.length === 0 ? undefined : own, options).then((read) => {
      const reads = new Map(read.reads.map((one) => [one.target, one]));
      return { ...read, reads: targets.flatMap((target) => reads.get(target) ?? []) };
    });
  }

  /** The reads of this broker's own partitions come first. */
  #tryReadSession(fetch: SessionRead, options: FetchWaitOptions): Promise<FetchRead> | undefined {
    const { routes, channels } = this.#relay;
    const session = findSession(fetch);
    if (session === undefined || !(routes.isInUse || this.#sessions.has(session))) return undefined;
    const routing = this.#sessions.getOrInsertComputed(session, () => ({ revision: routes.revision, clients: new Map(), unreached: [] }));
    // A lane can have ended, and the session can have moved to another connection.
    const isKept = ([owner, { lane, partitions }]: [number, PollClient]): boolean =>
      partitions.user === routing && channels.getLane(options.context, owner) === lane;
    if (routing.revision !== routes.revision || !routing.clients.entries().every(isKept)) {
      session.wakeAll();
      routing.clients.clear();
    }
    routing.revision = routes.revision;
    routing.unreached = [];
    session.route(this.#makeRouter(routing, options));
    for (const [owner, { partitions }] of routing.clients) if (partitions.wantedCount === 0) routing.clients.delete(owner);
    if (routing.clients.size + routing.unreached.length === 0) return undefined;
    return this.#read(routing, session.hasLocal ? fetch : undefined, options);
  }

  /**
   * Returns a function that starts to read a partition from its leader, if this broker is its relay. Partitions that ACLs do not let the
   * client read are left to the local read, which rejects them.
   */
  #makeRouter(routing: Routing, options: FetchWaitOptions): (partition: Turn) => RemoteReading | undefined {
    const { context, usesTopicIds, isReadCommitted } = options;
    const { image } = this.#services.metadata;
    let last: { readonly target: FetchTarget; readonly topic: TopicView | undefined; isAllowed?: boolean } | undefined;
    return ({ target, turn }) => {
      if (last === undefined || !isSameTopic(last.target, target))
        last = { target: { ...target }, topic: findTargetTopic(image, target, usesTopicIds) };
      const { topic } = last;
      const owner = topic && this.#relay.routes.findOwner(topic, target.partition, false);
      if (topic === undefined || owner === undefined) return undefined;
      last.isAllowed ??= isAllowed(this.#services, context, PERMISSIONS[1].topic, topic.name, true);
      if (!last.isAllowed) return undefined;
      target.topicName = topic.name;
      const client = routing.clients.get(owner) ?? this.#tryAddClient(routing, owner, options);
      const leaderEpoch = image.getPartition(topic.topicId, target.partition)?.leaderEpoch ?? -1;
      if (client !== undefined) return client.partitions.want({ target, turn, topic, leaderEpoch, isReadCommitted });
      routing.unreached.push(failUnreached(newRelayedRead({ target, topic })));
      return NO_READING;
    };
  }

  #tryAddClient(routing: Routing, owner: number, { context }: FetchWaitOptions): PollClient | undefined {
    const lane = this.#relay.channels.getLane(context, owner);
    if (lane === undefined) return undefined;
    const client = this.#clients.getOrInsertComputed(lane, () => new PollClient(this.#services, this.#relay, lane));
    client.partitions.use(routing);
    routing.clients.set(owner, client);
    return client;
  }

  async #read(
    { clients, unreached }: Routing,
    own: readonly FetchTarget[] | SessionRead | undefined,
    options: FetchWaitOptions,
  ): Promise<FetchRead> {
    const { context, isReadCommitted, minBytes, maxBytes } = options;
    const limits = { apiVersion: context.apiVersion, isReadCommitted, minBytes, maxBytes };
    const owners = Array.from(clients.values(), (client) => new OwnerFetch(client, limits));
    const stopWaiting = new PlainSignal();
    const local = own && readWhenEnough(this.#services, own, { ...options, stopWaiting });
    const endedMs = await this.#wait(owners, unreached.length > 0, local, options);
    stopWaiting.abort();
    // Take the results of the remote leaders before awaiting the local read, because those results expire. They also come first when the
    // response's size limit is divided up, because local records can be read again at no cost.
    let bytes = 0;
    const count = (one: TargetRead): TargetRead => {
      bytes += one.slice?.sizeBytes ?? 0;
      return one;
    };
    const getRoomBytes = (): number => (bytes === 0 ? Number.POSITIVE_INFINITY : Math.max(0, maxBytes - bytes));
    const remote = owners
      .flatMap((owner) => Array.from(owner.listPending(endedMs), (partition) => ({ owner, partition, turn: partition.wanted!.turn })))
      .sort((left, right) => left.turn - right.turn)
      .map(({ owner, partition }) => count(inClientTerms(owner.take(partition, getRoomBytes(), endedMs), options)));
    for (const owner of owners) owner.end();
    const here = ((await local)?.reads ?? []).map((one) => count((one.slice?.sizeBytes ?? 0) > getRoomBytes() ? dropRecords(one) : one));
    return { reads: [...here, ...remote, ...unreached], bytes, isUrgent: false };
  }

  /**
   * Waits until the Fetch response can be sent, because a leader has data or the maximum wait has passed. Resolves to the monotonic time of
   * that moment.
   */
  async #wait(
    owners: readonly OwnerFetch[],
    hasErrors: boolean,
    local: Promise<FetchRead> | undefined,
    { maxWaitMs, context, stopWaiting }: FetchWaitOptions,
  ): Promise<number> {
    const { clock, waiters } = this.#services;
    const signal = context.connection.closed;
    const deadlineMs = clock.monotonicMs() + maxWaitMs;
    const { promise, resolve } = Promise.withResolvers<number>();
    let ofOwn: "waits" | "news" | "none" = local === undefined ? "none" : "waits";
    let isOver = false;
    const end = (nowMs: number): void => {
      isOver = true;
      resolve(nowMs);
    };
    const giveUp = (): void => end(clock.monotonicMs());
    const step = (): void => {
      if (isOver) return;
      const nowMs = clock.monotonicMs();
      const hasNews = hasErrors || ofOwn === "news" || owners.some((owner) => owner.hasNews) || waiters.isDraining || stopWaiting.aborted;
      const leftMs = Math.max(0, deadlineMs - nowMs);
      for (const owner of owners) owner.advance(leftMs, step);
      if (owners.some((owner) => owner.isAwaited)) return;
      if (!hasNews && !(ofOwn === "none" && owners.every((owner) => owner.isDone))) return;
      if (!owners.map((owner) => owner.renewOldEnds(nowMs, leftMs, step)).includes(true)) end(nowMs);
    };
    void local?.then(({ bytes, isUrgent }) => {
      ofOwn = bytes > 0 || isUrgent ? "news" : "none";
      step();
    });
    const timers = [clock.schedule(Math.max(0, maxWaitMs), step), clock.schedule(Math.max(0, maxWaitMs) + LATE_MS, giveUp)];
    signal.addEventListener("abort", giveUp);
    stopWaiting.addEventListener("abort", step);
    step();
    const endedMs = await promise;
    signal.removeEventListener("abort", giveUp);
    stopWaiting.removeEventListener("abort", step);
    for (const timer of timers) timer.cancel();
    return endedMs;
  }
}

/** Converts errors about topic ids for a client that fetches by name. The relay always asks the leader by topic id. */
function inClientTerms(one: TargetRead, { usesTopicIds }: FetchWaitOptions): TargetRead {
  const isAboutId = one.errorCode === ErrorCodes.UNKNOWN_TOPIC_ID || one.errorCode === ErrorCodes.INCONSISTENT_TOPIC_ID;
  if (isAboutId && !usesTopicIds) one.errorCode = ErrorCodes.UNKNOWN_TOPIC_OR_PARTITION;
  return one;
}
