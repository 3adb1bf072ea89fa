/**
 * Constructs three health checks: that this broker can use the object store, that clients can reach it, and that it can check their tokens.
 * With `cluster.brokers=one` there is no other broker to compare with, so only stalled requests and missing keys are reported.
 */

import { PeriodicTasks } from "../../base/periodic.ts";
import { Trouble } from "../../base/trouble.ts";
import { MissingKeys } from "../../cluster/fitness/missing-keys.ts";
import { Reachability } from "../../cluster/fitness/reachability.ts";
import { Shedding } from "../../cluster/fitness/shedding.ts";
import { CHECK_INTERVAL_MS, StallWatch } from "../../cluster/fitness/stall-watch.ts";
import { StoreFitness } from "../../cluster/fitness/store-fitness.ts";
import { StoreProbe } from "../../cluster/fitness/store-probe.ts";
import { TakenAddress } from "../../cluster/fitness/taken-address.ts";
import { SURVEY_EVERY_MS } from "../../cluster/load/load-report.ts";
import type { WorkMeter } from "../../cluster/load/work-meter.ts";
import { Arrival } from "../../cluster/moves/arrival.ts";
import { declareNetworkMetrics } from "../../flow/network/network-metrics.ts";
import { hasMark } from "../../metadata/balance/marks.ts";
import type { ObjectStore } from "../../objectstore/object-store.ts";
import { ScopedStore } from "../../objectstore/scoped-store.ts";
import { type Condition, type Conditions, toCondition } from "../../protocol/causes/conditions.ts";
import type { OwnedPartitions } from "../owned-partitions.ts";
import type { ServingParts } from "../parts.ts";
import { respondsAt } from "../start/peer-check.ts";

/**
 * The results of the health checks. `problems` make the broker unready. `impairments` are failures during which it stays ready, but the
 * cluster is unhealthy.
 */
interface Findings extends Conditions {
  readonly impairments: readonly Condition[];
}

export interface Fitness {
  /** The check that this broker can use the object store. It is undefined with `cluster.brokers=one`. */
  readonly store: Pick<StoreFitness, "isYielding" | "cannotEvacuate"> | undefined;
  /** Returns why the balancer should not move more partitions to this broker, or undefined if there is no reason. */
  getDoubt(): string | undefined;
  describe(): Findings;
  /** Starts the health checks. Call it when the broker begins to serve clients. */
  start(): void;
  /** Stops moving partitions to other brokers. Returns a promise for the hand-over in progress, which does not reject. */
  beginDrain(): Promise<unknown> | undefined;
  close(): void;
}

const UNREADY_AFTER_MS = 5_000;
const IMPAIRED_AFTER_MS = 30_000;
const WARN_AFTER_MS = 15_000;

/**
 * Constructs the health checks of a broker. `shared` has the parts that only a cluster of several brokers needs, and is undefined with
 * `cluster.brokers=one`.
 */
export function wireFitness(parts: ServingParts, shared: { readonly meter: WorkMeter } | undefined): Fitness {
  const { config, world, metadata, peers, owned, work, issuerKeys } = parts;
  const stalls = new StallWatch({ ...world, work, sides: owned.wal.sides });
  declareNetworkMetrics(world.metrics, world.bandwidth);
  const tasks = new PeriodicTasks(world);
  const listeners = config.listeners.map(({ name, security }) => ({ name, mechanisms: security?.sasl?.mechanisms ?? [] }));
  const keys = new MissingKeys({ ...world, metadata, peers, nodeId: config.nodeId, issuerKeys, listeners });
  const among = shared && wireAmongOthers(parts, stalls, shared.meter, keys);
  return {
    store: among?.store,
    getDoubt: () => among?.getDoubt() ?? keys.doubt,
    describe() {
      const ofStore = among?.store.describe();
      const isExplained = ofStore !== undefined && ofStore.problems.length > 0;
      const ofStalls = isExplained ? undefined : describeStalls(stalls, owned);
      const ofKeys = describeKeys(keys);
      const found = [ofStore, among?.describeReach(), ofStalls, ofKeys];
      return {
        problems: found.flatMap((part) => part?.problems ?? []),
        impairments: [...(ofStalls?.impairments ?? []), ...ofKeys.impairments],
        warnings: found.flatMap((part) => part?.warnings ?? []),
      };
    },
    start() {
      tasks.every(CHECK_INTERVAL_MS, () => stalls.check());
      keys.start();
      among?.start();
    },
    beginDrain() {
      keys.close();
      return among?.beginDrain();
    },
    close() {
      tasks.close();
      keys.close();
      among?.close();
    },
  };
}

/**
 * Decides how /readyz reports stalled object store requests. Stalled reads are only a warning, because one object in an archive storage
 * class can make every read fail for a while. Stalled uploads are not reported if the storage layer already reports their error.
 */
