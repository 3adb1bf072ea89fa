/**
 * While a cluster link copies a consumer group's offsets, the group still lives at the source cluster. This file makes the group's clients
 * wait until the link has moved the group to this cluster for the topics that they use. It runs at every group coordinator, and also
 * handles the link controller's requests. Requests for the same topics share one attempt to move the group, and a failed attempt is not
 * repeated for 250 ms.
 */
import { forEachAtOnce } from "../../base/collections/lists.ts";
import { keepTrouble, Trouble } from "../../base/trouble.ts";
import { withDeadline } from "../../base/waits/deadline.ts";
import { type GroupGate, type GroupUse, HELD_JOIN_MS, type UsedTopics } from "../../group/group-gate.ts";
import type { GroupError } from "../../group/group-types.ts";
import { getGroupState, isFollowed } from "../../metadata/links/group-states.ts";
import { LINKS, type Link, listLinks } from "../../metadata/links/link-maps.ts";
import { LINKED_TOPICS } from "../../metadata/topics/copied-topics.ts";
import type { LinkProblem } from "../../protocol/links/link-reports.ts";
import type { GroupOrder, GroupOrders, GroupResults, OrderResult } from "./group-call.ts";
import { GroupMover, type GroupMoverOptions, MEMBERS_AT_SOURCE } from "./group-mover.ts";
import {
  findLinkedGroup,
  findTopics,
  getTopicState,
  hasCopies,
  isCopied,
  isOfOtherLink,
  isOpen,
  listGroupTopics,
  mayHaveGroup,
} from "./group-topics.ts";
import { GroupWriter } from "./group-writer.ts";
import { LocalGroup } from "./local-group.ts";

const CHANGE_WAIT_MS = 4_000;
const HELD_REUSE_MS = 250;
/**
 * How long a broker remembers the result of trying to move a consumer group here from a link's source cluster. During that time, it does
 * not ask the source again about a group that the source does not have. `weir link status` shows a waiting group for the same time.
 */
const REMEMBER_MS = 10_000;
const MAX_REPORTED_HOLDS = 20;
const ORDERS_AT_ONCE = 64;

const UNDECIDED = new Trouble({ code: "link-group-undecided", message: "its move is not complete", retryable: true });

/** A request that may need a consumer group to move here first: the group, the kind of use, such as a join or a commit, and the topics. */
interface Request {
  readonly groupId: string;
  readonly use: GroupUse;
  readonly topics: UsedTopics;
}

interface Outcome {
  readonly request: Request;
  readonly link: string;
  readonly atMs: number;
  /**
   * A token for the state of all linked topics when the attempt to move the group began. If any linked topic changes, the token changes,
   * and the attempt's result is outdated.
   */
  readonly token: object;
  /** Why the group's clients must wait. It is undefined if the source has no such group. */
  readonly hold: Trouble | undefined;
}

export class GroupHolds implements GroupGate {
  readonly #options: GroupMoverOptions;
  readonly #writer: GroupWriter;
  readonly #mover: GroupMover;
  readonly #getLinks = LINKS.derive(listLinks);
  /** The running attempts to move a group to this cluster. Like `#outcomes`, they are keyed by link, group id and topics. */
  readonly #attempts = new Map<string, { readonly token: object; readonly outcome: Promise<Trouble | undefined> }>();
  /** The results of recent attempts to move a consumer group to this cluster, oldest first. */
  readonly #outcomes = new Map<string, Outcome>();

  constructor(options: GroupMoverOptions) {
    this.#options = options;
    this.#writer = new GroupWriter(options);
    this.#mover = new GroupMover(options, this.#writer);
  }

