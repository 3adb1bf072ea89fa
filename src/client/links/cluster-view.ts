/** Accesses the source or the destination of a cluster link with ordinary Kafka requests, for `weir link verify` and `return`. */

import type { Gap } from "../../base/collections/offset-gaps.ts";
import { escapeControls, keepTrouble, Trouble, unlessTrouble } from "../../base/trouble.ts";
import { findDescribedValue } from "../../config/topic-settings.ts";
import { ErrorCodes } from "../../protocol/error-codes.ts";
import type { PartitionData } from "../../protocol/messages/fetch.ts";
import type { Acl } from "../../security/acl.ts";
import { everythingOf, findAcls } from "../admin/acl-requests.ts";
import { type DescribedConfig, readConfigs, topicResource } from "../admin/configs.ts";
import { commitOffsets, flattenCommitted, readCommitted } from "../admin/groups/committed-offsets.ts";
import { readListings } from "../admin/groups/group-listing.ts";
import { readGroup } from "../admin/groups/group-view.ts";
import { alterShareStarts, readShareStarts } from "../admin/groups/share-offsets.ts";
import { readGaps } from "../admin/topics/read-gaps.ts";
import { expectNone, expectSuccess, kafkaTrouble } from "../client-troubles.ts";
import { EARLIEST, fetchFrom, LATEST, readOffsets } from "../consumer.ts";
import type { KafkaClient, TopicInfo } from "../kafka-client.ts";
import { LeaderRequests } from "../leader-requests.ts";

export type WhichCluster = "source" | "copy";
export type Both<Value> = Readonly<Record<WhichCluster, Value>>;

export interface LogBounds {
  readonly start: number;
  /** The last stable offset. */
  readonly stable: number;
  readonly end: number;
  /** The ranges of offsets that were skipped, for example at a failover. The field is absent if there are none. */
  readonly gaps?: readonly Gap[];
}

export interface GroupOffset {
  readonly topic: string;
  readonly partition: number;
  readonly offset: number;
}

export interface GroupOffsets {
  readonly isShare: boolean;
  readonly offsets: readonly GroupOffset[];
}

export type FetchedLog = Pick<PartitionData, "records" | "abortedTransactions">;

/**
 * One of the two clusters of a cluster link, as `weir link verify` and `weir link return` access it. Each method retries after retryable
 * errors, and rejects with a Trouble whose message names the cluster.
 */
export interface ClusterView {
  /** The cluster's name in messages: "the source" or "this cluster". */
  readonly title: string;
  readClusterId(): Promise<string | null>;
  listTopics(): Promise<readonly string[]>;
  /**
   * Returns each partition's log start offset, last stable offset and log end offset. The last stable offset is read before the end offset,
   * so it never exceeds it.
   */
  readBounds(topic: string): Promise<readonly LogBounds[]>;
  /** Returns, for each partition, the first offset whose record is not older than `timeMs`, or -1. */
  findTime(topic: string, timeMs: bigint): Promise<readonly number[]>;
  /** Fetches one partition's records from `offset` on. Returns undefined if that offset is out of range. */
  fetch(topic: string, partition: number, offset: number, isCommitted: boolean): Promise<FetchedLog | undefined>;
  /** Produces one record batch to a partition with acks=all, and returns its base offset. */
  append(topic: string, partition: number, batch: Uint8Array): Promise<number>;
  readSettings(topic: string): Promise<readonly DescribedConfig[]>;
  /** Reads all ACLs. The result is empty if the cluster has no authorizer. */
  readAcls(): Promise<readonly Acl[]>;
  listGroups(): Promise<readonly string[]>;
  countMembers(group: string): Promise<number>;
  readGroupOffsets(group: string): Promise<GroupOffsets>;
  writeGroupOffsets(group: string, offsets: GroupOffsets): Promise<void>;
}

const FETCH_BYTES = 2 * 1024 * 1024;
const FETCH_WAIT_MS = 500;

export class ClientView implements ClusterView {
  readonly title: string;
  readonly #client: KafkaClient;
  readonly #toCompared: (acls: readonly Acl[]) => readonly Acl[];
  /** Cached topic metadata. It is dropped after a failure, because a leader may have moved. */
  readonly #topics = new Map<string, TopicInfo>();

  /**
   * `toCompared` converts this cluster's ACLs to the form in which they can be compared with those of the link's other cluster
   * (`chooseComparedAcls`).
   */
  constructor(title: string, client: KafkaClient, toCompared = (acls: readonly Acl[]) => acls) {
    this.#toCompared = toCompared;
    this.title = title;
    this.#client = client;
  }

  readClusterId(): Promise<string | null> {
    return this.#ask(async () => (await this.#client.metadata([])).clusterId);
  }

  listTopics(): Promise<readonly string[]> {
    return this.#ask(async () => (await this.#client.metadata(null)).topics.flatMap(({ name }) => name ?? []));
  }

