/**
 * A member of a share group (KIP-932) that reads one topic. The caller alternates between `poll`, which acquires records, and
 * `acknowledge`, which ends their acquisition locks. Locks are never renewed. `poll` also sends a heartbeat when one is due, and joins the
 * group again if the member was removed.
 */
import { randomUuid } from "../base/random.ts";
import { nonRetryable, Trouble } from "../base/trouble.ts";
import type { BlockCodecs } from "../protocol/compression.ts";
import { ErrorCodes } from "../protocol/error-codes.ts";
import { newShareGroupHeartbeatRequest, shareGroupHeartbeatApi } from "../protocol/messages/share-group-heartbeat.ts";
import { expectSuccess, kafkaTrouble } from "./client-troubles.ts";
import type { KafkaClient, TopicInfo } from "./kafka-client.ts";
import { type AcknowledgeType, type DeliveredRecord, ShareSession } from "./share-session.ts";

const [JOIN_EPOCH, LEAVE_EPOCH] = [0, -1];
/**
 * The first pause between heartbeats while the member has no assignment. It is short, because a new group has its assignment soon. The
 * pause doubles up to the group's heartbeat interval.
 */
const FIRST_PAUSE_MS = 50;
/**
 * The maximum wait of a ShareFetch request if the assigned partitions have several leaders. A poll returns only when all leaders have
 * responded, so an idle leader would delay the records of the others.
 */
const SHARED_WAIT_MS = 100;

export class ShareConsumer {
  readonly #client: KafkaClient;
  readonly #blocks: BlockCodecs;
  readonly #member: { readonly groupId: string; readonly memberId: string };
  /** The share sessions by the node id of their leader. */
  readonly #sessions = new Map<number, ShareSession>();
  #topic: TopicInfo;
  #isTopicStale = false;
  #epoch = JOIN_EPOCH;
  #assigned: readonly number[] = [];
  #heartbeatAtMs = Number.NEGATIVE_INFINITY;
  #pauseMs = FIRST_PAUSE_MS;
  /** A counter that rotates which leaders get the remainder when `maxRecords` is divided among them. */
  #turn = 0;

  constructor(client: KafkaClient, groupId: string, topic: TopicInfo, blocks: BlockCodecs) {
    this.#client = client;
    this.#member = { groupId, memberId: randomUuid(client.options.random) };
    this.#topic = topic;
    this.#blocks = blocks;
  }

  get hasPartitions(): boolean {
    return this.#assigned.length > 0;
  }

