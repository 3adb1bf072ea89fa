/**
 * Opens the cluster's metadata when a broker starts. There are two steps, because the WAL is opened in between:
 *
 * 1. `openClusterMetadata` reads the cluster's id, the newest snapshot, and the log entries after it. It creates the cluster if there is
 * none and the WAL is blank. The caller then checks whether a former process with this node id is still alive (`previous`).
 * 2. `OpenedCluster.register` writes one log entry that registers this broker and makes it the controller. The caller then scans the WAL
 * from the position up to which it is uploaded, and calls `recordWalOpened`.
 *
 * That position is final only after step 2. For example, the log ends at entry 20, and the former process is still writing entry 21 to
 * record an upload. If its PUT wins, this broker applies the entry and registers in entry 22. If the registration wins, the former
 * process's PUT fails.
 *
 * README.md lists the requests to the object store.
 */
import { assert } from "../base/assert.ts";
import type { Clock } from "../base/clock.ts";
import type { Crc32c } from "../base/crc32c.ts";
import { type Random, randomUuid } from "../base/random.ts";
import { NO_PEER_LISTENER } from "../metadata/broker-status.ts";
import { NEWEST_FORMAT } from "../metadata/cluster-format.ts";
import type { BrokerState, WalState } from "../metadata/entities.ts";
import type { ClusterImage } from "../metadata/image.ts";
import { type FoundClusterId, readOrCreateClusterId } from "../metadata/log/cluster-id.ts";
import { refuseGap } from "../metadata/log/gaps.ts";
import { MetadataLog } from "../metadata/log/metadata-log.ts";
import { PageReader } from "../metadata/pages/page-reader.ts";
import type { Listener, MemberInfo } from "../metadata/record-parts.ts";
import type { Accusation } from "../metadata/takeovers/takeover-state.ts";
import type { ObjectStore } from "../objectstore/object-store.ts";
import { ScopedStore } from "../objectstore/scoped-store.ts";
import { NoPeers } from "../peer/no-peers.ts";
import type { PeerNetwork } from "../peer/peer-network.ts";
import type { Logger, Metrics } from "../telemetry/telemetry.ts";
import { type CheckPresence, checkByPing } from "./absence.ts";
import { BrokerChannel } from "./broker-channel.ts";
import { BrokerMetadata, type UndeleteOptions } from "./broker-metadata.ts";
import { catchUp } from "./catch-up.ts";
import type { Answer, BrokerRegistration, PageRepair, Request } from "./changes.ts";
import { Controller } from "./controller.ts";
import { connectThroughRecoveringBroker, connectToController, type Relay } from "./controller-client.ts";
import { GarbageCollector } from "./gc/garbage-collector.ts";
import { DEFAULT_SWEEP_INTERVAL_MS, standsInForController } from "./gc/sweep-times.ts";
import { KeyTracker } from "./key-tracker.ts";
import { claimNodeId } from "./node-id.ts";
import { PageWriter } from "./page-writer.ts";
import { DEFAULT_SNAPSHOT_EVERY_SLOTS } from "./snapshot-times.ts";
import { occupiedTrouble } from "./sole-broker.ts";
import { StartedBrokers } from "./started-brokers.ts";

