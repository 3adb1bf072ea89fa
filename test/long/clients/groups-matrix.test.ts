/** What matters most of the matrix of clients (groups-matrix.ts), short. */
import { describe, expect, test } from "bun:test";
import { churn, killBrokers, migrate, restartStatic, type ScenarioResult } from "../../conformance/kafka/groups/groups-churn.ts";
import { renderMatrix } from "../../conformance/kafka/groups/groups-matrix-table.ts";
import { consumerKinds, franzWithRange, memberKinds } from "../../conformance/kafka/groups/groups-members.ts";
import { manyGroups } from "../../conformance/kafka/groups/groups-thousand.ts";
import { testIf } from "../../support/tools.ts";
import { hasWeir, weirMissing } from "../../support/weir-process.ts";

const runsWith = (...missing: readonly (string | undefined)[]) => {
  const reason = hasWeir ? missing.find((each) => each !== undefined) : weirMissing;
  return testIf(reason === undefined, reason ?? "");
};

function report(name: string, { members, rebalances, records, reprocessed, dropped, problems }: ScenarioResult): void {
  const counts = `${records} records processed, ${reprocessed} of them again, ${dropped} repetitions dropped`;
  console.log(`${name}: ${members} members, ${rebalances} rebalances, ${counts}`);
  expect(problems).toEqual([]);
}

const [java, librdkafka] = ["java", "confluent-kafka"].map((name) => memberKinds.find((kind) => kind.name === name));
const [javaConsumer, librdkafkaConsumer, franzConsumer] = consumerKinds;
if (!java || !librdkafka || !javaConsumer || !librdkafkaConsumer || !franzConsumer) throw new Error("a kind of member is missing");

describe("members of the consumer protocol", () => {
  runsWith(javaConsumer.missing)(
    `${javaConsumer.name}: the broker is killed with -9 under them`,
    async () => report(javaConsumer.name, await killBrokers(javaConsumer, 2)),
    300_000,
  );

  runsWith(librdkafkaConsumer.missing)(
    `${librdkafkaConsumer.name}: joins, leaves, kills, a broker killed with -9 and a rolling restart: no record skipped, none processed again below a commit`,
    async () => report(librdkafkaConsumer.name, await churn(librdkafkaConsumer)),
    300_000,
  );

  runsWith(franzConsumer.missing)(
    `${franzConsumer.name}: static members restart without a rebalance`,
    async () => report(franzConsumer.name, await restartStatic(franzConsumer)),
    300_000,
  );

  runsWith(franzConsumer.missing)(
    "100 groups go on where they were after a kill -9",
    async () => report("100 groups", await manyGroups(franzConsumer, 100, 1)),
    300_000,
  );

  runsWith(java.missing, librdkafka.missing, franzWithRange.missing)(
    "several clients in one group go over from the classic protocol and back, though the broker is killed on either way",
    async () => {
      const first = { before: java, upgraded: librdkafkaConsumer, after: franzWithRange };
      const second = { before: librdkafka, upgraded: javaConsumer, after: librdkafka };
      report("mixed", await migrate([first, second]));
    },
    300_000,
  );
});

test("the matrix has a line for each client and protocol, and shows what failed and what was not run", () => {
  const cell = { client: "java", version: "4", protocol: "classic", scenario: "rolling", isOk: true };
  const matrix = renderMatrix([cell, { ...cell, scenario: "static", isOk: false }, { ...cell, client: "sarama", version: "1" }]);
  expect(matrix.split("\n")).toEqual([
    "| client | protocol | rolling | static |",
    "| --- | --- | --- | --- |",
    "| java 4 | classic | ok | **failed** |",
    "| sarama 1 | classic | ok |  |",
  ]);
});
