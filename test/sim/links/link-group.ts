/**
 * A group that reads `PLAIN` and moves between the regions. In each round it has one member at the source, and one that waits at the copy.
 * A member never joins again once it is out, so the group is split only by a failover.
 *
 *   skipped-records   a member begins at an offset that no member has committed, or behind a record that its region lacks
 *   repeated-records  a member begins below an acknowledged commit, and neither a failover nor a lost WAL explains it
 *   split-group       the source accepts a commit after the copy has admitted its member
 */
import { flattenCommitted, readCommitted } from "../../../src/client/admin/groups/committed-offsets.ts";
import { ErrorCodes } from "../../../src/protocol/error-codes.ts";
import { consumerGroupHeartbeatApi, newConsumerGroupHeartbeatRequest } from "../../../src/protocol/messages/consumer-group-heartbeat.ts";
import { newOffsetCommitRequest, offsetCommitApi } from "../../../src/protocol/messages/offset-commit.ts";
import { ZERO_UUID } from "../../../src/protocol/reader.ts";
import type { History } from "../checkers/history.ts";
import { findCoordinator, type LinkClient, Refusal } from "./link-clients.ts";
import { PLAIN } from "./link-model.ts";
import { expectNoError, readLog } from "./link-reads.ts";

export const GROUP = "readers";
export const GROUP_SETTINGS = ["group.consumer.min.session.timeout.ms=1000", "group.consumer.session.timeout.ms=15000"];
const OUT: readonly number[] = [ErrorCodes.UNKNOWN_MEMBER_ID, ErrorCodes.FENCED_MEMBER_EPOCH, ErrorCodes.STALE_MEMBER_EPOCH];

export class LinkGroup {
  /** The copy may admit its member without the source's last commits. */
  mayBeCutOff = false;
  /** The region whose member was last admitted. */
  admittedAt: string | undefined;
  /** The region whose member has last committed. */
  committedAt: string | undefined;
  readonly #history: History;
  #copyName = "";
  readonly #asked = new Set([-1]);
  readonly #askedInRound = new Set<number>();
  /** By region: the last commit that it has acknowledged and not lost. */
  readonly #acknowledged = new Map<string, number>();

  constructor(history: History) {
    this.#history = history;
  }

  /** `isNoted`: the copy's link knows the group. */
  beginRound(copyName: string, isNoted: boolean): void {
    // A group that the source lacked at the resync stays the former source's own, if that still has a member of it.
    const mayBeOwn = this.#copyName !== "" && !isNoted && this.#acknowledged.keys().every((region) => region === copyName);
    this.#copyName = copyName;
    this.#acknowledged.delete(copyName);
    this.#askedInRound.clear();
    this.mayBeCutOff = mayBeOwn;
    this.admittedAt = this.committedAt = undefined;
  }

  noteLostWal(): void {
    this.#acknowledged.clear();
    this.#askedInRound.clear();
    this.mayBeCutOff = true;
  }

  /** It reads and commits until it is stopped or out. */
  async takePart(client: LinkClient): Promise<void> {
    const member = new Member(client);
    const { name } = client.region;
    try {
      while (!member.hasPartition && (await client.pause(1_000))) await member.beat();
      if (member.hasPartition) await this.#consume(client, member);
      await member.leave();
    } catch (error) {
      if (!(error instanceof Refusal) || !OUT.includes(error.errorCode)) throw error;
      if (name === this.#copyName && !client.isStopping) await this.takePart(client);
    }
  }

  async #consume(client: LinkClient, member: Member): Promise<void> {
    const { name } = client.region;
    this.admittedAt = name;
    const committed = flattenCommitted(await client.insist(() => readCommitted(client.kafka, GROUP)));
    let next = Number(committed[0]?.offset ?? -1);
    await this.#checkStart(client, next);
    while (await client.pause(1_500)) {
      const { batches } = await client.insist(() => readLog(client.kafka, PLAIN, Math.max(0, next)));
      await member.beat();
      if (batches.length === 0) continue;
      next = batches.at(-1)!.lastOffset + 1;
      this.#asked.add(next);
      this.#askedInRound.add(next);
      const hasMoved = name !== this.#copyName && this.admittedAt === this.#copyName;
      await member.commit(next);
      if (hasMoved && !this.mayBeCutOff) this.#history.find("split-group", `${name} has accepted the offset ${next}`);
      this.#acknowledged.set(name, next);
      this.committedAt = name;
      this.#history.done("commit");
    }
  }

