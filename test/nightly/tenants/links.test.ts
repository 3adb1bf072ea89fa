// Watches: src/link/permissions src/link/plan src/link/forward src/api/produce/linked-produce.ts
/** A link between two clusters with the same tenant, and a member's serializer at the copy. */
import { expect } from "bun:test";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { startClients, whyNoClients } from "../../conformance/product/registry/clients.ts";
import { askUntil } from "../../support/local-brokers.ts";
import { basicLogin, passwordOf, ROOT, SecuredBroker } from "../../support/secured-broker.ts";
import { TemporaryFolder } from "../../support/temporary.ts";
import { testIf } from "../../support/tools.ts";

const missing = whyNoClients();
const [LINK, MEMBER] = ["east-region", "shop.app"];
const SCHEMA = {
  schemaType: "AVRO",
  schema: JSON.stringify({ type: "record", name: "Order", fields: [{ name: "id", type: "int" }] }),
} as const;

async function addTenant(broker: SecuredBroker): Promise<void> {
  await broker.run(["tenant", "create", "shop"]);
  await broker.run(["user", "create", MEMBER], { stdin: passwordOf(MEMBER) });
}

function connect({ url, weir }: SecuredBroker) {
  const password = passwordOf(MEMBER);
  const kafka = {
    "security.protocol": "SASL_PLAINTEXT",
    "sasl.mechanism": "SCRAM-SHA-512",
    "sasl.username": MEMBER,
    "sasl.password": password,
  };
  return { registry: `${url}/registry`, login: `${MEMBER}:${password}`, bootstrap: weir.bootstrap, kafka, topic: "orders" };
}

testIf(missing === undefined, missing ?? "")(
  "a link waits for the tenant, and its members then read the copy and write through it without learning of the link",
  async () => {
    using files = new TemporaryFolder("links");
    await using stack = new AsyncDisposableStack();
    const clients = await startClients();
    for (const client of Object.values(clients)) stack.defer(() => client.kill());
    const east = stack.use(await SecuredBroker.start());
    const west = stack.use(await SecuredBroker.start([], { "link.dir": files.path }));
    const jaas = `org.apache.kafka.common.security.scram.ScramLoginModule required username="${ROOT}" password="${passwordOf(ROOT)}";`;
    const properties = `bootstrap.servers=${east.weir.bootstrap}\nsecurity.protocol=SASL_PLAINTEXT\nsasl.mechanism=SCRAM-SHA-512\nsasl.jaas.config=${jaas}\n`;
    writeFileSync(join(files.path, `${LINK}.properties`), properties, { mode: 0o600 });
    const write = (broker: SecuredBroker, id: number) =>
      clients.python.must({
        name: "write",
        ...connect(broker),
        schema: SCHEMA,
        values: [{ id }],
        mode: "register",
        normalize: false,
        header: false,
      });

    await addTenant(east);
    await east.run(["topic", "create", "shop.orders", "--partitions", "1"]);
    await east.run([
      "acl",
      "add",
      "--allow-principal",
      `User:${MEMBER}`,
      "--topic",
      "shop.orders",
      "--group",
      "shop.unused",
      "--operation",
      "all",
    ]);
    await write(east, 1);
    await expect(west.run(["link", "create", LINK, "--forward"])).rejects.toThrow("weir tenant create");
    await addTenant(west);
    await west.run(["link", "create", LINK, "--forward"]);
    const describe = async (path: string) => (await west.fetch("GET", path, undefined, basicLogin(MEMBER))).text();
    await askUntil(
      () => describe("/subjects?topic=shop.orders"),
      (text) => text.includes("shop.orders-value"),
      60_000,
    );
    const topic = await askUntil(
      () => describe("/topics/shop.orders"),
      (text) => text.includes('"copy"'),
      60_000,
    );
    expect(JSON.parse(topic).copy).toEqual({ link: "", forwards: true, isStopped: false });

    await write(west, 2);
    for (const broker of [east, west])
      expect(await clients.python.must({ name: "read", ...connect(broker), type: "AVRO", count: 2 })).toEqual([{ id: 1 }, { id: 2 }]);
    for (const words of [
      ["link", "status"],
      ["topic", "delete", "shop.orders"],
      ["config", "set", "topic", "shop.orders", "cleanup.policy=compact"],
    ]) {
      const refusal = await west.run(words, { user: MEMBER }).then(() => "done", String);
      expect(refusal).toMatch(words[0] === "link" ? /cluster-authorization-failed/ : /a link writes|A link copies/);
      expect(refusal).not.toContain(LINK);
    }
  },
  600_000,
);
