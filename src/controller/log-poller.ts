/**
 * Polls the metadata log for new entries (*slots*), takes snapshots, and notices when this broker has been fenced.
 *
 * The broker that wrote the newest entry takes a snapshot if one is due and no other broker has taken it. So snapshots are taken even if
 * the controller changes often.
 *
 * How often a broker polls:
 * - With other brokers in the cluster, it polls four times a second. Usually the writer has already sent the entry (`accept`) or announced
 *   it (`reach`).
 * - The only broker of a cluster polls every 4 s if it has a remote WAL replica.
 * - Without such a replica, it polls once a minute if it is the controller, so that it notices if it was replaced. The polls alternate
 *   between checking for the next entry, and checking whether unread entries were deleted after a snapshot (the *floor*). So an idle
 *   single-broker cluster sends one small request a minute.
 * - If it has no such replica and is not the controller, it polls twice a second.
 */
import type { TimerHandle } from "../base/clock.ts";
import { Trouble } from "../base/trouble.ts";
import { withDeadline } from "../base/waits/deadline.ts";
import { isRunning } from "../metadata/broker-status.ts";
import type { BrokerState } from "../metadata/entities.ts";
import type { SlotCopy } from "../metadata/log/metadata-log.ts";
import { isInUse } from "../metadata/takeovers/remote-wals.ts";
import { fencedTrouble, takenOverTrouble } from "./broker-channel.ts";
import { type CatchUpDependencies, mayPass } from "./catch-up.ts";
import { isSnapshotDue } from "./snapshot-times.ts";

/**
 * Called when a poll that began at `beganMs` has found this broker still registered. Most polls only find that the next entry is missing.
 * That entry may have fenced this broker, and been deleted since. `isEnd` is true if the poll has ruled that out by reading the floor.
 */
export type PollListener = (beganMs: number, isEnd: boolean) => void;

export interface LogPollerDependencies extends CatchUpDependencies {
  readonly isActiveController: () => boolean;
  readonly nodeId: number;
  readonly brokerEpoch: number;
  readonly walId: string;
  readonly onPolled: PollListener;
  /** Called once, when this broker has been fenced or the metadata log is unusable. */
  readonly onFenced: (reason: Trouble) => void;
  readonly snapshotEverySlots: number;
}

const ACTIVE_POLL_MS = 60_000;
/**
 * The interval at which the only broker of a cluster polls the metadata log if its WAL has a remote replica. Such a broker must read the
 * log once in every `LEASE_MS`, to confirm that it was not failed over and to respond in time if another process suspects it of being dead.
 * This interval leaves time for one poll to fail.
 */
const LEASED_POLL_MS = 4_000;
/** A broker with a remote WAL replica reads the log to its end this often, because no other poll renews its lease. */
const RENEWAL_MS = 2_000;
const FOLLOWING_POLL_MS = 500;
const SHARED_POLL_MS = 250;
/**
 * A poll of the metadata log can also check whether log entries were deleted before this broker read them, which happens after a snapshot.
 * In a cluster with several brokers that is rare, so only one poll in this many makes the check.
 */
const SHARED_POLLS_PER_FLOOR = 16;
/**
 * If a poll of the metadata log has had no response for this long, the next poll may begin anyway. The slow poll's connection may be dead.
 */
const SLOW_POLL_MS = 1_000;
/**
 * The maximum number of polls of the metadata log in flight. Polls must overlap when the bucket is slow. At 3 s per request, for example, a
 * poll that finds a new log entry takes 6 s. After `LEASE_MS` without reading the log, a broker can no longer be sure that it leads its
 * partitions, and may send its clients to other brokers.
 */
const MAX_OPEN_POLLS = 8;
const CATCH_UP_LIMIT_MS = 2_000;
const READ_ON_LIMIT_MS = 1_500;
/**
 * A broker that shuts down writes a metadata snapshot only if the metadata log has at least this many entries since the last snapshot. With
 * fewer, it is cheaper to replay them at the next start.
 */
const MIN_SLOTS_FOR_LAST_SNAPSHOT = 100;

export class LogPoller {
  readonly #deps: LogPollerDependencies;
  readonly #hasRemoteSide: boolean;
  #timer: TimerHandle | undefined;
  #pollsSinceFloor = 0;
  /** When the newest read to the end of the log began. */
  #endReadMs: number;
  #isShared = false;
  #hasPollFailed = false;
  #snapshot: Promise<void> | undefined;
  /** After a metadata snapshot could not be written, the next attempt waits until the metadata log reaches this entry number. */
  #nextTrySlot = 0;
  #isOver = false;
  #isCatchingUp = false;
  /** The promise for callers that wait for fresh metadata. It resolves when the next poll of the metadata log has finished. */
  #nextPoll: PromiseWithResolvers<boolean> | undefined;
  /**
   * The polls of the metadata log that are in flight, oldest first. Each has the promise that its callers wait for. When a poll succeeds,
   * the promises of all older polls are resolved too.
   */
  readonly #openPolls: { readonly waiting: PromiseWithResolvers<boolean> | undefined }[] = [];

