/**
 * Tells a partition's leader up to which offset the topic's Iceberg table contains the partition's records. The offsets are cached, and the
 * table is loaded only if the leader needs a higher offset than the cached one. A table's offsets never decrease, so the cache stays valid
 * until the table is dropped.
 */
import type { Clock } from "../../base/clock.ts";
import { keepTrouble } from "../../base/trouble.ts";
import { withDeadline } from "../../base/waits/deadline.ts";
import { readTableName } from "../../config/tables/topic-table.ts";
import type { ClusterMetadata, TopicView } from "../../metadata/cluster-metadata.ts";
import { TABLE_BINDINGS } from "../../metadata/maps/table-bindings.ts";
import { Semaphore } from "../../objectstore/semaphore.ts";
import type { Tables } from "../iceberg/tables.ts";

export interface TableOffsetsOptions {
  readonly tables: Pick<Tables, "load">;
  readonly metadata: Pick<ClusterMetadata, "image">;
  readonly clock: Clock;
}

export interface TableOffset {
  /** The offset below which the table has the partition's records. It is 0 if the table has none, or if the offset is not known. */
  readonly offset: number;
  /** Why the table could not be loaded. */
  readonly problem: string | undefined;
}

interface Load {
  readonly startedMs: number;
  /**
   * Identifies the table that was loaded: its name, and the topic's table entry in the cluster metadata when the load began. Dropping the
   * table changes that entry, and the cached offsets are then no longer used.
   */
  readonly identity: string;
  readonly offsets?: ReadonlyMap<number, number> | undefined;
  readonly problem?: string;
}

/** The maximum number of concurrent table loads. It leaves some of the shared request limit for Iceberg commits. */
const LOADS_AT_ONCE = 4;
const NEVER = new AbortController().signal;
/** How long a caller waits for an Iceberg table to load. If the load takes longer, it continues, and the next caller gets the result. */
const WAIT_MS = 5_000;
/** The minimum interval between loads of a table, so that the partitions of a topic share one load. */
const RELOAD_AFTER_MS = 1_000;
/**
 * How long the offsets that were loaded from a table are cached. They must expire, because another program can drop a table in an external
 * catalog without Weir noticing.
 */
const TRUST_MS = 600_000;

export class TableOffsets {
  readonly #options: TableOffsetsOptions;
  readonly #permits = new Semaphore(LOADS_AT_ONCE);
  /** The results of loading each topic's Iceberg table, by topic id, oldest first. */
  readonly #loads = new Map<string, Load>();
  readonly #loading = new Map<string, Promise<void>>();

  constructor(options: TableOffsetsOptions) {
    this.#options = options;
  }

  async read(topic: TopicView, partition: number, wantedOffset: number): Promise<TableOffset> {
    const { clock } = this.#options;
    const getOffset = (load: Load | undefined): number => load?.offsets?.get(partition) ?? 0;
    let load = this.#find(topic);
    const isRecent = load !== undefined && clock.monotonicMs() - load.startedMs < RELOAD_AFTER_MS;
    if (!isRecent && getOffset(load) < wantedOffset) {
      const loading = this.#loading.get(topic.topicId) ?? this.#load(topic).finally(() => this.#loading.delete(topic.topicId));
      this.#loading.set(topic.topicId, loading);
      await withDeadline(clock, WAIT_MS, loading);
      load = this.#find(topic);
    }
    return { offset: getOffset(load), problem: load === undefined ? "its catalog has not responded yet" : load.problem };
  }

  #identify(topic: TopicView): string {
    return `${readTableName(topic)} ${TABLE_BINDINGS.getText(this.#options.metadata.image, topic.topicId)}`;
  }

  #find(topic: TopicView): Load | undefined {
    const nowMs = this.#options.clock.monotonicMs();
    for (const [topicId, { startedMs }] of this.#loads) {
      if (nowMs - startedMs < TRUST_MS) break;
      this.#loads.delete(topicId);
    }
    const load = this.#loads.get(topic.topicId);
    return load?.identity === this.#identify(topic) && nowMs - load.startedMs < TRUST_MS ? load : undefined;
  }

  async #load(topic: TopicView): Promise<void> {
    const { tables, clock } = this.#options;
    await this.#permits.take(NEVER);
    const begun = { startedMs: clock.monotonicMs(), identity: this.#identify(topic) };
    const load: Load = await tables
      .load(readTableName(topic))
      .then((version) => ({ ...begun, offsets: version?.origin?.topicId === topic.topicId ? version.offsets : undefined }))
      .catch((error: unknown) => ({ ...begun, problem: keepTrouble(error).message }))
      .finally(() => this.#permits.give());
    this.#loads.delete(topic.topicId);
    this.#loads.set(topic.topicId, load);
  }
}
