// Watches: src/cluster/fitness/missing-keys.ts src/security/sasl/signing-keys.ts src/broker/fitness/wire-fitness.ts
/** Brokers that lack the keys for OAUTHBEARER. Each reads them from a file of its own, so an outage can end for one and not for the other. */
import { expect } from "bun:test";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { askUntil } from "../../support/local-brokers.ts";
import { TemporaryFolder } from "../../support/temporary.ts";
import { TokenCluster } from "../../support/token-cluster.ts";
import { TokenMint } from "../../support/token-issuer.ts";
import { testIf } from "../../support/tools.ts";
import { hasWeir, weirMissing } from "../../support/weir-process.ts";

const check = (name: string, body: () => Promise<void>) => testIf(hasWeir, weirMissing)(name, body, 300_000);

async function prepare(folder: string) {
  const mint = new TokenMint();
  await mint.addKey();
  const fileOf = (id: number): string => join(folder, `keys-${id}.json`);
  const settingsOf = (id: number) => ({
    "sasl.oauthbearer.jwks.endpoint.url": `file://${fileOf(id)}`,
    "sasl.oauthbearer.expected.issuer": mint.name,
    "sasl.oauthbearer.expected.audience": mint.audience,
    "sasl.oauthbearer.jwks.endpoint.retry.backoff.max.ms": "500",
  });
  return { token: await mint.issue(), settingsOf, publish: (id: number) => writeFileSync(fileOf(id), mint.keySet) };
}

check("a broker that takes only tokens is not ready until it has the keys, and asks HTTP clients to retry", async () => {
  using folder = new TemporaryFolder("missing-keys");
  const { token, settingsOf, publish } = await prepare(folder.path);
  await using cluster = new TokenCluster();
  const broker = await cluster.start(1, { ...settingsOf(1), "sasl.enabled.mechanisms": "OAUTHBEARER" });
  const listTopics = () => fetch(`http://127.0.0.1:${broker.httpPort}/api/v1/topics`, { headers: { authorization: `Bearer ${token}` } });
  await broker.waitForLog("oauth.keys-failed");
  expect(await cluster.readReadiness(1)).toMatchObject({ status: 503, text: expect.stringContaining("cannot check tokens") });
  const refusal = await listTopics();
  expect([refusal.status, await refusal.text()]).toEqual([503, expect.stringContaining("keys-unavailable")]);
  publish(1);
  await cluster.waitUntilWhole(1);
  expect((await listTopics()).status).toBe(200);
});

check("brokers without keys serve passwords, and one gives its partitions away as soon as another has the keys", async () => {
  using folder = new TemporaryFolder("missing-keys");
  const { token, settingsOf, publish } = await prepare(folder.path);
  await using cluster = new TokenCluster();
  for (const id of [1, 2]) {
    await cluster.start(id, settingsOf(id));
    await askUntil(() => cluster.get(id).isReady(""), Boolean);
    expect(await cluster.get(id).isReady("strict")).toBe(false);
  }
  await cluster.run(1, ["topic", "create", "orders", "--partitions", "4"]);
  await cluster.run(2, ["produce", "orders"], { stdin: "first\n" });
  expect(await cluster.listLeaders("orders")).toEqual([1, 2]);

  publish(1);
  await askUntil(
    () => cluster.listLeaders("orders"),
    (leaders) => leaders.join() === "1",
  );
  expect(await cluster.readReadiness(2)).toMatchObject({ status: 503, text: expect.stringContaining("cannot check tokens") });
  expect(await cluster.run(1, ["cluster", "brokers"])).toMatch(/^ +2 .*keyless/m);
  await cluster.run(1, ["topic", "create", "payments", "--partitions", "4"], { token });
  expect(await cluster.listLeaders("payments")).toEqual([1]);
  await cluster.run(1, ["produce", "orders"], { token, stdin: "second\n" });

  publish(2);
  await cluster.waitUntilWhole(2);
  await cluster.run(2, ["topic", "create", "invoices", "--partitions", "4"], { token });
  expect(await cluster.listLeaders("invoices")).toEqual([1, 2]);
});
