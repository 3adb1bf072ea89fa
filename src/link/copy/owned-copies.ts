/** Starts and stops copying the linked partitions that this broker leads, with one `LinkCopier` for each cluster link. */
import { RateLimiter } from "../../base/rates/rate-limiter.ts";
import { ignoreTrouble } from "../../base/trouble.ts";
import { withDeadline } from "../../base/waits/deadline.ts";
import { LINKS } from "../../metadata/links/link-maps.ts";
import { OwnResourceType } from "../../metadata/own-resources.ts";
import { findCopy, LINKED_TOPICS } from "../../metadata/topics/copied-topics.ts";
import { type StreamId, type StreamKey, streamKey } from "../../storage/types.ts";
import type { LocalCopies, PartitionCopy } from "../link-ports.ts";
import { CopiedPartition } from "./copied-partition.ts";
import type { CopyOptions } from "./copy-context.ts";
import { observeCopies } from "./copy-metrics.ts";
import type { FetcherBudget } from "./fetcher.ts";
import { LinkCopier } from "./link-copier.ts";

/** The pause before `catchUp` retries the partitions whose end offsets could not be requested. */
const CATCH_UP_PAUSE_MS = 25;

export class OwnedCopies implements LocalCopies {
  readonly #options: CopyOptions;
  readonly #budget: FetcherBudget;
  readonly #copiers = new Map<string, LinkCopier>();
  readonly #copies = new Map<StreamKey, CopiedPartition>();
  #settle = (_topicId: string): Promise<boolean> => Promise.resolve(true);
  #getDoubtMs = (_topicId: string): number => 0;
  #tokens: readonly object[] = [];
  #isRunning = false;

