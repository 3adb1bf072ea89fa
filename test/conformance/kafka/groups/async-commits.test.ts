/** A Java consumer that calls `commitAsync` many times without waiting. */
import { expect } from "bun:test";
import { createTopicRaw } from "../../../support/raw-client.ts";
import { ServerUnderTest } from "../../../support/server-under-test.ts";
import { testIf } from "../../../support/tools.ts";
import { hasWeir, weirMissing } from "../../../support/weir-process.ts";
import { hasKafkaTools, noKafkaTools, runJavaProgram } from "../../support/clients.ts";

const server = ServerUnderTest.forThisFile({ settings: { "group.initial.rebalance.delay.ms": "0", "offsets.topic.num.partitions": "1" } });
const run = testIf(hasWeir && hasKafkaTools, hasWeir ? noKafkaTools : weirMissing);
/** More than a connection may have open. */
const COUNT = 500;

for (const protocol of ["classic", "consumer"]) {
  run(
    `asynchronous commits with the ${protocol} protocol are stored in order, and the last one stays although it is the lowest`,
    async () => {
      const topic = `async-${protocol}`;
      using connection = await server.connect();
      await createTopicRaw(connection, topic);
      const lines = await runJavaProgram("AsyncCommitter", [server.bootstrap, topic, protocol, String(COUNT)]);
      const [errors, stored, committed] = lines.slice(-3);
      const sent = Array.from({ length: COUNT }, (_, at) => COUNT - at);
      expect({ errors, stored: JSON.parse(stored!), committed }).toEqual({ errors: "[]", stored: sent, committed: "1" });
    },
  );
}
