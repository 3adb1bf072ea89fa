/**
 * The members and offsets that a linked consumer group has in this cluster, by topic. Offsets that remain from a former topic of the same
 * name do not count.
 */
import type { CoordinatorShard } from "../../group/coordinator-shard.ts";
import type { GroupError, OffsetToCommit } from "../../group/group-types.ts";
import { listTopicIds } from "../../group/share/state-index.ts";
import type { TopicView } from "../../metadata/cluster-metadata.ts";
import type { LinkedGroup } from "../../metadata/links/link-maps.ts";
import { ZERO_UUID } from "../../protocol/reader.ts";

export type NamedTopic = Pick<TopicView, "name" | "topicId">;

export class LocalGroup {
  readonly #shard: CoordinatorShard;
  readonly #groupId: string;

  constructor(shard: CoordinatorShard, groupId: string) {
    this.#shard = shard;
    this.#groupId = groupId;
  }

  get hasMembers(): boolean {
    return this.#shard.getPresence(this.#groupId).hasMembers;
  }

  get isUsed(): boolean {
    return this.#shard.getPresence(this.#groupId).isUsed;
  }

  get isShare(): boolean {
    return this.#shard.getGroup(this.#groupId)?.kind === "share";
  }

  /** Whether a member subscribes to the topic. */
  reads({ name }: NamedTopic): boolean {
    return this.hasMembers && this.#shard.getGroup(this.#groupId)!.isSubscribedTo(name);
  }

  /** Returns this consumer group's committed offsets for the topic. Offsets from a deleted topic of the same name are left out. */
  listOffsets({ name: topic, topicId }: NamedTopic): OffsetToCommit[] {
    return [...(this.#shard.offsets.ofGroup(this.#groupId).get(topic) ?? [])].flatMap(([partition, committed]) =>
      committed.topicId === topicId || committed.topicId === ZERO_UUID ? [{ ...committed, topic, topicId, partition }] : [],
    );
  }

  hasOffsets(topic: NamedTopic): boolean {
    const group = this.#shard.getGroup(this.#groupId);
    if (group?.kind === "share") return listTopicIds(group.index).includes(topic.topicId);
    const { pending } = this.#shard;
    if (this.listOffsets(topic).length > 0) return true;
    return pending.hasGroup(this.#groupId) && pending.ofGroup(this.#groupId).some((at) => at.topic === topic.name);
  }

  /**
   * Returns whether the group uses a linked topic in this cluster independently of the cluster link. The link must then not overwrite its
   * offsets. `entry` is the link's record of the group. Call this only for a topic that `entry` does not list.
   *
   * The group uses the topic if it has offsets for it or subscribes to it. A subscription does not count if the group has moved here from
   * the source cluster. In that case its members subscribed before the topic was linked, and are still waiting to be admitted. Admitting
   * them would have added the topic to `entry`.
   */
  owns(topic: NamedTopic, entry: LinkedGroup | undefined): boolean {
    return this.hasOffsets(topic) || (entry?.state !== "moved" && this.reads(topic));
  }

  /**
   * Commits offsets for the group. The coordinator applies them synchronously in this call. The promise resolves when they and all earlier
   * ones are durable.
   */
  async write(isShare: boolean, offsets: readonly OffsetToCommit[]): Promise<GroupError | undefined> {
    const [shard, groupId] = [this.#shard, this.#groupId];
    if (offsets.length === 0) return shard.whenDurable();
    if (isShare) {
      const starts = offsets.map(({ topic: name, topicId, partition, offset }) => ({
        name,
        topicId,
        partition,
        startOffset: Number(offset),
      }));
      return (await shard.kinds.share.copyStarts(groupId, starts))?.error;
    }
    const results = this.isShare ? "group-not-found" : await shard.putOffsets(groupId, offsets);
    return typeof results === "string" ? results : results.find((result) => result !== undefined);
  }

  async removeOffsets(topics: readonly NamedTopic[]): Promise<GroupError | undefined> {
    const [shard, groupId] = [this.#shard, this.#groupId];
    const known = topics.filter((topic) => this.hasOffsets(topic));
    if (known.length === 0) return undefined;
    if (this.isShare) {
      const result = await shard.kinds.share.deleteOffsets(
        groupId,
        known.map(({ topicId }) => topicId),
      );
      return "error" in result ? result.error : undefined;
    }
    const results = await shard.deleteOffsets(
      groupId,
      known.flatMap((topic) => this.listOffsets(topic)),
    );
    return typeof results === "string" ? results : results.find((result) => result !== undefined);
  }

  async deleteIfUnused(why: string): Promise<GroupError | undefined> {
    const group = this.#shard.getGroup(this.#groupId);
    if (group === undefined || (group.kind === "share" ? this.hasMembers || listTopicIds(group.index).length > 0 : this.isUsed)) return;
    return this.#shard.deleteGroup(this.#groupId, why);
  }
}
