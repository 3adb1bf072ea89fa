import { expect, test } from "bun:test";
import { type ClusterFacts, ClusterWatch } from "../../../../src/bench/cluster/cluster-facts.ts";
import { connectionTrouble } from "../../../../src/client/client-troubles.ts";
import { KafkaClient, type KafkaClientOptions } from "../../../../src/client/kafka-client.ts";
import { BROKERS_CALL, EVENTS_CALL } from "../../../../src/protocol/broker-report.ts";
import { COSTS_CALL } from "../../../../src/protocol/cost-report.ts";
import { ErrorCodes } from "../../../../src/protocol/error-codes.ts";
import { type DescribeClusterRequest, describeClusterApi } from "../../../../src/protocol/messages/describe-cluster.ts";
import type { ClusterEvent } from "../../../../src/protocol/report-schemas.ts";
import { ManualClock } from "../../support/manual-clock.ts";
import { SERVING_BROKER } from "../../support/reports.ts";

const NEVER = new Promise<never>(() => {});

/** Two brokers, which each make one PUT a second. */
class Scene {
  readonly clock = new ManualClock();
  readonly watch: ClusterWatch;
  mode: "weir" | "kafka" | "denied" | "down" | "silent" = "weir";
  frozenId: number | undefined;
  version = "0.3.0";
  events: ClusterEvent[] = [];
  callCount = 0;

  constructor() {
    const options = { clock: this.clock } as Partial<KafkaClientOptions> as KafkaClientOptions;
    const versions = {
      apiKeys: [{ apiKey: describeClusterApi.key }],
      finalizedFeatures: [{ name: "metadata.version", maxVersionLevel: 27 }],
    };
    const connection = { versions, request: async (_: unknown, request: DescribeClusterRequest) => this.#respond(request) };
    const client = Object.assign(new KafkaClient(options), {
      any: async () => connection,
      broker: async (nodeId: number) => (nodeId === this.frozenId ? NEVER : connection),
      metadata: async () => {
        if (this.mode === "down") throw connectionTrouble("weir:9092", "refused");
        return this.mode === "silent" ? NEVER : { clusterId: "id", brokers: [1, 2].map((nodeId) => ({ nodeId, rack: `zone-${nodeId}` })) };
      },
    });
    this.watch = new ClusterWatch(options, 60_000, client);
  }

  /** `change` is called in the middle of the run. */
  async run(durationMs: number, change = (): unknown => undefined): Promise<ClusterFacts> {
    await this.#finish(this.watch.begin());
    const startedAtMs = this.clock.wallMs();
    await this.#pass(durationMs / 2);
    change();
    await this.#pass(durationMs / 2);
    return this.#finish(this.watch.end(startedAtMs));
  }

  /** A round has more steps than one `settle` runs. */
  async #pass(ms: number): Promise<void> {
    for (let passedMs = 0; passedMs <= ms; passedMs += 500) {
      if (passedMs > 0) await this.clock.advance(500);
      for (let turn = 0; turn < 20; turn++) await this.clock.settle();
    }
  }

  async #finish<Result>(work: Promise<Result>): Promise<Result> {
    await this.#pass(0);
    for (let seconds = 0; seconds < 10 && Bun.peek.status(work) === "pending"; seconds++) await this.#pass(1_000);
    expect(Bun.peek.status(work)).toBe("fulfilled");
    return work;
  }

  #respond(request: DescribeClusterRequest) {
    this.callCount++;
    if (this.mode !== "weir")
      return { errorCode: this.mode === "denied" ? ErrorCodes.CLUSTER_AUTHORIZATION_FAILED : 0, unknownTaggedFields: [] };
    const elapsedMs = 1e6 + this.clock.monotonicMs();
    const broker = { ...SERVING_BROKER, wal: "s3://key:planted@bucket", version: this.version };
    const sides = [{ kind: "bucket", number: 1, place: "azure://wal?sig=planted", isClusterBucket: false }] as const;
    const costs = { elapsedMs, service: "S3", sentBytes: 0, objectShare: 1, topics: [], prices: { writes: 0.005, reads: 0, storage: 0 } };
    const unknownTaggedFields =
      BROKERS_CALL.request.read(request) !== undefined
        ? BROKERS_CALL.answer.write([1, 2].map((id) => ({ ...broker, id, sides, caveat: id === 1 ? "in memory" : null })))
        : EVENTS_CALL.request.read(request) !== undefined
          ? EVENTS_CALL.answer.write({ events: this.events, total: this.events.length, failures: [] })
          : COSTS_CALL.answer.write({ ...costs, requests: { writes: elapsedMs / 1_000, reads: 0, deletions: 0 } });
    return { errorCode: 0, unknownTaggedFields };
  }
}