  tryHold(groupId: string, use: GroupUse, listTopics: () => UsedTopics): Promise<GroupError | undefined> | undefined {
    const { image } = this.#options.metadata;
    if (this.#getLinks(image).length === 0) return undefined;
    const isNoted = findLinkedGroup(image, groupId) !== undefined;
    if (use === "member" && !isNoted) return undefined;
    const topics = listTopics();
    const isAny = topics === "any" || (isNoted && use === "join" && topics.length === 0);
    const request: Request = { groupId, use, topics: isAny ? "any" : [...new Set(topics)].sort() };
    return this.#listConcerned(request).length > 0 ? this.#hold(request) : undefined;
  }

  async #hold(request: Request): Promise<GroupError | undefined> {
    const { clock, groups } = this.#options;
    const { groupId, use } = request;
    const isRateLimited = use !== "commit" && use !== "administration";
    const endMs = clock.monotonicMs() + (isRateLimited ? HELD_JOIN_MS : CHANGE_WAIT_MS);
    const local = await groups.withShard(groupId, (shard) => new LocalGroup(shard, groupId));
    if (typeof local === "string") return local;
    const hold = await withDeadline(clock, endMs - clock.monotonicMs(), this.#admit(request, local), () => UNDECIDED);
    if (hold === undefined) return undefined;
    if (isRateLimited) await clock.sleep(Math.max(0, endMs - clock.monotonicMs()));
    // The group has not moved here yet, so the client gets an error that makes it retry. For JoinGroup that is UNKNOWN_MEMBER_ID, because
    // some client libraries would report COORDINATOR_LOAD_IN_PROGRESS to the application.
    if (use === "join") return "unknown-member";
    if (isRateLimited || (hold.code !== MEMBERS_AT_SOURCE && !local.hasMembers)) return "loading";
    return use === "commit" ? "unknown-member" : "non-empty-group";
  }

  /**
   * Tries to move the group to this cluster, once for each cluster link that the request depends on. Returns why the group's clients must
   * still wait, or undefined if they need not.
   */
  async #admit(request: Request, local: LocalGroup): Promise<Trouble | undefined> {
    await this.#writer.tryAwaitChanges(request.groupId);
    for (const link of this.#listConcerned(request, local)) {
      const hold = await this.#attempt(link, request);
      if (hold !== undefined) return hold;
    }
    // Check that the group has now moved to this cluster for all topics of the request. This time, ignore a topic if the link has no entry
    // for the group and that topic. Such an entry never appears if the source has no such group, or if the topic is not linked yet.
    return this.#listConcerned(request, local, false).length > 0 ? UNDECIDED : undefined;
  }

