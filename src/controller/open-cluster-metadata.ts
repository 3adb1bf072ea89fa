/**
 * Start-up of a broker's metadata, in two steps, because the WAL is opened in between:
 *
 *   1. `openClusterMetadata` reads: the cluster's id (founding the cluster if there is none and the WAL is blank), the newest snapshot, the slots after it.
 *      It changes nothing else. The caller then checks whether a former process with this node id is still alive (`previous`).
 *   2. `OpenedCluster.register` writes one slot: "controller = me" and this broker's registration. Only after it is the WAL position in the image final:
 *      a late PUT of the former process has either lost to this slot or lies before it. The caller scans the WAL from there and calls `recordWalOpened`.
 *
 * Requests on an empty bucket: 10 in all, 6 of them one after another in step 1 and 2 in step 2. README.md has the sequence.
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
import { KeyLedger } from "./key-ledger.ts";
import { claimNodeId } from "./node-id.ts";
import { PageWriter } from "./page-writer.ts";
import { DEFAULT_SNAPSHOT_EVERY_SLOTS } from "./snapshot-times.ts";
import { occupiedTrouble } from "./sole-broker.ts";

export interface OpenClusterOptions {
  /** With retries and metering below it. */
  readonly store: ObjectStore;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
  readonly metrics: Metrics;
  readonly onBug: (error: unknown) => void;
  readonly crc32c: Crc32c;
  /** Or the id of the WAL that gets one, or has one already (`node-id.ts`). */
  readonly nodeId: number | { readonly ofWal: string };
  /** From `findClusterId`, which saves asking again. */
  readonly found?: FoundClusterId;
  /** As in `ClusterIdOptions`. */
  readonly askedId?: string | undefined;
  /** The cluster that the WAL's header names; absent when the WAL is blank. */
  readonly walClusterId?: string;
  /** How long unreferenced objects stay; default 60 s. */
  readonly garbageGraceMs?: number;
  /** How long objects stay whose data was copied into others; default 24 hours. */
  readonly replacedRetentionMs?: number;
  /** Absent: this process makes no hidden forks, and lets none expire. */
  readonly undelete?: UndeleteOptions;
  /** `sweep.interval.ms`; default an hour. */
  readonly sweepIntervalMs?: number;
  /** As in `World`. Absent: this process sweeps no WALs. */
  readonly openSideStore?: (store: string) => Promise<ObjectStore>;
  /** As in `OtherBuckets`. */
  readonly sideStores?: readonly string[];
  /** As in `World`. */
  readonly pageWidth?: number | undefined;
  /** Default 1,000. */
  readonly snapshotEverySlots?: number;
  /** Default false, see `sole-broker.ts`. */
  readonly allowSeveralBrokers?: boolean;
  /** The format of a new cluster. Tests begin with those of earlier releases; default: the newest. */
  readonly firstFormat?: number;
  /** For a process without connections to other brokers. Default: they are pinged over `RegisterOptions.peers`. */
  readonly checkPresence?: CheckPresence;
}

export interface RegisterOptions {
  readonly walId: string;
  readonly rack: string | undefined;
  /** Advertised. */
  readonly listeners: readonly Listener[];
  /** How other brokers reach this process and its WAL; absent: they do not. */
  readonly member?: Omit<MemberInfo, "formatLevel">;
  /** Default: nobody. */
  readonly peers?: PeerNetwork;
  /** As in `BrokerRegistration`. */
  readonly expectedEpoch?: number | undefined;
  readonly side?: BrokerRegistration["side"];
  readonly takeover?: BrokerRegistration["takeover"];
  readonly witness?: BrokerRegistration["witness"];
  /** Set in an evacuator: its recovering broker passes its requests to the controller. */
  readonly relay?: Relay | undefined;
  /** Ends the registration, and later all changes, with its reason. What was sent may still be written. */
  readonly signal?: AbortSignal;
}

const UNKNOWN_MEMBER = { machineId: "", walPlace: "", processId: 0, processStart: "", ...NO_PEER_LISTENER };

const DEFAULT_GARBAGE_GRACE_MS = 60_000;
const DEFAULT_REPLACED_RETENTION_MS = 86_400_000;

