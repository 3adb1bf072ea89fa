/**
 * Brokers that consist of the real meters, planner, balancer and move queue. Their partitions have no records, and get their traffic from
 * a function. A hand-over takes 200 ms.
 */

import { type Balance, type BalanceInputs, wireBalance } from "../../../../src/broker/wire-balance.ts";
import { IDLE_WORK } from "../../../../src/cluster/load/load-report.ts";
import { MoveQueue, type MoveQueueOptions } from "../../../../src/cluster/moves/move-queue.ts";
import { Bandwidth } from "../../../../src/flow/network/bandwidth.ts";
import { BROKER_MARKS, type Mark, markNote } from "../../../../src/metadata/balance/marks.ts";
import type { ClusterImage } from "../../../../src/metadata/image.ts";
import type { MetadataRecord, RecordBodies } from "../../../../src/metadata/records.ts";
import type { OwnershipChange } from "../../../../src/partition/ownership.ts";
import { Use } from "../../../../src/partition/traffic.ts";
import type { PeerHandler } from "../../../../src/peer/peer-call.ts";
import { unreachable } from "../../../../src/peer/peer-network.ts";
import type { RecordPathFields } from "../../../../src/protocol/cost-report.ts";
import type { StreamId } from "../../../../src/storage/types.ts";
import { PrometheusMetrics } from "../../../../src/telemetry/prometheus-metrics.ts";
import { type ImagePlan, makeImage } from "../../support/make-image.ts";
import { ManualClock, settle } from "../../support/manual-clock.ts";
import { RecordingLogger } from "../../support/recording-telemetry.ts";

export const MB = 1_000_000;
const HAND_OVER_MS = 200;
const SAMPLE_S = 2;

export interface ModelOptions extends Pick<ImagePlan, "topicConfigs" | "committedEndOffset"> {
  readonly brokers: number;
  /** The first owner of each partition. */
  readonly topics: Record<string, number[]>;
  /** In bytes a second. */
  readonly getWork?: (topic: string, partition: number, nowMs: number) => number;
  readonly settings?: Readonly<Record<string, number | boolean>>;
}

export interface JoinOptions {
  readonly rack?: string;
  readonly machineId?: string;
  readonly settings?: ModelOptions["settings"];
}

export interface ModelMove extends StreamId {
  readonly atMs: number;
  readonly from: number;
  readonly to: number;
}

export class ModelBroker {
  readonly nodeId: number;
  readonly options: JoinOptions;
  readonly logger = new RecordingLogger();
  readonly metrics = new PrometheusMetrics();
  readonly handlers = new Map<string, PeerHandler>();
  readonly ownershipListeners: ((change: OwnershipChange) => void)[] = [];
  readonly owned = new Map<string, StreamId & { readonly traffic: { take(): number; takeUses(): number } }>();
  /** By topic. All work counts as produced bytes. */
  readonly produced = new Map<string, Record<keyof RecordPathFields, number>>();
  /** What a test may change. */
  isSilent = false;
  isRecovering = false;
  isUploadFailing = false;
  isWalFull = false;
  isNetworkFull = false;
  doubt: string | undefined;
  /** Its hand-overs pause the partitions, and move none. */
  isRefused = false;
  handOverCount = 0;
  busyShare = 0;
  /** Those without records. */
  requestsPerSecond = 0;
  commitMs = 2;
  readonly volume = { isSlow: false, onDelay: () => {}, sample: () => {} };
  balance: Balance | undefined;
  moves!: MoveQueue;

  constructor(nodeId: number, options: JoinOptions) {
    this.nodeId = nodeId;
    this.options = options;
  }

  /** Undefined: it is not exported. */
  async read(series: string): Promise<number | undefined> {
    const line = (await this.metrics.render()).split("\n").find((each) => each.startsWith(`${series} `));
    return line === undefined ? undefined : Number(line.slice(series.length));
  }
}