  async #checkStart(client: LinkClient, offset: number): Promise<void> {
    const { name } = client.region;
    const where = `the member in ${name} begins at ${offset}`;
    const binding = [...this.#acknowledged].filter(([region]) => region === name || !this.mayBeCutOff);
    for (const [region, acknowledged] of binding)
      if (offset < acknowledged) this.#history.find("repeated-records", `${where}, and ${region} has acknowledged ${acknowledged}`);
    if (!this.#asked.has(offset)) this.#history.find("skipped-records", `${where}, which nobody has committed`);
    if (name === this.#copyName && !this.mayBeCutOff) this.#history.tally("group moved exactly");
    if (!this.#askedInRound.has(offset)) return;
    const { batches } = await client.insist(() => readLog(client.kafka, PLAIN, offset - 1));
    if (batches[0]?.lastOffset !== offset - 1 && this.#askedInRound.has(offset))
      this.#history.find("skipped-records", `${where}, and the record before it is not there`);
  }
}

/** The protocol of KIP-848. Each method rejects with a `Refusal` when the member is out. */
class Member {
  hasPartition = false;
  readonly #client: LinkClient;
  #epoch = 0;
  #owned: { topicId: string; partitions: number[] }[] = [];

  constructor(client: LinkClient) {
    this.#client = client;
  }

  async beat(): Promise<void> {
    const topicPartitions = this.#owned;
    const answer = await this.#ask({ memberEpoch: this.#epoch, subscribedTopicNames: [PLAIN.topic], topicPartitions });
    this.#epoch = answer.memberEpoch;
    this.#owned =
      answer.assignment?.topicPartitions.map(({ topicId, partitions }) => ({ topicId, partitions: [...partitions] })) ?? this.#owned;
    this.hasPartition = this.#owned.some(({ partitions }) => partitions.includes(PLAIN.partition));
  }

  async leave(): Promise<void> {
    await this.#ask({ memberEpoch: -1 });
  }

  async commit(offset: number): Promise<void> {
    const { kafka, process } = this.#client;
    const partitions = [
      { partitionIndex: PLAIN.partition, committedOffset: BigInt(offset), committedLeaderEpoch: -1, committedMetadata: "" },
    ];
    const topics = [{ name: PLAIN.topic, topicId: ZERO_UUID, partitions }];
    const request = newOffsetCommitRequest({ groupId: GROUP, memberId: process.name, generationIdOrMemberEpoch: this.#epoch, topics });
    await this.#client.insist(async () => {
      const answer = await (await findCoordinator(kafka, GROUP, 0)).request(offsetCommitApi, request, { max: 9 });
      expectNoError(answer.topics[0]?.partitions[0]?.errorCode, "OffsetCommit");
    });
  }

  #ask(fields: Parameters<typeof newConsumerGroupHeartbeatRequest>[0]) {
    const { kafka, process } = this.#client;
    const request = newConsumerGroupHeartbeatRequest({ groupId: GROUP, memberId: process.name, rebalanceTimeoutMs: 15_000, ...fields });
    return this.#client.insist(async () => {
      const answer = await (await findCoordinator(kafka, GROUP, 0)).request(consumerGroupHeartbeatApi, request);
      expectNoError(answer.errorCode, "ConsumerGroupHeartbeat");
      return answer;
    });
  }
}