export interface OpenClusterOptions {
  /** The object store client. The caller must pass one that retries failed requests and records metrics about its requests. */
  readonly store: ObjectStore;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
  readonly metrics: Metrics;
  readonly onBug: (error: unknown) => void;
  readonly crc32c: Crc32c;
  /**
   * The broker's node id, or `{ ofWal: walId }` to have it determined automatically. In that case the broker gets the node id that its WAL
   * was registered with, or a new one if there is none (`node-id.ts`).
   */
  readonly nodeId: number | { readonly ofWal: string };
  /** The result of an earlier `findClusterId`, which saves reading the cluster's id from the bucket again. */
  readonly found?: FoundClusterId;
  /** The setting `cluster.id`, if the operator has given one. */
  readonly askedId?: string | undefined;
  /** The cluster id in the WAL's header. It is absent when the WAL is blank. */
  readonly walClusterId?: string;
  /** How long an unreferenced object stays before it is deleted. The default is 60 s. */
  readonly garbageGraceMs?: number;
  /** How long an object stays after its data was rewritten into other objects. The default is 24 hours. */
  readonly replacedRetentionMs?: number;
  /** How long log compaction can be undone. The default is `replacedRetentionMs`. */
  readonly uncleanedRetentionMs?: number;
  /**
   * The settings for keeping deleted topics, so that `weir topic undelete` can restore them. If they are absent, this process deletes
   * topics permanently at once. It also never removes the deleted topics that are already being kept.
   */
  readonly undelete?: UndeleteOptions;
  /**
   * The time between two rounds of deleting the objects that stopped brokers have left, from `sweep.interval.ms`. The default is an hour.
   */
  readonly sweepIntervalMs?: number;
  /**
   * Opens a bucket other than the cluster's main one, so that garbage collection can delete the old WAL replicas there. If this function is
   * left out, the process deletes no old WAL objects in any bucket.
   */
  readonly openSideStore?: (store: string) => Promise<ObjectStore>;
  /** The other buckets in this broker's settings, which are always searched for obsolete WAL objects. */
  readonly sideStores?: readonly string[];
  /**
   * Overrides how many objects one metadata page lists. A page is an object in the bucket that lists other objects or pages. Tests
   * set this low, so that a few objects already make several levels of pages.
   */
  readonly pageWidth?: number | undefined;
  /** A snapshot of the metadata is due after this many log entries at the latest. The default is 1,000. */
  readonly snapshotEverySlots?: number;
  /** Whether more than one node id may use the cluster. The default is false (`sole-broker.ts`). */
  readonly allowSeveralBrokers?: boolean;
  /**
   * Overrides the check that a broker is alive, which runs before partitions are assigned to that broker. It is meant for a process that
   * has no connections to the brokers. The default check pings the broker over such a connection.
   */
  readonly checkPresence?: CheckPresence;
}

export interface RegisterOptions {
  readonly walId: string;
  readonly rack: string | undefined;
  /** The advertised listeners, at which clients reach this broker. */
  readonly listeners: readonly Listener[];
  /** The information that other brokers need to reach this broker and its WAL. Without it, they can reach neither. */
  readonly member?: Omit<MemberInfo, "formatLevel">;
  /** The connections to the other brokers. By default there are none. */
  readonly peers?: PeerNetwork;
  /**
   * A process that recovers a failed broker's WAL registers under that broker's node id. This is the broker epoch that the broker had when
   * it was found dead. The registration fails if the epoch has changed since, for example because the broker has restarted.
   */
  readonly expectedEpoch?: number | undefined;
  readonly side?: BrokerRegistration["side"];
  /**
   * The node ids of brokers that used to run on this machine, and are no longer started because the setting `brokers` was lowered. In a
   * cluster that allows only one broker, their partitions do not keep this broker from registering.
   */
  readonly formerNeighbours?: readonly number[];
  readonly regionBytes?: BrokerRegistration["regionBytes"];
  readonly http?: BrokerRegistration["http"];
  readonly takeover?: BrokerRegistration["takeover"];
  readonly witness?: BrokerRegistration["witness"];
  /**
   * Forwards requests to the controller through the broker that started this process. It is set only in a child process that recovers a
   * failed broker's WAL.
   */
  readonly relay?: Relay | undefined;
  /**
   * Aborting this signal cancels the broker's registration and fails all its later metadata changes. A request that was already sent may
   * still be written to the metadata log.
   */
  readonly signal?: AbortSignal;
}

const UNKNOWN_MEMBER = { machineId: "", walPlace: "", processId: 0, processStart: "", ...NO_PEER_LISTENER };

const DEFAULT_GARBAGE_GRACE_MS = 60_000;
const DEFAULT_REPLACED_RETENTION_MS = 86_400_000;

/**
 * Reads the cluster's metadata from the bucket. Rejects with an error of the object store, or with the error code "cluster-missing",
 * "cluster-object-missing", "wal-foreign-cluster" or "metadata-...".
 */