/** Rejects with a Trouble: the store's, "cluster-missing", "cluster-object-missing", "wal-foreign-cluster", "metadata-...". */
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
  /** Scoped to the cluster's folder: what storage reads and writes segment objects with. */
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

  /** For checks of the bucket. It stays valid after the registration. */
  get log(): Pick<MetadataLog, "image" | "mark" | "findLoss"> {
    return this.#log;
  }

  /** Before the registration, as in `MetadataLog`. */
  reach(slot: number): Promise<void> {
    return this.#log.reach(slot);
  }

  /** As if it were opened now for another node id, without reading again what is known. This one must not be used any more. */
  async reopenAs(nodeId: number): Promise<OpenedCluster> {
    await this.#log.readToEnd();
    return new OpenedCluster(this.#log, this.clusterStore, nodeId, { ...this.#options, nodeId });
  }

  /** The last registration under our node id: its listeners tell where to look for a process that is still alive. */
  get previous(): BrokerState | undefined {
    return this.#log.image.getBroker(this.nodeId);
  }

  /** WALs of our node id that partitions still depend on, other than `walId`: those partitions stay offline. */
  getOrphanedWals(walId: string): readonly WalState[] {
    const { image } = this.#log;
    const isOrphaned = (wal: WalState): boolean => wal.nodeId === this.nodeId && wal.walId !== walId && image.hasPartitionsOf(wal.walId);
    return [...image.wals()].filter(isOrphaned);
  }

  /** Without a registration. Returns the slot of the suspicion that is open against that broker. Undefined: it has another epoch. */
  async suspect(accusation: Accusation): Promise<number | undefined> {
    await this.submit({ kind: "suspect", accusation });
    return this.image.getSuspicion(accusation.nodeId)?.slot;
  }

  /** Without a registration. Returns why some were refused. */
  async repairPages(repairs: readonly PageRepair[]): Promise<readonly string[]> {
    const answer = await this.submit({ kind: "repair-pages", repairs });
    assert(answer.kind === "outcomes", `a repair was answered with ${answer.kind}`);
    return answer.outcomes.flatMap((outcome) => (outcome.kind === "refused" ? outcome.message : []));
  }

  /** Without a registration. This process writes the slot itself. */
  async submit(request: Request): Promise<Answer> {
    const controller = new Controller({ ...this.#options, log: this.#log, nodeId: this.nodeId, firstFormat: NEWEST_FORMAT });
    try {
      return await controller.submit(request);
    } finally {
      await controller.close();
    }
  }

  /**
   * Registers this process, replacing any former one with its node id. Rejects with Trouble "broker-fenced" when the WAL is another broker's, with
   * "cluster-occupied" when another node id uses the cluster, and with "registration-changed" when `expectedEpoch` is not the current one.
   */
  async register(options: RegisterOptions): Promise<BrokerMetadata> {
    const { walId, rack, listeners, expectedEpoch, side, takeover, witness, relay, signal, peers = new NoPeers() } = options;
    const { clock, random, logger, metrics, onBug, crc32c, allowSeveralBrokers = false, firstFormat = NEWEST_FORMAT } = this.#options;
    const { nodeId } = this;
    const log = this.#log;
    const store = this.clusterStore;
    const checkPresence = this.#options.checkPresence ?? checkByPing(peers, clock, (id) => log.image.getBroker(id)?.brokerEpoch);
    const common = { log, nodeId, clock, random, logger, metrics, onBug };
    const controller = new Controller({ ...common, allowSeveralBrokers, firstFormat, checkPresence, isDraining: () => peers.isDraining });
    const incarnation = randomUuid(random);
    const member = { formatLevel: NEWEST_FORMAT, ...(options.member ?? UNKNOWN_MEMBER) };
    const isNodeIdChosen = typeof this.#options.nodeId !== "number";
    const registration = { nodeId, isNodeIdChosen, expectedEpoch, incarnation, walId, rack, listeners, member, side, takeover, witness };
    const reach = (slot: number, signal: AbortSignal): Promise<void> => catchUp(common, signal, slot);
    const clients = connectToController({ log, controller, peers, nodeId, clock });
    const channel = new BrokerChannel(
      relay === undefined ? clients.own : connectThroughRecoveringBroker(relay, log, clients.own),
      registration,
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
      // `close` would wait for a read of the object store that hangs.
      if (signal?.aborted !== true) await controller.close();
      throw error;
    }
    const graceMs = this.#options.garbageGraceMs ?? DEFAULT_GARBAGE_GRACE_MS;
    const snapshotEverySlots = this.#options.snapshotEverySlots ?? DEFAULT_SNAPSHOT_EVERY_SLOTS;
    const isActiveController = (): boolean => controller.isActiveController;
    const replacedRetentionMs = this.#options.replacedRetentionMs ?? DEFAULT_REPLACED_RETENTION_MS;
    const writer = { brokerEpoch: channel.brokerEpoch, walId };
    const keys = new KeyLedger({ ...common, channel, writer });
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
      undeleteMs: this.#options.undelete?.keptMs,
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
      walId,
      snapshotEverySlots,
      undelete: this.#options.undelete,
    });
  }
}