  constructor(options: CopyOptions) {
    const { clock, config, metadata, ownership, metrics } = options;
    this.#options = options;
    const getRate = () => config.getNumber("link.bytes.per.second") || Number.POSITIVE_INFINITY;
    this.#budget = { limiter: new RateLimiter(clock, getRate), fetchers: 0, isDraining: false };
    ownership.onChange(() => {
      this.#tokens = [];
    });
    metadata.onChange(() => this.#follow());
    observeCopies(metrics, this.#copiers);
  }

  start(): void {
    this.#isRunning = true;
    this.#follow();
  }

  /**
   * Pauses the copying of partitions with a backlog when the broker begins to drain. Partitions that are caught up are still copied until
   * their leadership moves. They must be, because a batch that was forwarded to the source is acknowledged only once it is copied back.
   */
  beginDrain(): void {
    this.#budget.isDraining = true;
  }

  close(): void {
    this.#isRunning = false;
    for (const copier of this.#copiers.values()) copier.close();
    this.#copiers.clear();
    this.#copies.clear();
  }

  isFollowing(id: StreamId): boolean {
    return this.#copies.get(streamKey(id))?.isFollowing === true;
  }

  noteForwarding(id: StreamId): void {
    this.#copies.get(streamKey(id))?.directWrites.noteSent(this.#options.clock.monotonicMs());
  }

  noteForwarded(id: StreamId, baseOffset: number, endOffset: number): void {
    this.#copies.get(streamKey(id))?.directWrites.noteAcknowledged(baseOffset, endOffset, this.#options.clock.monotonicMs());
  }

  awaitCopied(id: StreamId, endOffset: number, deadlineMs: number): Promise<boolean> {
    return this.#copies.get(streamKey(id))?.awaitCopied(endOffset, deadlineMs) ?? Promise.resolve(false);
  }

  beforePromotion(settle: (topicId: string) => Promise<boolean>, getDoubtMs = this.#getDoubtMs): void {
    this.#settle = settle;
    this.#getDoubtMs = getDoubtMs;
  }

  report(link: string): PartitionCopy[] {
    return [...(this.#copiers.get(link)?.copies ?? [])].map((copy) => this.#describe(copy));
  }

  /**
   * Waits until this broker's partitions of the topics have reached the source's current end offsets, and reports those that did so in
   * time. This is its part of `ClusterCopies.catchUp`.
   */
  async catchUp(topicIds: readonly string[], withinMs: number): Promise<PartitionCopy[]> {
    const { clock } = this.#options;
    const endMs = clock.monotonicMs() + withinMs;
    const wanted = new Set(topicIds);
    const copies = [...this.#copies.values()].filter(({ topicId }) => wanted.has(topicId));
    const promoting = [...new Set(copies.filter(({ entry }) => entry.state === "promoting").map(({ topicId }) => topicId))];
    const settled = await Promise.all(promoting.map((topicId) => withDeadline(clock, withinMs, this.#settle(topicId))));
    const unsettled = new Set(promoting.filter((_, index) => settled[index] !== true));
    const ready = copies.filter(({ topicId }) => !unsettled.has(topicId));
    const reached = new Set<CopiedPartition>();
    const groups = Map.groupBy(ready, ({ entry, leader }) => `${entry.link} ${leader.nodeId}`);
    const work = Promise.all([...groups.values()].map((group) => this.#reachEnds(group, reached, endMs)));
    await withDeadline(clock, Math.max(0, endMs - clock.monotonicMs()), work);
    return [...reached].filter(({ phase }) => phase !== "ended" && phase !== "stopped").map((copy) => this.#describe(copy));
  }

  /**
   * Requests the source's end offsets with ListOffsets, and waits until the partitions have reached them. The Fetch requests in flight need
   * no interruption, because they return by themselves if the source has more records.
   */
  async #reachEnds(copies: readonly CopiedPartition[], reached: Set<CopiedPartition>, endMs: number): Promise<void> {
    const { clock } = this.#options;
    const copier = this.#copiers.get(copies[0]!.entry.link);
    if (copier === undefined) return;
    const reach = async (nodeId: number, led: readonly CopiedPartition[]): Promise<void> => {
      const askedAtMs = clock.monotonicMs();
      const startEnds = new Map(led.map((copy) => [copy, copy.log!.logEndOffset]));
      const switching = led.filter(({ entry }) => entry.state === "promoting");
      const [ends] = await Promise.all([copier.readEnds(nodeId, led), switching.length > 0 && copier.refreshStarts(nodeId, switching)]);
      const waits = [...ends].map(async ([copy, end]) => {
        if (typeof end !== "number" || copy.phase !== "fetching") return;
        // If the source's end offset is below the end offset that the local copy had before the request, the source may have been
        // truncated. The partition then does not count as caught up.
        if (end < startEnds.get(copy)!) return;
        if (end >= (copy.sourceEndOffset ?? 0)) copy.noteSourceEnd(end, askedAtMs);
        if (await copy.awaitCopied(end, endMs - clock.monotonicMs())) reached.add(copy);
      });
      await Promise.all(waits);
    };
    for (const copy of copies) copier.endPause(copy);
    const listLeft = () => copies.filter((copy) => !reached.has(copy) && copy.phase !== "stopped" && copy.phase !== "ended");
    while (clock.monotonicMs() < endMs) {
      const fetching = listLeft().filter(({ phase }) => phase === "fetching");
      const leaders = [...Map.groupBy(fetching, ({ leader }) => leader.nodeId)];
      await Promise.all(leaders.map(([nodeId, led]) => reach(nodeId, led).catch(ignoreTrouble)));
      if (listLeft().length === 0) return;
      await clock.sleep(CATCH_UP_PAUSE_MS);
    }
  }

  #describe(copy: CopiedPartition): PartitionCopy {
    const report = copy.report(this.#options.metadata.image.getPartition(copy.topicId, copy.partition)!);
    const doubtMs = this.#getDoubtMs(copy.topicId);
    return doubtMs === 0 ? report : { ...report, doubtMs };
  }

  #follow(): void {
    if (!this.#isRunning) return;
    const { metadata, ownership } = this.#options;
    const { image } = metadata;
    const tokens = [image.getConfigsToken(OwnResourceType.LINK), image.getConfigsToken(OwnResourceType.LINKED_TOPIC)];
    if (tokens.every((token, index) => token === this.#tokens[index])) return;
    this.#tokens = tokens;
    for (const [key, copy] of this.#copies) {
      const entry = findCopy(image, copy.topicId);
      const isResumed = copy.entry.state === "stopped" && entry?.state !== "stopped";
      const copier = this.#copiers.get(copy.entry.link)!;
      if (entry?.link !== copy.entry.link || isResumed || ownership.leaderEpochOf(copy.topicId, copy.partition) !== copy.leaderEpoch) {
        copier.leave(copy, "ended");
        this.#copies.delete(key);
        continue;
      }
      copy.entry = entry;
      if (entry.state === "stopped" && copy.phase !== "stopped") copier.leave(copy, "stopped");
    }
    for (const [name, copier] of this.#copiers) {
      const link = LINKS.get(image, name);
      if (link !== undefined) copier.setLink(link);
      else {
        copier.close();
        this.#copiers.delete(name);
      }
    }
    for (const topicId of LINKED_TOPICS.resources(image)) this.#addOwned(topicId);
  }

  #addOwned(topicId: string): void {
    const { metadata, ownership, clock } = this.#options;
    const [entry, topic] = [findCopy(metadata.image, topicId), metadata.image.getTopicById(topicId)];
    const link = entry === undefined ? undefined : LINKS.get(metadata.image, entry.link);
    if (entry === undefined || topic === undefined || link === undefined) return;
    for (let partition = 0; partition < topic.partitionCount; partition++) {
      const leaderEpoch = ownership.leaderEpochOf(topicId, partition);
      if (leaderEpoch === undefined || this.#copies.has(streamKey({ topicId, partition }))) continue;
      const copy = new CopiedPartition({ topicId, partition, topic: topic.name, leaderEpoch }, entry, clock);
      const copier = this.#copiers.getOrInsertComputed(link.name, () => new LinkCopier(link, this.#budget, this.#options));
      this.#copies.set(streamKey(copy), copy);
      copier.add(copy);
      if (entry.state === "stopped") copier.leave(copy, "stopped");
    }
  }
}
