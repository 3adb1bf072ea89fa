/** A secured broker at which librdkafka's clients make common mistakes. `clients/python/mistakes.py` says which client id makes which. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { TestAuthority } from "../../support/certificates.ts";
import { python } from "../../support/installed-tools.ts";
import { getFreePortRun } from "../../support/ports.ts";
import { basicLogin, passwordOf, ROOT, SecuredBroker } from "../../support/secured-broker.ts";
import { TemporaryFolder } from "../../support/temporary.ts";
import { mustRunTool } from "../../support/tools.ts";

const USER = "shop";
const PROGRAM = join(import.meta.dir, "clients/python/mistakes.py");
const TOPICS = {
  orders: ["max.message.bytes=100000"],
  profiles: ["cleanup.policy=compact"],
  payments: ["weir.schema.check=refuse"],
  events: [],
  salaries: [],
};

/** `seen` has the error that each client has received, or null. */
export async function makeMistakes(cleanup: AsyncDisposableStack, more: Readonly<Record<string, string>> = {}) {
  const keyStore = join(cleanup.use(new TemporaryFolder("mistakes")).path, "broker.pem");
  const { cert, key } = new TestAuthority().issue("localhost");
  writeFileSync(keyStore, key + cert, { mode: 0o600 });
  const port = getFreePortRun(2);
  const [address, tlsAddress] = [`127.0.0.1:${port}`, `127.0.0.1:${port + 1}`];
  const broker = cleanup.use(
    await SecuredBroker.start([USER], {
      listeners: `SASL_PLAINTEXT://${address},SASL_SSL://${tlsAddress}`,
      "ssl.keystore.type": "PEM",
      "ssl.keystore.location": keyStore,
      "offsets.topic.num.partitions": "1",
      "transaction.state.log.num.partitions": "1",
      ...more,
    }),
  );
  const allowed = ["orders", "ordres", "profiles", "payments", "events"].flatMap((name) => ["--topic", name]);
  await Promise.all([
    ...Object.entries(TOPICS).map(([name, configs]) =>
      broker.run(["topic", "create", name, ...configs.flatMap((each) => ["--config", each])]),
    ),
    broker.run(["acl", "add", "--allow-principal", `User:${USER}`, ...allowed, "--group", "*", "--transactional-id", "ledger"]),
    broker.must("PUT", "/access/quotas", { entity: { clientId: "india" }, values: { producer_byte_rate: 10_000 } }),
  ]);
  const schema = JSON.stringify({ type: "object", properties: { amount: { type: "number" } } });
  const registered = await fetch(`${broker.url}/registry/subjects/payments-value/versions`, {
    method: "POST",
    headers: { authorization: basicLogin(ROOT) },
    body: JSON.stringify({ schemaType: "JSON", schema }),
  });
  if (!registered.ok) throw new Error(await registered.text());
  const seen: Record<string, string | null> = JSON.parse(await mustRunTool([python, PROGRAM, address, tlsAddress, USER, passwordOf(USER)]));
  return { broker, seen };
}
