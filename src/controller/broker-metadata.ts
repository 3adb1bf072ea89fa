/**
 * The cluster's metadata as one registered broker uses it: the current image for the modules above, changes to the metadata log, and the
 * commit port of storage.
 *
 * It follows the metadata log while the broker is idle, takes snapshots while this broker is the controller, and reports once when the broker has been replaced.
 */
import { assert } from "../base/assert.ts";
import { type Random, randomUuid } from "../base/random.ts";
import { Trouble } from "../base/trouble.ts";
import { withDeadline } from "../base/waits/deadline.ts";
import { MIN_DEADLINE_MS } from "../config/limits.ts";
import type { Mark } from "../metadata/balance/marks.ts";
import { allows, describeFormatNeed } from "../metadata/cluster-format.ts";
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
import type { BrokerState, WalState } from "../metadata/entities.ts";
import type { ClusterImage } from "../metadata/image.ts";
import type { LinkEdit, LinkEditor, LinkRefusal } from "../metadata/links/link-edits.ts";
import { PRODUCER_ID_FLOOR } from "../metadata/links/link-maps.ts";
import type { SlotCopy } from "../metadata/log/metadata-log.ts";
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
import type { Change, ChangeOutcome, HandedPartition, LeaveReason, MoveCause } from "./changes.ts";
import type { Controller } from "./controller.ts";
import type { Relay } from "./controller-client.ts";
import type { GarbageCollector } from "./gc/garbage-collector.ts";
import type { KeyLedger, ObjectChange } from "./key-ledger.ts";
import { LogPoller, type LogPollerDependencies } from "./log-poller.ts";
import type { PageWriter } from "./page-writer.ts";
import type { Loads } from "./placement/placement.ts";

/** From the settings of a broker. */
export interface UndeleteOptions {
  /** How long hidden forks stay. 0: none is made. */
  readonly keptMs: number;
  /** The retention of a topic with these settings of its own. */
  getRetention(configs: ReadonlyMap<string, string>): TopicRetention;
}

export interface BrokerMetadataDependencies
  extends Omit<LogPollerDependencies, "brokerEpoch" | "isActiveController" | "onPolled" | "onFenced"> {
  readonly undelete: UndeleteOptions | undefined;
  readonly pages: PageReader;
  readonly pageWriter: PageWriter;
  readonly keys: KeyLedger;
  readonly channel: BrokerChannel;
  readonly relay: Relay;
  readonly controller: Controller;
  readonly collector: GarbageCollector;
  readonly random: Random;
}

type Registered = Pick<BrokerState, "nodeId" | "brokerEpoch">;

/** Taken from the log at a time; what is left of a block at a restart is never assigned. */
const PRODUCER_IDS_PER_BLOCK = 1_000;
const SIGN_OFF_WITHIN_MS = 2_000;

