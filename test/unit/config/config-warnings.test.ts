import { expect, test } from "bun:test";
import { getPeerHost } from "../../../src/peer/open-peers.ts";
import { readSection } from "../../support/manual.ts";
import { load } from "./config-rig.ts";

const CLUSTER = ["object.store=s3://data/w?region=r", "wal=s3:", "listeners=PLAINTEXT://:9092", "peer.listener=:9192"];
const FORWARDED = "advertised.listeners=PLAINTEXT://gateway:19092";
const configure = (lines: readonly string[], ...overrides: string[]) => load({ lines, overrides, inMemory: false });

test("behind a forwarded port, brokers that would look for each other at the gateway get a warning", () => {
  const { config, warnings } = configure(CLUSTER, FORWARDED);
  expect(getPeerHost(config)).toBe("gateway");
  expect(warnings).toMatchObject([{ names: ["advertised.listeners"], remedy: expect.stringContaining("advertised.host=route") }]);
});

test.each([
  [FORWARDED, "advertised.host=route"],
  [FORWARDED, "advertised.host=gateway"],
  [FORWARDED, "peer.listener=10.0.1.10:9192"],
  [FORWARDED, "wal=file:wal"],
  ["advertised.listeners=PLAINTEXT://gateway:9092", "brokers=2"],
  ["advertised.listeners=PLAINTEXT://:19092", "brokers=2"],
])("%s with %s gets no such warning", (advertised, other) => {
  expect(configure(CLUSTER, advertised, other).warnings).toEqual([]);
});

test("the manual's settings for forwarded ports keep the brokers' own connections away from the gateway", () => {
  const section = readSection("production.md", "### Forwarded ports and load balancers");
  const lines = section.replaceAll("SASL_SSL", "PLAINTEXT").match(/^advertised\..*$/gm) ?? [];
  const { config, warnings } = configure(CLUSTER, ...lines);
  expect([config.advertisedListeners[0]?.host, getPeerHost(config), warnings]).toEqual(["gateway.example.com", "here", []]);
});