  constructor(dependencies: LogPollerDependencies) {
    this.#deps = dependencies;
    this.#endReadMs = dependencies.clock.monotonicMs();
    this.#hasRemoteSide = dependencies.log.image.getRemoteWal(dependencies.walId) !== undefined;
    dependencies.log.onImage(() => this.#onImage());
    this.#isShared = this.#hasOthers();
    this.#schedule();
  }

  /** Reads the metadata log up to the entry `slot` at once. If the read fails, the next poll tries again. */
  async reach(slot: number): Promise<void> {
    await this.#follow(() => this.#deps.log.reach(slot));
  }

  /** Applies a metadata log entry that another broker has sent, which saves reading it from the object store. */
  async accept(copy: SlotCopy): Promise<void> {
    await this.#follow(() => this.#deps.log.accept(copy));
  }

  /**
   * Reads the metadata log to its current end, after this process was paused. Clients wait for this call, so it returns after
   * CATCH_UP_LIMIT_MS at the latest. It returns at once while an earlier call still waits for the object store. If the read fails, the next
   * poll tries again.
   */
  async catchUp(): Promise<void> {
    if (this.#isCatchingUp) return;
    this.#isCatchingUp = true;
    const read = this.#follow(() => this.#readToEnd()).finally(() => {
      this.#isCatchingUp = false;
    });
    await withDeadline(this.#deps.clock, CATCH_UP_LIMIT_MS, read);
  }

  /**
   * Waits until this broker's metadata is up to date, before a client is told that something does not exist (`ClusterMetadata.readOn`). It
   * waits for the next regular poll of the metadata log, and starts no read of its own. So client requests for unknown topics cost no reads
   * of the bucket.
   */
  readOn(): Promise<boolean> | undefined {
    if (!this.#isShared || this.#isOver) return undefined;
    this.#nextPoll ??= this.#awaitPoll();
    return this.#nextPoll.promise;
  }

  /**
   * Returns a promise for the next poll of the metadata log. If this broker has a remote WAL replica, the promise resolves with false after
   * 1.5 s without a poll. Such a broker can be failed over, so its clients must not wait out a whole outage of the bucket.
   */
  #awaitPoll(): PromiseWithResolvers<boolean> {
    const waiting = Promise.withResolvers<boolean>();
    if (!this.#hasRemoteSide) return waiting;
    const timer = this.#deps.clock.schedule(READ_ON_LIMIT_MS, () => {
      if (this.#nextPoll === waiting) this.#nextPoll = undefined;
      waiting.resolve(false);
    });
    void waiting.promise.then(() => timer.cancel());
    return waiting;
  }

  async close(): Promise<void> {
    this.#isOver = true;
    this.#nextPoll?.resolve(false);
    this.#timer?.cancel();
    await this.#snapshot;
    const isLongEnough = (): boolean => this.#slotsSinceSnapshot >= MIN_SLOTS_FOR_LAST_SNAPSHOT;
    if (this.#deps.isActiveController() && isLongEnough()) await this.#takeSnapshot(isLongEnough);
  }

  #schedule(afterMs = 0): void {
    this.#timer?.cancel();
    if (this.#isOver) return;
    const leasedMs = this.#hasPollFailed ? FOLLOWING_POLL_MS : LEASED_POLL_MS;
    const aloneMs = this.#hasRemoteSide ? leasedMs : this.#deps.isActiveController() ? ACTIVE_POLL_MS : FOLLOWING_POLL_MS;
    this.#timer = this.#deps.clock.schedule(afterMs + (this.#isShared ? SHARED_POLL_MS : aloneMs), () => void this.#poll(), "routine");
  }

  /**
   * Returns whether the cluster has other brokers, in which case this broker must follow what they write to the metadata log. A stopped
   * broker counts for as long as its WAL awaits a failover. A registration without member details is left over from format 1, which allowed
   * only one broker. Its process cannot run in a migrated cluster.
   */
  #hasOthers(): boolean {
    const { log, nodeId } = this.#deps;
    const mayRun = (broker: BrokerState): boolean => isRunning(broker) && log.image.getMember(broker.nodeId) !== undefined;
    return log.image
      .brokers()
      .some((broker) => broker.nodeId !== nodeId && (mayRun(broker) || isInUse(log.image.getRemoteWal(broker.walId))));
  }

  async #poll(): Promise<void> {
    if (this.#openPolls.length >= MAX_OPEN_POLLS) return;
    const poll = { waiting: this.#nextPoll };
    const isStoreSlow = this.#openPolls.length > 0;
    this.#nextPoll = undefined;
    this.#openPolls.push(poll);
    this.#schedule(SLOW_POLL_MS);
    const isRead = await this.#follow(() => this.#read(isStoreSlow));
    this.#hasPollFailed = !isRead;
    const index = this.#openPolls.indexOf(poll);
    for (const { waiting } of isRead ? this.#openPolls.slice(0, index + 1) : [poll]) waiting?.resolve(isRead);
    // Polls of the metadata log overlap if the store is slow. To keep them evenly spaced, only the newest poll schedules the next one when
    // it ends. At the limit of polls in flight, any poll that ends does so.
    const isNextDue = index === this.#openPolls.length - 1 || this.#openPolls.length >= MAX_OPEN_POLLS;
    this.#openPolls.splice(index, 1);
    if (isNextDue) this.#schedule();
  }

  async #read(isStoreSlow: boolean): Promise<void> {
    const { log, nodeId, brokerEpoch, clock } = this.#deps;
    const beganMs = clock.monotonicMs();
    if (isStoreSlow) {
      await log.pollSlowStore({
        onNothingNew: () => this.#report(beganMs, false),
        onEnd: (preview) => preview.getBroker(nodeId)?.brokerEpoch === brokerEpoch && this.#report(beganMs, true),
      });
      return this.#report(beganMs, true);
    }
    const isThrifty = !this.#isShared && !this.#hasRemoteSide;
    const isRenewalDue = this.#hasRemoteSide && beganMs - this.#endReadMs >= RENEWAL_MS;
    if (isRenewalDue || ++this.#pollsSinceFloor >= (isThrifty ? 2 : SHARED_POLLS_PER_FLOOR)) {
      this.#pollsSinceFloor = 0;
      return isThrifty ? log.pollFloor() : this.#readToEnd();
    }
    await log.pollSlot();
    this.#report(beganMs, false);
  }

  async #readToEnd(): Promise<void> {
    const beganMs = this.#deps.clock.monotonicMs();
    await this.#deps.log.readToEnd();
    this.#report(beganMs, true);
  }

  #report(beganMs: number, isEnd: boolean): void {
    if (isEnd) this.#endReadMs = Math.max(this.#endReadMs, beganMs);
    if (!this.#isOver) this.#deps.onPolled(beganMs, isEnd);
  }

  /**
   * Runs a read of the metadata log, and returns false if it fails. After an error that a retry cannot fix, such as a damaged log, polling
   * ends and this broker is told to stop (`onFenced`).
   */
  async #follow(read: () => Promise<void>): Promise<boolean> {
    const { logger } = this.#deps;
    try {
      await read();
      return true;
    } catch (error) {
      if (!(error instanceof Trouble) || !mayPass(error)) {
        this.#end(error);
        return false;
      }
      logger.warn("metadata.waiting", "the metadata log cannot be polled; the poll is retried", {
        code: error.code,
        reason: error.message,
      });
      return false;
    }
  }

