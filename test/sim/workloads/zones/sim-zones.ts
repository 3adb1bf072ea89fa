/**
 * The clients of scenarios with relays. Producers and consumers that behave as real ones use the topics of `logs/`, and an operator changes
 * whether brokers relay, which way records take, and where the owners are kept. The clients of the other workloads name zones too (`pickNaming`).
 */
import {
  type IncrementalAlterConfigsResponse,
  incrementalAlterConfigsApi,
  newAlterableConfig,
  newAlterConfigsResource,
  newIncrementalAlterConfigsRequest,
} from "../../../../src/protocol/messages/incremental-alter-configs.ts";
import type { SeededRandom } from "../../../unit/support/seeded-random.ts";
import type { LogModel } from "../../checkers/history.ts";
import { nameZone } from "../../faults/hosts/host-pool.ts";
import { type SimLogs, TOPICS } from "../logs/sim-logs.ts";
import type { ZoneNaming } from "../sim-client.ts";
import { type ClientPlace, readEnd } from "../sim-clients.ts";
import { TxnChannel } from "../transactions/txn-channel.ts";
import type { Workload, WorkloadContext } from "../workload.ts";
import { ZoneConsumer } from "./zone-consumer.ts";
import { type ProducerKind, ZoneProducer } from "./zone-producer.ts";

export interface RelaysPlan {
  /** Each has a consumer, and one producer after the other. The first client names its zone in its id. */
  readonly clients: number;
  /** Between two changes of a setting, on average. Default: nothing changes. */
  readonly changeEveryMs?: number;
  /** Of 100 producers, so many behave as librdkafka's. Default: all behave as Java's. */
  readonly librdkafkaPercent?: number;
  /** Of a round of `soak.ts --zones`, so many seeds run this. */
  readonly soakShare: number;
}

export const ZONES = 3;
const MODES = ["all", "reads", "none", "none"];
/** Relays return after at most this long, so that most of a run has them. */
const LONGEST_WITHOUT_RELAYS_MS = 8_000;
const TOPIC_RESOURCE = 2;
const BROKER_RESOURCE = 4;
const SET = 0;
const DELETE = 1;
/** A producer's first batches are the ones that can be overtaken, so producers are often new. */
const LONGEST_LIFE_MS = 40_000;
const PARCELS_PERCENT = 50;
const HOME_PERCENT = 25;
const IDEMPOTENT_PERCENT = 65;

export function pickNaming(random: SeededRandom): ZoneNaming | undefined {
  if (random.chance(15)) return undefined;
  return { by: random.chance(80) ? "client-id" : "rack", zone: nameZone(random.nextInt(ZONES)) };
}

export class SimZones implements Workload {
  readonly #context: WorkloadContext;
  readonly #logs: SimLogs;
  readonly #plan: RelaysPlan;
  readonly #consumers: ZoneConsumer[] = [];
  #isStopping = false;

  constructor(context: WorkloadContext, logs: SimLogs, plan: RelaysPlan) {
    this.#context = context;
    this.#logs = logs;
    this.#plan = plan;
  }

  async prepare(): Promise<void> {}

  start(): void {
    const { lasting, place, begin } = this.#context;
    const { clients, changeEveryMs } = this.#plan;
    for (let index = 0; index < clients; index++) {
      const client = lasting("zone-client", index);
      const consumer = new ZoneConsumer(client, this.#logs.logs);
      this.#consumers.push(consumer);
      begin(`zone-producers-${index}`, this.#produce(client));
      begin(
        `zone-consumer-${index}`,
        consumer.run(() => this.#isStopping),
      );
    }
    if (changeEveryMs !== undefined) begin("zone-operator", this.#changeModes(place("zone-operator"), changeEveryMs));
  }

  stop(): void {
    this.#isStopping = true;
  }

  async checkBeforeRestart(driver: ClientPlace): Promise<void> {
    const ends = new Map<LogModel, number>();
    for (const log of this.#logs.logs) ends.set(log, await readEnd(driver, log));
    for (const consumer of this.#consumers) await consumer.catchUp(ends);
  }

  /** `SimLogs` reads everything once more. */
  async checkAfterRestart(): Promise<void> {}

  async #produce(place: ClientPlace): Promise<void> {
    const { history, process } = place;
    while (!this.#isStopping) {
      const endMs = history.nowMs + process.random.nextFloat() * LONGEST_LIFE_MS;
      const producer = new ZoneProducer(place, this.#logs.logs, this.#pickKind(process.random));
      await producer.run(() => this.#isStopping || history.nowMs > endMs);
    }
  }

  #pickKind(random: SeededRandom): ProducerKind {
    const { librdkafkaPercent } = this.#plan;
    if (librdkafkaPercent !== undefined && random.chance(librdkafkaPercent)) return "librdkafka";
    return random.chance(IDEMPOTENT_PERCENT) ? "java" : "java-without-idempotence";
  }

  async #changeModes(place: ClientPlace, everyMs: number): Promise<void> {
    const { random, clock } = place.process;
    while (!this.#isStopping) {
      await clock.sleep(1_000);
      if (random.nextFloat() * everyMs > 1_000) continue;
      const topic = random.chance(33) ? undefined : random.pick(TOPICS);
      const isRemoved = topic !== undefined && random.chance(15);
      if (topic === TOPICS[1] && random.chance(HOME_PERCENT))
        await configure(place, topic, "weir.zone", isRemoved ? null : nameZone(random.nextInt(ZONES)));
      else if (random.chance(PARCELS_PERCENT))
        await configure(
          place,
          topic,
          topic === undefined ? "zone.parcels" : "weir.zone.parcels",
          isRemoved ? null : `${random.chance(60)}`,
        );
      else await changeMode(place, random.pick(MODES));
    }
    // The balancer would undo the last drain of `sim-operator.ts`.
    await configure(place, TOPICS[1], "weir.zone", null);
  }
}

/** `topic` undefined: the default of the cluster. `value` null: the setting is removed. */
export function makeConfigRequest(topic: string | undefined, name: string, value: string | null) {
  const configs = [newAlterableConfig({ name, configOperation: value === null ? DELETE : SET, value })];
  const resourceType = topic === undefined ? BROKER_RESOURCE : TOPIC_RESOURCE;
  return newIncrementalAlterConfigsRequest({ resources: [newAlterConfigsResource({ resourceType, resourceName: topic ?? "", configs })] });
}

async function changeMode(place: ClientPlace, mode: string): Promise<void> {
  await configure(place, undefined, "zone.relay", mode);
  if (mode !== "none") return;
  await place.process.clock.sleep(place.process.random.nextFloat() * LONGEST_WITHOUT_RELAYS_MS);
  await configure(place, undefined, "zone.relay", null);
}

async function configure(place: ClientPlace, topic: string | undefined, name: string, value: string | null): Promise<void> {
  place.process.scheduler.remember(`${topic ?? "the cluster"} gets ${name}=${value}`);
  const channel = new TxnChannel(place);
  const codesOf = ({ responses }: IncrementalAlterConfigsResponse): number[] => responses.map(({ errorCode }) => errorCode);
  const { answer } = await channel.ask(
    undefined,
    "configure",
    incrementalAlterConfigsApi,
    1,
    makeConfigRequest(topic, name, value),
    codesOf,
  );
  channel.close();
  for (const { errorCode, errorMessage } of answer.responses)
    if (errorCode !== 0) place.history.find("unexpected-error", `${name}=${value} was refused with error ${errorCode} (${errorMessage})`);
}
