/** Client quotas with Kafka's own tools: set, shown, removed; and a producer that gets what its quota allows while its neighbour goes on. */
import { expect } from "bun:test";
import { hasKafkaTools, noKafkaTools, runKafkaTool } from "../../conformance/support/clients.ts";
import { isExternal, ServerUnderTest, serverMissing } from "../../support/server-under-test.ts";
import { testIf } from "../../support/tools.ts";
import { hasWeir } from "../../support/weir-process.ts";

/** Short windows: a quota is kept after two seconds instead of ten. */
const server = ServerUnderTest.forThisFile({ settings: { "quota.window.num": "3" } });
const run = testIf(hasWeir && !isExternal && hasKafkaTools, hasWeir ? noKafkaTools : serverMissing);

const configs = async (...args: string[]): Promise<string> => {
  const { stdout, stderr } = await runKafkaTool("configs", ["--bootstrap-server", server.bootstrap, ...args]);
  return `${stdout}${stderr}`.trim();
};

run(
  "kafka-configs sets, shows and removes quotas of clients, users and addresses",
  async () => {
    const setShowRemove = async (type: string, name: string, quota: string, shown: string): Promise<void> => {
      const entity = ["--entity-type", type, "--entity-name", name];
      expect(await configs("--alter", ...entity, "--add-config", quota)).toStartWith("Completed updating config for");
      expect(await configs("--describe", ...entity)).toBe(shown);
      await configs("--alter", ...entity, "--delete-config", quota.split("=")[0] ?? "");
      expect(await configs("--describe", ...entity)).toBe("");
    };
    await Promise.all([
      setShowRemove("clients", "c", "producer_byte_rate=1000", "Quota configs for client-id 'c' are producer_byte_rate=1000.0"),
      setShowRemove("users", "u", "consumer_byte_rate=2000", "Quota configs for user-principal 'u' are consumer_byte_rate=2000.0"),
      setShowRemove("ips", "127.0.0.9", "connection_creation_rate=3", "Quota configs for ip '127.0.0.9' are connection_creation_rate=3.0"),
    ]);
  },
  300_000,
);

/** Small, so that a busy machine reaches it. */
const QUOTA = 500_000;
const RECORD_BYTES = 1_000;
/** What came after a quiet time may come at once; later the rate is kept. */
const WARM_UP_REPORTS = 1;

const produce = async (clientId: string, records: number): Promise<readonly number[]> => {
  const args = ["--topic", "t", "--num-records", `${records}`, "--record-size", `${RECORD_BYTES}`, "--throughput", "-1"];
  const { stdout } = await runKafkaTool("producer-perf-test", [
    ...args,
    "--bootstrap-server",
    server.bootstrap,
    "--command-property",
    `client.id=${clientId}`,
  ]);
  return [...stdout.matchAll(/records sent, ([\d.]+) records\/sec/g)].map(([, rate]) => Number(rate) * RECORD_BYTES);
};

run(
  "a limited producer gets what its quota allows, and its neighbour more",
  async () => {
    await configs("--alter", "--entity-type", "clients", "--entity-name", "limited", "--add-config", `producer_byte_rate=${QUOTA}`);
    // Two seconds' worth at once, and 20 s at the quota. A report comes every five seconds, the last line is the average of all.
    const [limited, neighbour] = await Promise.all([produce("limited", 11_500), produce("neighbour", 100_000)]);
    const steady = limited.slice(WARM_UP_REPORTS, -1);
    const rate = steady.reduce((sum, each) => sum + each, 0) / steady.length;
    console.log(
      `limited to 0.5 MB/s: ${(rate / 1e6).toFixed(2)} MB/s after five seconds; its neighbour: ${((neighbour.at(-1) ?? 0) / 1e6).toFixed(1)} MB/s`,
    );
    expect(Math.abs(rate - QUOTA)).toBeLessThan(QUOTA / 10);
    expect(neighbour.at(-1)).toBeGreaterThan(QUOTA);
  },
  300_000,
);