  /**
   * Returns the cluster links that must first move the consumer group to this cluster, before this request may proceed. These are the links
   * whose source cluster may have offsets or members of the group.
   * - `local` is the group's state at this coordinator. Without it, the result may have too many links.
   * - With `countsUnknown`, a linked topic counts even if the link has no entry for this group and that topic.
   */
  #listConcerned({ groupId, use, topics }: Request, local?: LocalGroup, countsUnknown = true): readonly Link[] {
    const { image } = this.#options.metadata;
    const entry = findLinkedGroup(image, groupId);
    const isOwn = entry === undefined && local?.isUsed === true;
    return this.#getLinks(image).filter((link) => {
      if (isOfOtherLink(image, entry, link) || !mayHaveGroup(image, link, groupId)) return false;
      if (topics === "any") {
        if (entry === undefined) return countsUnknown && use !== "administration" && !isOwn && hasCopies(image, link);
        // The request names no topics, and the group has already moved to this cluster, so its members may join. The move may still be
        // incomplete for some topics. A member then waits later, when it fetches the offsets of such a topic.
        if (entry.state === "moved" && use !== "administration") return false;
        if (listGroupTopics(image, link, entry, isFollowed).length > 0) return true;
        return entry.state === "copying" && hasCopies(image, link);
      }
      return topics.some((name) => {
        const topic = image.getTopic(name);
        const state = topic && getGroupState(image, entry, topic.topicId);
        if (!isOpen(getTopicState(image, link, name), state)) return false;
        // The state "resynced" means that `weir link resync` has turned the topic back into a copy of the source. The group's existing
        // members may then carry on. Once they have left, the source's offsets replace their commits.
        if (state !== undefined) return state !== "resynced" || use !== "member";
        if (!countsUnknown) return false;
        return topic === undefined ? !isOwn && entry?.state !== "moved" && use !== "member" : local?.owns(topic, entry) !== true;
      });
    });
  }

  #attempt(link: Link, request: Request): Promise<Trouble | undefined> {
    const { clock, metadata } = this.#options;
    const key = JSON.stringify([link.name, request.groupId, request.topics]);
    const last = this.#outcomes.get(key);
    const ageMs = clock.monotonicMs() - (last?.atMs ?? Number.NEGATIVE_INFINITY);
    // Reuse a recent or running attempt to move this group here, but only if no linked topic has changed since that attempt began. After a
    // link failover, clients must not keep waiting for an older attempt, because the source cluster may never respond to it.
    const token = LINKED_TOPICS.getToken(metadata.image);
    const running = this.#attempts.get(key);
    if (last?.hold !== undefined && last.token === token && ageMs < HELD_REUSE_MS) return Promise.resolve(last.hold);
    const isAbsent = last?.hold === undefined && ageMs < REMEMBER_MS && findLinkedGroup(metadata.image, request.groupId) === undefined;
    if (isAbsent) return Promise.resolve(undefined);
    if (running?.token === token) return running.outcome;
    const outcome = this.#mover
      .move(link, request.groupId, request.topics)
      .then(
        (isKnown) => (isKnown ? void this.#outcomes.delete(key) : this.#note(key, { request, link: link.name, token, hold: undefined })),
        (error) => this.#note(key, { request, link: link.name, token, hold: keepTrouble(error) }),
      )
      .finally(() => {
        if (this.#attempts.get(key)?.outcome === outcome) this.#attempts.delete(key);
      });
    this.#attempts.set(key, { token, outcome });
    return outcome;
  }

  #note(key: string, outcome: Omit<Outcome, "atMs">): Trouble | undefined {
    const { clock, logger } = this.#options;
    const { request, link, hold } = outcome;
    const atMs = clock.monotonicMs();
    if (hold !== undefined && this.#outcomes.get(key)?.hold?.code !== hold.code) {
      const fields = { link, group: request.groupId, code: hold.code };
      const message = `a consumer group waits until its cluster link has moved it to this cluster: ${hold.message}`;
      if (hold.code === MEMBERS_AT_SOURCE) logger.info("link.group-held", message, fields);
      else logger.warn("link.group-held", message, fields);
    }
    this.#outcomes.delete(key);
    for (const [oldKey, old] of this.#outcomes) {
      if (atMs - old.atMs < REMEMBER_MS) break;
      this.#outcomes.delete(oldKey);
    }
    this.#outcomes.set(key, { ...outcome, atMs });
    return hold;
  }

  async serve({ link, orders }: GroupOrders): Promise<GroupResults> {
    const results: OrderResult[] = [];
    await forEachAtOnce(orders.entries(), ORDERS_AT_ONCE, async ([index, order]) => {
      results[index] = await this.#carryOut(link, order).catch((error) => ({ refusal: keepTrouble(error).code }));
    });
    const nowMs = this.#options.clock.monotonicMs();
    const holds = new Map<string, LinkProblem>();
    for (const { request, link: ofLink, atMs, hold } of this.#outcomes.values()) {
      if (ofLink !== link || hold === undefined || hold.code === MEMBERS_AT_SOURCE || nowMs - atMs >= REMEMBER_MS) continue;
      if (holds.size === MAX_REPORTED_HOLDS || this.#listConcerned(request).length === 0) continue;
      const { groupId: group } = request;
      const remedy = hold.remedy === undefined ? {} : { remedy: hold.remedy };
      holds.set(group, {
        code: "link-group-held",
        group,
        message: `The clients of the group ${group} wait here: ${hold.message}.`,
        ...remedy,
      });
    }
    return { results, holds: [...holds.values()] };
  }

  /** Carries out one request of the link controller for a group. `name` is the link's name. Rejects with a `Trouble` error. */
  async #carryOut(name: string, order: GroupOrder): Promise<OrderResult> {
    const { groups, metadata } = this.#options;
    const { groupId } = order;
    const presence = await groups.withShard(groupId, (shard) => shard.getPresence(groupId));
    if (typeof presence === "string") return { refusal: presence };
    const link = LINKS.get(metadata.image, name);
    if (link === undefined) return { refusal: "link-unknown" };
    if (!mayHaveGroup(metadata.image, link, groupId)) return { refusal: "link-group-of-tenant", isTaken: true };
    if (order.op === "give-back") return this.#writer.giveBack(link, order).then(() => ({}));
    if (order.op === "forget") return this.#writer.forget(link, order).then(() => ({}));
    if (order.op === "copy") return toResult(await this.#writer.copy(link, order));
    const { topics, isShare = false, offsets = [] } = order;
    if (offsets.length > 0) {
      const promoted = findTopics(
        metadata.image,
        link,
        offsets.map(({ topic }) => topic),
      );
      const revision = findLinkedGroup(metadata.image, groupId)?.revision ?? 0;
      await this.#writer.move(link, groupId, { revision, topics: promoted, isShare, offsets, cause: "promotion" });
    }
    const isNoted = await this.#writer.note(link, groupId, topics, isShare);
    return { ...toResult((await this.#release(link, groupId))?.message), ...(!isNoted && { isTaken: true }) };
  }

  /**
   * Stops the link from copying a consumer group's offsets for topics that were promoted or failed over. For those topics, the group moves
   * to this cluster. If the link has recorded no topics for the group, the group moves once the link has stopped copying all topics.
   */
  async #release(link: Link, groupId: string): Promise<Trouble | undefined> {
    const { image } = this.#options.metadata;
    const entry = findLinkedGroup(image, groupId);
    if (entry?.link !== link.name) return undefined;
    const followed = listGroupTopics(image, link, entry, isFollowed).map(({ name }) => name);
    const topics = followed.filter((name) => !isCopied(image, link, name));
    if (topics.length > 0) return this.#attempt(link, { groupId, use: "administration", topics });
    if (entry.state === "moved" || followed.length > 0 || hasCopies(image, link)) return undefined;
    await this.#writer.move(link, groupId, { revision: entry.revision ?? 0, topics: [], isShare: false, offsets: [], cause: "a switch" });
    return undefined;
  }
}

function toResult(refusal: string | undefined): OrderResult {
  return refusal === undefined ? {} : { refusal };
}
