/** Client quotas in a virtual world: who is limited by which quota, and how fast a client may go on. */

import { describe, expect, test } from "bun:test";
import type { MapSource } from "../../../src/metadata/maps/metadata-map.ts";
import { OwnResourceType } from "../../../src/metadata/own-resources.ts";
import { nameQuotaEntity, type QuotaEntityType } from "../../../src/security/quota-entity.ts";
import { QuotaLimits } from "../../../src/security/quota-limits.ts";
import { QuotaMeters } from "../../../src/security/quota-meters.ts";
import { Quotas } from "../../../src/security/quotas.ts";
import { TenantQuotas } from "../../../src/security/tenants/tenant-quotas.ts";
import { fakeConfig } from "../support/fake-config.ts";
import { ManualClock } from "../support/manual-clock.ts";
import { NO_METRICS } from "../support/recording-telemetry.ts";

type Names = Partial<Record<QuotaEntityType, string | null>>;

type StoredQuota = readonly [names: Names, values: Record<string, number>];

function imageOf(...quotas: readonly StoredQuota[]): MapSource {
  const configs = new Map(
    quotas.map(([names, values]) => {
      const entity = new Map(Object.entries(names)) as Map<QuotaEntityType, string | null>;
      return [nameQuotaEntity(entity), new Map(Object.entries(values).map(([key, value]) => [key, String(value)]))];
    }),
  );
  return {
    getConfigsToken: () => configs,
    configuredResources: (type) => (type === OwnResourceType.CLIENT_QUOTA ? configs.keys() : []),
    getConfigs: (_, name) => configs.get(name) ?? new Map(),
  };
}

describe("precedence", () => {
  /** Kafka's order, first to last. */
  const LEVELS: readonly Names[] = [
    { user: "u", "client-id": "c" },
    { user: "u", "client-id": null },
    { user: "u" },
    { user: null, "client-id": "c" },
    { user: null, "client-id": null },
    { user: null },
    { "client-id": "c" },
    { "client-id": null },
  ];

  test("of all quotas that match, the first in Kafka's order is in force", () => {
    for (let first = 0; first < LEVELS.length; first++) {
      const quotas = LEVELS.map((names, index) => [names, { producer_byte_rate: index + 1 }] as const).slice(first);
      expect(new QuotaLimits(imageOf(...quotas)).produced.find("u", "c")?.rate).toBe(first + 1);
    }
    expect(new QuotaLimits(imageOf([{ user: "v" }, { producer_byte_rate: 1 }])).produced.find("u", "c")).toBeUndefined();
  });

  test("a quota for one kind of bytes leaves the other to the next quota", () => {
    const limits = new QuotaLimits(imageOf([{ user: "u" }, { producer_byte_rate: 1 }], [{ user: null }, { consumer_byte_rate: 2 }]));
    expect([limits.produced.find("u", "c")?.rate, limits.fetched.find("u", "c")?.rate]).toEqual([1, 2]);
  });

  test("of the quotas for several spellings of one address the lowest counts", () => {
    const limits = new QuotaLimits(
      imageOf([{ ip: "::FFFF:7f00:1" }, { connection_creation_rate: 1 }], [{ ip: "127.0.0.1" }, { connection_creation_rate: 5 }]),
    );
    expect(limits.findConnectionRate("127.0.0.1")).toBe(1);
  });

  test("addresses are compared by what they mean", () => {
    const limits = new QuotaLimits(
      imageOf([{ ip: "0:0::1" }, { connection_creation_rate: 1 }], [{ ip: null }, { connection_creation_rate: 2 }]),
    );
    expect([limits.findConnectionRate("::1"), limits.findConnectionRate("10.0.0.1")]).toEqual([1, 2]);
  });
});

function makeQuotas(...quotas: readonly StoredQuota[]) {
  const clock = new ManualClock();
  const metadata = { image: imageOf(...quotas) };
  const pauses: number[] = [];
  const clientOf = (clientId: string | null, user = "ANONYMOUS") => ({
    clientId,
    connection: { principal: `User:${user}`, host: "127.0.0.1", pauseReading: (delayMs: number) => void pauses.push(delayMs) },
  });
  const parts = { config: fakeConfig(), clock, metrics: NO_METRICS, metadata };
  return { clock, metadata, pauses, clientOf, quotas: new Quotas({ ...parts, tenantQuotas: new TenantQuotas(parts) }) };
}

test("a producer that sends whenever it may gets its quota, after ten seconds' worth at once", async () => {
  const { clock, clientOf, quotas, pauses } = makeQuotas([{ "client-id": "a" }, { producer_byte_rate: 1_000 }]);
  const client = clientOf("a");
  for (let sent = 0; sent < 10; sent++) expect(quotas.countProduced(client, 1_000)).toBe(0);
  expect(quotas.countProduced(client, 500)).toBe(500);
  expect(pauses).toEqual([500]);
  await clock.advance(500);
  const startMs = clock.monotonicMs();
  let bytes = 0;
  while (clock.monotonicMs() < startMs + 60_000) {
    bytes += 300;
    await clock.advance(quotas.countProduced(client, 300));
  }
  expect(bytes).toBe(60_000);
  expect(quotas.countProduced(clientOf("b"), 1_000_000)).toBe(0);
});

