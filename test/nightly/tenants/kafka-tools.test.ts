// Watches: src/api/tenants/short-names.ts src/protocol/name-prefix.ts scripts/protocol/name-fields.ts
/** Kafka's tools print for a tenant's administrator what they print for the operator of an empty cluster. Only errors show stored names. */
import { expect } from "bun:test";
import { ADMIN, OPEN } from "../../conformance/kafka/admin/kafka-tools/invocations.ts";
import { normalize, runTools, type ToolAnswers } from "../../conformance/kafka/admin/kafka-tools/session.ts";
import { hasKafkaTools, noKafkaTools } from "../../conformance/support/clients.ts";
import { adminOf, createServedTopic, startTenantBrokers } from "../../conformance/support/tenant-brokers.ts";
import { commitRaw } from "../../support/group-scenes.ts";
import { testIf } from "../../support/tools.ts";
import { hasWeir, weirMissing } from "../../support/weir-process.ts";

/** No member can grant a permission on the cluster, or assign replicas. The invocations with a time-out only wait. */
const LEFT_OUT = /--cluster|--idempotent|--replica-assignment|--timeout-ms/;
const INVOCATIONS = [
  ...OPEN.filter((line) => /^(?:topics|consumer-groups|groups|console-\w+) |^configs .*type (?:topics|groups) --entity-name/.test(line)),
  ...ADMIN.filter((line) => line.startsWith("acls ")),
  "acls @ --add --allow-principal User:bob --operation Read --topic *",
  "acls @ --list --topic *",
  "acls @ --remove --force --topic *",
].filter((line) => !LEFT_OUT.test(line));

async function askAs(user: string): Promise<ToolAnswers> {
  await using cluster = await startTenantBrokers(["a"]);
  if (user !== "root") {
    for (const other of ["root", adminOf("bank")]) {
      using connection = await cluster.connect(1, { user: other });
      for (const name of ["orders", "foreign"]) await createServedTopic(cluster, other, name, 1);
      for (const group of ["readers", "foreign"]) await commitRaw(connection, group, "orders", [0n]);
    }
  }
  const answers = await runTools(INVOCATIONS, cluster.get(1).kafkaPort, user);
  return Object.fromEntries(Object.entries(normalize(answers)).map(([line, answer]) => [line.slice(user.length), answer]));
}

testIf(hasWeir && hasKafkaTools, hasWeir ? noKafkaTools : weirMissing)(
  "kafka-topics.sh, kafka-acls.sh and kafka-consumer-groups.sh print the same inside a tenant",
  async () => {
    const [empty, inside] = await Promise.all(["root", adminOf("shop")].map(askAs));
    const shortenErrors = (answer: string) => answer.replace(/^.*(?:Error|Exception).*$/gm, (line) => line.replaceAll("shop.", ""));
    expect(Object.fromEntries(Object.entries(inside!).map(([line, answer]) => [line, shortenErrors(answer)]))).toEqual(empty!);
    expect(empty?.[": consumer-groups @ --list"]).toBe("readers\nexit 0");
    expect(Object.keys(empty!)).toHaveLength(new Set(INVOCATIONS).size);
  },
  600_000,
);
