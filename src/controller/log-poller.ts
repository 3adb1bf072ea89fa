/**
 * Polls the metadata log while no other broker announces new entries, takes snapshots, and notices when this broker has been replaced.
 *
 * Whoever wrote a slot takes the snapshot that is due by then, unless another broker has taken one. So somebody does, however often the
 * leadership changes.
 *
 * With other brokers in the cluster, everybody asks for the next slot four times a second. Mostly another broker has sent it before (`accept`), or has said that
 * there is one, and the log is read at once (`reach`).
 *
 * Alone, an active controller asks once a minute (in turn for the next slot and for the floor), so that a replaced one notices; a broker
 * that is not the controller asks every half second. An idle cluster of one therefore sends one small request a minute.
 */
import type { TimerHandle } from "../base/clock.ts";
import { Trouble } from "../base/trouble.ts";
import { withDeadline } from "../base/waits/deadline.ts";
import { isRunning } from "../metadata/broker-status.ts";
import { allows } from "../metadata/cluster-format.ts";
import type { SlotCopy } from "../metadata/log/metadata-log.ts";
import { isInUse } from "../metadata/takeovers/remote-wals.ts";
import { fencedTrouble, takenOverTrouble } from "./broker-channel.ts";
import { type CatchUpDependencies, mayPass } from "./catch-up.ts";
import { isSnapshotDue } from "./snapshot-times.ts";

export interface LogPollerDependencies extends CatchUpDependencies {
  readonly isActiveController: () => boolean;
  readonly nodeId: number;
  readonly brokerEpoch: number;
  readonly walId: string;
  /** A read that began at `beganMs` has reached the end of the log, and this broker is still registered. */
  readonly onPolled: (beganMs: number) => void;
  /** Once: this broker was replaced, or the log cannot be followed. */
  readonly onFenced: (reason: Trouble) => void;
  readonly snapshotEverySlots: number;
}

const ACTIVE_POLL_MS = 60_000;
/** With a remote side. One poll may fail before the lease ends, or before a stranger that has suspected this broker takes it over. */
const LEASED_POLL_MS = 4_000;
const FOLLOWING_POLL_MS = 500;
const SHARED_POLL_MS = 250;
/** Among several brokers, one poll of so many asks for the floor too: slots that were pruned before they were seen are rare there. */
const SHARED_POLLS_PER_FLOOR = 16;
/** A poll without an answer for so long does not hold up the next one: its connection may be dead. */
const SLOW_POLL_MS = 1_000;
/** If a request takes 3 s, a poll that finds a slot takes 6 s. The next ones must begin meanwhile, or the lease of 10 s would end. */
const MAX_OPEN_POLLS = 8;
const CATCH_UP_LIMIT_MS = 2_000;
const READ_ON_LIMIT_MS = 1_500;
/** Fewer slots than this are cheaper to read at the next start than a snapshot is to write at close. */
const MIN_SLOTS_FOR_LAST_SNAPSHOT = 100;

export class LogPoller {
  readonly #deps: LogPollerDependencies;
  readonly #hasRemoteSide: boolean;
  #timer: TimerHandle | undefined;
  #pollsSinceFloor = 0;
  #isShared = false;
  #hasPollFailed = false;
  #snapshot: Promise<void> | undefined;
  /** After a failed snapshot, the slot from which the next is tried. */
  #nextTrySlot = 0;
  #isOver = false;
  #isCatchingUp = false;
  /** Settled by the next poll that begins. */
  #nextPoll: PromiseWithResolvers<boolean> | undefined;
  /** For each poll under way, oldest first: who waits for it. A later poll that succeeds answers them too. */
  readonly #openPolls: { readonly waiting: PromiseWithResolvers<boolean> | undefined }[] = [];

