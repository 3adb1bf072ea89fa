/** The defaults of `--memory`, and which brokers may take another HTTP port. */
import { expect, test } from "bun:test";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { mayChooseHttpPort } from "../../../src/config/http-fallback.ts";
import { type ConfigInput, loadConfig, overrideConfig } from "../../../src/config/load-config.ts";
import { isMemoryMode, MEMORY_DEFAULTS } from "../../../src/config/memory-mode.ts";
import { isWorthCompressing } from "../../../src/maintenance/merging.ts";
import type { TopicRules } from "../../../src/partition/topic-rules.ts";

const MACHINE = { memoryLimitBytes: 8 * 1024 ** 3, hostName: "host.example" };
const DELAY = "group.initial.rebalance.delay.ms";

const load = (input: Partial<ConfigInput>) => loadConfig({ environment: {}, overrides: [], inMemory: false, ...MACHINE, ...input });

test("with --memory no kind of group waits for more members, and the start has no warning", () => {
  const { config, warnings } = load({ inMemory: true });
  const delays = { classic: config.getNumber(DELAY), streams: config.getNumber("group.streams.initial.rebalance.delay.ms") };
  expect({ delays, warnings }).toEqual({ delays: { classic: 0, streams: 0 }, warnings: [] });
  expect(load({}).config.getNumber(DELAY)).toBe(3000);
});

test.each<[string, Partial<ConfigInput>]>([
  ["a file", { file: { path: "weir.properties", text: `${DELAY}=3000` } }],
  ["a variable", { environment: { KAFKA_GROUP_INITIAL_REBALANCE_DELAY_MS: "3000" } }],
  ["--override", { overrides: [`${DELAY}=3000`] }],
])("a value from %s wins over the default of --memory", (_source, input) => {
  expect(load({ ...input, inMemory: true }).config.getNumber(DELAY)).toBe(3000);
});

test("an interval keeps Kafka's default if the user has set its minimum", () => {
  const overrides = ["group.share.min.heartbeat.interval.ms=2000", "group.consumer.min.assignment.interval.ms=100"];
  const { config } = load({ overrides, inMemory: true });
  expect({
    shareHeartbeat: config.getNumber("group.share.heartbeat.interval.ms"),
    consumerAssignment: config.getNumber("group.consumer.assignment.interval.ms"),
    consumerHeartbeat: config.getNumber("group.consumer.heartbeat.interval.ms"),
  }).toEqual({ shareHeartbeat: 5000, consumerAssignment: 1000, consumerHeartbeat: 500 });
});

test("a process that inherits the settings of --memory is in that mode too", () => {
  expect(isMemoryMode(overrideConfig(load({ inMemory: true }).config.values, { overrides: [], ...MACHINE }))).toBe(true);
});

test("the manual has each default of --memory beside the usual one", () => {
  const rows = readFileSync(join(import.meta.dir, "../../../docs/testing-with-weir.md"), "utf8").split("\n");
  const usual = load({}).config;
  for (const { key, value } of MEMORY_DEFAULTS) {
    const names = [key, key.replace(/^group\.(consumer|share|streams)\./, "group.TYPE.")];
    const row = rows.find((each) => each.startsWith("|") && names.some((name) => each.includes(`\`${name}\``)));
    expect(row, key).toContain(`| ${value} | ${usual.get(key)} |`);
  }
});

test.each<[string, boolean, Partial<ConfigInput>]>([
  ["no settings", true, {}],
  ["only the cloud and the log's level", true, { environment: { WEIR_CLOUD: "none" }, overrides: ["logger.level=debug"] }],
  ["only the variables of an application", true, { environment: { KAFKA_BOOTSTRAP_SERVERS: "localhost:9092" } }],
  ["--memory and listeners", true, { inMemory: true, overrides: ["listeners=PLAINTEXT://127.0.0.1:0"] }],
  ["--memory and the default as http.listener", false, { inMemory: true, overrides: ["http.listener=127.0.0.1:8080"] }],
  ["--memory behind a proxy", false, { inMemory: true, overrides: ["console.url=https://weir.example.com"] }],
  ["listeners", false, { overrides: ["listeners=PLAINTEXT://127.0.0.1:9093"] }],
  ["a file", false, { file: { path: "weir.properties", text: "object.store=file:/srv/weir" } }],
  ["a container's variables", false, { environment: { KAFKA_ADVERTISED_LISTENERS: "PLAINTEXT://weir:9092" } }],
  ["several brokers", false, { overrides: ["brokers=2"] }],
])("a broker with %s may take another HTTP port: %p", (_name, expected, input) => {
  expect(mayChooseHttpPort(load(input).config)).toBe(expected);
});

test("merging knows that --memory frees a replaced object at once, so a copy of short-lived records saves memory", () => {
  const rules = { isDeleted: true, retentionMs: 3_600_000 } as TopicRules;
  const inputs = [{}, { inMemory: true }, { inMemory: true, overrides: ["replaced.object.retention.ms=3600000"] }];
  expect(inputs.map((input) => isWorthCompressing(rules, load(input).config))).toEqual([false, true, false]);
});
