/** Metrics of clients (KIP-714): asked for with Kafka's own tool, pushed by real clients, shown by /metrics. */
import { expect } from "bun:test";
import { hasKafkaTools, noKafkaTools, runKafkaTool } from "../../conformance/support/clients.ts";
import { TemporaryFolder } from "../../support/temporary.ts";
import { testIf } from "../../support/tools.ts";
import { hasWeir, WeirProcess } from "../../support/weir-process.ts";

testIf(hasWeir && hasKafkaTools, hasWeir ? noKafkaTools : "needs dist/weir")(
  "a Java producer pushes what kafka-client-metrics asks for, and /metrics shows it",
  async () => {
    using folder = new TemporaryFolder("client-metrics");
    await using weir = await WeirProcess.start({ folder: folder.path, settings: { "client.metrics.enable": "true" } });
    const to = ["--bootstrap-server", `127.0.0.1:${weir.kafkaPort}`];
    const metrics = async (...args: string[]): Promise<string> => (await runKafkaTool("client-metrics", [...to, ...args])).stdout.trim();
    const asked = ["--metrics", "org.apache.kafka.producer.record.", "--interval", "500", "--match", "client_id=shop"];
    expect(await metrics("--alter", "--name", "s", ...asked)).toBe("Altered client metrics config for s.");
    expect(await metrics("--list")).toBe("s");
    expect(await metrics("--describe", "--name", "s")).toBe(
      "Client metrics configs for s are:\n  interval.ms=500\n  match=client_id=shop\n  metrics=org.apache.kafka.producer.record.",
    );

    const produce = (clientId: string) =>
      runKafkaTool("producer-perf-test", [
        ...["--topic", "t", "--num-records", "300", "--record-size", "10", "--throughput", "100", ...to],
        ...["--command-property", `client.id=${clientId}`],
      ]);
    await Promise.all([produce("shop"), produce("other")]);
    const shown = (await weir.metrics()).split("\n").filter((line) => line.startsWith("weir_client_"));
    const totals = shown.flatMap((line) => /^weir_client_producer_record_send_total\{.*client_id="shop".*\} (\d+)$/.exec(line)?.[1] ?? []);
    expect(totals).toHaveLength(1);
    // The last push comes when the client begins to close: before it counts the records that are still under way.
    expect(Number(totals[0])).toBeWithin(1, 301);
    expect(shown.filter((line) => !line.startsWith("weir_client_producer_record_") || !line.includes('client_id="shop"'))).toEqual([]);

    await metrics("--delete", "--name", "s");
    expect(await metrics("--list")).toBe("");
  },
  300_000,
);