export async function openClusterMetadata(options: OpenClusterOptions): Promise<OpenedCluster> {
  const { store, random, crc32c, logger, found, askedId, walClusterId } = options;
  const onRestored = (clusterId: string): void =>
    logger.warn("cluster.object-restored", "weir.cluster was missing and is created again; run `weir audit` to see what else is", {
      clusterId,
    });
  const { clusterId, isNew } = await readOrCreateClusterId({ store, random, crc32c, found, askedId, walClusterId, onRestored });
  const clusterStore = new ScopedStore(store, clusterId);
  const log = await MetadataLog.open(clusterId, isNew, { ...options, store: clusterStore });
  if (!isNew) await refuseGap(clusterStore, log);
  const { nodeId } = options;
  const ownId = typeof nodeId === "number" ? nodeId : await claimNodeId(clusterStore, log, nodeId.ofWal);
  return new OpenedCluster(log, clusterStore, ownId, options);
}

export class OpenedCluster {
  /** The object store, scoped to the cluster's prefix. The storage layer reads and writes segment objects through it. */
  readonly clusterStore: ObjectStore;
  readonly nodeId: number;
  readonly #log: MetadataLog;
  readonly #options: OpenClusterOptions;

  constructor(log: MetadataLog, clusterStore: ObjectStore, nodeId: number, options: OpenClusterOptions) {
    this.#log = log;
    this.clusterStore = clusterStore;
    this.#options = options;
    this.nodeId = nodeId;
  }

  get image(): ClusterImage {
    return this.#log.image;
  }

  /**
   * Gives access to the metadata log, for checking that the bucket has not lost entries that this broker has already read. The log may be
   * used both before and after this broker registers.
   */
  get log(): Pick<MetadataLog, "image" | "mark" | "findLoss" | "readToEnd"> {
    return this.#log;
  }

  /** Reads the metadata log up to the entry with the number `slot`. It is meant for a process that has not yet registered as a broker. */
  reach(slot: number): Promise<void> {
    return this.#log.reach(slot);
  }