  /**
   * Polls for records once. The records of the previous poll must have been acknowledged. A broker that does not support the acquire mode
   * `record_limit` may deliver more than `maxRecords`. Rejects when the retries are exhausted.
   */
  poll(maxWaitMs: number, maxRecords: number): Promise<readonly DeliveredRecord[]> {
    const { clock } = this.#client.options;
    return this.#client.retrying(async () => {
      if (clock.monotonicMs() >= this.#heartbeatAtMs) await this.#heartbeat();
      if (this.#isTopicStale) this.#topic = (await this.#client.topics([this.#topic.name]))[0] ?? this.#topic;
      this.#isTopicStale = false;
      if (this.hasPartitions) return this.#fetch(maxWaitMs, maxRecords);
      await clock.sleep(Math.max(0, Math.min(maxWaitMs, this.#heartbeatAtMs - clock.monotonicMs())));
      return [];
    });
  }

  /**
   * Acknowledges the records of the last poll, which releases their locks. Returns the errors of the acknowledgements that have failed.
   * Their records will be delivered again.
   */
  async acknowledge(typeOf: (record: DeliveredRecord) => AcknowledgeType): Promise<readonly Trouble[]> {
    return (await Promise.all([...this.#sessions.values()].map((session) => session.acknowledge(typeOf)))).flat();
  }

  /**
   * Closes the share sessions, which releases their acquired records, and leaves the group. If that fails, the member is removed when its
   * session times out.
   */
  async close(): Promise<void> {
    await Promise.allSettled([...this.#sessions.values()].map((session) => session.close()));
    if (this.#epoch === JOIN_EPOCH) return;
    const request = newShareGroupHeartbeatRequest({ ...this.#member, memberEpoch: LEAVE_EPOCH });
    await Promise.allSettled([this.#client.coordinator(request.groupId).then((each) => each.request(shareGroupHeartbeatApi, request))]);
  }

  async #heartbeat(): Promise<void> {
    const { groupId } = this.#member;
    const coordinator = await this.#client.coordinator(groupId);
    // Every heartbeat repeats the subscription, so that every response has the assignment.
    const request = newShareGroupHeartbeatRequest({ ...this.#member, memberEpoch: this.#epoch, subscribedTopicNames: [this.#topic.name] });
    const answer = await coordinator.request(shareGroupHeartbeatApi, request);
    const isRemoved = answer.errorCode === ErrorCodes.UNKNOWN_MEMBER_ID || answer.errorCode === ErrorCodes.FENCED_MEMBER_EPOCH;
    if (isRemoved && this.#epoch !== JOIN_EPOCH) {
      this.#epoch = JOIN_EPOCH;
      return this.#heartbeat();
    }
    if (answer.errorCode === ErrorCodes.UNSUPPORTED_VERSION) throw sharingIsOff();
    expectSuccess(answer, `share group ${groupId}`);
    this.#isTopicStale ||= answer.memberEpoch !== this.#epoch;
    this.#epoch = answer.memberEpoch;
    if (answer.assignment !== null) this.#assigned = answer.assignment.topicPartitions.flatMap(({ partitions }) => partitions);
    const pauseMs = Math.min(answer.heartbeatIntervalMs, this.hasPartitions ? answer.heartbeatIntervalMs : this.#pauseMs);
    this.#pauseMs = this.hasPartitions ? FIRST_PAUSE_MS : pauseMs * 2;
    this.#heartbeatAtMs = this.#client.options.clock.monotonicMs() + pauseMs;
  }

  /** If fewer records are wanted than there are leaders, the leaders are asked a few at a time, until one has records or all were asked. */
  async #fetch(maxWaitMs: number, maxRecords: number): Promise<readonly DeliveredRecord[]> {
    const leaders = [...Map.groupBy(this.#assigned, (index) => this.#topic.partitions[index]?.leaderId ?? -1)];
    const waitMs = leaders.length > 1 ? Math.min(maxWaitMs, SHARED_WAIT_MS) : maxWaitMs;
    for (let asked = 0; asked < leaders.length; asked += maxRecords) {
      const records = await this.#fetchInTurn(leaders, waitMs, maxRecords);
      if (records.length > 0) return records;
    }
    return [];
  }

  /**
   * Fetches from the leaders in parallel. Acquired records are returned even if another partition has failed. That partition then fails
   * again in the next poll.
   */
  async #fetchInTurn(leaders: readonly [number, number[]][], waitMs: number, maxRecords: number): Promise<readonly DeliveredRecord[]> {
    this.#turn = (this.#turn + maxRecords) % leaders.length;
    const work = leaders.map(async ([leaderId, partitions], index) => {
      // `maxRecords` is divided among the leaders. They take turns at getting the remainder.
      const share = Math.floor((maxRecords + ((index + this.#turn) % leaders.length)) / leaders.length);
      try {
        if (leaderId < 0) throw kafkaTrouble(ErrorCodes.LEADER_NOT_AVAILABLE, `partition ${this.#topic.name}-${partitions[0]}`);
        return share === 0 ? { records: [], troubles: [] } : await (await this.#sessionAt(leaderId)).fetch(partitions, waitMs, share);
      } catch (error) {
        if (!(error instanceof Trouble)) throw error;
        return { records: [], troubles: [error] };
      }
    });
    const answers = await Promise.all(work);
    const records = answers.flatMap((answer) => answer.records);
    const [trouble] = answers.flatMap((answer) => answer.troubles);
    this.#isTopicStale = trouble !== undefined;
    if (trouble === undefined || records.length > 0) return records;
    throw trouble;
  }

  /**
   * Returns the share session at a leader. It opens a new one if the connection has changed, because a session ends with its connection.
   */
  async #sessionAt(leaderId: number): Promise<ShareSession> {
    const connection = await this.#client.broker(leaderId);
    let session = this.#sessions.get(leaderId);
    if (session?.connection !== connection || session.topic.topicId !== this.#topic.topicId) {
      session = new ShareSession(connection, this.#member, this.#topic, this.#blocks);
      this.#sessions.set(leaderId, session);
    }
    return session;
  }
}

function sharingIsOff(): Trouble {
  return nonRetryable(
    "unsupported-version",
    "the cluster does not serve share groups",
    "`weir features upgrade --latest` raises share.version",
  );
}
