// Watches: src/protocol/name-prefix.ts src/share/dead-letters/letter-targets.ts src/console/api/groups/letter-sources.ts src/security/tenants/image-tenants.ts
/** A member rejects a record with Kafka's share consumer, and sends its dead letter back by the HTTP API. */
import { expect } from "bun:test";
import { runTools } from "../../conformance/kafka/admin/kafka-tools/session.ts";
import { hasKafkaTools, noKafkaTools } from "../../conformance/support/clients.ts";
import { adminOf, runWeirAs, startTenantBrokers } from "../../conformance/support/tenant-brokers.ts";
import { fetchAll } from "../../support/raw-client.ts";
import { basicLogin } from "../../support/secured-broker.ts";
import { testIf } from "../../support/tools.ts";
import { hasWeir, weirMissing } from "../../support/weir-process.ts";

const INVOCATIONS = [
  "topics @ --create --topic jobs",
  "topics @ --create --topic dlq.jobs --config errors.deadletterqueue.group.enable=true",
  "configs @ --entity-type groups --entity-name workers --alter --add-config share.auto.offset.reset=earliest,errors.deadletterqueue.topic.name=dlq.jobs",
  "console-producer @ --topic jobs <<< broken\\n",
  "console-share-consumer @ --topic jobs --group workers --max-messages 1 --reject",
  "console-consumer @ --topic dlq.jobs --from-beginning --max-messages 1 --formatter-property print.headers=true",
];

testIf(hasWeir && hasKafkaTools, hasWeir ? noKafkaTools : weirMissing)(
  "the dead letter has short names, and goes back to the tenant's topic",
  async () => {
    await using cluster = await startTenantBrokers(["a"]);
    const user = adminOf("shop");
    const answers = Object.values(await runTools(INVOCATIONS, cluster.get(1).kafkaPort, user));
    expect(answers.filter((answer) => !answer.trim().endsWith("exit 0"))).toEqual([]);
    expect(answers.at(-1)).toMatch(/__dlq.errors.topic:jobs,.*__dlq.errors.group:workers,/);

    await runWeirAs(cluster, user, "user", "create", user, "--password-file", "-");
    const step = async (body: unknown) => {
      const headers = { authorization: basicLogin(user, user), "content-type": "application/json" };
      const url = `http://127.0.0.1:${cluster.get(1).httpPort}/api/v1/groups/shop.workers/dead-letters/return`;
      return (await (await fetch(url, { method: "POST", headers, body: JSON.stringify(body) })).json()) as { until: unknown };
    };
    const { until } = await step({ dryRun: true });
    expect(await step({ dryRun: false, until })).toMatchObject({ sent: [{ topic: "shop.jobs", letters: 1 }] });
    using member = await cluster.connect(1, { user });
    expect((await fetchAll(member, "jobs", 0)).map(({ value }) => `${value}`)).toEqual(["broken", "broken"]);
  },
  300_000,
);
