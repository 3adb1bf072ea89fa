/** Two regions with the features of one seed, the faults that strike them, and a client in each region that repeats until it succeeds. */
import { Trouble } from "../../../src/base/trouble.ts";
import type { KafkaClient } from "../../../src/client/kafka-client.ts";
import type { SeededRandom } from "../../unit/support/seeded-random.ts";
import type { History } from "../checkers/history.ts";
import { LinkNemesis } from "../links/link-nemesis.ts";
import { type Region, TwoRegions } from "../links/two-regions.ts";
import { SCRIPTED_SIZES } from "../scripted-world.ts";
import { addLogins, openMember } from "../tenants/member-clients.ts";
import type { SimProcess } from "../world/process.ts";
import { WITH_RELAYS } from "../world/relay-ports.ts";
import type { Sizes } from "../world/sim-world.ts";

export const FEATURES = [
  "links",
  "tables",
  "forks",
  "undelete",
  "pages",
  "relays",
  "queues",
  "transactions",
  "compaction",
  "tenants",
] as const;
export type Feature = (typeof FEATURES)[number];

export const PARTITIONS = 2;

const FEATURE_PERCENT = 70;
const REQUEST_TIMEOUT_MS = 18_000;
/** The faults pause when a step takes longer. */
const REST_AFTER_MS = 25_000;
/** A cancelled resync takes two minutes. */
const PATIENCE_MS = 300_000;
const SETTINGS = [
  "transaction.state.log.num.partitions=1",
  "share.coordinator.state.topic.num.partitions=1",
  "group.share.min.session.timeout.ms=1000",
  "group.share.session.timeout.ms=9000",
  "group.share.min.heartbeat.interval.ms=100",
  "group.share.heartbeat.interval.ms=3000",
  "group.share.min.record.lock.duration.ms=1000",
  "group.share.record.lock.duration.ms=8000",
  "group.share.delivery.count.limit=10",
  "log.cleaner.backoff.ms=5000",
  "table.workers=1",
];

function pickSizes(random: SeededRandom, features: ReadonlySet<Feature>): Sizes {
  const hasPages = features.has("pages");
  return {
    ...SCRIPTED_SIZES,
    ...{ uploadIntervalMs: random.pick([2_000, 4_000]), snapshotEverySlots: 100, tableSweepMs: 30_000, tableKeptMs: 10_000 },
    ...(hasPages ? { pageWidth: 2, uploadSizeBytes: 64 * 1024 } : {}),
    hasZones: features.has("relays"),
    settings: [
      ...SETTINGS,
      ...(features.has("undelete") ? ["deleted.topic.retention.ms=3600000"] : []),
      `merge.interval.ms=${hasPages ? 6_000 : 30_000}`,
      ...(features.has("relays") ? [WITH_RELAYS] : []),
    ],
  };
}

/** Makes `Stage.insist` try again. */
export function notYet(message: string): never {
  throw new Trouble({ code: "not-yet", message, retryable: true });
}

export class Stage {
  readonly random: SeededRandom;
  readonly features: ReadonlySet<Feature>;
  /** As they are stored. */
  readonly topicNames: readonly string[];
  readonly regions: TwoRegions;
  readonly history: History;
  readonly #nemesis: LinkNemesis;
  /** By region and tenant. */
  readonly #clients = new Map<string, { readonly process: SimProcess; readonly client: KafkaClient }>();
  #isStormy = false;

  constructor(seed: number, random: SeededRandom, features = FEATURES.filter(() => random.chance(FEATURE_PERCENT))) {
    this.random = random;
    this.features = new Set(features);
    const [hasTenants, plain] = [this.features.has("tenants"), pickSizes(random, this.features)];
    const sizes = hasTenants ? addLogins(plain) : plain;
    this.topicNames = hasTenants ? ["shop.t0", "bank.t0", "t0"] : ["t0", "t1", "t2"];
    this.regions = new TwoRegions({ seed, sizes, brokers: 2, westBrokers: this.features.has("links") ? random.pick([1, 2]) : 1 });
    this.history = this.regions.east.history;
    const places = this.topicNames.flatMap((topic) => Array.from({ length: PARTITIONS }, (_, partition) => ({ topic, partition })));
    this.#nemesis = new LinkNemesis(this.regions, random, sizes, places);
  }

  getOther(region: Region): Region {
    return region === this.regions.east ? this.regions.west : this.regions.east;
  }

  setFaults(isStormy: boolean): void {
    if (isStormy && !this.#isStormy) this.#nemesis.start();
    if (!isStormy) this.#nemesis.heal();
    this.#isStormy = isStormy;
  }

  /** Lets time pass until `attempt` ends without a Trouble. With `tenant`, the client is a member and uses short names. */
  insist<Answer>(region: Region, what: string, attempt: (client: KafkaClient) => Promise<Answer> | Answer, tenant?: string): Answer {
    for (const startMs = region.scheduler.nowMs; ; region.run(1_000)) {
      const outcome = this.#try(region, attempt, tenant);
      if (outcome.status === "fulfilled") {
        this.history.done("request");
        return outcome.value;
      }
      if (!(outcome.reason instanceof Trouble)) throw outcome.reason;
      const waitedMs = region.scheduler.nowMs - startMs;
      const why = `${what} in ${region.name}: ${outcome.reason.code}: ${outcome.reason.message}`;
      if (waitedMs > PATIENCE_MS) throw new Error(`waited in vain until ${why}`);
      if (waitedMs < 2 * REST_AFTER_MS) region.scheduler.remember(`waiting until ${why.slice(0, 400)}`);
      if (waitedMs > REST_AFTER_MS) {
        this.#nemesis.rest();
        this.#isStormy = false;
      }
      if (outcome.reason.code === "not-yet") continue;
      this.#clients.get(`${region.name} ${tenant}`)!.process.kill("starts again");
      this.#clients.delete(`${region.name} ${tenant}`);
    }
  }

  #try<Answer>(region: Region, attempt: (client: KafkaClient) => Promise<Answer> | Answer, tenant?: string): PromiseSettledResult<Answer> {
    const { process, client } = this.#clients.getOrInsertComputed(`${region.name} ${tenant}`, () => {
      // The name is the client id, which tells relays the zone.
      const process = region.brokers.makeProcess(`zone=zone-${this.random.pick([1, 2])},operator`, "client");
      const operator = region.openClient(process, REQUEST_TIMEOUT_MS);
      return { process, client: tenant === undefined ? operator : openMember(operator, tenant, true) };
    });
    const outcomes: PromiseSettledResult<Answer>[] = [];
    process.post(0, "test.ask", async () => outcomes.push(...(await Promise.allSettled([(async () => attempt(client))()]))));
    region.runUntil("the operator has an answer", () => outcomes.length > 0, PATIENCE_MS);
    return outcomes[0]!;
  }
}
