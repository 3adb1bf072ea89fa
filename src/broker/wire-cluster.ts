/**
 * Constructs the components with which a broker cooperates with other brokers. The broker watches the others once it is registered (step 5
 * of `wire-up.ts`). It moves partitions once it can lead them (step 7).
 */

import { AccessWatch, readAuthorizerMode } from "../cluster/access-watch.ts";
import type { ClusterAdmin } from "../cluster/cluster-admin.ts";
import { followMembers } from "../cluster/membership.ts";
import { depart, releaseReplicas } from "../cluster/moves/departure.ts";
import { Leaving } from "../cluster/moves/leaving.ts";
import { MoveQueue } from "../cluster/moves/move-queue.ts";
import { PeerClusterAdmin } from "../cluster/peer-cluster-admin.ts";
import { logRelayObstacles } from "../cluster/relay-obstacles.ts";
import type { RegionHolder } from "../cluster/replicas/region-holder.ts";
import { OfflinePartitions } from "../cluster/takeover/offline-partitions.ts";
import { readStartNote } from "../cluster/takeover/start-notes.ts";
import { Takeover } from "../cluster/takeover/takeover.ts";
import { UploadWatch } from "../cluster/takeover/upload-watch.ts";
import type { KnownWait } from "../cluster/takeover/wal-waits.ts";
import { TopicUploads } from "../cluster/topic-uploads.ts";
import { ProcessFencer } from "../machine/process-fencer.ts";
import { toCondition } from "../protocol/causes/conditions.ts";
import type { StreamId } from "../storage/types.ts";
import { LoopBusy } from "../telemetry/loop-busy.ts";
import type { RelayDrain } from "../zones/relayed-clients.ts";
import { type Fitness, wireFitness } from "./fitness/wire-fitness.ts";
import { type RegisteredParts, type ServingParts, toCommonOptions } from "./parts.ts";
import { RebootedWals } from "./search/rebooted-wals.ts";
import type { Service } from "./services.ts";
import type { Mirror } from "./wal/wire-mirror.ts";
import { wireVolume } from "./wal/wire-volume.ts";
import { wireBalance } from "./wire-balance.ts";
import { makeIdleCores, wireLoneSaturation } from "./wire-saturation.ts";

export interface Membership {
  readonly offline: OfflinePartitions;
  /** Lists the WALs of unresponsive brokers whose failover is pending, with what this broker is doing about each. */
  readonly listWaits: () => readonly KnownWait[];
  /**
   * Gives the failover logic the results of this broker's object store health checks. Until this call, the broker never asks to be failed
   * over, and considers itself able to fail over others.
   */
  followFitness(fitness: Fitness["store"]): void;
  /** Returns whether this broker asks to be failed over, because it cannot write to the object store. */
  readonly isYielding: () => boolean;
  getWarnings(): readonly string[];
  /** After this call, the broker takes over no other broker. */
  close(): void;
}

/** Connects to the other brokers, and takes over those that die. */
export function wireMembership(
  { config, world, metadata, peers, isShared, store, clusterStore, startedMs }: RegisteredParts,
  holder: RegionHolder,
): Membership {
  const { clock, logger, metrics, onBug } = world;
  const { nodeId } = config;
  followMembers({ metadata, peers, nodeId, logger });
  const offline = new OfflinePartitions({ metadata, nodeId, clock, logger, metrics });
  if (!isShared)
    return { offline, listWaits: () => [], followFitness: () => {}, isYielding: () => false, getWarnings: () => [], close: () => {} };
  const fencer = new ProcessFencer({ ...world, rebooted: new RebootedWals(config, world, metadata) });
  const hasStandby = config.getBoolean("takeover.standby.enable");
  const waitMs = config.getNumber("takeover.wait.ms");
  const sealReplica = (walId: string) => holder.sealReplica(walId);
  let followed: Fitness["store"];
  const isYielding = (): boolean => followed?.isYielding === true;
  const takeover = new Takeover({
    ...world,
    isYielding,
    cannotEvacuate: () => followed?.cannotEvacuate === true,
    isStoreUnavailable: () => store.outage !== undefined,
    metadata,
    peers,
    fencer,
    offline,
    sealReplica,
    uploads: new UploadWatch({ store: clusterStore, clock, onBug }),
    nodeId,
    startedMs,
    hasStandby,
    waitMs,
  });
  const followFitness = (fitness: Fitness["store"]): void => {
    followed = fitness;
  };
  const listWaits = () => takeover.listWaits();
  return { offline, listWaits, followFitness, isYielding, getWarnings: () => takeover.getWarnings(), close: () => takeover.close() };
}

