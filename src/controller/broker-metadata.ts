/**
 * The cluster's metadata as one registered broker uses it. Other modules read the current metadata (the *image*) here, and request changes
 * to it. The storage layer commits its uploaded objects here.
 *
 * This class also follows the metadata log while the broker is idle, takes snapshots while this broker is the controller, and reports once
 * when the broker has been fenced.
 */
import { assert } from "../base/assert.ts";
import { type Random, randomUuid } from "../base/random.ts";
import { ignoreTrouble, Trouble } from "../base/trouble.ts";
import { withDeadline } from "../base/waits/deadline.ts";
import { MIN_DEADLINE_MS } from "../config/limits.ts";
import type { Mark } from "../metadata/balance/marks.ts";
import type {
  ClusterMetadata,
  ConfigChange,
  ConfigOutcome,
  FeatureOutcome,
  FeatureUpdate,
  LogStart,
  NewTopic,
  RetentionUse,
  TopicGrowth,
  TopicOutcome,
  TopicRetention,
  TopicView,
} from "../metadata/cluster-metadata.ts";
import { ImageCommittedRanges } from "../metadata/committed-ranges.ts";
import { type BrokerState, resolveTopic, type WalState } from "../metadata/entities.ts";
import type { ClusterImage } from "../metadata/image.ts";
import type { SlotCopy } from "../metadata/log/metadata-log.ts";
import { PRODUCER_ID_FLOOR } from "../metadata/maps/producer-id-floor.ts";
import type { PageMember } from "../metadata/pages/page-members.ts";
import type { PageReader } from "../metadata/pages/page-reader.ts";
import type { RangeEntry } from "../metadata/range-run.ts";
import type { Accusation } from "../metadata/takeovers/takeover-state.ts";
import type {
  CommittedRangesPort,
  ObjectCommit,
  ObjectCommitPort,
  ObjectReplacement,
  ObjectReplacementPort,
  ObjectSummary,
  RangeOutcome,
} from "../storage/ports.ts";
import type { StreamId } from "../storage/types.ts";
import type { KeyRequest } from "../storage/upload/object-keys.ts";
import type { SideListing } from "../storage/wal/sides/wal-side.ts";
import { type BrokerChannel, fencedTrouble, type Ticket } from "./broker-channel.ts";
import type { Change, ChangeOutcome, HandedPartition, LeaveReason, MoveCause, Responder } from "./changes.ts";
import type { Controller } from "./controller.ts";
import type { Relay } from "./controller-client.ts";
import type { GarbageCollector } from "./gc/garbage-collector.ts";
import type { KeyTracker, ObjectChange } from "./key-tracker.ts";
import { LogPoller, type LogPollerDependencies, type PollListener } from "./log-poller.ts";
import type { PageWriter } from "./page-writer.ts";
import type { Loads } from "./placement/placement.ts";
import type { StartedBrokers } from "./started-brokers.ts";

/** The broker's settings for keeping deleted data, so that `weir topic undelete` can bring it back. */
export interface UndeleteOptions {
  /** How long deleted data is kept for `weir topic undelete`. With 0, none is kept. */
  readonly keptMs: number;
  /** True if the broker runs with `--memory`. Less deleted data is then kept for undeletion (`gc/memory-surplus.ts`). */
  readonly isInMemory?: boolean;
  /** Returns the effective retention of a topic that has these topic-level settings. */
  getRetention(configs: ReadonlyMap<string, string>): TopicRetention;
}

export interface BrokerMetadataDependencies
  extends Omit<LogPollerDependencies, "brokerEpoch" | "isActiveController" | "onPolled" | "onFenced"> {
  readonly undelete: UndeleteOptions | undefined;
  readonly pages: PageReader;
  readonly pageWriter: PageWriter;
  readonly keys: KeyTracker;
  readonly channel: BrokerChannel;
  readonly relay: Relay;
  readonly controller: Controller;
  readonly collector: GarbageCollector;
  readonly startedBrokers: StartedBrokers;
  readonly random: Random;
}