  /**
   * Reads the metadata log to its end. Returns a new handle on the cluster's metadata, with which this process can register as the broker
   * `nodeId`. The old handle must not be used afterwards.
   */
  async reopenAs(nodeId: number): Promise<OpenedCluster> {
    await this.#log.readToEnd();
    return new OpenedCluster(this.#log, this.clusterStore, nodeId, { ...this.#options, nodeId });
  }

  /** The latest broker registration with this process's node id. Its listeners show where an earlier process may still be running. */
  get previous(): BrokerState | undefined {
    return this.#log.image.getBroker(this.nodeId);
  }

  /**
   * Lists this node id's earlier WALs that may still hold records which were never uploaded. The partitions of those records stay offline.
   * `walId` is the current WAL.
   */
  getOrphanedWals(walId: string): readonly WalState[] {
    const { image } = this.#log;
    const isOrphaned = (wal: WalState): boolean => wal.nodeId === this.nodeId && wal.walId !== walId && image.hasPartitionsOf(wal.walId);
    return [...image.wals()].filter(isOrphaned);
  }

  /**
   * Writes to the metadata log that a broker is suspected to be dead, which asks that broker to prove that it is alive. The calling process
   * need not be registered as a broker. Returns the number of the log entry that holds the suspicion, or undefined if the suspected broker
   * has restarted or stopped.
   */
  async suspect(accusation: Accusation): Promise<number | undefined> {
    await this.submit({ kind: "suspect", accusation });
    return this.image.getSuspicion(accusation.nodeId)?.slot;
  }

  /**
   * Asks for lost metadata pages (S3 objects that list other objects) to be replaced. The process need not be registered as a broker.
   * Returns an error message for each replacement that was rejected.
   */
  async repairPages(repairs: readonly PageRepair[]): Promise<readonly string[]> {
    const answer = await this.submit({ kind: "repair-pages", repairs });
    assert(answer.kind === "outcomes", `a repair was answered with ${answer.kind}`);
    return answer.outcomes.flatMap((outcome) => (outcome.kind === "refused" ? outcome.message : []));
  }

  /** Handles a controller request in this process and writes the result to the metadata log. No broker registration is needed. */
  async submit(request: Request): Promise<Answer> {
    const controller = new Controller({ ...this.#options, log: this.#log, nodeId: this.nodeId });
    try {
      return await controller.submit(request);
    } finally {
      await controller.close();
    }
  }

  /**
   * Registers this process, which fences any former process with its node id. The cluster must need no migration. Rejects with:
   * - "broker-fenced" if the WAL belongs to another broker.
   * - "cluster-occupied" if the cluster allows only one broker, and another node id uses it.
   * - "registration-changed" if `expectedEpoch` is not the broker's current epoch.
   */
  async register(options: RegisterOptions): Promise<BrokerMetadata> {
    const { walId, rack, listeners, expectedEpoch, side, takeover, witness, relay, signal, peers = new NoPeers() } = options;
    const { clock, random, logger, metrics, onBug, crc32c, allowSeveralBrokers = false } = this.#options;
    const { nodeId } = this;
    const log = this.#log;
    const store = this.clusterStore;
    const checkPresence = this.#options.checkPresence ?? checkByPing(peers, clock, (id) => log.image.getBroker(id)?.brokerEpoch);
    const common = { log, nodeId, clock, random, logger, metrics, onBug };
    const rules = { allowSeveralBrokers, formerNeighbours: options.formerNeighbours };
    const controller = new Controller({ ...common, ...rules, checkPresence, isDraining: () => peers.isDraining });
    const incarnation = randomUuid(random);
    const member = { formatLevel: NEWEST_FORMAT, ...(options.member ?? UNKNOWN_MEMBER) };
    const isNodeIdChosen = typeof this.#options.nodeId !== "number";
    const registration = { nodeId, isNodeIdChosen, expectedEpoch, incarnation, walId, rack, listeners, member, side, takeover, witness };
    const reach = (slot: number, signal: AbortSignal): Promise<void> => catchUp(common, signal, slot);
    const clients = connectToController({ log, controller, peers, nodeId, clock });
    const channel = new BrokerChannel(
      relay === undefined ? clients.own : connectThroughRecoveringBroker(relay, log, clients.own),
      { ...registration, regionBytes: options.regionBytes, http: options.http },
      reach,
    );
    signal?.throwIfAborted();
    signal?.addEventListener("abort", () => {
      channel.fail(signal.reason);
      controller.abort(signal.reason);
    });
    try {
      const occupation = await channel.register();
      if (occupation !== undefined) throw await occupiedTrouble(occupation, nodeId, store);
    } catch (error) {
      // After an aborted broker registration, this process's controller is not closed. Closing it could wait for an object store read that
      // hangs.
      if (signal?.aborted !== true) await controller.close();
      throw error;
    }
    const graceMs = this.#options.garbageGraceMs ?? DEFAULT_GARBAGE_GRACE_MS;
    const snapshotEverySlots = this.#options.snapshotEverySlots ?? DEFAULT_SNAPSHOT_EVERY_SLOTS;
    const isActiveController = (): boolean => controller.isActiveController;
    const replacedRetentionMs = this.#options.replacedRetentionMs ?? DEFAULT_REPLACED_RETENTION_MS;
    const writer = { brokerEpoch: channel.brokerEpoch, walId };
    const keys = new KeyTracker({ ...common, channel, writer });
    const pageWriter = new PageWriter(store, keys, crc32c);
    const collector = new GarbageCollector({
      ...common,
      store,
      channel,
      crc32c,
      pageWriter,
      pageWidth: this.#options.pageWidth,
      isActiveController,
      isStandingIn: () => standsInForController(log.image, nodeId),
      openSideStore: this.#options.openSideStore,
      sideStores: this.#options.sideStores,
      sweepIntervalMs: this.#options.sweepIntervalMs ?? DEFAULT_SWEEP_INTERVAL_MS,
      graceMs,
      replacedRetentionMs,
      uncleanedRetentionMs: this.#options.uncleanedRetentionMs ?? replacedRetentionMs,
      undeleteMs: this.#options.undelete?.keptMs,
      isInMemory: this.#options.undelete?.isInMemory === true,
    });
    return new BrokerMetadata({
      ...common,
      pages: new PageReader(store, crc32c, this.#options),
      pageWriter,
      keys,
      channel,
      relay: clients.relay,
      controller,
      collector,
      startedBrokers: new StartedBrokers({ log, peers, nodeId, clock }),
      walId,
      snapshotEverySlots,
      undelete: this.#options.undelete,
    });
  }
}
