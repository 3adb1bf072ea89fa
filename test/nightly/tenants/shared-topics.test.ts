// Watches: src/security/tenants/shared-topics.ts src/protocol/name-prefix.ts src/protocol/tenants/named-tenants.ts src/registry/routes/schema-routes.ts src/registry/tenant-subjects.ts src/security/tenants/image-tenants.ts src/security/tenants/tenant-boundary.ts
/** Java, librdkafka and Kafka Streams read another tenant's topic through a relay, under both group protocols, until the grant is revoked. */
import { expect } from "bun:test";
import { join } from "node:path";
import { waitUntil } from "../../chaos/cluster/stage.ts";
import { hasStreams, noStreams } from "../../conformance/kafka/applications/streams-program.ts";
import { whyNoClients } from "../../conformance/product/registry/clients.ts";
import { kafkaPeerHome, SHORT_LIVED } from "../../conformance/support/clients.ts";
import { adminOf, countRelayed, createServedTopic, runWeirAs, startTenantBrokers } from "../../conformance/support/tenant-brokers.ts";
import { LineProgram } from "../../support/line-program.ts";
import { produceValues } from "../../support/raw-client.ts";
import { whyNoJavaClient } from "../../support/registry-peer/java-client.ts";
import { basicLogin } from "../../support/secured-broker.ts";
import { TemporaryFolder } from "../../support/temporary.ts";
import { repositoryRoot, testIf } from "../../support/tools.ts";

const missing = whyNoClients() ?? whyNoJavaClient() ?? (hasStreams ? undefined : noStreams);
const [OWNER, READER] = [adminOf("shop"), adminOf("bank")];
const READERS = ["java-classic", "java-consumer", "librdkafka-classic", "librdkafka-consumer", "streams-classic", "streams-streams"];
const PARTITIONS = [0, 1];
const limits = { limitMs: 240_000 };

const record = (name: string, field: string, type: string) => JSON.stringify({ type: "record", name, fields: [{ name: field, type }] });
/** The reader has imported the same ids and subjects, with other fields. */
const listImports = (field: string) =>
  [
    ["part", { id: 2, schema: record("Part", field, "int") }],
    ["orders-value", { id: 1, schema: record("Order", "part", "Part"), references: [{ name: "Part", subject: "part", version: 1 }] }],
  ] as const;

testIf(missing === undefined, missing ?? "")(
  "the clients of another tenant read and decode a shared topic, and nothing that is written after the grant was revoked",
  async () => {
    using folder = new TemporaryFolder("shared-topics");
    await using cluster = await startTenantBrokers(["a", "b"]);
    await using running = new AsyncDisposableStack();
    const weir = (user: string, line: string) => runWeirAs(cluster, user, ...line.split(" "));
    for (const user of ["root", READER]) {
      await Bun.write(join(folder.path, user), user);
      await weir("root", `user create ${user} --password-file ${join(folder.path, user)}`);
    }
    const registry = `http://127.0.0.1:${cluster.get(1).httpPort}/registry`;
    const send = async (method: string, path: string, body: object) => {
      const headers = { authorization: basicLogin("root", "root"), "content-type": "application/json" };
      const answer = await fetch(registry + path, { method, headers, body: JSON.stringify(body) });
      expect(answer.status, await answer.text()).toBe(200);
    };
    for (const [tenant, field] of Object.entries({ shop: "size", bank: "wrong" })) {
      await send("PUT", `/mode/:.${tenant}:`, { mode: "IMPORT" });
      for (const [subject, body] of listImports(field))
        await send("POST", `/subjects/:.${tenant}:${subject}/versions`, { ...body, version: 1 });
    }
    await cluster.createTopic("shop.orders", [1, 2]);
    await weir(OWNER, "config set topic shop.orders retention.ms=-1");
    await createServedTopic(cluster, READER, "copies", 1);
    const produce = async (first: number) => {
      for (const partition of PARTITIONS) {
        // The id 1, and a small number in Avro's encoding.
        const value = String.fromCharCode(0, 0, 0, 0, 1, 2 * (first + partition));
        using producer = await cluster.reach(partition + 1, { user: OWNER });
        await waitUntil("a record is stored", async () => (await produceValues(producer, "orders", partition, [value])).errorCode === 0);
      }
    };
    await produce(0);
    await weir(OWNER, `acl grant consumer --user ${READER} --topic shop.orders`);

    const seen = new Map(READERS.map((name) => [name, { sizes: new Set<unknown>(), failure: "", failedAtMs: 0 }]));
    const note = (line: string): void => {
      const [, name = "", kind, text = ""] = /^(\S+) (read|failed) (.*)/.exec(line) ?? [];
      const reader = seen.get(name);
      if (kind === "read") reader?.sizes.add(JSON.parse(text).part.size);
      else if (reader?.failure === "") Object.assign(reader, { failure: text, failedAtMs: performance.now() });
    };
    const args = [cluster.get(1).bootstrap, registry, READER, "__tenant.shop.orders"];
    const [sources, built] = [join(import.meta.dir, "shared-readers"), join(repositoryRoot, "build")];
    const jars = `${join(kafkaPeerHome, "streams-lib", "*")}:${join(built, "registry-peer", "lib", "*")}`;
    const logging = `-Dlog4j2.configurationFile=${join(kafkaPeerHome, "log4j2-tools.yaml")}`;
    const programs = [
      ["java", "-Xmx384m", ...SHORT_LIVED, logging, "-cp", jars, join(sources, "SharedReaders.java"), ...args, folder.path],
      ...["classic", "consumer"].map((each) => [join(built, "serializers/python/bin/python"), join(sources, "reader.py"), ...args, each]),
    ].map((command) => new LineProgram(command, note));
    for (const program of programs) running.defer(() => program.kill());
    const readers = [...seen.values()];
    const awaitRecords = async (count: number) => {
      const hasFailed = () => programs.some(({ hasExited }) => hasExited) || readers.some(({ failure }) => failure !== "");
      await waitUntil(`all have read ${count}`, async () => hasFailed() || readers.every(({ sizes }) => sizes.size >= count), limits);
      expect(hasFailed(), [...readers.map(({ failure }) => failure), ...programs.map(({ errors }) => errors)].join("\n")).toBe(false);
    };
    await awaitRecords(2);
    await produce(2);
    await awaitRecords(4);
    expect(await countRelayed(cluster, "Fetch")).toBeGreaterThan(0);
    expect(await weir(OWNER, "cluster clients --topic shop.orders")).toContain("librdkafka-consumer");
    const hasCommitted = async () => /shop\.orders +1 +2 +2 +0/.test(await weir(READER, "group describe bank.streams-streams"));
    await waitUntil("the reader sees its lag", hasCommitted, limits);

    const revokedAtMs = performance.now();
    await weir(OWNER, `acl revoke consumer --user ${READER} --topic shop.orders`);
    const commandMs = performance.now() - revokedAtMs;
    await produce(4);
    await waitUntil("all are rejected", async () => readers.every(({ failure }) => failure !== ""), limits);
    for (const [name, { sizes, failure, failedAtMs }] of seen) {
      console.log(
        `${name} was rejected ${Math.round(failedAtMs - revokedAtMs)} ms after the start of a command of ${Math.round(commandMs)} ms`,
      );
      expect([...sizes].sort(), name).toEqual([0, 1, 2, 3]);
      expect(failure, name).toMatch(/authoriz/i);
    }
  },
  900_000,
);
