/**
 * One running broker, with its start-up log message, its readiness, its fencing and its graceful shutdown (drain). `wire-up.ts` creates it.
 */

import type { ApiHandler } from "../api/handler.ts";
import { formatHostAndPort } from "../base/ip-address.ts";
import { messageOf, Trouble } from "../base/trouble.ts";
import { withDeadline } from "../base/waits/deadline.ts";
import { findStoreCause } from "../cluster/fitness/store-cause.ts";
import { type Lease, NO_LEASE } from "../cluster/lease.ts";
import { MachineReadiness } from "../cluster/machine-readiness.ts";
import type { ListenerConfig } from "../config/config.ts";
import { describeConsole } from "../config/security/console-access.ts";
import { takenOverTrouble } from "../controller/broker-channel.ts";
import type { DownNeighbours } from "../machine/down-brokers.ts";
import type { LocalListener } from "../machine/status-socket.ts";
import type { RecoveredOpening } from "../partition/opening/recovered-opening.ts";
import type { FetchWaiters } from "../partition/waiters/fetch-waiters.ts";
import { type Condition, toCondition, toText } from "../protocol/causes/conditions.ts";
import type { StorageState } from "../storage/storage.ts";
import { SIDE_SEALED } from "../storage/wal/sides/wal-side.ts";
import type { RelayDrain } from "../zones/relayed-clients.ts";
import type { StoreWatchers } from "./life/wire-store-checks.ts";
import type { ServingParts } from "./parts.ts";
import type { Services } from "./services.ts";
import type { FirstTopicCreation } from "./start/create-first-topics.ts";
import type { KeptWal } from "./start/surplus-wals.ts";
import type { BrokerFencing } from "./wal/wire-fencing.ts";
import type { Replicas } from "./wal/wire-replicas.ts";
import type { Sides } from "./wal/wire-sides.ts";
import type { Cluster } from "./wire-cluster.ts";
import type { Coordinators } from "./wire-coordinators.ts";
import type { HttpListeners } from "./wire-http.ts";

/** The longest time that a stopping broker waits for running HTTP API requests that change something. */
const HTTP_CHANGES_MS = 2_000;
/**
 * A stopping broker tells the new coordinators of its consumer groups about the members' sessions, and about members that have left. It
 * waits at most this long for that.
 */
const GROUP_MOVES_MS = 2_000;
/** The longest time that a stopping broker without partitions waits for the open requests of relayed clients. */
const RELAYED_REQUESTS_MS = 1_000;
/**
 * The shutdown timeout of a broker that has stopped writing to the object store because the store has failed a safety check. Such a broker
 * cannot upload its WAL, so waiting longer would not help.
 */
const DISTRUSTING_DRAIN_MS = 2_000;

/** What a graceful shutdown needs of this broker's relay. */
interface StoppingRelay {
  drain(withinMs: number): RelayDrain;
  /** Resolves when the connections that other relays bring here are closed, or after `withinMs`. */
  drainRelayed(withinMs: number): Promise<void>;
  readonly writer: { deleteAll(): Promise<void> };
}

interface HttpRequests {
  /** Rejects new requests. Resolves when those that change something are answered, or after `withinMs`. */
  close(withinMs: number): Promise<void>;
}

/**
 * The components that a broker's graceful shutdown and its readiness checks use directly. All other components are registered in
 * `services`.
 */
export interface BrokerParts extends ServingParts {
  readonly services: Services;
  readonly storeChecks: StoreWatchers;
  readonly sides: Sides;
  readonly replicas: Pick<Replicas, "uploadAll" | "listDependentWals">;
  readonly lease: Lease | undefined;
  readonly fencing: BrokerFencing | undefined;
  readonly recovered: RecoveredOpening;
  readonly firstTopics: FirstTopicCreation;
  readonly waiters: FetchWaiters;
  readonly cluster: Cluster;
  readonly coordinators: Coordinators;
  readonly relay: StoppingRelay | undefined;
  readonly http: HttpListeners | undefined;
  readonly stopGate: HttpRequests;
  readonly handlers: readonly ApiHandler[];
  /** The leftover WALs of this machine that this broker could not upload at its start. */
  readonly keptWals?: readonly KeptWal[];
  readonly readDownNeighbours?: (() => DownNeighbours) | undefined;
}

