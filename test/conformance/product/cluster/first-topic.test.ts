/** A topic that is created in a cluster's first seconds, as by the init job of a deployment. */
import { expect } from "bun:test";
import { KafkaConnection } from "../../../support/kafka-connection.ts";
import { askUntil, LocalBrokers } from "../../../support/local-brokers.ts";
import { createTopicRaw, readMetadata } from "../../../support/raw-client.ts";
import { testIf } from "../../../support/tools.ts";
import { hasWeir, weirMissing } from "../../../support/weir-process.ts";

testIf(hasWeir, weirMissing)(
  "a new topic is spread over a broker that has just started and responds late",
  async () => {
    await using cluster = await LocalBrokers.start([1, 2, 3], { "takeover.wait.ms": "60000", "auto.leader.rebalance.enable": "false" });
    const [asked, late] = [cluster.get(1), cluster.get(3)];
    await asked.waitForLog("connected to broker 3");
    using connection = await KafkaConnection.open(asked.kafkaPort);
    const readSilence = async () => Number(/^weir_peer_silent_seconds\{node_id="3"\} (\S+)/m.exec(await asked.metrics())?.[1]);
    await readSilence();

    // A broker that is short of CPU in its first seconds is as silent as a stopped process.
    late.child.kill("SIGSTOP");
    const creating = createTopicRaw(connection, "orders", { partitions: 60 });
    await askUntil(readSilence, (seconds) => seconds > 1.5);
    late.child.kill("SIGCONT");

    expect((await creating).errorCode).toBe(0);
    const { partitions } = (await readMetadata(connection, ["orders"])).topics[0]!;
    const counts = [1, 2, 3].map((nodeId) => partitions.filter(({ leaderId }) => leaderId === nodeId).length);
    expect(counts).toEqual([20, 20, 20]);
  },
  120_000,
);