export class ModelCluster {
  readonly clock = new ManualClock();
  readonly brokers = new Map<number, ModelBroker>();
  readonly moved: ModelMove[] = [];
  readonly owners: Record<string, number[]>;
  readonly topicConfigs: NonNullable<ModelOptions["topicConfigs"]>;
  getWork: NonNullable<ModelOptions["getWork"]>;
  /** The part of a topic's records that comes from the owner's zone. Undefined: the zones of its producers are unknown. */
  getLocalShare: (topic: string, zone: string | undefined) => number | undefined = () => undefined;
  readonly #options: ModelOptions;
  readonly #leaderEpochs = new Map<string, number>();
  readonly #notes: RecordBodies["config"][] = [];
  readonly #listeners: ((topicIds: ReadonlySet<string>) => void)[] = [];
  #image: ClusterImage | undefined;
  #lastNodeId = 0;

  constructor(options: ModelOptions) {
    this.#options = options;
    this.owners = options.topics;
    this.topicConfigs = { ...options.topicConfigs };
    this.getWork = options.getWork ?? (() => 0);
    this.join(options.brokers);
  }

  get image(): ClusterImage {
    this.#image ??= makeImage({
      ...this.#options,
      topicConfigs: this.topicConfigs,
      brokers: Array.from(this.brokers.values(), ({ nodeId, options: { rack, machineId = "" } }) => ({
        ...{ nodeId, brokerEpoch: nodeId, rack },
        member: { machineId },
      })),
      configs: this.#notes,
      getLeaderEpoch: (topic, partition) => this.#leaderEpochs.get(`${topic}:${partition}`) ?? 0,
    });
    return this.#image;
  }

  get(nodeId: number): ModelBroker {
    return this.brokers.get(nodeId)!;
  }

  join(count: number, options: JoinOptions = {}): void {
    const joined = Array.from({ length: count }, () => new ModelBroker(++this.#lastNodeId, options));
    for (const broker of joined) this.brokers.set(broker.nodeId, broker);
    for (const [topicId, owners] of Object.entries(this.owners)) {
      for (const [partition, owner] of owners.entries()) if (this.brokers.has(owner)) this.#own(owner, { topicId, partition });
    }
    this.#changed();
    for (const broker of joined) this.#wire(broker);
    for (const broker of joined) broker.balance?.start();
  }

  /** It owns nothing. */
  leave(nodeId: number): void {
    this.get(nodeId).balance?.close();
    this.brokers.delete(nodeId);
    this.#changed();
  }

  configure(topic: string, configs: Record<string, string>): void {
    Object.assign(this.topicConfigs, { [topic]: configs });
    this.#changed();
  }

  note(...records: readonly MetadataRecord[]): void {
    this.#notes.push(...(records as unknown as RecordBodies["config"][]));
    this.#changed();
  }

  mark(nodeId: number, mark: Mark, untilMs?: number): void {
    this.note(markNote({ nodeId, brokerEpoch: nodeId }, mark, untilMs));
  }

  async pass(seconds: number): Promise<void> {
    for (let step = 0; step < (seconds * 1000) / HAND_OVER_MS; step++) {
      await this.clock.advance(HAND_OVER_MS);
      // A round is a longer chain of promises than the clock waits for.
      for (let turn = 0; turn < 4; turn++) await settle();
    }
  }

  /** Answers the seconds that it took. */
  async passUntil(isSo: () => boolean, limitSeconds: number): Promise<number> {
    for (let seconds = 0; seconds <= limitSeconds; seconds++) {
      if (isSo()) return seconds;
      await this.pass(1);
    }
    throw new Error(`waited ${limitSeconds} s in vain; the work is ${this.listWork().map((work) => (work / MB).toFixed(2))}`);
  }

  count(nodeId: number, topic?: string): number {
    return [...this.get(nodeId).owned.values()].filter(({ topicId }) => topicId === (topic ?? topicId)).length;
  }

  listCounts(topic?: string): number[] {
    return [...this.brokers.keys()].map((nodeId) => this.count(nodeId, topic));
  }

  /** By the load's function, and not by what the brokers measure. */
  listWork(getWork = this.getWork): number[] {
    const nowMs = this.clock.monotonicMs();
    const sum = ({ owned }: ModelBroker): number =>
      [...owned.values()].reduce(
        (total, { topicId, partition }) => total + getWork(topicId, partition, nowMs) + (topicId.startsWith("__") ? 0 : IDLE_WORK),
        0,
      );
    return Array.from(this.brokers.values(), sum);
  }

  /** Of the broker that is furthest from the mean, as a part of the mean. */
  getDeviation(getWork = this.getWork): number {
    const work = this.listWork(getWork);
    const mean = work.reduce((sum, each) => sum + each, 0) / work.length;
    return Math.max(...work.map((each) => Math.abs(each - mean) / mean));
  }

  async explain(nodeId = this.brokers.keys().next().value!) {
    return await this.get(nodeId).balance!.planner.describe({ isExplained: true }, 1_000);
  }

  async listRules(): Promise<readonly string[]> {
    return (await this.explain()).holds!.map(({ rule }) => rule);
  }

  #own(nodeId: number, { topicId, partition }: StreamId): void {
    const take = (): number => {
      const bytes = SAMPLE_S * this.getWork(topicId, partition, this.clock.monotonicMs());
      const { produced, options } = this.get(nodeId);
      const paths = produced.get(topicId) ?? { local: 0, crossed: 0, relayed: 0, unknown: 0 };
      const share = this.getLocalShare(topicId, options.rack);
      paths.local += bytes * (share ?? 0);
      paths[share === undefined ? "unknown" : "crossed"] += bytes * (1 - (share ?? 0));
      produced.set(topicId, paths);
      return bytes;
    };
    this.get(nodeId).owned.set(`${topicId}:${partition}`, { topicId, partition, traffic: { take, takeUses: () => Use.WRITE } });
  }

  #changed(): void {
    this.#image = undefined;
    for (const listener of this.#listeners) listener(new Set("*"));
  }

  async #handOver(from: ModelBroker, ids: readonly StreamId[], to: number) {
    from.handOverCount++;
    await this.clock.sleep(HAND_OVER_MS);
    if (from.isRefused) return { moved: [], kept: ids, pauseMs: HAND_OVER_MS };
    for (const id of ids) {
      const key = `${id.topicId}:${id.partition}`;
      from.owned.delete(key);
      this.#own(to, id);
      this.owners[id.topicId]![id.partition] = to;
      this.#leaderEpochs.set(key, (this.#leaderEpochs.get(key) ?? 0) + 1);
      this.moved.push({ ...id, atMs: this.clock.monotonicMs(), from: from.nodeId, to });
    }
    this.#changed();
    for (const listener of this.get(to).ownershipListeners) listener({ gained: ids, lost: [], newLeaderEpoch: [] });
    for (const listener of from.ownershipListeners) listener({ gained: [], lost: ids, newLeaderEpoch: [] });
    return { moved: ids, kept: [], pauseMs: HAND_OVER_MS };
  }

  #wire(broker: ModelBroker): void {
    const { nodeId, logger, metrics } = broker;
    const [cluster, clock] = [this, this.clock];
    const onBug = (error: unknown): never => {
      throw error;
    };
    const metadata = {
      get image() {
        return cluster.image;
      },
      brokerEpoch: nodeId,
      onChange: (listener: () => void) => this.#listeners.push(listener),
      reach: async () => {},
      placeBy: () => {},
      pin: async () => {},
      mark: async (marked: { nodeId: number }, mark: Mark, _ms: number, untilMs: number) => this.mark(marked.nodeId, mark, untilMs),
      unmark: async (marked: { nodeId: number }, mark: Mark) =>
        BROKER_MARKS.remove({ draft: this.image, add: (record) => this.note(record) }, [marked.nodeId, mark]),
    };
    const isCut = (to: number): boolean => broker.isSilent || this.brokers.get(to)?.isSilent !== false;
    const request = async (to: number, kind: string, body: unknown) => {
      const handler = isCut(to) ? undefined : this.get(to).handlers.get(kind);
      if (handler === undefined) throw unreachable(to, "it is silent");
      return handler(nodeId, body);
    };
    const peers = {
      request,
      tell: (to: number, kind: string, body: unknown) => void request(to, kind, body).catch(() => {}),
      handle: (kind: string, handler: PeerHandler) => broker.handlers.set(kind, handler),
      getState: (to: number) => ({ isConnected: !isCut(to), silentMs: 0, loopDelayMs: 0 }),
    };
    const ownership = {
      onChange: (listener: (change: OwnershipChange) => void) => broker.ownershipListeners.push(listener),
      leaderEpochOf: (topicId: string, partition: number) =>
        broker.owned.has(`${topicId}:${partition}`) ? (this.#leaderEpochs.get(`${topicId}:${partition}`) ?? 0) : undefined,
    };
    const handOver: MoveQueueOptions["handOver"] = { handOver: (ids, destination) => this.#handOver(broker, ids, destination!.toNodeId!) };
    broker.moves = new MoveQueue({
      ownership,
      handOver,
      metadata,
      pinMs: 0,
      nodeId,
      clock,
      logger,
      onBug,
    });
    const settings = {
      "auto.leader.rebalance.enable": true,
      "scaling.window.ms": 1_800_000,
      "broker.capacity": 250_000_000,
      ...this.#options.settings,
      ...broker.options.settings,
    };
    const read = (name: keyof typeof settings) => settings[name];
    const config = { nodeId, wal: { kind: "block" }, isSet: (name: string) => name in settings, getNumber: read, getBoolean: read };
    const { processor, bandwidth, owned } = makeMachine(broker, clock);
    const world = { clock, logger, metrics, processor, bandwidth, onBug };
    broker.balance = wireBalance({
      config,
      world,
      metadata,
      peers,
      owned: { ...owned, ownership },
      traffic: { topics: { listProduced: () => broker.produced } },
      server: { listReached: () => [], applications: makeApplications(broker, clock) },
      readBusyShare: () => (Number.isNaN(broker.busyShare) ? undefined : broker.busyShare),
      volume: broker.volume,
      moves: broker.moves,
      getDoubt: () => broker.doubt,
    } as unknown as BalanceInputs);
  }
}