export interface StartFacts {
  /** When the start began, by the monotonic clock. */
  readonly startedMs: number;
  /** The listeners, with the ports that they are actually bound to. */
  readonly listeners: readonly ListenerConfig[];
  readonly advertised: readonly ListenerConfig[];
  /** How the broker chose its advertised host, for the listeners that do not configure one. */
  readonly advertisedBy: string;
  readonly walDescription: string;
  readonly walId: string;
  /** The ids of this node's earlier WALs that are not attached. A partition is offline if its newest records are in one of them. */
  readonly missingWalIds: readonly string[];
  /** The duration of each step of the start. */
  readonly steps: Readonly<Record<string, number>>;
}

/** The fraction of the shutdown timeout for which the broker waits for requests in flight, before it closes their connections. */
const REQUESTS_SHARE = 0.4;
/**
 * The fraction of the shutdown timeout for which a stopping broker waits for other brokers and for clients. Clients need that time to
 * switch to the new leaders. Other brokers may keep their WAL replicas on this broker, and must first move them elsewhere or be failed
 * over.
 */
const OTHERS_SHARE = 0.4;

const placeOf = ({ name, host, port }: ListenerConfig): string => `${name}://${formatHostAndPort(host, port)}`;

const describeStorage = ({ kind, reason }: StorageState): string => `storage is ${kind}${reason === undefined ? "" : `: ${reason}`}`;

export class Broker {
  /** Resolves when this broker may acknowledge nothing more, because it was replaced, or its WAL or its uploads have failed. */
  readonly whenFenced: Promise<Trouble>;
  readonly leaving: Cluster["leaving"];
  readonly machine: MachineReadiness;
  /** True after a graceful shutdown if the metadata log records that this broker has stopped. */
  isStopRecorded = false;
  /** The advertised listeners. The list is empty before `start`. */
  listeners: readonly LocalListener[] = [];
  private readonly parts: BrokerParts;
  private readonly fence = Promise.withResolvers<Trouble>();
  private isFenced = false;
  private isDraining = false;
  private missingWalIds: readonly string[] = [];

  constructor(parts: BrokerParts) {
    this.parts = parts;
    this.leaving = parts.cluster.leaving;
    this.machine = new MachineReadiness({
      ...parts,
      metrics: parts.world.metrics,
      nodeId: parts.config.nodeId,
      brokerCount: parts.config.getNumber("machine.brokers"),
      listOwnProblems: () => [...this.getReadinessProblems(), ...this.getImpairments()].map(toText),
    });
    this.whenFenced = this.fence.promise;
    parts.metadata.onFenced((reason) => this.fenceOff(reason));
    parts.owned.wal.onStateChange((state) => {
      if (state.kind !== "failed") return;
      this.fenceByWal(state.code === SIDE_SEALED ? takenOverTrouble("its WAL is sealed") : walFailed(state.reason));
    });
    parts.fencing?.whenDeviceTaken.then((trouble) => this.fenceByWal(trouble));
    parts.owned.storage.whenUploadsFailed.then((reason) => {
      // During a graceful shutdown a failed upload does not fence the broker. The shutdown ends by itself, and reports what stays in the
      // WAL.
      if (!this.isFenced && !this.isDraining) this.fenceByWal(uploadsFailed(reason));
    });
  }