function describeStalls(stalls: StallWatch, { storage }: OwnedPartitions): Findings {
  const ofUploads = storage.storeTrouble === undefined ? stalls.describe("uploads", IMPAIRED_AFTER_MS) : undefined;
  // Warn at once if writes of the metadata log fail because the object store is full, which does not go away by itself.
  const ofLog = stalls.describe("log", stalls.find("log")?.trouble?.code === "store-full" ? 0 : WARN_AFTER_MS);
  return {
    problems: [stalls.describe("wal", UNREADY_AFTER_MS)].filter((found) => found !== undefined),
    impairments: ofUploads === undefined ? [] : [ofUploads],
    warnings: [ofLog, stalls.describe("reads", WARN_AFTER_MS)].filter((found) => found !== undefined),
  };
}

function describeKeys(keys: MissingKeys): Findings {
  const status = keys.describe();
  const found = status === undefined ? [] : [toCondition(status.text)];
  return status?.isReady === true ? { problems: [], impairments: found, warnings: [] } : { problems: found, impairments: [], warnings: [] };
}

function wireAmongOthers(parts: ServingParts, stalls: StallWatch, meter: WorkMeter, keys: MissingKeys) {
  const { config, world, metadata, peers, owned, server } = parts;
  const { wal, storage, ownership, handOver } = owned;
  const { nodeId } = config;
  const common = { ...world, metadata, peers, nodeId };
  const folders = openFolders(parts);
  const store = new StoreFitness({ ...common, stalls, wal, probe: new StoreProbe({ ...common, getFolder: folders.get }) });
  const isUploadStalled = (): boolean => stalls.find("wal") !== undefined || stalls.find("uploads") !== undefined;
  const shedding = new Shedding({ ...common, ownership, handOver, getWork: (id) => meter.getWork(id), isUploadStalled });
  const address = new TakenAddress(common);
  const listReached = (sinceMs?: number): readonly string[] => server.listReached(sinceMs);
  const arrival = new Arrival({
    ...{ ...common, listReached, predecessor: parts.predecessor },
    dnsTtlMs: config.getNumber("advertised.dns.ttl.ms"),
    brokersPerMachine: config.getNumber("machine.brokers"),
    isAddressTaken: () => address.problem !== undefined,
    dial: (nodeId, listener, withinMs) =>
      respondsAt({ clusterId: metadata.image.clusterId, nodeId, listeners: [listener] }, world, withinMs),
  });
  const reachability = new Reachability({
    ...{ ...common, meter, ownership, shedding, arrival, listReached },
    isHindered: () => store.isStalled || storage.state.kind !== "serving",
    isBalanced: config.getBoolean("auto.leader.rebalance.enable"),
  });
  const moving = new PeriodicTasks(world);
  const step = async (): Promise<void> => {
    try {
      const isUnreadable = hasMark(metadata.image, { nodeId, brokerEpoch: metadata.brokerEpoch }, "unreadable");
      if (isUnreadable) await shedding.shed(ownership.list(), "their broker cannot read segment objects");
      if (arrival.shouldShed) await shedding.shed(ownership.list(), "the advertised address of their broker does not work");
      if (keys.shouldShed) await shedding.shed(ownership.list(), "their broker has no keys for OAUTHBEARER");
      await address.step();
      await reachability.step();
    } catch (error) {
      if (!(error instanceof Trouble)) throw error;
    }
  };
  const beginDrain = (): Promise<unknown> => {
    moving.close();
    arrival.close();
    return shedding.close();
  };
  return {
    store,
    describeReach(): Conditions {
      const problem = address.problem === undefined ? arrival.problem : `clients cannot reach this broker: ${address.problem}`;
      const { problems, warnings } = problem === undefined ? reachability.describe() : { problems: [problem], warnings: [] };
      return { problems: problems.map(toCondition), warnings: warnings.map(toCondition) };
    },
    beginDrain,
    getDoubt(): string | undefined {
      if (store.isTroubled) return "some of its requests to the object store fail";
      return address.problem ?? arrival.doubt ?? reachability.doubt;
    },
    start(): void {
      store.start();
      arrival.start();
      moving.every(SURVEY_EVERY_MS / 2, step);
    },
    close(): void {
      void beginDrain();
      store.close();
      folders.close();
    },
  };
}

/**
 * Gives the health check access to the cluster's folder in each bucket that it probes. Buckets other than the cluster's main one are opened
 * on first use, and stay open.
 */
function openFolders({ world, metadata, unwatchedStore }: ServingParts) {
  const sideStores = new Map<string, ObjectStore>();
  const open = async (place: string): Promise<ObjectStore> => {
    const opened = sideStores.get(place) ?? (await world.openSideStore(place));
    const kept = sideStores.getOrInsert(place, opened);
    if (kept !== opened) await opened.close();
    return kept;
  };
  return {
    get: async (place: string | undefined): Promise<ObjectStore> =>
      new ScopedStore(place === undefined ? unwatchedStore : await open(place), metadata.image.clusterId),
    close(): void {
      for (const store of sideStores.values()) void store.close();
    },
  };
}
