/** Consumers of one partition each, and the members of groups that commit their positions. */
import { type FetchResponse, fetchApi } from "../../../src/protocol/messages/fetch.ts";
import { heartbeatApi, newHeartbeatRequest } from "../../../src/protocol/messages/heartbeat.ts";
import { joinGroupApi, newJoinGroupRequest, newJoinGroupRequestProtocol } from "../../../src/protocol/messages/join-group.ts";
import {
  newOffsetCommitRequest,
  newOffsetCommitRequestPartition,
  newOffsetCommitRequestTopic,
  offsetCommitApi,
} from "../../../src/protocol/messages/offset-commit.ts";
import { newOffsetFetchRequest, newOffsetFetchRequestTopic, offsetFetchApi } from "../../../src/protocol/messages/offset-fetch.ts";
import { newSyncGroupRequest, syncGroupApi } from "../../../src/protocol/messages/sync-group.ts";
import { forEachBatch, readHead } from "../workloads/sim-batch.ts";
import { FETCH_VERSION, fetchRequest } from "../workloads/transactions/txn-requests.ts";
import { Bell, type Channel, Client, type Site, type Use } from "./client.ts";
import { type Entry, type Ledger, readChecksum } from "./ledger.ts";
import type { Work } from "./meter.ts";

/** Java's defaults. */
const MAX_WAIT_MS = 500;
export const PARTITION_BYTES = 1024 * 1024;
const SESSION_MS = 45_000;
const HEARTBEAT_MS = 3_000;
/** More often than Java's 5 s, so that each check sees several commits. */
const COMMIT_MS = 2_000;
/** ILLEGAL_GENERATION, UNKNOWN_MEMBER_ID and REBALANCE_IN_PROGRESS. */
const MUST_JOIN: ReadonlySet<number> = new Set([22, 25, 27]);

export interface Reading {
  /** Its application handles each record when that is so old. */
  readonly lagMs: number;
  readonly source: Exclude<Use["part"], "wal">;
  /** `fetch.min.bytes` */
  readonly minBytes?: number;
  /** A consumer with `read_committed` also waits for the markers of this producer. */
  readonly committedBy?: Client;
}

/** A record is due when its producer has the acknowledgement and it is `lagMs` old. So a slow producer does not make a consumer late. */
export class Consumer extends Client {
  readonly ledger: Ledger;
  readonly reading: Reading;
  position = 0;
  #leader!: Channel;
  /** By base offset: the checksums of batches that were read before they were acknowledged. */
  readonly #early = new Map<number, number>();
  readonly #unread: { readonly entry: Entry; readonly works: readonly Work[] }[] = [];
  #busyUntilMs = 0;

