/** `broker.rack=auto`, with real requests to a stand-in on loopback. */
import { afterEach, beforeEach, expect, test } from "bun:test";
import { buildConfig, listBrokers } from "../../../src/cli/read-config.ts";
import { resolveRack } from "../../../src/cli/resolve-rack.ts";
import { findRack } from "../../../src/cloud/auto-rack.ts";
import { tryFindCloud } from "../../../src/cloud/find-cloud.ts";
import type { AskMetadata } from "../../../src/cloud/metadata-service.ts";
import { connectMetadataService } from "../../../src/cloud/system-metadata-service.ts";
import { MetadataService } from "../../support/metadata-service.ts";
import { ManualClock } from "../support/manual-clock.ts";

let service: MetadataService;
beforeEach(() => {
  service = new MetadataService();
});
afterEach(() => service[Symbol.asyncDispose]());

function configure(cloud: string, ...more: string[]) {
  const places = ["wal=file:/unused/wal", "object.store=file:/unused/bucket", "cluster.brokers=many"];
  return buildConfig(new Map(), [`cloud=${cloud}`, `cloud.metadata.url=${service.url}`, "broker.rack=auto", ...places, ...more]);
}

const resolve = (cloud: string, ...more: string[]) => resolveRack({ config: configure(cloud, ...more), warnings: [], users: [] });

function findWithoutPauses(cloud: string, timeoutMs = 60_000) {
  const connect = (url: string): AskMetadata => {
    const ask = connectMetadataService(url);
    return (request) => ask({ ...request, timeoutMs });
  };
  const config = configure(cloud);
  const found = tryFindCloud(config, { connect, clock: new ManualClock(), readTextFile: () => undefined });
  return findRack(config, found, { sleep: async () => {} });
}

test.each([
  ["aws", "us-east-1a"],
  ["gcp", "europe-west4-a"],
  ["azure", "westeurope-2"],
  ["alibaba", "cn-hangzhou-h"],
])("%s: the rack is %s, as in Kubernetes' label", async (cloud, zone) => {
  const { config, warnings } = await resolve(cloud);
  expect([config.rack, config.get("broker.rack"), warnings]).toEqual([zone, zone, []]);
});

test("another rack causes no request", async () => {
  expect((await resolve("aws", "broker.rack=a")).config.rack).toBe("a");
  expect(service.requests).toEqual([]);
});

test("a machine outside all zones has no rack", async () => {
  service.zones.azure = "";
  const { config, warnings } = await resolve("azure");
  expect([config.rack, warnings]).toMatchObject([undefined, [{ names: ["broker.rack"] }]]);
});

test("the brokers of one machine inherit the zone from one request", async () => {
  const { config } = await resolve("azure", "brokers=2");
  const children = listBrokers(config).map(({ overrides }) => buildConfig(config.values, overrides));
  expect(children.map(({ rack }) => rack)).toEqual(["westeurope-2", "westeurope-2"]);
  expect(service.requests).toHaveLength(1);
});

test("a throttled request for the machine's zone is repeated", async () => {
  service.intercept = (_, answer) => (service.requests.length < 3 ? new Response("", { status: 429 }) : answer());
  expect(await findWithoutPauses("azure")).toEqual({ rack: "westeurope-2" });
});

test("a service that hangs fails the start", async () => {
  service.intercept = () => new Promise(() => {});
  await expect(findWithoutPauses("gcp", 10)).rejects.toMatchObject({ code: "cloud-no-zone", retryable: true });
});

test.each(["", "auto", "<html>a-b</html>", "a-b\nc-d"])("the answer %j is not taken for a zone", async (text) => {
  service.zones.alibaba = text;
  await expect(findWithoutPauses("alibaba")).rejects.toMatchObject({ code: "cloud-no-zone" });
  expect(service.requests.filter((request) => request.startsWith("GET"))).toHaveLength(5);
});

test("without a cloud it is a name, unless the zone of the WAL's copy depends on it", async () => {
  expect(await resolve("none")).toMatchObject({ config: { rack: "auto" }, warnings: [{ names: ["broker.rack"] }] });
  const refusal = { code: "cloud-no-zone", exitCode: 2 };
  await expect(resolve("none", "wal=mirror:block:/unused/device,peer:")).rejects.toMatchObject(refusal);
  const withBuckets = (zone: string) => resolve("none", "wal=express:", `zone.buckets=${zone}=s3://one/w,b=s3://two/w`);
  await expect(withBuckets("a")).rejects.toMatchObject(refusal);
  expect((await withBuckets("auto")).config.rack).toBe("auto");
  expect(service.requests).toEqual([]);
});
