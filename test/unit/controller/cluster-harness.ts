/** Brokers' metadata over one store, for tests: real controller, real log; clock, randomness and store are given. */

import type { Clock } from "../../../src/base/clock.ts";
import type { BrokerMetadata } from "../../../src/controller/broker-metadata.ts";
import { type OpenClusterOptions, type OpenedCluster, openClusterMetadata } from "../../../src/controller/open-cluster-metadata.ts";
import type { IsAbsent } from "../../../src/controller/placement/placement.ts";
import type { ObjectStore } from "../../../src/objectstore/object-store.ts";
import type { CommitRange, ObjectCommit } from "../../../src/storage/ports.ts";
import type { Lsn } from "../../../src/storage/types.ts";
import type { ManualClock } from "../support/manual-clock.ts";
import { onBug } from "../support/on-bug.ts";
import { NO_METRICS, RecordingLogger } from "../support/recording-telemetry.ts";
import { SeededRandom } from "../support/seeded-random.ts";
import { tableCrc32c } from "../support/table-crc32c.ts";

export const LISTENERS = [{ name: "PLAINTEXT", host: "127.0.0.1", port: 9092, securityProtocol: "PLAINTEXT" }];
export const MEMBER = {
  formatLevel: 2,
  machineId: "machine",
  walPlace: "file:/wal",
  processId: 7,
  processStart: "70",
  peerHost: "127.0.0.1",
  peerPort: 9,
  fingerprint: "ab",
};
export const DEADLINE_MS = 1e9;

export interface HarnessOptions {
  readonly store: ObjectStore;
  readonly clock: Clock;
  /** Default 1. */
  readonly nodeId?: OpenClusterOptions["nodeId"];
  readonly seed?: number;
  readonly walId?: string;
  readonly rack?: string | undefined;
  readonly snapshotEverySlots?: number;
  readonly garbageGraceMs?: number;
  readonly openSideStore?: OpenClusterOptions["openSideStore"];
  readonly undelete?: OpenClusterOptions["undelete"];
  readonly logger?: RecordingLogger;
  /** Default true: these tests are of what several brokers will share. */
  readonly allowSeveralBrokers?: boolean;
  readonly isAbsent?: IsAbsent;
  readonly checkPresence?: OpenClusterOptions["checkPresence"];
  readonly more?: Partial<OpenClusterOptions>;
}

export function openCluster(options: HarnessOptions): Promise<OpenedCluster> {
  const { store, clock, nodeId = 1, seed = 1, snapshotEverySlots, garbageGraceMs, allowSeveralBrokers = true } = options;
  return openClusterMetadata({
    store,
    clock,
    onBug,
    random: new SeededRandom(seed),
    logger: options.logger ?? new RecordingLogger(),
    metrics: NO_METRICS,
    crc32c: tableCrc32c,
    nodeId,
    allowSeveralBrokers,
    checkPresence: options.checkPresence ?? (async (broker) => options.isAbsent?.(broker) !== true),
    ...(options.openSideStore === undefined ? {} : { openSideStore: options.openSideStore }),
    ...(options.undelete === undefined ? {} : { undelete: options.undelete }),
    ...(snapshotEverySlots === undefined ? {} : { snapshotEverySlots }),
    ...(garbageGraceMs === undefined ? {} : { garbageGraceMs }),
    ...options.more,
  });
}

export async function startBroker(options: HarnessOptions): Promise<BrokerMetadata> {
  const opened = await openCluster(options);
  const { walId = `wal-${options.nodeId ?? 1}` } = options;
  const broker = await opened.register({ walId, rack: options.rack, listeners: LISTENERS });
  await broker.recordWalOpened(broker.wal.walEpoch + 1, broker.wal.committed.lsn);
  return broker;
}

export async function createTopic(broker: BrokerMetadata, name: string, partitionCount = 1): Promise<string> {
  const [outcome] = await broker.createTopics([{ name, partitionCount, replicationFactor: 1, configs: new Map() }], DEADLINE_MS);
  if (outcome?.kind !== "done") throw new Error(`topic ${name}: ${outcome?.kind}`);
  return outcome.topic.topicId;
}

export function commitRange(
  topicId: string,
  partition: number,
  baseOffset: number,
  endOffset: number,
  more: Partial<CommitRange> = {},
): CommitRange {
  const sizes = { maxTimestampMs: 1_700_000_000_000 + endOffset, sizeBytes: 100 * (endOffset - baseOffset) };
  return { stream: { topicId, partition }, leaderEpoch: 0, baseOffset, endOffset, hasCheckpoint: false, ...sizes, ...more };
}

export function objectCommit(objectKey: string, lsn: number, ranges: readonly CommitRange[], walId = "wal-1"): ObjectCommit {
  return { objectKey, objectSizeBytes: 1_000, walId, walCommitted: { lsn: lsn as Lsn, predecessorChecksum: 7, walEpoch: 1 }, ranges };
}

/** The same store; `requests` counts the calls. */
export function countRequests(inner: ObjectStore): { readonly store: ObjectStore; requests: number } {
  const store = new Proxy(inner, {
    get(target, name) {
      const value = Reflect.get(target, name, target) as unknown;
      if (typeof value !== "function") return value;
      return (...args: unknown[]) => {
        counted.requests++;
        return (value as (...args: unknown[]) => unknown).apply(target, args);
      };
    },
  });
  const counted = { store, requests: 0 };
  return counted;
}

/** Moves a manual clock until `work` settles. */
export async function drive<T>(clock: ManualClock, work: Promise<T>, stepMs = 5, maxSteps = 200_000): Promise<T> {
  let isSettled = false;
  const settled = work.finally(() => {
    isSettled = true;
  });
  settled.catch(() => {});
  for (let step = 0; !isSettled && step < maxSteps; step++) {
    await clock.endTurn();
    if (!isSettled) await clock.advance(stepMs);
  }
  if (!isSettled) throw new Error(`nothing settled in ${maxSteps * stepMs} ms of simulated time`);
  return settled;
}
