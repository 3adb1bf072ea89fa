// Watches: src/flow/state src/flow/client-state.ts src/group/group-memory.ts src/api/produce/new-producers.ts src/partition/producers/idle-producers.ts
/**
 * Random floods that retry, restarts and takeovers, against the handlers of a broker with the limits for 1 GiB, in virtual time.
 *
 * Requests could not fill that much memory quickly. So floods also ask the budgets directly for large pieces, of every kind and class of
 * growth. After a restart, those pieces are loaded without an owner, like the state that a takeover brings.
 */
import { expect, test } from "bun:test";
import { deriveClientStateLimits } from "../../../src/config/limits.ts";
import type { BudgetedKind } from "../../../src/flow/client-state.ts";
import type { Growth } from "../../../src/flow/state/state-limit.ts";
import { UNKNOWN_OWNER } from "../../../src/flow/state/state-owners.ts";
import type { GroupCoordinator } from "../../../src/group/group-coordinator.ts";
import type { ApiDefinition } from "../../../src/protocol/api-definition.ts";
import { ErrorCodes } from "../../../src/protocol/error-codes.ts";
import { consumerGroupHeartbeatApi, newConsumerGroupHeartbeatRequest } from "../../../src/protocol/messages/consumer-group-heartbeat.ts";
import { offsetCommitApi } from "../../../src/protocol/messages/offset-commit.ts";
import { offsetFetchApi } from "../../../src/protocol/messages/offset-fetch.ts";
import { newPartitionProduceData, newProduceRequest, newTopicProduceData, produceApi } from "../../../src/protocol/messages/produce.ts";
import { commitRequest, fetchRequest, SETTINGS } from "../../unit/api/groups-harness.ts";
import { ApiHarness } from "../../unit/support/api-harness.ts";
import { settle } from "../../unit/support/manual-clock.ts";
import { makeBatch } from "../../unit/support/record-batches.ts";
import { SeededRandom } from "../../unit/support/seeded-random.ts";

const LIMITS = deriveClientStateLimits(2 ** 30);
const KINDS: readonly BudgetedKind[] = ["producers", "transactional_ids", "groups", "members", "offsets", "share_state"];
const GROWTHS = [undefined, undefined, "unusual", "usual", "vital"] as const;
const PARTITIONS = 8;
const SEEDS = 40;
const STEPS = 150;
/** A request is admitted by an estimate, and can add a little more. */
const SLACK_BYTES = 20_000;
const RETRIED: readonly number[] = [ErrorCodes.COORDINATOR_LOAD_IN_PROGRESS, ErrorCodes.NOT_ENOUGH_REPLICAS];

interface Client {
  readonly host: string;
  readonly clientId: string;
}

class Broker {
  h = Broker.#start();
  /** No state may exceed this. A start that finds `bytes` above the limit may add half a limit, less by the square of the excess. */
  boundBytes = 1.5 * LIMITS.total;
  readonly #topicId = this.h.metadata.addTopic("t", PARTITIONS).topicId;
  readonly #pieces = new Map<BudgetedKind, number>();

