/** Two clusters in memory, whose logs, settings, ACLs and groups a test writes. Time passes only when somebody sleeps. */
import { Trouble } from "../../../../src/base/trouble.ts";
import type { ClusterView, FetchedLog, GroupOffsets, LogBounds } from "../../../../src/client/links/cluster-view.ts";
import type { LinkClusters } from "../../../../src/client/links/link-clusters.ts";
import { loadAddon } from "../../../../src/native/load-addon.ts";
import type { LinkedTopicStatus, LinkStatus } from "../../../../src/protocol/links/link-reports.ts";
import { batchBaseOffset, batchLastOffsetDelta } from "../../../../src/protocol/record-batch.ts";
import { type BatchOptions, buildBatch } from "../../../../src/protocol/records.ts";
import type { Acl } from "../../../../src/security/acl.ts";
import { ManualClock } from "../../support/manual-clock.ts";
import { tableCrc32c } from "../../support/table-crc32c.ts";

export const NOW_MS = BigInt(new ManualClock().wallMs());
export const codecs = { blocks: loadAddon(), crc32c: tableCrc32c };

/** Each word is "KEY=VALUE", "KEY" for a tombstone, or "-" for a record that compaction has removed. */
export function batch(offset: number, words: string, options: Partial<BatchOptions> & { readonly timestamp?: bigint } = {}): Uint8Array {
  const records = words.split(" ").flatMap((word, offsetDelta) => {
    const [key = null, value = null] = word.split("=").map((part) => Buffer.from(part));
    const headers = [{ key: "h", value: key }];
    return word === "-" ? [] : [{ key, value, headers, offsetDelta, timestamp: options.timestamp ?? NOW_MS }];
  });
  return buildBatch({ records, baseOffset: BigInt(offset), ...options }, tableCrc32c);
}

export const OF_TRANSACTION = { transactional: true, producerId: 7n, producerEpoch: 0, baseSequence: 0 };
export const marker = (offset: number): Uint8Array => batch(offset, "end=0", { ...OF_TRANSACTION, control: true });
const endOf = (bytes: Uint8Array): number => Number(batchBaseOffset(bytes, 0)) + batchLastOffsetDelta(bytes, 0) + 1;

/** It has the topic "orders", with one partition. */
export class ScriptedCluster implements ClusterView {
  readonly title: string;
  clusterId: string;
  batches: Uint8Array[] = [];
  start = 0;
  openAt: number | undefined;
  /** The first offsets of aborted transactions. */
  aborted: number[] = [];
  emptyPartitions = 0;
  topics = ["orders"];
  settings: Record<string, string> = { "cleanup.policy": "delete", "delete.retention.ms": "1000", "max.message.bytes": "1000000" };
  acls: Acl[] = [];
  readonly groups = new Map<string, number>();
  members = 0;
  beforeFetch = (_offset: number): void => {};
  afterAppend = (): void => {};

  constructor(title: string) {
    this.title = title;
    this.clusterId = title;
  }

  get end(): number {
    return Math.max(this.start, ...this.batches.map(endOf));
  }

  readClusterId = async () => this.clusterId;
  listTopics = async () => this.topics;
  readAcls = async () => this.acls;
  listGroups = async () => [...this.groups.keys()];
  countMembers = async () => this.members;
  findTime = async (_: string, timeMs: bigint) => [Number(timeMs)];

  async readBounds(): Promise<readonly LogBounds[]> {
    const empty = Array.from({ length: this.emptyPartitions }, () => ({ start: 0, stable: 0, end: 0 }));
    return [{ start: this.start, stable: this.openAt ?? this.end, end: this.end }, ...empty];
  }

  /** One batch, and the cut beginning of the next. */
  async fetch(_topic: string, _partition: number, offset: number, isCommitted: boolean): Promise<FetchedLog | undefined> {
    this.beforeFetch(offset);
    if (offset < this.start || offset > this.end) return undefined;
    const [first = new Uint8Array(), next = new Uint8Array()] = this.batches.filter((each) => endOf(each) > offset);
    const isAborted = isCommitted && first.length > 0 && this.aborted.includes(Number(batchBaseOffset(first, 0)));
    const abortedTransactions = isAborted ? [{ producerId: 7n, firstOffset: batchBaseOffset(first, 0), unknownTaggedFields: [] }] : [];
    return { records: Buffer.concat([first, next.subarray(0, 30)]), abortedTransactions };
  }

  async append(_topic: string, _partition: number, bytes: Uint8Array): Promise<number> {
    const [offset, stored] = [this.end, Buffer.from(bytes)];
    stored.writeBigInt64BE(BigInt(offset));
    this.batches.push(stored);
    this.afterAppend();
    return offset;
  }

  async readSettings() {
    return Object.entries(this.settings).map(([name, value]) => ({ name, value, source: "topic", isSensitive: false, isReadOnly: false }));
  }

  async readGroupOffsets(group: string): Promise<GroupOffsets> {
    const offset = this.groups.get(group);
    return { isShare: false, offsets: offset === undefined ? [] : [{ topic: "orders", partition: 0, offset }] };
  }

  async writeGroupOffsets(group: string, { offsets }: GroupOffsets): Promise<void> {
    this.groups.set(group, offsets[0]!.offset);
  }
}

export function fail(): never {
  throw new Trouble({ code: "broker-unreachable", message: "no answer", retryable: false });
}

const NO_PROGRESS = { lagRecords: 0, lagSeconds: 0, copiedShare: 1, bytesLeft: 0, bytesPerSecond: 0, secondsLeft: 0 };

export function makeStatus(topics: readonly Partial<LinkedTopicStatus>[], more: Partial<LinkStatus> = {}): LinkStatus {
  const topic = { ...NO_PROGRESS, topic: "orders", partitions: 1, problem: null, skippedOffsets: 0, directWriteAgeSeconds: null };
  return {
    ...NO_PROGRESS,
    name: "old",
    from: "source:9092",
    sourceClusterId: "source",
    topicPatterns: [],
    excludePatterns: [],
    forwards: false,
    acls: "once",
    problems: [],
    warnings: [],
    groups: [],
    topics: topics.map((each) => ({ ...topic, state: "following", ...each })),
    ...more,
  };
}

export class SkippingClock extends ManualClock {
  onSleep = (): void => {};

  override async sleep(delayMs: number): Promise<void> {
    this.standStill(delayMs);
    this.onSleep();
  }
}

export class ScriptedSides implements LinkClusters {
  readonly source = new ScriptedCluster("source");
  readonly copy = new ScriptedCluster("copy");
  readonly views = { source: this.source, copy: this.copy };
  readonly codecs = codecs;
  readonly clock = new SkippingClock();
  readonly followed: string[] = [];
  status: LinkStatus;

  constructor(source: readonly Uint8Array[], copy = source, topic: Partial<LinkedTopicStatus> = {}) {
    [this.source.batches, this.copy.batches] = [[...source], [...copy]];
    this.status = makeStatus([topic]);
  }

  readStatus = async (): Promise<LinkStatus> => this.status;

  /** Of other links. */
  otherTopics: string[] = [];
  listLinkedTopics = async () => [...this.status.topics.map(({ topic }) => topic), ...this.otherTopics];
  followGroup = async (group: string): Promise<void> => void this.followed.push(group);

  compacted(): this {
    for (const { settings } of [this.source, this.copy]) settings["cleanup.policy"] = "compact";
    return this;
  }
}
