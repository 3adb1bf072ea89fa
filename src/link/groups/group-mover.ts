/**
 * Moves a consumer group from a link's source cluster to this one, for some of its topics. It checks that the group has stopped there, and
 * copies its last offsets.
 *
 * Neighbours: `group-holds.ts` (who waits for a move), `group-writer.ts` (the changes).
 */
import type { Clock } from "../../base/clock.ts";
import { ignoreTrouble, Trouble } from "../../base/trouble.ts";
import { withDeadline } from "../../base/waits/deadline.ts";
import type { UsedTopics } from "../../group/group-gate.ts";
import { getGroupState, isFollowed } from "../../metadata/links/group-states.ts";
import type { Link } from "../../metadata/links/link-maps.ts";
import type { ClusterCopies } from "../link-ports.ts";
import {
  catchUpTopics,
  copyBehind,
  findLinkedGroup,
  findTopics,
  getTopicState,
  isOpen,
  isStreamsTopic,
  listGroupTopics,
  pickOffsets,
} from "./group-topics.ts";
import type { GroupWriter, GroupWriterOptions } from "./group-writer.ts";
import { hasUnknownTopics, listTopicsOf, readSourceGroup, type SourceGroup } from "./source-groups.ts";
import type { SourcePool } from "./source-pool.ts";

export interface GroupMoverOptions extends GroupWriterOptions {
  readonly clock: Clock;
  readonly pool: SourcePool;
  readonly clusterCopies: ClusterCopies;
}

export const MEMBERS_AT_SOURCE = "link-group-at-source";
/** The timeout for reading a group's last offsets from the source after a promotion or failover. The source may be shut down by then. */
const LAST_COPY_MS = 5_000;

const hold = (code: string, message: string, remedy: string): Trouble => new Trouble({ code, message, remedy, retryable: true });

export class GroupMover {
  readonly #options: GroupMoverOptions;
  readonly #writer: GroupWriter;

  constructor(options: GroupMoverOptions, writer: GroupWriter) {
    this.#options = options;
    this.#writer = writer;
  }

  /**
   * Moves a consumer group from the source cluster to this one for the topics `used`. Topics for which it has already moved are skipped.
   * Returns false, and stores nothing, if no group with this id reads the link's topics at the source. Rejects with a Trouble that says why
   * the group must wait.
   */
  async move(link: Link, groupId: string, used: UsedTopics): Promise<boolean> {
    const { clock, metadata, pool } = this.#options;
    const { image } = metadata;
    const entry = findLinkedGroup(image, groupId);
    const revision = entry?.revision ?? 0;
    const finish = (names: readonly string[], cause: string, group?: SourceGroup, caughtUp: ReadonlySet<string> = new Set()) => {
      const wanted = new Set(names);
      const offsets = pickOffsets(metadata.image, link, group?.offsets.filter(({ topic }) => wanted.has(topic)) ?? [], caughtUp);
      const topics = findTopics(metadata.image, link, names);
      return this.#writer.move(link, groupId, { revision, topics, isShare: group?.isShare ?? false, offsets, cause });
    };
    const named = used === "any" ? listGroupTopics(image, link, entry, () => true).map(({ name }) => name) : used;
    const getState = (name: string) => getGroupState(image, entry, image.getTopic(name)?.topicId ?? "");
    const open = named.filter((name) => isOpen(getTopicState(image, link, name), getState(name)));
    const hasFailedOver = (name: string): boolean => getTopicState(image, link, name) === "failed-over";
    const isPromoted = (name: string): boolean => getTopicState(image, link, name) === "promoted";
    if (open.some(hasFailedOver)) await finish(open.filter(hasFailedOver), "failover");
    const rest = open.filter((name) => !hasFailedOver(name));
    if (rest.length === 0 && named.length > 0) return true;

    // Normally a group moves here only after its last offsets have been read from the source cluster. It may move without a response from
    // the source in two cases:
    // - All topics that still have to move are promoted.
    // - One of the group's topics has failed over, so the source may be lost, and the link has been copying the offsets of the other
    //   topics.
    // The group then continues from the offsets that were copied earlier.
    const isSourceOptional = rest.length > 0 && (named.some(hasFailedOver) ? rest.map(getState).every(isFollowed) : rest.every(isPromoted));
    const reading = pool.use(link, (source) => readSourceGroup(source, groupId));
    const group = await (isSourceOptional ? withDeadline(clock, LAST_COPY_MS, reading.catch(ignoreTrouble)) : reading);
    if (group === undefined) {
      await finish(rest, "a switch, without a response from the source");
      return true;
    }
    if (rest.some(isPromoted)) await finish(rest.filter(isPromoted), "promotion", group);
    const isUnswitched = (name: string): boolean => isOpen(getTopicState(image, link, name), undefined);
    const linked = listTopicsOf(group).filter(isUnswitched);
    const copies = [...new Set([...rest.filter((name) => !isPromoted(name)), ...(used === "any" ? linked : [])])];
    if (copies.length === 0 && named.length > 0) return true;
    await this.#writer.note(link, groupId, linked, group.isShare, used === "any" && hasUnknownTopics(group));
    const caughtUp = await this.#awaitReady(link, group, copies);
    if (findLinkedGroup(metadata.image, groupId) === undefined) return false;
    await finish(copies, "no members at the source", group, caughtUp);
    return true;
  }

  /**
   * Checks that the group can move to this cluster. It must have no members and no open transaction at the source, and its topics must be
   * copied up to the source's end. Otherwise this throws an error that says why the group must wait. Returns the topics that have caught
   * up.
   */
  async #awaitReady(link: Link, group: SourceGroup, names: readonly string[]): Promise<ReadonlySet<string>> {
    const { metadata, pool, clusterCopies } = this.#options;
    const { groupId, memberCount, unstableTopics } = group;
    const read = new Set(listTopicsOf(group)).intersection(new Set(names));
    if (hasUnknownTopics(group) || (memberCount > 0 && read.size > 0))
      throw hold(MEMBERS_AT_SOURCE, "it has members at the source", "stop them, or restart them with this cluster's address");
    if (read.size === 0) return read;
    if (unstableTopics.some((name) => read.has(name)))
      throw hold("link-group-unstable", "an open transaction at the source has offsets of it", "wait until that transaction ends");
    const { topics } = await pool.use(link, (source) => source.metadata(null));
    const needed = topics.map(({ name }) => name ?? "").filter((name) => read.has(name) || isStreamsTopic(groupId, name));
    const caughtUp = await catchUpTopics(metadata.image, link, clusterCopies);
    const { image } = metadata;
    const isBehind = (name: string): boolean => {
      const state = getTopicState(image, link, name);
      if (state !== "waiting" && state !== "copying" && state !== "promoting") return false;
      const partitionCount = image.getTopic(name)?.partitionCount ?? 0;
      return !caughtUp.has(name) || group.offsets.some(({ topic, partition }) => topic === name && partition >= partitionCount);
    };
    const behind = needed.find(isBehind);
    if (behind !== undefined) throw copyBehind(behind);
    return caughtUp;
  }
}