  constructor(dependencies: LogPollerDependencies) {
    this.#deps = dependencies;
    this.#hasRemoteSide = dependencies.log.image.getRemoteWal(dependencies.walId) !== undefined;
    dependencies.log.onImage(() => this.#onImage());
    this.#isShared = this.#hasOthers();
    this.#schedule();
  }

  /** Reads on at once, if the image is below `slot`. A read that fails is left to the next poll. */
  async reach(slot: number): Promise<void> {
    await this.#follow(() => this.#deps.log.reach(slot));
  }

  /** As `reach`, with a copy of the slot from another broker. */
  async accept(copy: SlotCopy): Promise<void> {
    await this.#follow(() => this.#deps.log.accept(copy));
  }

  /**
   * Reads to the end of the log as it is now, for a process that stood still. Clients wait for it, so it takes CATCH_UP_LIMIT_MS at most, and no time at all while an earlier
   * one still waits for the object store. A read that fails is left to the next poll.
   */
  async catchUp(): Promise<void> {
    if (this.#isCatchingUp) return;
    this.#isCatchingUp = true;
    const read = this.#follow(() => this.#readAndReport(() => this.#deps.log.readToEnd())).finally(() => {
      this.#isCatchingUp = false;
    });
    await withDeadline(this.#deps.clock, CATCH_UP_LIMIT_MS, read);
  }

  /** Waits for the next poll, so that requests for what does not exist cost no reads of the bucket. See `ClusterMetadata.readOn`. */
  readOn(): Promise<boolean> | undefined {
    if (!this.#isShared || this.#isOver) return undefined;
    this.#nextPoll ??= this.#awaitPoll();
    return this.#nextPoll.promise;
  }

  /** A broker that may have been taken over must not keep a client waiting for as long as the bucket is silent. */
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
    this.#timer = this.#deps.clock.schedule(afterMs + (this.#isShared ? SHARED_POLL_MS : aloneMs), () => void this.#poll());
  }

  /**
   * Under the first format, other node ids are left over from earlier times: only one broker can use the cluster. A WAL in use counts
   * without its broker, because its takeover is watched in the log.
   */
  #hasOthers(): boolean {
    const { log, nodeId } = this.#deps;
    if (!allows(log.image, "members")) return false;
    return log.image
      .brokers()
      .some((broker) => broker.nodeId !== nodeId && (isRunning(broker) || isInUse(log.image.getRemoteWal(broker.walId))));
  }

  async #poll(): Promise<void> {
    const { log } = this.#deps;
    if (this.#openPolls.length >= MAX_OPEN_POLLS) return;
    const poll = { waiting: this.#nextPoll };
    const isStoreSlow = this.#openPolls.length > 0;
    this.#nextPoll = undefined;
    this.#openPolls.push(poll);
    this.#schedule(SLOW_POLL_MS);
    const pollsPerFloor = this.#isShared || this.#hasRemoteSide ? SHARED_POLLS_PER_FLOOR : 2;
    // The slot that fences this broker may have been pruned during an outage, and its absence must not renew the lease.
    const isFloorDue = ++this.#pollsSinceFloor >= pollsPerFloor || (this.#hasRemoteSide && this.#hasPollFailed);
    if (isFloorDue) this.#pollsSinceFloor = 0;
    const isRead = await this.#follow(async () => {
      if (isFloorDue) await log.pollFloor();
      if (!isFloorDue || this.#isShared || this.#hasRemoteSide) await this.#readAndReport(() => this.#pollSlot(isStoreSlow));
    });
    this.#hasPollFailed = !isRead;
    const index = this.#openPolls.indexOf(poll);
    for (const { waiting } of isRead ? this.#openPolls.slice(0, index + 1) : [poll]) waiting?.resolve(isRead);
    // An older poll leaves the timer alone, so that slow polls stay evenly spaced.
    const isNextDue = index === this.#openPolls.length - 1 || this.#openPolls.length >= MAX_OPEN_POLLS;
    this.#openPolls.splice(index, 1);
    if (isNextDue) this.#schedule();
  }

  #pollSlot(isStoreSlow: boolean): Promise<void> {
    const { log, nodeId, brokerEpoch, clock, onPolled } = this.#deps;
    if (!isStoreSlow) return log.pollSlot();
    const beganMs = clock.monotonicMs();
    return log.pollSlowStore((preview) => {
      if (!this.#isOver && preview.getBroker(nodeId)?.brokerEpoch === brokerEpoch) onPolled(beganMs);
    });
  }

  async #readAndReport(read: () => Promise<void>): Promise<void> {
    const beganMs = this.#deps.clock.monotonicMs();
    await read();
    if (!this.#isOver) this.#deps.onPolled(beganMs);
  }

  /** False: the log could not be read. */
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

  /** A failed snapshot costs nothing but a longer log. */
  async #takeSnapshot(isNeeded: () => boolean): Promise<void> {
    const { log, logger, snapshotEverySlots } = this.#deps;
    const { slot } = log.image;
    try {
      // Another broker's may make ours needless.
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