type Registered = Pick<BrokerState, "nodeId" | "brokerEpoch">;

/** A broker reserves this many producer ids at a time in the metadata log. The ids that are unused at a restart are never assigned. */
const PRODUCER_IDS_PER_BLOCK = 1_000;

type ProducerIdBlock = Extract<ChangeOutcome, { kind: "producer-ids" }>;
const SIGN_OFF_WITHIN_MS = 2_000;

export class BrokerMetadata implements ClusterMetadata, ObjectCommitPort, ObjectReplacementPort {
  readonly committedRanges: CommittedRangesPort;
  readonly pages: PageReader;
  /** A child process of this broker may be recovering a failed broker's WAL. This forwards that process's requests to the controller. */
  readonly relay: Relay;
  /** True once `close` has recorded this broker's stop in the metadata log. */
  hasSignedOff = false;
  readonly #deps: BrokerMetadataDependencies;
  readonly #poller: LogPoller;
  readonly #fencedListeners: ((reason: Trouble) => void)[] = [];
  #fencedBy: Trouble | undefined;
  readonly #polledListeners: PollListener[] = [];
  #nextProducerId = 0;
  #producerIdsLeft = 0;
  #producerIdRefill: Promise<void> | undefined;
  /**
   * The spare block of producer ids, which this broker uses when its current block runs out. `firstId` is not set until the controller has
   * reserved the block.
   */
  #spareProducerIds: { readonly block: Promise<ProducerIdBlock>; firstId?: number } | undefined;

  constructor(dependencies: BrokerMetadataDependencies) {
    const { log, channel, controller } = dependencies;
    this.#deps = dependencies;
    this.relay = dependencies.relay;
    this.pages = dependencies.pages;
    this.committedRanges = new ImageCommittedRanges(log, this.pages);
    controller.onFailed((reason) => this.#fail(reason));
    this.#poller = new LogPoller({
      ...dependencies,
      brokerEpoch: channel.brokerEpoch,
      isActiveController: () => controller.isActiveController,
      onFenced: (reason) => this.#fail(reason),
      onPolled: (beganMs, isEnd) => {
        for (const listener of this.#polledListeners) listener(beganMs, isEnd);
      },
    });
  }

  get image(): ClusterImage {
    return this.#deps.log.image;
  }

  /** This broker's epoch, which is the number of the metadata log entry that registered it. */
  get brokerEpoch(): number {
    return this.#deps.channel.brokerEpoch;
  }