export class BrokerMetadata implements ClusterMetadata, LinkEditor, ObjectCommitPort, ObjectReplacementPort {
  readonly committedRanges: CommittedRangesPort;
  readonly pages: PageReader;
  /** Passes a request of this broker's evacuator to the controller. */
  readonly relay: Relay;
  /** `close` has recorded the stop. */
  hasSignedOff = false;
  readonly #deps: BrokerMetadataDependencies;
  readonly #poller: LogPoller;
  readonly #fencedListeners: ((reason: Trouble) => void)[] = [];
  readonly #polledListeners: ((beganMs: number) => void)[] = [];
  #nextProducerId = 0;
  #producerIdsLeft = 0;
  #producerIdRefill: Promise<void> | undefined;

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
      onPolled: (beganMs) => {
        for (const listener of this.#polledListeners) listener(beganMs);
      },
    });
  }

  get image(): ClusterImage {
    return this.#deps.log.image;
  }

  /** Slot of this broker's registration. */
  get brokerEpoch(): number {
    return this.#deps.channel.brokerEpoch;
  }

  /** This broker's WAL as the log has it, read after the registration: where recovery begins. */
  get wal(): WalState {
    const wal = this.image.getWal(this.#deps.walId);
    assert(wal !== undefined, `WAL ${this.#deps.walId} is not in the image`);
    return wal;
  }

  get isController(): boolean {
    return this.#deps.controller.isActiveController;
  }

  onChange(listener: (topicIds: ReadonlySet<string>) => void): void {
    this.#deps.log.onImage((_image, changedTopicIds) => listener(changedTopicIds));
  }

  /** Another broker says that `slot` is certain: reads on at once if the image is below it. */
  reach(slot: number): Promise<void> {
    return this.#poller.reach(slot);
  }

  /** The same, with a copy of the slot that saves reading it. */
  accept(copy: SlotCopy): Promise<void> {
    return this.#poller.accept(copy);
  }

  /** For the others. Undefined: they read it from the object store. */
  get newestSlot(): SlotCopy | undefined {
    return this.#deps.log.newestSlot;
  }

  /** Reads what others have written while this process stood still. Resolves soon, also when the object store does not answer. */
  catchUp(): Promise<void> {
    return this.#poller.catchUp();
  }

  readOn(): Promise<boolean> | undefined {
    return this.#poller.readOn();
  }

  /** Called after each poll of the log that has found no takeover of this broker. `beganMs` is by the monotonic clock. */
  onPolled(listener: (beganMs: number) => void): void {
    this.#polledListeners.push(listener);
  }

  /** Called once, when this broker has been replaced or can no longer follow the log: it must stop releasing and exit with the trouble's code. */
  onFenced(listener: (reason: Trouble) => void): void {
    this.#fencedListeners.push(listener);
  }

  /** Records that the WAL was scanned to `sealedLsn` and goes on under `walEpoch`; before the first append. Rejects with a Trouble. */
  async recordWalOpened(walEpoch: number, sealedLsn: number): Promise<void> {
    await this.#change({ kind: "open-wal", walId: this.#deps.walId, walEpoch, sealedLsn });
  }

  async createTopics(topics: readonly NewTopic[], deadlineMs: number): Promise<readonly TopicOutcome[]> {
    const ticket = Symbol();
    const work = topics.map(async (topic) => {
      const topicId = randomUuid(this.#deps.random);
      const retention = this.#undelete?.getRetention(topic.configs);
      const outcome = await this.#change({ kind: "create-topic", topicId, topic, ...(retention && { retention }) }, ticket);
      return toTopicOutcome(outcome, () => this.image.getTopicById(topicId) ?? viewOf(topicId, topic));
    });
    return this.#withDeadline(Promise.all(work), deadlineMs, ticket);
  }

  async deleteTopics(topicIds: readonly string[], deadlineMs: number, isPurged = false): Promise<readonly TopicOutcome[]> {
    const hiding = isPurged || this.#undelete === undefined ? {} : { hiddenAtMs: this.#deps.clock.latestWallMs() };
    const ticket = Symbol();
    const work = topicIds.map(async (topicId): Promise<TopicOutcome> => {
      const topic = this.image.getTopicById(topicId);
      if (topic === undefined) return { kind: "unknown-topic" };
      return toTopicOutcome(await this.#change({ kind: "delete-topic", topicId, ...hiding }, ticket), () => topic);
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

  /** Undefined: no hidden forks are made. */
  get #undelete(): UndeleteOptions | undefined {
    const { undelete } = this.#deps;
    return undelete !== undefined && undelete.keptMs > 0 && allows(this.image, "pages") ? undelete : undefined;
  }

  async createPartitions(changes: readonly TopicGrowth[], deadlineMs: number): Promise<readonly TopicOutcome[]> {
    const ticket = Symbol();
    const work = changes.map(async (growth): Promise<TopicOutcome> => {
      const { topicId } = growth;
      const before = this.image.getTopicById(topicId);
      if (before === undefined) return { kind: "unknown-topic" };
      const outcome = await this.#change({ kind: "create-partitions", growth }, ticket);
      return toTopicOutcome(outcome, () => this.image.getTopicById(topicId) ?? before);
    });
    return this.#withDeadline(Promise.all(work), deadlineMs, ticket);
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

  async editLinks(edit: LinkEdit, deadlineMs: number): Promise<LinkRefusal | undefined> {
    const retention = edit.op === "add-topic" ? this.#undelete?.getRetention(edit.topic.configs) : undefined;
    const outcome = await this.#submit({ kind: "edit-links", edit, ...(retention && { retention }) }, deadlineMs);
    return outcome.kind === "refused" ? { code: outcome.code, message: outcome.message } : undefined;
  }

  /** A block from before the cluster's first link is given up, because linked topics refuse its ids. */
  async allocateProducerId(deadlineMs: number): Promise<number> {
    while (this.#producerIdsLeft === 0 || this.#nextProducerId < (PRODUCER_ID_FLOOR.get(this.image, null) ?? 0)) {
      this.#producerIdRefill ??= this.#refillProducerIds();
      await this.#withDeadline(this.#producerIdRefill, deadlineMs);
    }
    this.#producerIdsLeft--;
    return this.#nextProducerId++;
  }

  /**
   * Gives partitions to other brokers. The caller has frozen them, and everything of them is committed. Per partition: false when it stays here, because that is
   * not so, or nobody can take it. `toNodeId` undefined: `placement/` chooses for each.
   */
  async handOver(partitions: readonly HandedPartition[], toNodeId?: number, cause?: MoveCause): Promise<readonly boolean[]> {
    const outcome = await this.#change({ kind: "hand-over", partitions, toNodeId, cause });
    assert(outcome.kind === "ranges" && outcome.accepted.length === partitions.length, `a hand-over was answered with ${outcome.kind}`);
    return outcome.accepted;
  }

  /**
   * Marks that registration, until the wall time `untilMs` or until the mark is removed. Returns why not. Rejects with a Trouble. The
   * change may still be written after the deadline.
   */
  mark({ nodeId, brokerEpoch }: Registered, mark: Mark, deadlineMs: number, untilMs?: number): Promise<string | undefined> {
    return this.#askToMark({ kind: "mark", nodeId, brokerEpoch, mark, isSet: true, untilMs }, deadlineMs);
  }

  /** As `mark`. */
  unmark({ nodeId, brokerEpoch }: Registered, mark: Mark, deadlineMs: number): Promise<string | undefined> {
    return this.#askToMark({ kind: "mark", nodeId, brokerEpoch, mark, isSet: false }, deadlineMs);
  }

  /** Pins partitions of this broker, if the cluster's format has pins. Rejects with a Trouble. */
  async pin(partitions: readonly StreamId[], untilMs: number, deadlineMs: number): Promise<void> {
    if (allows(this.image, "balance")) await this.#changeWithin({ kind: "pin", partitions, untilMs }, deadlineMs);
  }

  /** While this broker is the controller, it places the partitions of drains and takeovers by these loads. */
  placeBy(getLoads: () => Loads | undefined): void {
    this.#deps.controller.placeBy(getLoads);
  }

  /** Lists the next remote side of this broker's WAL. It is never withdrawn. Returns why the controller has refused it. */
  setSide(side: SideListing): Promise<string | undefined> {
    return this.#ask({ kind: "set-side", side });
  }

  /** Opens a suspicion against that registration. Returns why not. */
  suspect({ nodeId, brokerEpoch, reachedCount }: Omit<Accusation, "senderNodeId">): Promise<string | undefined> {
    return this.#ask({ kind: "suspect", nodeId, brokerEpoch, reachedCount });
  }

  /** Closes the suspicion against this broker. */
  async answerSuspicion(): Promise<void> {
    await this.#change({ kind: "alive" });
  }

  /** Has the partitions of a broker that has signed off with an empty WAL spread over the living ones. Returns why not. */
  adopt(nodeId: number): Promise<string | undefined> {
    return this.#ask({ kind: "adopt", nodeId });
  }

  /** Resolves only if this broker's epoch had not ended when the call began. Rejects with a Trouble. */
  async confirmEpoch(): Promise<void> {
    await this.#deps.log.readToEnd();
    if (this.image.getBroker(this.#deps.nodeId)?.brokerEpoch !== this.brokerEpoch) throw fencedTrouble("its epoch has ended");
  }

  /** The last request of an evacuator that has uploaded everything and found no broker to take the partitions. */
  async signOffEmpty(): Promise<void> {
    await this.#poller.close();
    await this.#deps.channel.signOff(true);
  }

  /** The partitions of a lost WAL of this broker depend on its present one from now on. */
  async abandonWal(walId: string): Promise<void> {
    await this.#change({ kind: "abandon-wal", walId });
  }

  /** The last change of this broker. Returns why it cannot leave, when a partition still depends on its WAL. */
  leave(reason: LeaveReason): Promise<string | undefined> {
    return this.#ask({ kind: "leave", reason });
  }

  /** Forgets a broker that has left. Returns why not. */
  removeBroker(nodeId: number, deadlineMs: number): Promise<string | undefined> {
    return this.#ask({ kind: "remove-broker", nodeId }, deadlineMs);
  }

  /** Until the key is committed or written off, it holds up this broker's settled count. */
  makeObjectKey(request?: KeyRequest): string {
    return this.#deps.keys.make(request);
  }

  async commitObject(commit: ObjectCommit): Promise<readonly RangeOutcome[]> {
    const { objectKey, objectSizeBytes: sizeBytes, walId, walCommitted, ranges } = commit;
    const outcome = await this.#changeObject({ kind: "commit-object", objectKey, sizeBytes, walId, walCommitted, ranges });
    assert(outcome.kind === "ranges" && outcome.accepted.length === ranges.length, `commit answered with ${outcome.kind}`);
    return outcome.accepted.map((accepted) => (accepted ? "accepted" : "gone"));
  }

  get canReplace(): boolean {
    return allows(this.image, "merging");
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

  /** Writes a page of consecutive ranges. Returns why it was refused. Rejects with a Trouble, or with the reason of `signal`. */
  pageOut(stream: StreamId, members: readonly RangeEntry[], signal: AbortSignal): Promise<string | undefined> {
    return this.#deps.pageWriter.writeRanges(stream, members, signal);
  }

  /** `stream` has a range in the page. Returns why not. */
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
   * Ends polling and pending changes. With enough new slots a last snapshot is taken, so that the next start reads few. `signOff`: this broker stops for good
   * as far as it knows, so that another node id may use the cluster (`sole-broker.ts`). `isWalEmpty`: nothing of its partitions lies in its WAL alone, so that they may continue with another one.
   * `waitsForStore`: the sign-off is the purpose of this process, so it waits out an outage of the object store.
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

  /** A stop does not wait long for a store that is unavailable: without the sign-off, this node id alone can use the cluster next. */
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

  /** Returns why the change was refused. */
  async #ask(change: Change, deadlineMs?: number): Promise<string | undefined> {
    const outcome = await (deadlineMs === undefined ? this.#deps.channel.submit(change) : this.#submit(change, deadlineMs));
    return outcome.kind === "refused" ? outcome.message : undefined;
  }

  /** A controller of an older release does not know the change, so it is not sent below the format. */
  async #askToMark(change: Change, deadlineMs: number): Promise<string | undefined> {
    return allows(this.image, "balance") ? this.#ask(change, deadlineMs) : describeFormatNeed("balance", "A mark");
  }

  #submit(change: Change, deadlineMs: number): Promise<ChangeOutcome> {
    const ticket = Symbol();
    return this.#withDeadline(this.#deps.channel.submit(change, ticket), deadlineMs, ticket);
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
      const outcome = await this.#change({ kind: "take-producer-ids", count: PRODUCER_IDS_PER_BLOCK });
      assert(outcome.kind === "producer-ids", `producer ids answered with ${outcome.kind}`);
      this.#nextProducerId = outcome.firstId;
      this.#producerIdsLeft = outcome.count;
    } finally {
      this.#producerIdRefill = undefined;
    }
  }

  /** At the deadline the changes of `ticket` are withdrawn: made later, they could undo what the caller has done through another broker since. Other work goes on. */
  #withDeadline<T>(work: Promise<T>, deadlineMs: number, ticket?: Ticket): Promise<T> {
    return withDeadline(this.#deps.clock, deadlineMs, work, () => {
      const message = `the change was not written to the metadata log within ${deadlineMs} ms; it may still be written`;
      const trouble = new Trouble({ code: "metadata-timeout", message, retryable: true });
      if (ticket !== undefined && deadlineMs > MIN_DEADLINE_MS) this.#deps.channel.withdraw(ticket, trouble);
      throw trouble;
    });
  }

  #fail(reason: Trouble): void {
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

/** The topic as it was created, when it has been deleted again before the answer was looked at. */
function viewOf(topicId: string, topic: NewTopic): TopicView {
  return { ...topic, topicId, isInternal: false };
}