  static #start(former?: ApiHarness): ApiHarness {
    const settings = { ...SETTINGS, "offsets.topic.num.partitions": "1" };
    return new ApiHarness(settings, former?.storage, former?.metadata, undefined, { stateLimits: LIMITS });
  }

  get bytes(): number {
    return KINDS.reduce((sum, kind) => sum + this.h.services.clientState.budgets[kind].bytes, 0);
  }

  async open(): Promise<void> {
    this.h.metadata.features.set("group.version", 1);
    await this.h.services.groups.findCoordinator("g");
    this.h.services.groups.loadOwned();
    for (let partition = 0; partition < PARTITIONS; partition++) await this.h.partitions.open(this.#topicId, partition);
    // A coordinator that is loading responds with the same code as a full one.
    while ((await this.h.services.groups.fetch("g", undefined, false)) === "loading") await this.h.clock.advance(1);
  }

  async restart(): Promise<void> {
    (this.h.services.groups as GroupCoordinator).close();
    this.h.partitions.close();
    this.h = Broker.#start(this.h);
    for (const [kind, bytes] of this.#pieces) this.h.services.clientState.budgets[kind].add(UNKNOWN_OWNER, 1, bytes);
    await this.open();
    this.boundBytes = Math.max(1.5 * LIMITS.total, this.bytes + (LIMITS.total / 2) * Math.min(1, LIMITS.total / this.bytes) ** 2);
  }

  takeOver(kind: BudgetedKind, bytes: number): void {
    this.#addPiece(kind, UNKNOWN_OWNER, bytes);
    this.boundBytes += bytes;
  }

  /** Takes all that the application can get, in ever smaller pieces. */
  exhaust({ host, clientId }: Client, kind: BudgetedKind, growth?: Growth): void {
    const { clientState } = this.h.services;
    const owner = clientState.identify({ principal: this.h.connection.principal, host }, clientId);
    for (let bytes = 2 ** 20; bytes >= 64; bytes /= 4)
      while (clientState.budgets[kind].admit(owner, bytes, growth)) this.#addPiece(kind, owner, bytes);
  }

  #addPiece(kind: BudgetedKind, owner: number, bytes: number): void {
    this.h.services.clientState.budgets[kind].add(owner, 1, bytes);
    this.#pieces.set(kind, (this.#pieces.get(kind) ?? 0) + bytes);
  }

  async #ask<Request, Response>({ host, clientId }: Client, api: ApiDefinition<Request, Response>, version: number, request: Request) {
    const { h } = this;
    h.context = (apiVersion) => ({ ...ApiHarness.prototype.context.call(h, apiVersion), clientId, connection: { ...h.connection, host } });
    const response = h.call(api, version, request);
    await settle();
    await h.clock.advance(1);
    return (await response)!;
  }

  async produce(client: Client, producerId: number, index: number): Promise<number> {
    const records = makeBatch({ producerId: BigInt(producerId), producerEpoch: 0, baseSequence: 0 });
    const topicData = [newTopicProduceData({ name: "t", partitionData: [newPartitionProduceData({ index, records })] })];
    const { responses } = await this.#ask(client, produceApi, 9, newProduceRequest({ acks: -1, timeoutMs: 1_000, topicData }));
    return responses[0]!.partitionResponses[0]!.errorCode;
  }

  async commit(client: Client, groupId: string, partitionIndex: number, committedMetadata = ""): Promise<number> {
    const request = commitRequest(1n, { groupId });
    Object.assign(request.topics[0]!.partitions[0]!, { partitionIndex, committedMetadata });
    return (await this.#ask(client, offsetCommitApi, 9, request)).topics[0]!.partitions[0]!.errorCode;
  }

  async fetchOffsets(client: Client, groupId: string): Promise<number> {
    return (await this.#ask(client, offsetFetchApi, 9, fetchRequest(groupId))).groups[0]!.errorCode;
  }

  /** Joins with the epoch 0, and leaves with -1. */
  async beat(client: Client, groupId: string, memberId: string, memberEpoch = 0): Promise<number> {
    const joining = { rebalanceTimeoutMs: 60_000, subscribedTopicNames: ["t"], topicPartitions: [] };
    const request = newConsumerGroupHeartbeatRequest({ groupId, memberId, memberEpoch, ...joining });
    return (await this.#ask(client, consumerGroupHeartbeatApi, 1, request)).errorCode;
  }
}

/** Starts a producer and a consumer, and uses a new partition with the first ones. Its group of 10 members returns, and stops again. */
async function runBystander(broker: Broker, run: number): Promise<number[]> {
  const client = { host: "10.1.0.1", clientId: "app" };
  const codes = [await broker.produce(client, 1 + run, 0), await broker.fetchOffsets(client, `reader-${run}`)];
  codes.push(await broker.commit(client, `reader-${run}`, 0), await broker.produce(client, 1, run % PARTITIONS));
  codes.push(await broker.commit(client, "reader-0", run % PARTITIONS, "x".repeat(200)));
  for (const epoch of [0, -1])
    for (let member = 0; member < 10; member++) codes.push(await broker.beat(client, "nightly", `pod-${member}`, epoch));
  return codes;
}

const toLetters = (count: number): string => [...String(count)].map((digit) => "ghijklmnop"[Number(digit)]).join("");

async function runSeed(seed: number, hostCount: number) {
  const [random, broker] = [new SeededRandom(seed), new Broker()];
  await broker.open();
  const seen = { rejections: 0, runs: 0, bystanderCodes: new Set<number>() };
  let [count, hasTakenOver] = [1_000, false];
  let waiting: (() => Promise<number>)[] = [];
  // A single address keeps changing its client id, which takes as much as ten addresses. Several have the client id of the bystander.
  const pickClient = () => ({ host: `10.0.0.${random.nextInt(hostCount)}`, clientId: hostCount === 1 ? toLetters(count++) : "app" });
  const pickRequest = (client: Client, id: number, partition: number) =>
    random.pick([
      () => broker.produce(client, id, partition),
      () => broker.commit(client, `job-${id}`, partition),
      () => broker.commit(client, `job-${id}`, partition, "x".repeat(4_000)),
      () => broker.beat(client, `leak-${client.host}`, `member-${id}`),
    ]);
  for (let step = 0; step < STEPS; step++) {
    // An id that was used before grows state that was admitted.
    waiting.push(pickRequest(pickClient(), random.chance(50) ? count++ : 1_000 + random.nextInt(20), random.nextInt(PARTITIONS)));
    const retried = waiting.slice(-4);
    waiting = [];
    for (const request of retried) {
      const code = await request();
      expect([0, ErrorCodes.POLICY_VIOLATION, ...RETRIED]).toContain(code);
      if (code !== 0) waiting.push(request);
    }
    seen.rejections += waiting.length;
    if (random.chance(60)) broker.exhaust(pickClient(), random.pick(KINDS), GROWTHS[random.nextInt(GROWTHS.length)]);
    if (random.chance(30)) await broker.h.clock.advance(random.pick([1_000, 6_000, 60_000, 660_000]));
    if (random.chance(1)) await broker.restart();
    if (!hasTakenOver && random.chance(1)) {
      hasTakenOver = true;
      for (const kind of ["offsets", "groups"] as const) broker.takeOver(kind, LIMITS.total / 2);
    }
    if (random.chance(6)) for (const code of await runBystander(broker, seen.runs++)) seen.bystanderCodes.add(code);
    expect(broker.bytes).toBeLessThan(broker.boundBytes + SLACK_BYTES);
  }
  return seen;
}

const seeds = Array.from({ length: SEEDS }, (_, index) => index + 1);

test.each(seeds)("beside floods from up to four addresses, another address always starts and runs: seed %d", async (seed) => {
  const { rejections, bystanderCodes } = await runSeed(seed, [1, 2, 1, 4][seed % 4]!);
  expect(rejections).toBeGreaterThan(0);
  expect([...bystanderCodes]).toEqual([0]);
});

test.each(seeds.slice(0, SEEDS / 4))("floods from many addresses stay within the memory: seed %d", async (seed) => {
  expect((await runSeed(seed, 200)).rejections).toBeGreaterThan(0);
});