  /** Starts serving clients, and logs one line about it. The recovered partitions are opened in the background. */
  async start(facts: StartFacts): Promise<void> {
    const { config, world, store, metadata, peers, owned, recovered, services, coordinators, server, handlers } = this.parts;
    const [http, registry] = [this.parts.http?.servers.get("http"), this.parts.http?.servers.get("registry")];
    const { storage } = owned;
    this.missingWalIds = facts.missingWalIds;
    this.listeners = facts.advertised.map(({ name, securityProtocol, host, port }) => {
      const opened = facts.listeners.find((listener) => listener.name === name)!;
      return { name, securityProtocol, opened: { host: opened.host, port: opened.port }, advertised: { host, port } };
    });
    for (const id of storage.getRecoveredStreams()) {
      if (metadata.image.getTopicById(id.topicId) === undefined) storage.dropRecovered(id);
    }
    server.startServing(handlers, () => metadata.catchUp());
    coordinators.loadOwned();
    world.logger.info("broker.started", `Weir ${world.version} serves`, {
      version: world.version,
      commit: world.commit,
      readyMs: Math.round(world.clock.monotonicMs() - facts.startedMs),
      clusterId: metadata.image.clusterId,
      nodeId: config.nodeId,
      brokerEpoch: metadata.brokerEpoch,
      listeners: facts.listeners.map(placeOf).join(","),
      advertised: facts.advertised.map(placeOf).join(","),
      advertisedBy: facts.advertisedBy,
      peer: peers.local.port === 0 ? "none" : formatHostAndPort(peers.local.host, peers.local.port),
      http: http === undefined ? "none" : `${http.host}:${http.port}`,
      wal: facts.walDescription,
      walId: facts.walId,
      store: store.description,
      probed: "conditional writes",
      ringBytes: config.ringCapacityBytes,
      largestBatchBytes: config.sizeLimits.largestBatchBytes,
      recovering: storage.getRecoveredStreams().length,
      ...facts.steps,
    });
    if (http !== undefined) world.logger.info("console.started", describeConsole(config, http.port));
    if (registry !== undefined) world.logger.info("registry.listening", describeConsole(config, registry.port, "registry"));
    services.start();
    metadata.keepProducerIds();
    // Open the recovered partitions, and then load the group and transaction coordinators again. State whose records are only in the WAL
    // can be read only once its partition is open.
    recovered.run(storage.getRecoveredStreams()).then(() => coordinators.loadOwned(), world.onBug);
  }

  /** Returns conditions that operators should know about, although all of the broker's work succeeds or soon will. */
  getWarnings(): readonly Condition[] {
    const { owned, server, services } = this.parts;
    const texts = [...this.machine.readWarnings(), ...owned.storage.admission.getWarnings(), ...server.getWarnings()];
    return [...texts.map(toCondition), ...services.getWarnings()];
  }

  /**
   * Returns why some of the topics in the setting `create.topics` do not exist yet. Missing topics do not affect the broker's readiness.
   */
  getMissingTopics(): readonly Condition[] {
    return this.parts.firstTopics.getWarnings();
  }

  /**
   * Returns the reasons why this broker is not ready: it serves no clients now, is about to stop, or lacks records of its own WAL. An empty
   * list means that it is ready.
   */
  getReadinessProblems(): readonly Condition[] {
    const { lease, owned, storeChecks, cluster, recovered } = this.parts;
    const problems: Condition[] = [];
    if (this.isDraining) problems.push({ text: "the broker is draining" });
    const { status } = this.leaving;
    if (status?.isReady === false) problems.push({ text: status.text });
    if (lease?.isHeld === false) problems.push({ text: NO_LEASE });
    const { state, heldStreamCount } = owned.storage;
    if (state.kind !== "serving" && state.kind !== "wal-full") problems.push({ text: describeStorage(state) });
    const distrust = storeChecks.getDistrust();
    if (distrust !== undefined) problems.push({ text: `nothing is acknowledged: ${distrust.message}`, cause: findStoreCause(distrust) });
    problems.push(...cluster.fitness.describe().problems);
    // The broker is not ready while it is still opening the partitions that it has recovered from its WAL. That is the last step of
    // startup, and ends without any action by the operator.
    const { count, trouble } = recovered.left;
    if (count > 0 && trouble === undefined) problems.push({ text: `${count} recovered partitions are not open yet` });
    // A missing or damaged WAL lasts until an operator acts. It makes the broker unready, so that a rolling restart that waits for
    // /readyz stops before it harms the next broker.
    if (this.missingWalIds.length > 0)
      problems.push({
        text: `partitions are offline because WAL ${this.missingWalIds.join(", ")} is not attached: see wal.missing in the log`,
      });
    if (heldStreamCount > 0)
      problems.push({ text: `the WAL is damaged and ${heldStreamCount} partitions are offline: see wal.damaged in the log` });
    return problems;
  }

