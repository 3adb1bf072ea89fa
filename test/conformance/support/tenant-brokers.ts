/** A cluster with the tenants `shop` and `bank`. All clients are in the zone of broker 1, which relays for the others. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { sumSamples } from "../../support/metric-samples.ts";
import { createTopicRaw } from "../../support/raw-client.ts";
import { basicLogin } from "../../support/secured-broker.ts";
import { TemporaryFolder } from "../../support/temporary.ts";
import { mustRunTool } from "../../support/tools.ts";
import { weirExecutable } from "../../support/weir-process.ts";
import { ZonedBrokers } from "./zoned-brokers.ts";

export const TENANT_NAMES = ["shop", "bank"] as const;
export const adminOf = (tenant: string): string => `${tenant}.app`;

/** The settings of a Java client. */
export const loginOf = (user: string) => ({
  "security.protocol": "SASL_PLAINTEXT",
  "sasl.mechanism": "PLAIN",
  "sasl.jaas.config": `org.apache.kafka.common.security.plain.PlainLoginModule required username="${user}" password="${user}";`,
});

/** Its input is the password of `user`. */
export async function runWeirAs(cluster: ZonedBrokers, user: string, ...words: readonly string[]): Promise<string> {
  using folder = new TemporaryFolder("login");
  const file = join(folder.path, "login.properties");
  writeFileSync(
    file,
    Object.entries(loginOf(user))
      .map((pair) => `${pair.join("=")}\n`)
      .join(""),
  );
  return await mustRunTool([weirExecutable, ...words, "--bootstrap-server", cluster.get(1).bootstrap, "--command-config", file], {
    stdin: user,
  });
}

/** `root` is the operator. */
export async function startTenantBrokers(zones: readonly string[] = ["a", "b", "c"]): Promise<ZonedBrokers> {
  await using unlessStarted = new AsyncDisposableStack();
  const settings = { "zone.subnets": "a=127.0.0.0/8", "group.min.session.timeout.ms": "1000" };
  const cluster = unlessStarted.use(await ZonedBrokers.start(zones, { settings, users: ["root", ...TENANT_NAMES.map(adminOf)] }));
  for (const tenant of TENANT_NAMES) await runWeirAs(cluster, "root", "tenant", "create", tenant, "--admin", adminOf(tenant));
  unlessStarted.move();
  return cluster;
}

/** The bytes of records that were relayed. The sender counts them, which is broker 1 for Produce, and broker 2 for its Fetch responses. */
export async function countRelayed(cluster: ZonedBrokers, api: "Produce" | "Fetch"): Promise<number> {
  // The HTTP listener takes only stored passwords.
  await runWeirAs(cluster, "root", "user", "create", "root", "--if-not-exists", "--password-file", "-");
  const metrics = await cluster.get(api === "Produce" ? 1 : 2).metrics({ headers: { authorization: basicLogin("root", "root") } });
  return sumSamples(metrics, "weir_relay_bytes_total", { api });
}

/** Resolves when all its partitions are served. */
export async function createServedTopic(cluster: ZonedBrokers, user: string, name: string, partitions: number): Promise<void> {
  using connection = await cluster.connect(1, { user });
  // The records of `produceValues` are years old.
  const { errorCode, errorMessage } = await createTopicRaw(connection, name, { partitions, configs: { "retention.ms": "-1" } });
  if (errorCode !== 0) throw new Error(`topic ${name} was refused: ${errorMessage}`);
  for (let partition = 0; partition < partitions; partition++) await cluster.askLeader(name, partition, { user }, async () => {});
}