test("connections of one client id share its quota; a user's quota is shared by its client ids", () => {
  const { clientOf, quotas } = makeQuotas(
    [{ user: "u" }, { producer_byte_rate: 1_000 }],
    [{ "client-id": null }, { producer_byte_rate: 10 }],
  );
  expect(quotas.countProduced(clientOf("a", "u"), 10_000)).toBe(0);
  expect(quotas.countProduced(clientOf("b", "u"), 1_000)).toBe(1_000);
  expect(quotas.countProduced(clientOf("a", "v"), 100)).toBe(0);
  expect(quotas.countProduced(clientOf("b", "v"), 100)).toBe(0);
  expect(quotas.countProduced(clientOf("b", "w"), 10)).toBe(1_000);
});

test("a fetch takes what is left of the quota, and nothing above it", async () => {
  const { clock, clientOf, quotas, pauses } = makeQuotas([{ user: null }, { consumer_byte_rate: 1_000 }]);
  const client = clientOf(null);
  expect(quotas.getFetchRoom(client)).toEqual({ maxBytes: 10_000, throttleMs: 0 });
  expect(quotas.countFetched(client, 9_900)).toBe(0);
  expect(quotas.getFetchRoom(client)).toEqual({ maxBytes: 1_000, throttleMs: 0 });
  // A batch is whole, however large.
  expect(quotas.countFetched(client, 5_100)).toBe(5_000);
  expect(quotas.getFetchRoom(client)).toEqual({ maxBytes: 0, throttleMs: 5_000 });
  await clock.advance(5_000);
  expect(quotas.getFetchRoom(client).maxBytes).toBe(1_000);
  expect(pauses).toEqual([5_000, 5_000]);
});

test("a quota that is set, changed or removed acts on the next request", () => {
  const { metadata, clientOf, quotas } = makeQuotas();
  const client = clientOf("a");
  expect(quotas.countProduced(client, 1_000_000)).toBe(0);
  metadata.image = imageOf([{ "client-id": "a" }, { producer_byte_rate: 100 }]);
  expect(quotas.countProduced(client, 2_000)).toBe(10_000);
  metadata.image = imageOf();
  expect(quotas.countProduced(client, 1_000_000)).toBe(0);
});

test("an address opens connections at its rate, and refused ones do not count", async () => {
  const { clock, quotas } = makeQuotas([{ ip: "127.0.0.1" }, { connection_creation_rate: 2 }]);
  for (let opened = 0; opened < 20; opened++) expect(quotas.countConnection("127.0.0.1")).toBe(0);
  expect([quotas.countConnection("127.0.0.1"), quotas.countConnection("127.0.0.1")]).toEqual([500, 500]);
  expect(quotas.countConnection("127.0.0.2")).toBe(0);
  await clock.advance(500);
  expect([quotas.countConnection("127.0.0.1"), quotas.countConnection("127.0.0.1")]).toEqual([0, 500]);
});

test("the time of requests is a percentage of the event loop, and no throttle time is longer than a window", async () => {
  const { clock, clientOf, quotas, pauses } = makeQuotas([{ "client-id": "a" }, { request_percentage: 10 }]);
  const client = clientOf("a");
  // 10 % of ten seconds.
  expect(quotas.countRequestTime(client, 1_000)).toBe(0);
  expect(quotas.countRequestTime(client, 20)).toBe(200);
  expect(quotas.countRequestTime(client, 500)).toBe(1_000);
  await clock.advance(5_200);
  expect(quotas.countRequestTime(client, 0)).toBe(0);
  expect(pauses).toEqual([200, 1_000]);
  expect(quotas.countRequestTime(clientOf("b"), 60_000)).toBe(0);
});

// Answers and throttle times were compared with Apache Kafka 4.4 over the wire.
describe("partitions created and deleted", () => {
  const limited = () => makeQuotas([{ user: null }, { controller_mutation_rate: 1 }]);

  test("a strict quota lets a client begin that is not above it, and refuses the rest until its average is kept", async () => {
    const { clock, clientOf, quotas, pauses } = limited();
    const first = quotas.limitMutations(clientOf("a"), true);
    expect([10, 4, 1].map((partitions) => first.tryCount(partitions))).toEqual([true, true, false]);
    expect(first.throttle()).toBe(3_000);
    await clock.advance(1_000);
    const second = quotas.limitMutations(clientOf("b"), true);
    expect([second.tryCount(1), second.throttle()]).toEqual([false, 2_000]);
    await clock.advance(2_000);
    const third = quotas.limitMutations(clientOf("a"), true);
    expect([third.tryCount(9), third.throttle()]).toEqual([true, 0]);
    expect(pauses).toEqual([3_000, 2_000]);
  });

  test("a permissive quota refuses nothing, and throttles", () => {
    const { clientOf, quotas } = limited();
    const quota = quotas.limitMutations(clientOf("a"), false);
    expect([20, 1].map((partitions) => quota.tryCount(partitions))).toEqual([true, true]);
    expect(quota.throttle()).toBe(10_000);
  });
});

test("meters of clients that have gone are dropped", () => {
  const meters = new QuotaMeters();
  for (let client = 0; client < 10_000; client++) {
    const nowMs = client * 1_000;
    const meter = meters.get(`client-${client}`, nowMs);
    meter.getRoom(nowMs, 100, 10);
    meter.count(nowMs, 100);
  }
  expect(meters.size).toBeLessThanOrEqual(1_000);
});
