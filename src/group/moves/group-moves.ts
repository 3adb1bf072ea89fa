/**
 * Passes members' session timers, leave requests and heartbeats to the next group coordinator when a partition of __consumer_offsets moves.
 * It keeps them until that coordinator is active. The next coordinator may be another broker, or this one after it has loaded the
 * partition.
 *
 * Invariants
 * - Each partition has at most one request to a peer in flight. Updates that arrive meanwhile are sent with the next one.
 * - A lost update does no more harm than a crash. Members get a full session timeout, and a member that has left expires.
 *
 * Neighbours: `member-times.ts` (applies the updates to a partition's groups), `move-call.ts` (the call), `../group-coordinator.ts` (the
 * requests).
 */
import type { Clock } from "../../base/clock.ts";
import { Trouble } from "../../base/trouble.ts";
import { withDeadline } from "../../base/waits/deadline.ts";
import type { CoordinatorOptions } from "../../coordinator/coordinator-options.ts";
import type { ShardSet } from "../../coordinator/shard-set.ts";
import type { PeerNetwork } from "../../peer/peer-network.ts";
import type { CoordinatorShard } from "../coordinator-shard.ts";
import { applyLeave, keepAlive, readTimes, resumeTimes } from "./member-times.ts";
import { GROUP_MOVE, type Leave, type MemberName, type MoveNews, type ShardTimes } from "./move-call.ts";
import { StaleMembers } from "./stale-members.ts";

export interface MovePorts {
  readonly peers: Pick<PeerNetwork, "handle" | "request">;
  /** Resolves when this broker has applied the cluster's metadata log up to the entry with the number `slot`. */
  reachSlot(slot: number): Promise<void>;
}

export interface GroupMovesOptions extends MovePorts, Pick<CoordinatorOptions, "config" | "logger" | "metadata"> {
  readonly clock: Clock;
  readonly topicName: string;
  readonly shards: Pick<ShardSet<CoordinatorShard>, "shardAt" | "partitionOf" | "isClosed">;
  readonly partitions: Pick<CoordinatorOptions["partitions"], "isFrozen">;
  readonly onBug: (error: unknown) => void;
}

/** The timeout of one request that passes members' session timers and LeaveGroup requests to the new group coordinator. */
const REQUEST_MS = 2_000;
/** The pause before another attempt to deliver members' session timers and leave requests to a group's new coordinator. */
const RETRY_MS = 200;
/**
 * For how long a failed request to the new group coordinator is retried. That is long enough to outlast a half-open connection, or a
 * failover of the new coordinator's broker.
 */
const GIVE_UP_MS = 30_000;
/**
 * While a partition of __consumer_offsets moves, members' requests to leave their groups are queued for the new coordinator. This is the
 * size limit of that queue, in characters of JSON. It is enough for about 5,000 members. Forwarded heartbeats have a separate queue with
 * the same limit.
 */
const MAX_WAITING_CHARACTERS = 500_000;

/** A set with a size limit. Entries are keyed by their JSON text, so that a duplicate counts once. */
class Bounded<Entry> {
  readonly #entries = new Map<string, Entry>();
  #characters = 0;

  get size(): number {
    return this.#entries.size;
  }

