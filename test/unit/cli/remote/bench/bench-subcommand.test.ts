import { expect, test } from "bun:test";
import { Command } from "commander";
import type { BenchLoad } from "../../../../../src/bench/bench-options.ts";
import { translateKafkaFlags } from "../../../../../src/cli/kafka-flags.ts";
import { addBenchSubcommand, type BenchFlags, toLoad } from "../../../../../src/cli/remote/bench/bench-subcommand.ts";
import { PRODUCER_PROPERTIES, withProperties } from "../../../../../src/cli/remote/bench/producer-properties.ts";
import { describeSetting } from "../../../../../src/cli/remote/bench/run-setting.ts";
import { passwordLogin } from "../../../../../src/client/client-mechanisms.ts";
import { readClientSettings } from "../../../../../src/client/settings/client-settings.ts";
import { LOAD } from "../../../support/bench-results.ts";

async function parse(line: string): Promise<{ flags: BenchFlags; load: BenchLoad }> {
  const program = new Command().exitOverride();
  let flags!: BenchFlags;
  addBenchSubcommand(program, async (given) => {
    flags = given as BenchFlags;
  });
  await program.parseAsync(line.split(" "), { from: "user" });
  return { flags, load: toLoad(flags) };
}

test("without options, the load is modest and lasts a minute", async () => {
  expect((await parse("bench")).load).toEqual(LOAD);
});

test.each<[string, Partial<BenchLoad>]>([
  ["--duration 30", { durationMs: 30_000 }],
  ["--duration 1h30m", { durationMs: 5_400_000 }],
  ["--rate 20k", { rate: 20_000 }],
  ["--rate 0.5/s", { rate: 0.5 }],
  ["--rate max", { rate: "max" }],
  ["--rate -1", { rate: "max" }],
  ["--record-size 16KiB", { recordBytes: 16_384 }],
  ["--transactions", { transactions: true, stallMs: 1_500 }],
  ["--topic-config a=b=c", { topicConfigs: [["a", "b=c"]] }],
])("%s is understood", async (options, load) => {
  expect((await parse(`bench ${options}`)).load).toMatchObject(load);
});

test.each([
  ["--duration 60000", "add a unit"],
  ["--duration 0", "1000"],
  ["--rate 0", "records a second"],
  ["--rate 10MB", "records a second"],
  ["--record-size 5", "24 bytes"],
  ["--partitions 0", "from 1"],
  ["--compression brotli", "zstd"],
  ["--topic-config retention.ms", "KEY=VALUE"],
  ["--topic-config cleanup.policy=compact", "cleanup.policy"],
])("%s is refused with a remedy", async (options, remedy) => {
  await expect(parse(`bench ${options}`)).rejects.toMatchObject({ exitCode: 2, remedy: expect.stringContaining(remedy) });
});

test("the command of a report repeats the load", async () => {
  const records = "--record-size 2kB --values random --keys 9 --compression lz4 --transactions --topic-config retention.ms=5000";
  const { flags, load } = await parse(
    `bench --bootstrap-server a:1,b:2 --duration 90s --rate 0.5 --partitions 3 --producers 2 --groups 0 --replication-factor 2 --stall 250 ${records}`,
  );
  const repeated = await parse(describeSetting(load, flags, {}).command.replace("weir ", ""));
  expect(repeated).toMatchObject({ load, flags: { bootstrapServer: "a:1,b:2" } });
});

test("of the client's properties, a report has only the protocol and the mechanism", async () => {
  const { flags, load } = await parse(
    "bench --command-config planted --command-property sasl.password=planted --topic-config token=planted",
  );
  const setting = describeSetting(load, flags, { login: passwordLogin({ mechanism: "PLAIN", user: "planted", password: "planted" }) });
  expect(setting).toMatchObject({ security: "SASL_PLAINTEXT, PLAIN", command: expect.stringContaining("--command-config FILE") });
  expect(JSON.stringify(setting)).not.toContain("planted");
});

function applyProperties(...given: string[]) {
  const { properties } = readClientSettings({
    bootstrapServer: undefined,
    properties: given,
    file: undefined,
    ownKeys: PRODUCER_PROPERTIES,
  });
  return withProperties(LOAD, properties!, () => {});
}

test("each property of the client is obeyed, or named as ignored", async () => {
  const load = applyProperties("batch.size=16384", "linger.ms=5", "acks=all", "client.id=a", "retries=0", "compression.type=lz4", "a.b=1");
  expect(load).toMatchObject({ batchBytes: 16_384, lingerMs: 5, ignoredProperties: ["a.b", "compression.type", "retries"] });
  const { command } = describeSetting(load, (await parse("bench")).flags, {});
  expect(command).toContain("--command-property batch.size=16384 --command-property linger.ms=5");
});

test("a value that works with another client does not stop the run, and a warning names the one in use", () => {
  const warnings: string[] = [];
  const values = new Map(Object.entries({ "batch.size": "33554432", "linger.ms": "0.5" }));
  const load = withProperties(LOAD, { values, unusedKeys: [] }, (text) => warnings.push(text));
  expect(load).toMatchObject({ batchBytes: 16_777_216, lingerMs: 1 });
  expect(warnings).toEqual(["the bench uses batch.size=16777216 instead of 33554432", "the bench uses linger.ms=1 instead of 0.5"]);
});

test.each(["batch.size=-1", "batch.size=", "linger.ms=soon", "linger.ms=1h"])("%s is rejected", (property) => {
  expect(() => applyProperties(property)).toThrow(expect.objectContaining({ exitCode: 2 }));
});

test.each([
  ["--throughput", "--rate"],
  ["--num-records", "--duration"],
])("Kafka's %s is answered with %s", (flag, option) => {
  expect(() => translateKafkaFlags(["bench", flag, "-1"])).toThrow(expect.objectContaining({ remedy: expect.stringContaining(option) }));
});
