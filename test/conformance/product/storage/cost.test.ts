/** `weir cluster cost` against the executable, with an operator's prices. */
import { expect } from "bun:test";
import { KafkaConnection } from "../../../support/kafka-connection.ts";
import { createTopicRaw, produceValues } from "../../../support/raw-client.ts";
import { TemporaryFolder } from "../../../support/temporary.ts";
import { mustRunTool, testIf } from "../../../support/tools.ts";
import { hasWeir, WeirProcess, weirExecutable, weirMissing } from "../../../support/weir-process.ts";

testIf(hasWeir, weirMissing)("weir cluster cost has the prices of the configuration, and each topic's share", async () => {
  using folder = new TemporaryFolder("cost");
  const settings = { "upload.interval.ms": "10", "cost.write.requests": "1000", "cost.read.requests": "0" };
  const weir = await WeirProcess.start({ folder: folder.path, settings });
  const ask = async () =>
    JSON.parse(await mustRunTool([weirExecutable, "cluster", "cost", "--output", "json", "--bootstrap-server", weir.bootstrap]));
  using connection = await KafkaConnection.open(weir.kafkaPort);
  for (const topic of ["orders", "idle"]) await createTopicRaw(connection, topic);
  await produceValues(connection, "orders", 0, ["value"]);
  let costs = await ask();
  while (costs.producedBytes === 0) costs = await ask();
  const { writes, reads } = costs.requests;
  expect(writes.dollars).toBe(writes.count);
  expect(reads).toMatchObject({ dollars: 0 });
  expect(costs.topics).toMatchObject([{ name: "orders" }, { name: "idle", producedBytes: 0, dollarsPerMonth: 0 }]);
  expect(await weir.stop()).toBe(0);
});