  constructor(site: Site, name: string, zone: string | undefined, ledger: Ledger, reading: Reading) {
    super(site, name, zone);
    this.ledger = ledger;
    this.reading = reading;
    for (const entry of ledger.entries) this.#expect(entry);
    ledger.listeners.add((entry) => this.#expect(entry));
  }

  get hasReadAll(): boolean {
    return this.#unread.length === 0;
  }

  listUses(): readonly Use[] {
    const { source, committedBy } = this.reading;
    return [{ target: this.ledger, part: source, through: this.#leader.host }, ...(committedBy?.listUses() ?? [])];
  }

  protected async run(): Promise<void> {
    const { clock, scheduler } = this.process;
    const { minBytes = 1, committedBy } = this.reading;
    const getPart = ({ responses }: FetchResponse) => responses[0]?.partitions[0];
    this.#leader = this.makeChannel(this.ledger);
    for (;;) {
      if (this.#busyUntilMs > scheduler.nowMs) await clock.sleep(this.#busyUntilMs - scheduler.nowMs);
      const positions = new Map([[this.ledger, this.position]]);
      const plan = { positions, isCommitted: committedBy !== undefined, maxBytes: PARTITION_BYTES, maxWaitMs: MAX_WAIT_MS };
      const request = { ...fetchRequest(plan), minBytes };
      const response = await this.#leader.ask(fetchApi, FETCH_VERSION, request, (each) => getPart(each)?.errorCode ?? each.errorCode);
      const records = getPart(response)?.records;
      if (!(records instanceof Uint8Array)) continue;
      forEachBatch(records, (batches, at) => {
        const { baseOffset, lastOffset } = readHead(batches, at);
        this.#early.set(baseOffset, readChecksum(batches, at));
        this.position = lastOffset + 1;
      });
      this.#settle();
    }
  }

  #expect(entry: Entry): void {
    const { nowMs } = this.site.scheduler;
    const works = entry.records.map(({ dueMs, bytes }) => this.meter.add(Math.max(nowMs, dueMs + this.reading.lagMs), bytes));
    this.#unread.push({ entry, works });
    this.#settle();
  }

  #settle(): void {
    const { history, scheduler } = this.site;
    while (this.#unread.length > 0 && this.#unread[0]!.entry.baseOffset < this.position) {
      const { entry, works } = this.#unread.shift()!;
      if (this.#early.get(entry.baseOffset) !== entry.checksum)
        history.find("lost", `${this.name} misses the acknowledged batch at ${entry.baseOffset} of partition ${this.ledger.partition}`);
      this.#early.delete(entry.baseOffset);
      for (const work of works) this.#busyUntilMs = work.doneMs = Math.max(scheduler.nowMs, work.dueMs);
    }
  }
}

/** The only member of a classic group. It is static, so a restart causes no wait for its former session. */
export class GroupMember extends Client {
  readonly #consumer: Consumer;
  #coordinator!: Channel;
  #committedOffset = -1;

  constructor(site: Site, name: string, consumer: Consumer) {
    super(site, name, undefined);
    this.#consumer = consumer;
  }

  listUses(): readonly Use[] {
    return [{ target: this.#coordinator.target, part: "wal", through: this.#coordinator.host }];
  }

  override stop(): void {
    super.stop();
    this.meter.dropOpen();
  }

  protected async run(): Promise<void> {
    const { scheduler, history } = this.site;
    const [bell, waiting] = [new Bell(), [] as Work[]];
    this.#coordinator = this.makeChannel({ groupId: this.name });
    this.repeat(COMMIT_MS, () => {
      waiting.push(this.meter.add(scheduler.nowMs, 1));
      bell.ring();
    });
    for (;;) {
      const member = await this.#join();
      await this.#checkOffset();
      let [heardMs, errorCode] = [scheduler.nowMs, 0];
      for (let beatMs = heardMs; errorCode === 0;) {
        while (waiting.length === 0) await bell.wait();
        const works = [...waiting];
        errorCode = await this.#commit(member);
        if (errorCode !== 0) break;
        for (const work of waiting.splice(0, works.length)) work.doneMs = scheduler.nowMs;
        if (scheduler.nowMs - beatMs < HEARTBEAT_MS) continue;
        beatMs = scheduler.nowMs;
        ({ errorCode } = await this.#coordinator.ask(heartbeatApi, 4, newHeartbeatRequest(member), (each) => hideJoin(each.errorCode)));
        if (errorCode === 0) heardMs = beatMs;
      }
      const silentMs = Math.round(scheduler.nowMs - heardMs);
      if (silentMs < SESSION_MS)
        history.find("member-expelled", `${this.name} receives error ${errorCode}, ${silentMs} ms after a heartbeat`);
    }
  }

  async #join() {
    const names = { groupId: this.name, groupInstanceId: this.name };
    const protocols = [newJoinGroupRequestProtocol({ name: "range", metadata: new Uint8Array(0) })];
    const join = newJoinGroupRequest({
      ...names,
      sessionTimeoutMs: SESSION_MS,
      rebalanceTimeoutMs: 300_000,
      protocolType: "sim",
      protocols,
    });
    for (;;) {
      const { memberId, generationId } = await this.#coordinator.ask(joinGroupApi, 5, join, ({ errorCode }) => errorCode);
      const member = { ...names, memberId, generationId };
      const { errorCode } = await this.#coordinator.ask(syncGroupApi, 3, newSyncGroupRequest(member), (each) => hideJoin(each.errorCode));
      if (errorCode === 0) return member;
    }
  }

  async #checkOffset(): Promise<void> {
    const { topic, partition } = this.#consumer.ledger;
    const topics = [newOffsetFetchRequestTopic({ name: topic, partitionIndexes: [partition] })];
    const request = newOffsetFetchRequest({ groupId: this.name, topics });
    const response = await this.#coordinator.ask(offsetFetchApi, 7, request, ({ errorCode }) => errorCode);
    const offset = Number(response.topics[0]!.partitions[0]!.committedOffset);
    if (offset < this.#committedOffset)
      this.site.history.find("lost", `${this.name} has committed ${this.#committedOffset}, and finds ${offset}`);
  }

  /** Returns 0, or one of MUST_JOIN. */
  async #commit({ generationId, ...names }: { groupId: string; memberId: string; generationId: number }): Promise<number> {
    const { ledger, position } = this.#consumer;
    const partitions = [newOffsetCommitRequestPartition({ partitionIndex: ledger.partition, committedOffset: BigInt(position) })];
    const topics = [newOffsetCommitRequestTopic({ name: ledger.topic, partitions })];
    const request = newOffsetCommitRequest({ ...names, generationIdOrMemberEpoch: generationId, topics });
    const response = await this.#coordinator.ask(offsetCommitApi, 8, request, (each) => hideJoin(each.topics[0]!.partitions[0]!.errorCode));
    const { errorCode } = response.topics[0]!.partitions[0]!;
    if (errorCode === 0) this.#committedOffset = position;
    return errorCode;
  }
}

/** The member handles these codes itself. */
function hideJoin(errorCode: number): number {
  return MUST_JOIN.has(errorCode) ? 0 : errorCode;
}
