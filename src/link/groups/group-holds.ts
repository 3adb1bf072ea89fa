/**
 * Holds the clients of a group until it has moved here, and carries out the keeper's orders. It runs at every coordinator.
 * All requests of one group share one attempt to move it, and the outcome of an attempt is reused for a moment.
 */
import { forEachAtOnce } from "../../base/collections/lists.ts";
import { keepTrouble, Trouble } from "../../base/trouble.ts";
import { withDeadline } from "../../base/waits/deadline.ts";
import { type GroupGate, type GroupUse, HELD_JOIN_MS, type UsedTopics } from "../../group/group-gate.ts";
import type { GroupError } from "../../group/group-types.ts";
import { isCopy, LINKED_TOPICS, LINKS, type Link, listLinkedTopics, listLinks } from "../../metadata/links/link-tables.ts";
import type { GroupOrder, GroupOrders, GroupResults, OrderResult } from "./group-call.ts";
import { GroupMover, type GroupMoverOptions, MEMBERS_AT_SOURCE } from "./group-mover.ts";
import { findLinkedGroup, getTopicState } from "./group-topics.ts";

const CHANGE_WAIT_MS = 4_000;
const HELD_REUSE_MS = 250;
/** For so long a group that the source lacks is not asked about again, and a held one is reported. */
const REMEMBER_MS = 10_000;
const MAX_REPORTED_HOLDS = 20;
const ORDERS_AT_ONCE = 64;

const UNDECIDED = new Trouble({ code: "link-group-undecided", message: "its move is not complete", retryable: true });

interface Outcome {
  readonly link: string;
  readonly atMs: number;
  /** The token of the linked topics when the attempt began. */
  readonly topics: object;
  /** Undefined: the source has no such group. */
  readonly hold: Trouble | undefined;
}

export class GroupHolds implements GroupGate {
  readonly #options: GroupMoverOptions;
  readonly #mover: GroupMover;
  readonly #getLinks = LINKS.derive(listLinks);
  readonly #attempts = new Map<string, { readonly topics: object; readonly outcome: Promise<Trouble | undefined> }>();
  /** By group id, oldest first. */
  readonly #outcomes = new Map<string, Outcome>();

  constructor(options: GroupMoverOptions) {
    this.#options = options;
    this.#mover = new GroupMover(options);
  }

  tryHold(groupId: string, use: GroupUse, listTopics: () => UsedTopics): Promise<GroupError | undefined> | undefined {
    const { image } = this.#options.metadata;
    if (this.#getLinks(image).length === 0 || findLinkedGroup(image, groupId)?.state === "moved") return undefined;
    return this.#hold(groupId, use, listTopics);
  }

  async #hold(groupId: string, use: GroupUse, listTopics: () => UsedTopics): Promise<GroupError | undefined> {
    const { clock, groups, metadata } = this.#options;
    const presence = await groups.withShard(groupId, (shard) => shard.getPresence(groupId));
    if (typeof presence === "string") return presence;
    const isNoted = findLinkedGroup(metadata.image, groupId) !== undefined;
    if (presence.isUsed && !isNoted) return undefined;
    const topics = listTopics();
    const links = this.#listConcerned(groupId, topics);
    if (links.length === 0) return undefined;
    const isJoin = use === "join" || use === "heartbeat";
    const endMs = clock.monotonicMs() + (isJoin ? HELD_JOIN_MS : CHANGE_WAIT_MS);
    const attempt = this.#attempt(groupId, links, topics === "any" ? [] : topics);
    // Members that joined before the group was noted are not disturbed, unless a resync has removed their offsets.
    if (presence.hasMembers && findLinkedGroup(metadata.image, groupId)?.mayRewind !== true) return undefined;
    const hold = await withDeadline(clock, endMs - clock.monotonicMs(), attempt, () => UNDECIDED);
    if (hold === undefined) return undefined;
    if (isJoin) await clock.sleep(Math.max(0, endMs - clock.monotonicMs()));
    // Some libraries pass COORDINATOR_LOAD_IN_PROGRESS of a JoinGroup on to the application.
    if (use === "join") return "unknown-member";
    if (use === "heartbeat" || (hold.code !== MEMBERS_AT_SOURCE && !presence.hasMembers)) return "loading";
    return use === "commit" ? "unknown-member" : "non-empty-group";
  }