const listCodes = ({ missing }: ClusterFacts) => Object.fromEntries(missing.map(({ fact, code }) => [fact, code]));

test("Weir gives its versions, its events and the bill, and no secret of a URL", async () => {
  const scene = new Scene();
  const facts = await scene.run(60_000, () => {
    scene.version = "0.4.0";
    scene.events = [{ id: "1", atMs: scene.clock.wallMs(), kind: "started", severity: "info", broker: 1, message: "started", details: {} }];
  });
  expect(facts).toMatchObject({ server: "weir", clusterId: "id", events: [{ atMs: 30_000 }], missing: [] });
  expect(facts.brokers[0]).toMatchObject({ zone: "zone-1", versions: ["0.3.0", "0.4.0"], walReplicas: ["azure://wal?[hidden]"] });
  expect(facts.brokers.map(({ caveat }) => caveat)).toEqual(["in memory", null]);
  expect(facts.bill).toMatchObject({ measuredMs: 50_000, dollarsPerMonth: { total: 25.92 } });
  expect(JSON.stringify(facts)).not.toContain("planted");
  expect(scene.clock.timerCount).toBe(0);
});

test("a run of 30 s has a bill, and one of 20 s is too short", async () => {
  expect(listCodes(await new Scene().run(30_000))).toEqual({});
  expect(await new Scene().run(20_000)).toMatchObject({ bill: null, missing: [{ fact: "bill", code: "too-short" }] });
});

test.each([
  ["kafka", "other", "not-weir"],
  ["denied", "weir", "cluster-authorization-failed"],
] as const)("a server that gives no reports is asked once, and the facts say why: %s", async (mode, server, code) => {
  const scene = Object.assign(new Scene(), { mode });
  const facts = await scene.run(60_000);
  expect(facts).toMatchObject({ server, features: { "metadata.version": 27 }, brokers: [{ id: 1 }, { id: 2 }], bill: null });
  expect(listCodes(facts)).toEqual({ versions: code, events: code, bill: code });
  expect(scene.callCount).toBe(1);
});

test("a frozen broker does not keep the others out of the bill", async () => {
  const scene = new Scene();
  const { bill } = await scene.run(60_000, () => Object.assign(scene, { frozenId: 2 }));
  expect(bill?.partialBrokers).toEqual([2]);
  expect(bill?.measuredMs).toBeGreaterThanOrEqual(50_000);
});

test.each(["down", "silent"] as const)("a cluster that is %s at the end leaves what was known before", async (mode) => {
  const scene = new Scene();
  const facts = await scene.run(60_000, () => Object.assign(scene, { mode }));
  expect(facts).toMatchObject({ server: "weir", bill: { measuredMs: 20_000 }, missing: [{ fact: "events" }] });
});

test("a cluster that never responds delays neither the load nor the result for long", async () => {
  const facts = await Object.assign(new Scene(), { mode: "silent" }).run(60_000);
  expect(facts.server).toBe("unknown");
  expect(listCodes(facts)).toEqual({ brokers: "timeout", versions: "timeout", events: "timeout", bill: "timeout" });
});
