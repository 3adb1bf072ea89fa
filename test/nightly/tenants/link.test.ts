// Watches: src/protocol/name-prefix.ts src/link/source/source-client.ts
/** A tenant moves to a cluster of its own, and its applications keep their names. */
import { expect } from "bun:test";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { waitUntil } from "../../chaos/cluster/stage.ts";
import { adminOf, createServedTopic, loginOf, startTenantBrokers, TENANT_NAMES } from "../../conformance/support/tenant-brokers.ts";
import { KafkaConnection } from "../../support/kafka-connection.ts";
import { fetchAll, produceValues, readMetadata } from "../../support/raw-client.ts";
import { TemporaryFolder } from "../../support/temporary.ts";
import { mustRunTool, testIf } from "../../support/tools.ts";
import { hasWeir, WeirProcess, weirExecutable, weirMissing } from "../../support/weir-process.ts";

testIf(hasWeir, weirMissing)(
  "a link that logs in as a member copies that tenant under its short names",
  async () => {
    await using source = await startTenantBrokers(["a"]);
    for (const tenant of TENANT_NAMES) {
      using member = await source.connect(1, { user: adminOf(tenant) });
      await createServedTopic(source, adminOf(tenant), "orders", 1);
      await produceValues(member, "orders", 0, [tenant]);
    }
    using folder = new TemporaryFolder("link-copy");
    const settings = Object.entries({ "bootstrap.servers": source.get(1).bootstrap, ...loginOf(adminOf("shop")) });
    writeFileSync(join(folder.path, "old.properties"), settings.map((pair) => pair.join("=")).join("\n"), { mode: 0o600 });
    await using weir = await WeirProcess.start({ folder: folder.path, settings: { "link.dir": folder.path } });
    await mustRunTool([weirExecutable, "link", "create", "old", "--acls", "none", "--bootstrap-server", weir.bootstrap]);
    using connection = await KafkaConnection.open(weir.kafkaPort);
    const read = async () => (await fetchAll(connection, "orders", 0)).map(({ value }) => `${value}`);
    await waitUntil("the record is copied", async () => (await read()).length > 0);
    expect(await read()).toEqual(["shop"]);
    expect((await readMetadata(connection, null)).topics.flatMap(({ name, isInternal }) => (isInternal ? [] : name))).toEqual(["orders"]);
  },
  300_000,
);