  put(entry: Entry): void {
    const key = JSON.stringify(entry);
    if (this.#entries.has(key) || this.#characters + key.length > MAX_WAITING_CHARACTERS) return;
    this.#characters += key.length;
    this.#entries.set(key, entry);
  }

  take(): Entry[] {
    const entries = [...this.#entries.values()];
    this.#entries.clear();
    this.#characters = 0;
    return entries;
  }
}

type News = Omit<MoveNews, "slot" | "partition">;

/**
 * The members' session timers, heartbeats and leave requests that wait to be sent to the new coordinator of one __consumer_offsets
 * partition.
 */
class Waiting {
  readonly #clock: Clock;
  times: ShardTimes | undefined;
  /**
   * The monotonic time at which the session timers (`times`) were queued. When they are taken from the queue, the time that they have
   * waited is added to `times.ageMs`.
   */
  #timesMs = 0;
  readonly heard = new Bounded<MemberName>();
  readonly leaves = new Bounded<Leave>();
  /** Resolves when nothing is left to send to the new coordinator. */
  readonly delivered = Promise.withResolvers<void>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  get isEmpty(): boolean {
    return this.times === undefined && this.heard.size === 0 && this.leaves.size === 0;
  }

  take(): News {
    const times = this.times && { ...this.times, ageMs: this.times.ageMs + Math.floor(this.#clock.monotonicMs() - this.#timesMs) };
    this.times = undefined;
    return { times, heard: this.heard.take(), leaves: this.leaves.take() };
  }

  put({ times, heard = [], leaves = [] }: Partial<News>, atMs = this.#clock.monotonicMs()): void {
    if (times !== undefined && times.endOffset >= (this.times?.endOffset ?? 0)) {
      this.times = times;
      this.#timesMs = atMs;
    }
    for (const member of heard) this.heard.put(member);
    for (const leave of leaves) this.leaves.put(leave);
  }
}

export class GroupMoves {
  readonly staleMembers: StaleMembers;
  readonly #options: GroupMovesOptions;
  readonly #waiting = new Map<number, Waiting>();

  constructor(options: GroupMovesOptions) {
    this.#options = options;
    this.staleMembers = new StaleMembers(options.clock);
    options.peers.handle(GROUP_MOVE, async (_from, { slot, partition, ...news }) => {
      const receivedMs = options.clock.monotonicMs();
      // Catch up with the sender's metadata first. With stale metadata, this broker could send the members' timers and requests back to the
      // previous coordinator.
      await options.reachSlot(slot);
      this.#put(partition, news, receivedMs);
    });
  }

  /**
   * Sends the members' remaining session times to the next coordinator of a partition of __consumer_offsets. Call it before the partition's
   * groups are closed. Nothing is sent unless the move is a planned one, because a broker that has simply lost the partition may have
   * missed heartbeats.
   */
  onUnloaded(shard: CoordinatorShard): void {
    const { partitions, clock } = this.#options;
    if (shard.loaded === undefined || shard.groupCount === 0 || !partitions.isFrozen(shard)) return;
    const times = readTimes(shard, clock.monotonicMs());
    this.staleMembers.add(shard.partition, times);
    this.#put(shard.partition, { times });
  }

  onLoaded(shard: CoordinatorShard): void {
    const waiting = this.#waiting.get(shard.partition);
    if (waiting !== undefined) this.#apply(shard, waiting);
  }

  /**
   * Tells the group's new coordinator that a member is alive. Call it when a request of that member was rejected here, because the
   * coordinator has moved or is still loading.
   */
  hear({ groupId, memberId }: MemberName): void {
    const partition = this.#options.shards.partitionOf(groupId);
    if (partition === undefined || memberId === "") return;
    this.staleMembers.remove(partition, { groupId, memberId });
    this.#put(partition, { heard: [{ groupId, memberId }] });
  }

  /**
   * Forwards a member's request to leave to the group's new coordinator. Call it when that request was rejected here, because the
   * coordinator has moved or is still loading. A request without a member id comes from an administrator, whose client retries it, so it is
   * not forwarded.
   */
  passOn(leave: Leave): void {
    const partition = this.#options.shards.partitionOf(leave.groupId);
    if (partition === undefined || leave.memberId === "") return;
    this.staleMembers.remove(partition, leave);
    this.#put(partition, { leaves: [leave] });
  }

  /**
   * Resolves when the new group coordinators have received all session timers, heartbeats and leave requests that are queued now. It
   * resolves after `withinMs` at the latest.
   */
  async whenDelivered(withinMs: number): Promise<void> {
    if (this.#waiting.size === 0) return;
    await withDeadline(
      this.#options.clock,
      withinMs,
      Promise.all(Array.from(this.#waiting.values(), ({ delivered }) => delivered.promise)),
    );
  }

  #put(partition: number, news: Partial<News>, atMs?: number): void {
    const known = this.#waiting.get(partition);
    const waiting = known ?? new Waiting(this.#options.clock);
    waiting.put(news, atMs);
    if (known !== undefined) return;
    this.#waiting.set(partition, waiting);
    // The delivery starts asynchronously, because the caller may be in the middle of unloading this partition of __consumer_offsets.
    Promise.resolve()
      .then(() => this.#deliver(partition, waiting))
      .catch(this.#options.onBug);
  }

  async #deliver(partition: number, waiting: Waiting): Promise<void> {
    const { shards, clock, config, logger } = this.#options;
    for (let giveUpMs = clock.monotonicMs() + GIVE_UP_MS; !waiting.isEmpty && !shards.isClosed;) {
      const shard = await shards.shardAt(partition);
      const ownerId = this.#findOwner(partition);
      let trouble: Trouble | undefined;
      if (typeof shard !== "string" && shard.state === "active") this.#apply(shard, waiting);
      else if (ownerId === config.nodeId) await clock.sleep(RETRY_MS);
      else if (!waiting.isEmpty && !shards.isClosed) trouble = await this.#send(ownerId, partition, waiting);
      if (trouble === undefined) giveUpMs = clock.monotonicMs() + GIVE_UP_MS;
      else if (trouble.retryable && clock.monotonicMs() < giveUpMs) await clock.sleep(RETRY_MS);
      else {
        const { times, leaves } = waiting.take();
        if (times === undefined && leaves.length === 0) continue;
        const message = `the group coordinator has moved, and the new one did not receive the members' session timers, so absent members stay for a full session timeout: ${trouble.message}`;
        logger.info("group.move-not-told", message, { partition, leaves: leaves.length, code: trouble.code });
      }
    }
    this.#waiting.delete(partition);
    waiting.delivered.resolve();
  }

  /** Returns the node id of the partition's leader, or a negative number if it has none. */
  #findOwner(partition: number): number {
    const { metadata, topicName } = this.#options;
    const topic = metadata.image.getTopic(topicName);
    return (topic && metadata.image.getPartition(topic.topicId, partition)?.ownerNodeId) ?? -1;
  }

  /** Sends the waiting updates to the partition's leader. If that fails, they are queued again, and the Trouble is returned. */
  async #send(ownerId: number, partition: number, waiting: Waiting): Promise<Trouble | undefined> {
    const { peers, metadata } = this.#options;
    if (ownerId < 0) return new Trouble({ code: "coordinator-offline", message: "the partition has no leader", retryable: true });
    const taken = waiting.take();
    try {
      await peers.request(ownerId, GROUP_MOVE, { slot: metadata.image.slot, partition, ...taken }, REQUEST_MS);
      return undefined;
    } catch (error) {
      if (!(error instanceof Trouble)) throw error;
      const newer = waiting.take();
      waiting.put(taken);
      waiting.put(newer);
      return error;
    }
  }

  #apply(shard: CoordinatorShard, waiting: Waiting): void {
    const { clock, onBug } = this.#options;
    const { times, heard, leaves } = waiting.take();
    const gone = times === undefined ? [] : resumeTimes(shard, times, clock.monotonicMs());
    for (const member of heard) keepAlive(shard, member);
    for (const leave of [...leaves, ...gone]) {
      applyLeave(shard, leave).then((isDone) => {
        if (!isDone) this.#put(shard.partition, { leaves: [leave] });
      }, onBug);
    }
  }
}