  /**
   * The state of this broker's WAL according to the cluster's metadata. It includes the position up to which the WAL's records are uploaded
   * to the bucket. At start-up, WAL recovery begins at that position. Throws Trouble "broker-fenced" if this process was paused until its
   * WAL was removed.
   */
  get wal(): WalState {
    const wal = this.image.getWal(this.#deps.walId);
    if (wal === undefined) throw fencedTrouble(`its WAL ${this.#deps.walId} was removed from the metadata log`);
    return wal;
  }

  get isController(): boolean {
    return this.#deps.controller.isActiveController;
  }

  onChange(listener: (topicIds: ReadonlySet<string>) => void): void {
    this.#deps.log.onImage((_image, changedTopicIds) => listener(changedTopicIds));
  }

  /** Reads the metadata log up to the entry `slot` at once. It is called when another broker reports that this entry exists. */
  reach(slot: number): Promise<void> {
    return this.#poller.reach(slot);
  }

  /** Applies a metadata log entry that another broker has sent, which saves reading it from the object store. */
  accept(copy: SlotCopy): Promise<void> {
    return this.#poller.accept(copy);
  }

  /**
   * The newest metadata log entry, for sending to other brokers. If this is undefined, the other brokers read the entry from the object
   * store.
   */
  get newestSlot(): SlotCopy | undefined {
    return this.#deps.log.newestSlot;
  }

  /**
   * Reads the metadata log entries that were written while this process was paused. Resolves within 2 s, even if the object store hangs.
   */
  catchUp(): Promise<void> {
    return this.#poller.catchUp();
  }

  readOn(): Promise<boolean> | undefined {
    return this.#poller.readOn();
  }

  /** Calls `listener` after each poll of the metadata log that finds this broker still registered. */
  onPolled(listener: PollListener): void {
    this.#polledListeners.push(listener);
  }

  /**
   * Calls `listener` once, when this broker has been fenced or can no longer follow the metadata log. The broker must then stop
   * acknowledging writes, and exit with the error's exit code. If that has already happened, the call follows in a microtask.
   */
  onFenced(listener: (reason: Trouble) => void): void {
    if (this.#fencedBy === undefined) this.#fencedListeners.push(listener);
    else void Promise.resolve(this.#fencedBy).then(listener);
  }

  /**
   * Records the position at which the scan at start-up found the WAL's end, and the new WAL epoch under which writing continues. Call it
   * before the first append. Rejects with a Trouble.
   */
  async recordWalOpened(walEpoch: number, sealedLsn: number): Promise<void> {
    await this.#change({ kind: "open-wal", walId: this.#deps.walId, walEpoch, sealedLsn });
  }

  createTopics(topics: readonly NewTopic[], deadlineMs: number): Promise<readonly TopicOutcome[]> {
    return this.#addPartitions(topics, deadlineMs, async (topic, found, ticket) => {
      const topicId = randomUuid(this.#deps.random);
      const retention = this.getFirstRetention(topic.configs);
      const outcome = await this.#change({ kind: "create-topic", topicId, topic, ...(retention && { retention }), ...found }, ticket);
      return toTopicOutcome(outcome, () => this.image.getTopicById(topicId) ?? viewOf(topicId, topic));
    });
  }

  async deleteTopics(
    topicIds: readonly string[],
    deadlineMs: number,
    isPurged = false,
    stopMarks?: ReadonlyMap<string, string>,
  ): Promise<readonly TopicOutcome[]> {
    const hiding = isPurged || this.#undelete === undefined ? {} : { hiddenAtMs: this.#deps.clock.latestWallMs() };
    const ticket = Symbol();
    const work = topicIds.map(async (topicId): Promise<TopicOutcome> => {
      const topic = this.image.getTopicById(topicId);
      if (topic === undefined) return { kind: "unknown-topic" };
      const stopMark = stopMarks?.get(topicId);
      const outcome = await this.#deps.channel.submit({ kind: "delete-topic", topicId, ...hiding, ...(stopMark && { stopMark }) }, ticket);
      if (outcome.kind === "refused") throw new Trouble({ code: outcome.code, message: outcome.message, retryable: true });
      return toTopicOutcome(outcome, () => topic);
    });
    return this.#withDeadline(Promise.all(work), deadlineMs, ticket);
  }

  async removeHidden(topicIds: readonly string[], deadlineMs: number): Promise<void> {
    if (topicIds.length > 0) await this.#changeWithin({ kind: "remove-hidden", topicIds }, deadlineMs);
  }

  async noteRetentions(uses: readonly RetentionUse[], deadlineMs: number): Promise<void> {
    const { random, clock } = this.#deps;
    const notes = uses.map(({ topicId, retention, isShortened }) => {
      const fork = isShortened ? { topicId: randomUuid(random), hiddenAtMs: clock.latestWallMs() } : undefined;
      return { topicId, retention, fork };
    });
    await this.#changeWithin({ kind: "note-retentions", notes }, deadlineMs);
  }

  /** The settings for keeping deleted data, so that `weir topic undelete` can restore it. Undefined if that feature is turned off. */
  get #undelete(): UndeleteOptions | undefined {
    const { undelete } = this.#deps;
    return undelete !== undefined && undelete.keptMs > 0 ? undelete : undefined;
  }

  createPartitions(changes: readonly TopicGrowth[], deadlineMs: number): Promise<readonly TopicOutcome[]> {
    return this.#addPartitions(changes, deadlineMs, async (growth, found, ticket) => {
      const { topicId } = growth;
      const before = this.image.getTopicById(topicId);
      if (before === undefined) return { kind: "unknown-topic" };
      const outcome = await this.#change({ kind: "create-partitions", growth, ...found }, ticket);
      return toTopicOutcome(outcome, () => this.image.getTopicById(topicId) ?? before);
    });
  }

  async alterConfigs(changes: readonly ConfigChange[], deadlineMs: number): Promise<readonly ConfigOutcome[]> {
    const ticket = Symbol();
    const work = changes.map(async (change): Promise<ConfigOutcome> => {
      const outcome = await this.#change({ kind: "alter-configs", change }, ticket);
      assert(outcome.kind === "config", `a configuration change was answered with ${outcome.kind}`);
      return outcome.outcome;
    });
    return this.#withDeadline(Promise.all(work), deadlineMs, ticket);
  }

  async updateFeatures(updates: readonly FeatureUpdate[], deadlineMs: number): Promise<FeatureOutcome> {
    const outcome = await this.#changeWithin({ kind: "update-features", updates }, deadlineMs);
    assert(outcome.kind === "config", `feature levels answered with ${outcome.kind}`);
    assert(outcome.outcome === "done" || outcome.outcome === "conflict", `feature levels answered with ${outcome.outcome}`);
    return outcome.outcome;
  }

  async raiseFormat(level: number, deadlineMs: number): Promise<boolean> {
    const outcome = await this.#changeWithin({ kind: "raise-format", level }, deadlineMs);
    assert(outcome.kind === "config", `a format was answered with ${outcome.kind}`);
    return outcome.outcome === "done";
  }

  async advanceLogStarts(starts: readonly LogStart[], deadlineMs: number): Promise<readonly boolean[]> {
    if (starts.length === 0) return [];
    const outcome = await this.#changeWithin({ kind: "advance-log-starts", starts }, deadlineMs);
    assert(outcome.kind === "ranges" && outcome.accepted.length === starts.length, `log starts answered with ${outcome.kind}`);
    return outcome.accepted;
  }

  /** Requests a change that has no method here, and resolves with the controller's outcome, even if that is a rejection. */
  submit(change: Change, deadlineMs: number): Promise<ChangeOutcome> {
    const ticket = Symbol();
    return this.#withDeadline(this.#deps.channel.submit(change, ticket), deadlineMs, ticket);
  }

  /** Returns the retention to record with a new topic that has these settings, or undefined if nothing is kept for undeletion. */
  getFirstRetention(configs: ReadonlyMap<string, string>): TopicRetention | undefined {
    return this.#undelete?.getRetention(configs);
  }

  /**
   * Returns a new producer id from the block of ids that this broker has reserved. A block from before the cluster's first cluster link is
   * discarded, and a new block is reserved. Linked topics do not accept the old block's ids, because they could collide with ids in the
   * link's source cluster.
   */
  async allocateProducerId(deadlineMs: number): Promise<number> {
    while (this.#producerIdsLeft === 0 || this.#nextProducerId < (PRODUCER_ID_FLOOR.get(this.image, null) ?? 0)) {
      this.#producerIdRefill ??= this.#refillProducerIds();
      await this.#withDeadline(this.#producerIdRefill, deadlineMs);
    }
    this.#producerIdsLeft--;
    return this.#nextProducerId++;
  }

  /**
   * Makes this broker keep a spare block of producer ids from now on, so that producers can start while the object store is unavailable.
   *
   * No spare block is reserved until the cluster has assigned its first producer id, because a new cluster may still become the target of a
   * cluster link. A producer that then moves here from the source cluster can keep its id only if this cluster has not reserved that id
   * (`early-producer-ids.ts`).
   */
  keepProducerIds(): void {
    const keep = (): void => {
      const { image } = this;
      const firstId = this.#spareProducerIds?.firstId;
      if (firstId !== undefined && firstId < (PRODUCER_ID_FLOOR.get(image, null) ?? 0)) this.#spareProducerIds = undefined;
      if (this.#spareProducerIds === undefined && image.nextProducerId > 0) this.#reserveProducerIds();
    };
    this.onPolled(keep);
    keep();
  }

  /**
   * Reassigns partitions to other brokers. The caller must have stopped their writes, uploaded all their records, and recorded those
   * uploads in the metadata log. Returns a flag for each partition. False means that the partition stays on this broker, because some of
   * its records are not recorded yet or no broker can take it. If `toNodeId` is undefined, `placement/` chooses a broker for each
   * partition.
   */
  async handOver(partitions: readonly HandedPartition[], toNodeId?: number, cause?: MoveCause): Promise<readonly boolean[]> {
    const outcome = await this.#change({ kind: "hand-over", partitions, toNodeId, cause });
    assert(outcome.kind === "ranges" && outcome.accepted.length === partitions.length, `a hand-over was answered with ${outcome.kind}`);
    return outcome.accepted;
  }

  /**
   * Cordons a broker, so that it is given no new partitions. `mark` is the reason, such as "leaving" or "slow". The cordon lasts until the
   * wall time `untilMs`, or until it is removed. Returns the reason if the controller rejects the change. After `deadlineMs` the call fails
   * with a timeout error, but the cordon may still be set later.
   */
  mark({ nodeId, brokerEpoch }: Registered, mark: Mark, deadlineMs: number, untilMs?: number): Promise<string | undefined> {
    return this.#ask({ kind: "mark", nodeId, brokerEpoch, mark, isSet: true, untilMs }, deadlineMs);
  }

  /**
   * Removes one cordon from a broker. `mark` is the cordon's reason, such as "leaving" or "slow". Returns an error message if the
   * controller rejects the change.
   */
  unmark({ nodeId, brokerEpoch }: Registered, mark: Mark, deadlineMs: number): Promise<string | undefined> {
    return this.#ask({ kind: "mark", nodeId, brokerEpoch, mark, isSet: false }, deadlineMs);
  }

  /** Keeps the balancer from moving these partitions until `untilMs`. */
  async pin(partitions: readonly StreamId[], untilMs: number, deadlineMs: number): Promise<void> {
    await this.#changeWithin({ kind: "pin", partitions, untilMs }, deadlineMs);
  }

  /**
   * Sets the function that reports the load of each broker. While this broker is the controller, it uses those loads to place the
   * partitions of brokers that stop or fail.
   */
  placeBy(getLoads: () => Loads | undefined): void {
    this.#deps.controller.placeBy(getLoads);
  }

  /**
   * Asks the controller to record that this broker's WAL has a new remote replica, in place of the previous one. The request has no
   * deadline. Returns an error message if the controller rejects it.
   */
  setSide(side: SideListing): Promise<string | undefined> {
    return this.#ask({ kind: "set-side", side });
  }

  /**
   * Reports in the metadata log that the broker `nodeId` seems to have failed. If that broker is alive, it responds in the same log.
   * Returns the reason if the controller rejects the report.
   */
  suspect({ nodeId, brokerEpoch, reachedCount }: Omit<Accusation, "senderNodeId">): Promise<string | undefined> {
    return this.#ask({ kind: "suspect", nodeId, brokerEpoch, reachedCount });
  }

  /** Responds to a report that this broker seems to have failed. It writes "alive" to the metadata log, which clears the report. */
  async answerSuspicion(): Promise<void> {
    await this.#change({ kind: "alive" });
  }

  /** Writes an entry to the metadata log that changes nothing. It shows the other brokers that a long failover is not stuck. */
  reportProgress(): Promise<void> {
    return this.answerSuspicion();
  }

  /** Spreads the partitions of a broker that has stopped with an empty WAL over the running brokers. Returns the reason for a rejection. */
  adopt(nodeId: number): Promise<string | undefined> {
    return this.#ask({ kind: "adopt", nodeId });
  }

  /**
   * Reads the metadata log to its end, and resolves only if this broker had not been fenced when the call began. Rejects with a Trouble.
   */
  async confirmEpoch(): Promise<void> {
    await this.#deps.log.readToEnd();
    if (this.image.getBroker(this.#deps.nodeId)?.brokerEpoch !== this.brokerEpoch) throw fencedTrouble("its epoch has ended");
  }

  /**
   * Records in the metadata log that this process has stopped and that all records of its WAL are uploaded. A process that recovers a
   * failed broker's WAL ends with this call if it has found no broker to take over the partitions.
   */
  async signOffEmpty(): Promise<void> {
    await this.#poller.close();
    await this.#deps.channel.signOff(true);
  }

  /**
   * Declares a former WAL of this broker lost, with all its records that were not uploaded. The partitions of that WAL use this broker's
   * current WAL from now on.
   */
  async abandonWal(walId: string): Promise<void> {
    await this.#change({ kind: "abandon-wal", walId });
  }

  /**
   * Unregisters this broker, which must submit no metadata change afterwards. If a partition still depends on the broker's WAL, the
   * controller rejects the request, and its reason is returned.
   */
  leave(reason: LeaveReason): Promise<string | undefined> {
    return this.#ask({ kind: "leave", reason });
  }

  /** Removes a broker that has left the cluster from the metadata. Returns the reason if the controller rejects that. */
  removeBroker(nodeId: number, deadlineMs: number): Promise<string | undefined> {
    return this.#ask({ kind: "remove-broker", nodeId }, deadlineMs);
  }

  /**
   * Returns the key for a new object in the bucket. The caller must later record the object in the metadata log, or mark it for deletion.
   * Until it does, the metadata of this broker's later objects cannot be moved from memory to the bucket (`key-tracker.ts`).
   */
  makeObjectKey(request?: KeyRequest): string {
    return this.#deps.keys.make(request);
  }

  async commitObject(commit: ObjectCommit): Promise<readonly RangeOutcome[]> {
    const { objectKey, objectSizeBytes: sizeBytes, walId, walCommitted, ranges } = commit;
    const outcome = await this.#changeObject({ kind: "commit-object", objectKey, sizeBytes, walId, walCommitted, ranges });
    assert(outcome.kind === "ranges" && outcome.accepted.length === ranges.length, `commit answered with ${outcome.kind}`);
    return outcome.accepted.map((accepted) => (accepted ? "accepted" : "gone"));
  }

  getCompactedEnd({ topicId, partition }: StreamId): number {
    return this.image.getPartitionState(topicId, partition)?.compactedEndOffset ?? 0;
  }

  describeObject(objectKey: string): ObjectSummary | undefined {
    const state = this.image.getObject(objectKey);
    if (state === undefined) return undefined;
    const { object, references } = state;
    return { number: object.number, sizeBytes: object.sizeBytes, references };
  }

  async replaceRanges({ objectKey, objectSizeBytes, replacements, compaction }: ObjectReplacement): Promise<readonly boolean[]> {
    const { walId, clock } = this.#deps;
    const change = { objectKey, sizeBytes: objectSizeBytes, walId, replacedAtMs: clock.latestWallMs(), replacements, cleaning: compaction };
    const outcome = await this.#changeObject({ kind: "replace-ranges", ...change });
    assert(outcome.kind === "ranges" && outcome.accepted.length === replacements.length, `replacements answered with ${outcome.kind}`);
    return outcome.accepted;
  }

  /**
   * Moves the metadata of consecutive offset ranges from memory to an object in the bucket (a page). Returns the reason if the controller
   * rejects that. Rejects with a Trouble, or with the reason of `signal`.
   */
  pageOut(stream: StreamId, members: readonly RangeEntry[], signal: AbortSignal): Promise<string | undefined> {
    return this.#deps.pageWriter.writeRanges(stream, members, signal);
  }

  /**
   * Reverses `pageOut`: puts the metadata of offset ranges that was moved to the bucket object `objectKey` back into the brokers' memory.
   * `stream` is any partition that has records in those ranges. Returns the reason if the controller rejects that.
   */
  pageIn(objectKey: string, stream: StreamId, members: readonly PageMember[]): Promise<string | undefined> {
    return this.#ask({ kind: "page-in", objectKey, stream, members });
  }

  async writeOffObject(objectKey: string): Promise<void> {
    const outcome = await this.#deps.keys.submit({ kind: "write-off-object", objectKey, walId: this.#deps.walId });
    if (outcome.kind !== "refused") return;
    this.#deps.logger.warn("objects.write-off-refused", `the controller did not mark an unused object for deletion: ${outcome.message}`, {
      objectKey,
    });
  }

  /**
   * Ends this broker's use of the metadata log: stops polling it, and rejects the pending metadata changes. If the log has grown enough, a
   * last snapshot is taken to speed up the next start.
   * - `signOff` records the broker's stop in the log, so that a broker with another node id may use the cluster (`sole-broker.ts`).
   * - `isWalEmpty` says that all records of the broker's WAL are uploaded, so that its partitions may continue with another WAL.
   * - `waitsForStore` waits out an outage of the object store. It is for processes whose whole purpose is to record the stop.
   */
  async close({ signOff = false, isWalEmpty = false, waitsForStore = false } = {}): Promise<void> {
    const { channel, collector, controller, keys } = this.#deps;
    collector.close();
    keys.close();
    await this.#poller.close();
    if (signOff) await this.#signOff(isWalEmpty, waitsForStore);
    channel.fail(new Trouble({ code: "closing", message: "the broker is closing", retryable: true }));
    await controller.close();
  }

  /**
   * Records in the metadata log that this broker has stopped. Unless `waitsForStore` is set, it waits only 2 s for the object store. If the
   * stop is not recorded, the broker must be restarted with the same node id and WAL.
   */
  async #signOff(isWalEmpty: boolean, waitsForStore: boolean): Promise<void> {
    try {
      const signing = this.#deps.channel.signOff(isWalEmpty);
      await (waitsForStore ? signing : this.#withDeadline(signing, SIGN_OFF_WITHIN_MS));
      this.hasSignedOff = true;
    } catch (error) {
      if (!(error instanceof Trouble)) throw error;
      const message = "the stop could not be recorded in the object store: keep this WAL, and start the broker with it again";
      this.#deps.logger.warn("broker.wal-needed", message, { code: error.code });
    }
  }

  /** Sends a metadata change to the controller. Returns undefined if the change was made, or the reason if the controller rejects it. */
  async #ask(change: Change, deadlineMs?: number): Promise<string | undefined> {
    const outcome = await (deadlineMs === undefined ? this.#deps.channel.submit(change) : this.submit(change, deadlineMs));
    return outcome.kind === "refused" ? outcome.message : undefined;
  }

  /**
   * Creates topics or adds partitions, by calling `add` for each item. It first waits for brokers that have just started, so that they can
   * get some of the new partitions (`started-brokers.ts`). That wait counts towards the deadline.
   */
  async #addPartitions<Item>(
    items: readonly Item[],
    deadlineMs: number,
    add: (item: Item, found: { readonly responders?: readonly Responder[] }, ticket: Ticket) => Promise<TopicOutcome>,
  ): Promise<readonly TopicOutcome[]> {
    const { startedBrokers, clock } = this.#deps;
    const [ticket, beganMs] = [Symbol(), clock.monotonicMs()];
    const finding = startedBrokers.findResponders(deadlineMs, () => this.#poller.catchUp());
    const found = finding === undefined ? {} : { responders: await finding };
    const waitedMs = finding === undefined ? 0 : Math.min(deadlineMs, clock.monotonicMs() - beganMs);
    return this.#withDeadline(Promise.all(items.map((item) => add(item, found, ticket))), deadlineMs, ticket, waitedMs);
  }

  #changeWithin(change: Change, deadlineMs: number): Promise<ChangeOutcome> {
    const ticket = Symbol();
    return this.#withDeadline(this.#change(change, ticket), deadlineMs, ticket);
  }

  async #change(change: Change, ticket?: Ticket): Promise<ChangeOutcome> {
    return requireAccepted(await this.#deps.channel.submit(change, ticket));
  }

  async #changeObject(change: ObjectChange): Promise<ChangeOutcome> {
    return requireAccepted(await this.#deps.keys.submit(change));
  }

  async #refillProducerIds(): Promise<void> {
    try {
      const outcome = await (this.#spareProducerIds?.block ?? this.#reserveProducerIds());
      if (this.#spareProducerIds?.firstId === outcome.firstId) this.#spareProducerIds = undefined;
      this.#nextProducerId = outcome.firstId;
      this.#producerIdsLeft = outcome.count;
    } finally {
      this.#producerIdRefill = undefined;
    }
  }

  /**
   * Asks the controller for a block of producer ids, and keeps it as the spare block. If the request fails, there is no spare block. It is
   * then requested again at the next poll of the metadata log, or when a producer needs it.
   */
  #reserveProducerIds(): Promise<ProducerIdBlock> {
    const block = this.#change({ kind: "take-producer-ids", count: PRODUCER_IDS_PER_BLOCK }).then((outcome) => {
      assert(outcome.kind === "producer-ids", `producer ids answered with ${outcome.kind}`);
      this.#spareProducerIds = { block, firstId: outcome.firstId };
      return outcome;
    });
    this.#spareProducerIds = { block };
    block.catch((error: unknown) => {
      this.#spareProducerIds = undefined;
      ignoreTrouble(error);
    });
    return block;
  }

  /**
   * Waits for the metadata change `work`, and fails with a timeout error after `deadlineMs`. On a timeout, any changes that were submitted
   * with `ticket` and are still queued for the controller are withdrawn. Otherwise such a change could be applied late, and undo what the
   * client has since done through another broker. Nothing is withdrawn if there is no ticket, or if the deadline is 1 s or less.
   */
  #withDeadline<T>(work: Promise<T>, deadlineMs: number, ticket?: Ticket, waitedMs = 0): Promise<T> {
    return withDeadline(this.#deps.clock, deadlineMs - waitedMs, work, () => {
      const message = `the change was not written to the metadata log within ${deadlineMs} ms; it may still be written`;
      const trouble = new Trouble({ code: "metadata-timeout", message, retryable: true });
      if (ticket !== undefined && deadlineMs > MIN_DEADLINE_MS) this.#deps.channel.withdraw(ticket, trouble);
      throw trouble;
    });
  }

  #fail(reason: Trouble): void {
    this.#fencedBy ??= reason;
    this.#deps.channel.fail(reason);
    for (const listener of this.#fencedListeners.splice(0)) listener(reason);
  }
}

function requireAccepted(outcome: ChangeOutcome): ChangeOutcome {
  if (outcome.kind !== "refused") return outcome;
  throw new Trouble({
    code: outcome.code,
    message: `the metadata log rejected a change: ${outcome.message}`,
    remedy: "Restart this broker. It recovers from the metadata log and its WAL.",
    retryable: false,
    exitCode: 70,
  });
}

function toTopicOutcome(outcome: ChangeOutcome, getTopic: () => TopicView): TopicOutcome {
  assert(outcome.kind === "topic", `a topic change was answered with ${outcome.kind}`);
  switch (outcome.outcome) {
    case "done":
      return { kind: "done", topic: getTopic() };
    case "exists":
    case "unknown-topic":
      return { kind: outcome.outcome };
    case "invalid-partitions":
    case "limit-exceeded":
    case "invalid-fork":
      return { kind: outcome.outcome, message: outcome.message };
  }
}

/**
 * Builds a topic's description from the request that created the topic. It is needed if the new topic is already deleted, and so missing
 * from the metadata, when the controller's response arrives.
 */
function viewOf(topicId: string, topic: NewTopic): TopicView {
  return resolveTopic({ ...topic, topicId, isInternal: false });
}