export interface Cluster extends Service {
  readonly admin: ClusterAdmin;
  readonly leaving: Pick<Leaving, "follow" | "avoidFor" | "whenDue" | "status">;
  readonly fitness: Pick<Fitness, "describe">;
  /** Counts the record bytes and requests that this broker has relayed. They are part of the load that autoscalers see. */
  countRelayed(bytes: number, requests: number): void;
  readonly moves: Pick<MoveQueue, "list">;
  /**
   * Hands all partitions over to other brokers, and returns true if this broker has then left the cluster. Before leaving, it does the
   * following:
   * - It waits up to `withinMs` until no other broker's WAL depends on a replica here. After that, it runs no more failovers.
   * - It keeps redirecting clients for `drain.linger.ms`, or longer while `isAwaited` returns true, but never beyond `withinMs`.
   * - It waits for the relay's clients to leave.
   */
  depart(withinMs: number, relay?: RelayDrain, beforeLeaving?: () => Promise<void>, isAwaited?: () => boolean): Promise<boolean>;
}

export function wireCluster(parts: ServingParts, membership: Membership, holder: RegionHolder, mirror: Mirror | undefined): Cluster {
  const { config, world, metadata, peers, isShared, owned } = parts;
  const { clock, logger, metrics, onBug } = world;
  const { nodeId } = config;
  const common = toCommonOptions(parts);
  const moves = new MoveQueue({ ...common, pinMs: config.getNumber("balance.pin.ms") });
  const uploads = new TopicUploads({ ...common, peers });
  const loop = new LoopBusy(world);
  const readBusyShare = () => loop.readShare();
  const admin: PeerClusterAdmin = new PeerClusterAdmin({
    ...common,
    peers,
    moves,
    offline: membership.offline,
    listWaits: membership.listWaits,
    readStartNote: (walId) => readStartNote(walId, { store: parts.clusterStore, clock }),
    build: { version: world.version, commit: world.commit },
    readBusyShare,
    stance: readAuthorizerMode(config),
    explainSide: () => mirror?.explain(),
    inMemory: world.findMemoryStorage?.(config),
    describeBalance: async (question, deadlineMs) => balance?.planner.describe(question, deadlineMs),
    uploadTopics: (topicIds, deadlineMs) => uploads.upload(topicIds, deadlineMs),
  });
  const askAuthorizerModes = (deadlineMs: number) => admin.listStances(deadlineMs);
  const access = isShared ? new AccessWatch({ askAuthorizerModes, clock, logger, metrics, onBug }) : undefined;
  const volume = isShared ? wireVolume(parts) : undefined;
  const getDoubt = () => fitness.getDoubt();
  const balance = isShared ? wireBalance({ ...parts, volume, moves, readBusyShare, getDoubt, idleCores: makeIdleCores(parts) }) : undefined;
  const load = balance ?? wireLoneSaturation(parts);
  const fitness: Fitness = wireFitness(parts, balance && { meter: balance.meter });
  membership.followFitness(fitness.store);
  const giver = { metadata, peers, owned, getWork: (id: StreamId) => balance?.meter.getWork(id) ?? 0, nodeId, logger };
  const leaving = new Leaving({ ...giver, getUseOfStaying: () => balance?.load.getUseOfStaying(), isShared, clock, onBug });
  const beginDrain = (): void => {
    load?.close();
    access?.close();
    moves.close();
    void fitness.beginDrain();
  };
  return {
    admin,
    leaving,
    fitness,
    moves,
    countRelayed: (bytes, requests) => balance?.meter.countRelayed(bytes, requests),
    start() {
      logRelayObstacles({ config, metadata, isShared, logger });
      loop.start();
      load?.start();
      access?.start();
      fitness.start();
    },
    getWarnings() {
      const difference = access?.difference;
      const ofAccess = difference === undefined ? [] : [`the brokers of the cluster differ in how they authorize clients: ${difference}`];
      const ofLeaving = leaving.status?.isReady === true ? [leaving.status.text] : [];
      const ofOthers = [...membership.getWarnings(), ...(load?.getWarnings() ?? [])];
      return [...[...ofLeaving, ...ofAccess].map(toCondition), ...fitness.describe().warnings, ...ofOthers.map(toCondition)];
    },
    beginDrain,
    depart(withinMs, relay, beforeLeaving, isAwaited) {
      // Keep `membership`, which runs failovers, open until this broker's device holds no more replicas of other brokers' WALs. The owner
      // of such a WAL may be dead, and only this broker can fail it over.
      const whenReleased = releaseReplicas({ metadata, holder, nodeId, clock }, withinMs)
        .finally(() => membership.close())
        .finally(() => relay?.whenLeft);
      const underWay = Promise.all([leaving.close(), moves.whenBatchEnds, fitness.beginDrain(), relay?.whenChanged]);
      const linger = { forMs: config.getNumber("drain.linger.ms"), untilMs: clock.monotonicMs() + withinMs, isAwaited };
      return depart({ ...giver, whenReleased, underWay, linger, beforeLeaving, clock });
    },
    close() {
      membership.close();
      fitness.close();
      loop.close();
      void leaving.close();
      beginDrain();
    },
  };
}