function makeApplications(broker: ModelBroker, clock: ManualClock) {
  let last = { atMs: clock.monotonicMs(), count: 0 };
  return {
    get requestsWithoutRecords(): number {
      last = { atMs: clock.monotonicMs(), count: last.count + (broker.requestsPerSecond * (clock.monotonicMs() - last.atMs)) / 1_000 };
      return last.count;
    },
  };
}

/** Each sample of the event loop also stands for some commits of the WAL. */
function makeMachine(broker: ModelBroker, clock: ManualClock) {
  let noteCommit = (_tookMs: number): void => {};
  const [bandwidth, admission] = [new Bandwidth(clock), { waitedMs: { network: 0, volume: 0 } }];
  let last = { atMs: clock.monotonicMs(), busyMs: 0 };
  const readBusyMs = (): number => {
    for (let commit = 0; commit < 4; commit++) noteCommit(broker.commitMs);
    if (broker.isNetworkFull) {
      admission.waitedMs.network += clock.monotonicMs() - last.atMs;
      bandwidth.noteFull();
    }
    last = { atMs: clock.monotonicMs(), busyMs: last.busyMs + broker.busyShare * (clock.monotonicMs() - last.atMs) };
    return last.busyMs;
  };
  const wal = {
    get state() {
      return { kind: broker.isWalFull ? "full" : "serving" };
    },
    onStateChange: () => {},
    onCommitTime: (listener: typeof noteCommit) => {
      noteCommit = listener;
    },
  };
  const storage = {
    admission,
    get storeTrouble() {
      return broker.isUploadFailing ? {} : undefined;
    },
    getRecoveredStreams: () => (broker.isRecovering ? [{}] : []),
  };
  return {
    bandwidth,
    processor: { readCores: () => 1, readBusyMs },
    owned: { wal, storage, partitions: { takeBusy: () => broker.owned.values() } },
  };
}

/** Partitions that go round so many brokers. */
export function spread(partitions: number, brokers: number): number[] {
  return Array.from({ length: partitions }, (_, partition) => 1 + (partition % brokers));
}