  /** A new group that reads no topic of a link does not depend on any source. */
  #listConcerned(groupId: string, topics: UsedTopics): readonly Link[] {
    const { image } = this.#options.metadata;
    const entry = findLinkedGroup(image, groupId);
    return this.#getLinks(image).filter((link) => {
      if (entry !== undefined) return entry.link === link.name;
      if (topics === "any") return listLinkedTopics(image, link.name).values().some(isCopy);
      const states = topics.map((name) => getTopicState(image, link, name));
      return states.some((state) => state !== undefined && state !== "promoted" && state !== "failed-over");
    });
  }

  /** Gives the reason why the group must still wait. */
  #attempt(groupId: string, links: readonly Link[], topics: readonly string[]): Promise<Trouble | undefined> {
    const { clock, metadata } = this.#options;
    const last = this.#outcomes.get(groupId);
    const ageMs = clock.monotonicMs() - (last?.atMs ?? Number.NEGATIVE_INFINITY);
    // After a switch nobody waits for an earlier attempt, whose source may never answer.
    const token = LINKED_TOPICS.getToken(metadata.image);
    const running = this.#attempts.get(groupId);
    if (last?.hold !== undefined && last.topics === token && ageMs < HELD_REUSE_MS) return Promise.resolve(last.hold);
    const isAbsent = last?.hold === undefined && ageMs < REMEMBER_MS && findLinkedGroup(metadata.image, groupId) === undefined;
    if (isAbsent) return Promise.resolve(undefined);
    if (running?.topics === token) return running.outcome;
    const outcome = this.#run(groupId, links, topics).finally(() => {
      if (this.#attempts.get(groupId)?.outcome === outcome) this.#attempts.delete(groupId);
    });
    this.#attempts.set(groupId, { topics: token, outcome });
    return outcome;
  }

  async #run(groupId: string, links: readonly Link[], topics: readonly string[]): Promise<Trouble | undefined> {
    const getEntry = () => findLinkedGroup(this.#options.metadata.image, groupId);
    const token = LINKED_TOPICS.getToken(this.#options.metadata.image);
    for (const link of links) {
      try {
        if (getEntry() === undefined && !(await this.#mover.discover(link, groupId))) continue;
        if (getEntry()?.link === link.name) await this.#mover.move(link, groupId, topics);
      } catch (error) {
        return this.#note(groupId, link.name, token, keepTrouble(error));
      }
      this.#outcomes.delete(groupId);
      return getEntry()?.state === "moved" ? undefined : UNDECIDED;
    }
    return getEntry()?.state === "copying" ? UNDECIDED : this.#note(groupId, "", token, undefined);
  }

  #note(groupId: string, link: string, topics: object, hold: Trouble | undefined): Trouble | undefined {
    const { clock, logger } = this.#options;
    const atMs = clock.monotonicMs();
    if (hold !== undefined && this.#outcomes.get(groupId)?.hold?.code !== hold.code) {
      const fields = { link, group: groupId, code: hold.code };
      if (hold.code === MEMBERS_AT_SOURCE) logger.info("link.group-held", `the group waits: ${hold.message}`, fields);
      else logger.warn("link.group-held", `the group waits: ${hold.message}`, fields);
    }
    this.#outcomes.delete(groupId);
    for (const [key, outcome] of this.#outcomes) {
      if (atMs - outcome.atMs < REMEMBER_MS) break;
      this.#outcomes.delete(key);
    }
    this.#outcomes.set(groupId, { link, atMs, topics, hold });
    return hold;
  }

  async serve({ link, orders }: GroupOrders): Promise<GroupResults> {
    const results: OrderResult[] = [];
    await forEachAtOnce(orders.entries(), ORDERS_AT_ONCE, async ([index, order]) => {
      results[index] = await this.#carryOut(link, order);
    });
    const { clock, metadata } = this.#options;
    const holds = [...this.#outcomes].flatMap(([groupId, { link: ofLink, atMs, hold }]) => {
      const isHeld = clock.monotonicMs() - atMs < REMEMBER_MS && findLinkedGroup(metadata.image, groupId)?.state !== "moved";
      if (ofLink !== link || !isHeld || hold === undefined || hold.code === MEMBERS_AT_SOURCE) return [];
      const remedy = hold.remedy === undefined ? {} : { remedy: hold.remedy };
      return [
        { code: "link-group-held", group: groupId, message: `The clients of the group ${groupId} wait here: ${hold.message}.`, ...remedy },
      ];
    });
    return { results, holds: holds.slice(0, MAX_REPORTED_HOLDS) };
  }

  async #carryOut(name: string, order: GroupOrder): Promise<OrderResult> {
    const { groups, metadata } = this.#options;
    const { groupId } = order;
    const presence = await groups.withShard(groupId, (shard) => shard.getPresence(groupId));
    if (typeof presence === "string") return { refusal: presence };
    if (order.op === "inspect") return { presence };
    const link = LINKS.get(metadata.image, name);
    if (link === undefined) return { refusal: "link-unknown" };
    if (order.op === "give-back" || order.op === "forget")
      return (order.op === "forget" ? this.#mover.forget(link, groupId) : this.#mover.giveBack(link, order)).then(
        () => ({}),
        (error) => ({ refusal: keepTrouble(error).code }),
      );
    const refusal =
      order.op === "copy" ? await this.#mover.copy(name, order) : (await this.#attempt(groupId, [link], order.topics))?.message;
    return refusal === undefined ? {} : { refusal };
  }
}
