import { expect, test } from "bun:test";
import { unsetConfigs } from "../../../../src/cli/remote/config-command.ts";
import { KafkaClient, type KafkaClientOptions } from "../../../../src/client/kafka-client.ts";
import { ManualClock } from "../../support/manual-clock.ts";
import { SeededRandom } from "../../support/seeded-random.ts";

test("a change of the log level names the brokers whose release ignores it", async () => {
  const connect = async (nodeId?: number) => {
    const configs = [{ name: "logger.level", value: "info", configSource: 5, readOnly: nodeId === 2 }];
    return { request: async () => ({ responses: [{ errorCode: 0 }], results: [{ errorCode: 0, configs }] }) };
  };
  const options: Partial<KafkaClientOptions> = { clock: new ManualClock(), random: new SeededRandom(1), retries: 1, retryBackoffMs: 1 };
  const routes = { any: connect, broker: connect, listBrokers: async () => [1, 2] };
  const client = Object.assign(new KafkaClient(options as KafkaClientOptions), routes);
  const said: string[] = [];
  const warn = (text: string) => void said.push(text);
  const session = { client, registry: undefined, output: "json" as const, print: async () => true, warn };
  await unsetConfigs(session, { kind: "broker", name: "all", dryRun: false, acceptDataLoss: false }, ["logger.level"]);
  expect(said).toEqual([expect.stringMatching(/^broker 2 runs an earlier release/)]);
});