  readBounds(name: string): Promise<readonly LogBounds[]> {
    this.#topics.delete(name);
    return this.#askTopic(name, async (topic) => {
      const starts = await this.#readOffsets(topic, EARLIEST);
      const stables = await this.#readOffsets(topic, LATEST, true);
      const ends = await this.#readOffsets(topic, LATEST);
      if (starts.includes(-1) || stables.includes(-1) || ends.includes(-1))
        throw kafkaTrouble(ErrorCodes.OFFSET_NOT_AVAILABLE, `offsets of topic ${name}`);
      const all = await readGaps(this.#client, topic, (partition) => ends[partition]);
      return ends.map((end, partition) => {
        const gaps = all.get(partition);
        return { start: starts[partition]!, stable: stables[partition]!, end, ...(gaps && { gaps }) };
      });
    });
  }

  findTime(name: string, timeMs: bigint): Promise<readonly number[]> {
    return this.#askTopic(name, (topic) => this.#readOffsets(topic, timeMs));
  }

  fetch(topic: string, partition: number, offset: number, isCommitted: boolean): Promise<FetchedLog | undefined> {
    const offsets = [[partition, BigInt(offset)] as const];
    const ask = { topic, offsets, maxWaitMs: FETCH_WAIT_MS, maxBytes: FETCH_BYTES, partitionMaxBytes: FETCH_BYTES, isCommitted };
    return this.#askTopic(topic, async (info) => {
      for (;;) {
        const { partitions, throttleTimeMs } = await fetchFrom(this.#client, findLeader(info, partition), ask);
        const data = partitions.find(({ partitionIndex }) => partitionIndex === partition);
        if (data?.errorCode === ErrorCodes.OFFSET_OUT_OF_RANGE) return undefined;
        expectNone(data?.errorCode ?? ErrorCodes.UNKNOWN_SERVER_ERROR, `${topic}-${partition} at offset ${offset}`);
        if (data!.logStartOffset > offset) return undefined;
        // An empty response with a throttle time means that a quota is used up, and not that the log has ended. The fetch is then repeated
        // after that time.
        if (throttleTimeMs <= 0 || (data!.records instanceof Uint8Array && data!.records.length > 0)) return data;
        await this.#client.options.clock.sleep(throttleTimeMs);
      }
    });
  }

  append(topic: string, partition: number, batch: Uint8Array): Promise<number> {
    return this.#askTopic(topic, async (info) => {
      const result = await new LeaderRequests({ client: this.#client, topic, known: info, acks: -1 }).send(partition, batch);
      if (result instanceof Trouble) throw result;
      const failure = `records were not written to ${topic}-${partition}`;
      expectSuccess(result, failure);
      return Number(result!.baseOffset);
    });
  }

  readSettings(topic: string): Promise<readonly DescribedConfig[]> {
    return this.#ask(() => readConfigs(this.#client, topicResource(topic)));
  }

  async readAcls(): Promise<readonly Acl[]> {
    const finding = unlessTrouble(findAcls(this.#client, [everythingOf(null)]), "security-disabled");
    return this.#toCompared((await finding.catch((error) => this.#fail(error))) ?? []);
  }

  listGroups(): Promise<readonly string[]> {
    return this.#ask(async () => [...new Set((await readListings(this.#client, undefined)).map(({ groupId }) => groupId))]);
  }

  countMembers(group: string): Promise<number> {
    return this.#ask(async () => (await unlessTrouble(readGroup(this.#client, group), "group-id-not-found"))?.members.length ?? 0);
  }

  readGroupOffsets(group: string): Promise<GroupOffsets> {
    return this.#ask(async () => {
      const committed = flattenCommitted((await unlessTrouble(readCommitted(this.#client, group), "group-id-not-found")) ?? []);
      const starts = committed.length > 0 ? [] : await readShareStarts(this.#client, group);
      const offsets = [...committed, ...starts.map((each) => ({ ...each, offset: each.start }))].flatMap(({ topic, partition, offset }) =>
        offset === null ? [] : [{ topic, partition, offset: Number(offset) }],
      );
      return { isShare: starts.length > 0, offsets };
    });
  }

  writeGroupOffsets(group: string, { isShare, offsets }: GroupOffsets): Promise<void> {
    const positions = offsets.map((each) => ({ ...each, offset: BigInt(each.offset) }));
    const write = isShare ? alterShareStarts : commitOffsets;
    return this.#ask(() => write(this.#client, group, positions, `the offsets of group ${group} were not written`));
  }

  async #readOffsets(topic: TopicInfo, timestamp: bigint, isCommitted = false): Promise<readonly number[]> {
    const offsets = await readOffsets(this.#client, topic, timestamp, isCommitted);
    return topic.partitions.map((_, partition) => {
      const offset = offsets.get(partition);
      if (offset === undefined) throw kafkaTrouble(ErrorCodes.OFFSET_NOT_AVAILABLE, `offsets of ${topic.name}-${partition}`);
      return Number(offset);
    });
  }

  #askTopic<Value>(name: string, body: (topic: TopicInfo) => Promise<Value>): Promise<Value> {
    return this.#ask(async () => {
      const topic = this.#topics.get(name) ?? (await this.#client.topics([name]))[0];
      if (topic === undefined) throw kafkaTrouble(ErrorCodes.UNKNOWN_TOPIC_OR_PARTITION, `topic ${name}`);
      this.#topics.set(name, topic);
      return body(topic).catch((error: unknown) => {
        this.#topics.delete(name);
        throw error;
      });
    });
  }

  #ask<Value>(body: () => Promise<Value>): Promise<Value> {
    return this.#client.retrying(body).catch((error: unknown) => this.#fail(error));
  }

  #fail(error: unknown): never {
    const cause = keepTrouble(error);
    const message = escapeControls(`${this.title}: ${cause.message}`);
    throw new Trouble({ code: cause.code, message, ...(cause.remedy && { remedy: cause.remedy }), retryable: false, cause });
  }
}

function findLeader({ name, partitions }: TopicInfo, partition: number): number {
  const leaderId = partitions[partition]?.leaderId ?? -1;
  if (leaderId < 0) throw kafkaTrouble(ErrorCodes.LEADER_NOT_AVAILABLE, `partition ${name}-${partition}`);
  return leaderId;
}

export function isCompacted(settings: Both<readonly DescribedConfig[]>): boolean {
  return [settings.source, settings.copy].some((each) => findDescribedValue(each, "cleanup.policy")?.includes("compact"));
}
