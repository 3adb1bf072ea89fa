/** A broker over fakes with a lag sampler. The topic "t" has four partitions, and the group "g" reads partition 1. */
import { expect } from "bun:test";
import { FetchPositions } from "../../../../src/api/applications/fetch-positions.ts";
import { OWN_SERVICES } from "../../../../src/api/own/own-calls.ts";
import type { ApiServices, LagSources } from "../../../../src/api/services.ts";
import type { Clock } from "../../../../src/base/clock.ts";
import { LagSampler, SAMPLE_MS } from "../../../../src/group/lag/lag-sampler.ts";
import type { PartitionLog } from "../../../../src/partition/partition-log.ts";
import { produceApi } from "../../../../src/protocol/messages/produce.ts";
import type { OwnCall } from "../../../../src/protocol/own-tags.ts";
import { OpenTransactions } from "../../../../src/transaction/open-transactions.ts";
import { produceRequest } from "../../../support/raw-client.ts";
import { commit, makeHarness } from "../../api/groups-harness.ts";
import { type ApiHarness, NO_PEERS } from "../../support/api-harness.ts";
import { FakeShareOwners } from "../../support/fake-share-ports.ts";
import type { FakeStream } from "../../support/fake-storage.ts";
import { onBug } from "../../support/on-bug.ts";
import { type BatchSpec, makeBatch } from "../../support/record-batches.ts";

export const MINUTE_MS = 60_000;

/** What a sampler takes from the rest of a broker. */
export function toLagSources({ groups }: Pick<ApiServices, "groups">, fetchers = new FetchPositions()) {
  return { listShards: () => groups.listShards(), history: groups.history, fetchers };
}

export class LagWorld {
  readonly h: ApiHarness;
  readonly lag: LagSources;
  readonly topicId: string;
  readonly fetchers = new FetchPositions();
  /** The `max.poll.interval.ms` of the next member. */
  pollIntervalMs = 5 * MINUTE_MS;

  private constructor(h: ApiHarness, clock: Clock = h.clock) {
    this.h = h;
    this.topicId = h.metadata.image.getTopic("t")!.topicId;
    const { services } = h;
    const common = { ...services, clock, nodeId: services.config.nodeId, peers: NO_PEERS, onBug };
    const sampler = new LagSampler({ ...common, shareOwners: new FakeShareOwners(), ...toLagSources(services, this.fetchers) });
    this.lag = { sampler, transactions: new OpenTransactions(common) };
  }

  /** `samplerClock` replaces the clock of the sampler only. */
  static async start(settings: Readonly<Record<string, string>> = {}, samplerClock?: Clock): Promise<LagWorld> {
    return new LagWorld(await makeHarness({ "transaction.state.log.num.partitions": "1", ...settings }), samplerClock);
  }

  get log(): PartitionLog {
    return this.h.partitions.find(this.topicId, 1) as PartitionLog;
  }

  get glances(): number {
    return (this.log.stream as FakeStream).glances;
  }

  /** One batch, whose first record has this age. */
  async produce(ageMs: number, spec: BatchSpec = {}, transactionalId: string | null = null): Promise<void> {
    const records = makeBatch({ baseTimestamp: BigInt(this.h.clock.wallMs() - ageMs), ...spec });
    const answer = await this.h.callOverWire(produceApi, 12, { ...produceRequest("t", 1, records), transactionalId });
    expect(answer.responses[0]?.partitionResponses[0]?.errorCode).toBe(0);
  }

  /** Opens a transaction of one record, and returns what ends it. */
  async beginTransaction(transactionalId = "x", timeoutMs = 15 * MINUTE_MS): Promise<(isCommit: boolean) => Promise<void>> {
    const { transactions } = this.h.services;
    this.h.metadata.features.set("transaction.version", 2);
    await transactions.findCoordinator(transactionalId);
    const request = { transactionalId, timeoutMs, expected: undefined, enableTwoPhaseCommit: false, keepPreparedTransaction: false };
    const who = await transactions.initProducerId(request);
    if (typeof who === "string") throw new Error(who);
    const producer = { producerId: BigInt(who.producerId), producerEpoch: who.producerEpoch, baseSequence: 0 };
    await this.produce(0, { ...producer, attributes: 0x10 }, transactionalId);
    return async (isCommit) => {
      await transactions.end({ transactionalId, ...who, isCommit, transactionVersion: 2 });
      for (let round = 0; round < 10; round++) await this.h.clock.settle();
    };
  }

  async commit(offset: number, groupId = "g"): Promise<void> {
    expect(await commit(this.h, BigInt(offset), { groupId })).toBe(0);
  }

  deleteBelow(logStartOffset: number): void {
    this.h.metadata.setPartition(this.topicId, 1, { logStartOffset });
  }

  /** The lag of "g" in records and in ms, after a round. */
  async sample(): Promise<readonly (number | undefined)[]> {
    await this.lag.sampler.sample();
    const found = this.lag.sampler.lags.find(({ groupId }) => groupId === "g");
    return [found?.lag, found?.lagMs];
  }

  /** Rounds for so long. `between` runs before each. */
  async run(forMs: number, between: () => Promise<unknown> = async () => {}): Promise<void> {
    for (let leftMs = forMs; leftMs > 0; leftMs -= SAMPLE_MS) {
      await this.h.clock.advance(SAMPLE_MS);
      await between();
      await this.sample();
    }
  }

  /** `hidden`: the names of resources on which the client has no right. */
  async ask<Question, Answer>(call: OwnCall<Question, Answer>, question: Question, hidden: readonly string[] = []): Promise<Answer> {
    const isAllowed = (_who: unknown, _operation: unknown, _type: unknown, name: string) => !hidden.includes(name);
    const services: ApiServices = {
      ...this.h.services,
      lag: this.lag,
      authorizer: { ...this.h.services.authorizer, isEnabled: true, isAllowed },
    };
    const service = OWN_SERVICES.find((each) => each.call === (call as unknown))!;
    return (await service.answer(services, question, this.h.context(2))) as Answer;
  }
}