  /**
   * Returns the failures that do not make the broker unready, such as an unavailable object store. Such a failure can hit all brokers at
   * once, and if all became unready, a load balancer would have no broker for new clients. These failures do make the cluster unhealthy, so
   * a rolling restart must wait.
   */
  getImpairments(): readonly Condition[] {
    const { owned, store, cluster, recovered } = this.parts;
    const { state, storeTrouble, heldStreamCount } = owned.storage;
    const found: Condition[] = [];
    if (state.kind === "wal-full")
      found.push({ text: describeStorage(state), cause: heldStreamCount > 0 ? undefined : findStoreCause(storeTrouble) });
    if (store.outage !== undefined)
      found.push({ text: `the object store is unavailable: ${store.outage.message}`, cause: findStoreCause(store.outage) ?? "store" });
    else if (storeTrouble !== undefined) {
      const isOfDevice = storeTrouble.code.startsWith("wal-");
      const text = `uploads wait for ${isOfDevice ? "the WAL's device" : "the object store"}: ${storeTrouble.message}`;
      found.push({ text, cause: isOfDevice ? undefined : (findStoreCause(storeTrouble) ?? "store") });
    }
    found.push(...cluster.fitness.describe().impairments);
    const { count, trouble } = recovered.left;
    if (count > 0 && trouble !== undefined)
      found.push({ text: `${count} recovered partitions are not open yet: ${trouble.message}`, cause: findStoreCause(trouble) });
    return found;
  }

  /**
   * Shuts down gracefully: stops accepting connections, answers pending requests, uploads the records that are only in the WAL, and closes.
   * Returns false if something still depends on the WAL or its device. Even then, no acknowledged record is lost. `leftMs` is the time
   * until the machine is terminated. It shortens the waits for other brokers and clients, but not the upload.
   */
  async drain(reason: string, withinMs: number, leftMs = withinMs): Promise<boolean> {
    this.isDraining = true;
    const { world, store, metadata, peers, owned, recovered, waiters, server, http, services, cluster, relay } = this.parts;
    services.reach("begun");
    const deadlineMs = this.parts.storeChecks.getDistrust() === undefined ? withinMs : Math.min(withinMs, DISTRUSTING_DRAIN_MS);
    const plannedMs = Math.min(deadlineMs, leftMs);
    const { storage, partitions } = owned;
    const startedMs = world.clock.monotonicMs();
    world.logger.info(
      "broker.draining",
      `${reason}: the broker uploads the rest of the WAL, hands its partitions over to other brokers if there are any, and finishes open requests`,
      {
        deadlineMs,
        connections: server.connectionCount,
      },
    );
    const abort = new AbortController();
    const giveUp = (): "late" => {
      abort.abort(new Trouble({ code: "drain-deadline", message: `the drain took longer than ${deadlineMs} ms`, retryable: false }));
      return "late";
    };
    let isWalEmpty = false;
    const work = async (): Promise<"done"> => {
      const endUserStreams = http && (() => this.parts.stopGate.close(Math.min(HTTP_CHANGES_MS, plannedMs / 10)));
      const { groups } = this.parts.coordinators;
      const beforeLeaving = async (): Promise<void> => {
        await endUserStreams?.();
        await groups.whenMovesTold(Math.min(GROUP_MOVES_MS, plannedMs / 10));
        await relay?.drainRelayed(Math.min(RELAYED_REQUESTS_MS, plannedMs / 10));
      };
      const othersMs = plannedMs * OTHERS_SHARE;
      const hasLeft = await cluster.depart(othersMs, relay?.drain(othersMs), beforeLeaving, () => groups.hasStaleMembers);
      if (endUserStreams !== undefined) await endUserStreams();
      // Close the connections to other brokers once this broker has left the cluster, because they would reject them from now on.
      if (hasLeft) await peers.close();
      services.reach("handed-over");
      const answered = server.drain(plannedMs * REQUESTS_SHARE);
      waiters.drain();
      await answered;
      services.reach("answered");
      // A broker that has left the cluster uploads nothing, because it may not write to the metadata log. Any records still in its WAL
      // belong to deleted topics.
      await Promise.all([
        hasLeft ? undefined : storage.flushToObjects(abort.signal),
        relay?.writer.deleteAll(),
        this.parts.replicas.uploadAll(),
      ]);
      recovered.close();
      partitions.close();
      await storage.close();
      services.reach("uploaded");
      await this.parts.sides.close();
      isWalEmpty = hasLeft || storage.isAllCommitted([...owned.ownership.list()]);
      await metadata.close({ signOff: !hasLeft, isWalEmpty });
      this.isStopRecorded = hasLeft || metadata.hasSignedOff;
      await peers.close();
      await store.close();
      await http?.close();
      return "done";
    };
    const ended = await withDeadline(world.clock, deadlineMs, work(), giveUp).catch((error: unknown) => error);
    services.reach("ended");
    // The HTTP port is closed even after a timeout. A process that hangs in a disk write cannot exit, so its port would stay open
    // without answering.
    if (ended === "late") await http?.close();
    const remains = this.describeRemains(ended, isWalEmpty);
    const tookMs = Math.round(world.clock.monotonicMs() - startedMs);
    world.logger.info("broker.stopped", remains ?? "all records are in the object store", { tookMs });
    return remains === undefined;
  }