  #onImage(): void {
    if (this.#isOver) return;
    const { log, nodeId, brokerEpoch } = this.#deps;
    const current = log.image.getBroker(nodeId)?.brokerEpoch;
    if (current !== brokerEpoch) {
      const replaced = `another process registered as broker ${nodeId} in metadata log entry ${current}`;
      this.#end(this.#hasRemoteSide ? takenOverTrouble("the metadata log has ended its registration") : fencedTrouble(replaced));
      return;
    }
    const isShared = this.#hasOthers();
    if (isShared !== this.#isShared) {
      this.#isShared = isShared;
      this.#schedule();
    }
    const isOurs = log.image.controllerNodeId === nodeId;
    if (!isOurs || this.#snapshot !== undefined || log.image.slot < this.#nextTrySlot || !this.#isSnapshotDue()) return;
    this.#snapshot = this.#takeSnapshot(() => this.#isSnapshotDue()).finally(() => {
      this.#snapshot = undefined;
    });
  }

  #isSnapshotDue(): boolean {
    const { log, snapshotEverySlots } = this.#deps;
    const rules = { isShared: this.#isShared, everySlots: snapshotEverySlots, snapshotBytes: log.snapshots.newestBytes };
    return isSnapshotDue({ slots: this.#slotsSinceSnapshot, bytes: log.bytesSinceSnapshot }, rules);
  }

  get #slotsSinceSnapshot(): number {
    const { log } = this.#deps;
    return log.image.slot - log.snapshots.newestSlot;
  }

  /** Writes a snapshot of the metadata. A failure is only logged, because its only effect is a longer log to read at the next start. */
  async #takeSnapshot(isNeeded: () => boolean): Promise<void> {
    const { log, logger, snapshotEverySlots } = this.#deps;
    const { slot } = log.image;
    try {
      // Look for a newer metadata snapshot first. If another broker has just written one, this broker need not write its own.
      if (this.#isShared) await log.findSnapshot();
      if (!isNeeded()) return;
      await log.takeSnapshot();
      logger.debug("metadata.snapshot", "a metadata snapshot was written", { slot });
    } catch (error) {
      if (!(error instanceof Trouble)) return this.#end(error);
      this.#nextTrySlot = slot + Math.ceil(snapshotEverySlots / 10);
      logger.warn("metadata.snapshot-failed", `a metadata snapshot could not be written: ${error.message}`, { slot, code: error.code });
    }
  }

  #end(reason: unknown): void {
    if (this.#isOver) return;
    this.#isOver = true;
    this.#timer?.cancel();
    this.#nextPoll?.resolve(false);
    if (!(reason instanceof Trouble)) throw reason;
    this.#deps.logger.error("broker.fenced", reason.message, { code: reason.code });
    this.#deps.onFenced(reason);
  }
}