  /**
   * Describes why this broker's WAL or device must be kept after the shutdown, for example for records that were not uploaded. Returns
   * undefined if there is no such reason.
   */
  private describeRemains(ended: unknown, isWalEmpty: boolean): string | undefined {
    const { world, metadata, replicas, recovered, owned, keptWals = [] } = this.parts;
    const walIds = replicas.listDependentWals().join(",");
    const keep =
      "the WALs of other brokers still depend on their replicas on this broker's device: keep the device, and start the broker with it again";
    if (walIds !== "") world.logger.warn("broker.keeps-copies", keep, { walIds });
    if (ended === "late") return "the drain deadline has passed; records that are not uploaded yet stay in the WAL";
    if (ended !== "done") return messageOf(ended);
    const count = Math.max(recovered.left.count, owned.storage.heldStreamCount);
    if (!isWalEmpty && count === 0) return "some records were written after the last upload, and stay in the WAL";
    if (!isWalEmpty)
      return `all records are in the object store, except those of ${count} recovered partitions that were never opened; they stay in the WAL`;
    if (!this.isStopRecorded) return "all records are in the object store, but the stop is not recorded there, so the WAL is still needed";
    if (walIds !== "") return keep;
    const missing = this.missingWalIds.filter((walId) => metadata.image.hasPartitionsOf(walId));
    if (missing.length > 0)
      return `WAL ${missing.join(", ")} is not attached, and may have records that are not in the object store, so keep its volume: see wal.missing in the log`;
    const places = keptWals.filter((wal) => wal.isNeeded(metadata.image)).map(({ place }) => place);
    if (places.length === 0) return undefined;
    return `this broker's records are in the object store, but ${places.join(", ")} must be kept: see wal.surplus-needed in the log`;
  }

  private fenceByWal(reason: Trouble): void {
    this.parts.world.logger.error("broker.fenced", reason.message, { code: reason.code });
    this.fenceOff(reason);
  }

  private fenceOff(reason: Trouble): void {
    this.isFenced = true;
    this.parts.server.abort();
    this.parts.services.fenceOff();
    void this.parts.peers.close();
    // The HTTP port is closed now, because a process that hangs in a disk write cannot exit, so its port would stay open without
    // answering.
    void this.parts.http?.close();
    this.fence.resolve(reason);
  }
}

function walFailed(reason: string | undefined): Trouble {
  return new Trouble({
    code: "wal-failed",
    message: `the WAL has failed${reason === undefined ? "" : `: ${reason}`}; this broker acknowledges nothing more`,
    remedy: "restart the broker: it recovers from the device, or reports what is wrong with it",
    retryable: false,
    exitCode: 70,
  });
}

function uploadsFailed(reason: string): Trouble {
  return new Trouble({
    code: "upload-failed",
    message: `uploads have stopped: ${reason}; this broker acknowledges nothing more`,
    remedy: "restart the broker with the same WAL: it uploads the records from there",
    retryable: false,
    exitCode: 70,
  });
}
