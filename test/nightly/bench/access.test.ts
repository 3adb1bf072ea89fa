// Watches: src/bench
/** `weir bench` with TLS, SCRAM, ACLs, a tenant and quotas. */
import { afterAll, beforeAll, expect } from "bun:test";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { benchTest } from "../../support/bench-broker.ts";
import { listBenchNames, PASSED, runBench, summarize } from "../../support/bench-process.ts";
import { TestAuthority } from "../../support/certificates.ts";
import { getFreePortRun } from "../../support/ports.ts";
import { passwordOf, ROOT, SecuredBroker } from "../../support/secured-broker.ts";
import { TemporaryFolder } from "../../support/temporary.ts";
import { hasWeir } from "../../support/weir-process.ts";

const NEEDS = { topic: ["CREATE", "WRITE", "READ", "DELETE"], group: ["READ", "DELETE"], "transactional-id": ["WRITE"] };
const NOUNS: Record<string, string> = { topic: "topics", group: "groups", "transactional-id": "transactional ids" };
const LACKS = Object.entries(NEEDS).flatMap(([resource, operations]) => operations.map((operation) => ({ resource, operation })));
const USERS = [
  "nobody",
  "denied",
  "creator",
  "blind",
  "slow-writer",
  "slow-reader",
  ...LACKS.map(({ resource, operation }) => `${resource}-${operation}`),
];
const LOAD = ["--duration", "1s", "--rate", "20", "--partitions", "2", "--transactions"];

const folder = new TemporaryFolder("bench-access");
const port = getFreePortRun(2);
const [PLAIN, TLS] = [`127.0.0.1:${port}`, `127.0.0.1:${port + 1}`];
let broker: SecuredBroker;

function save(name: string, text: string): string {
  writeFileSync(join(folder.path, name), text);
  return join(folder.path, name);
}

beforeAll(async () => {
  if (!hasWeir) return;
  const authority = new TestAuthority();
  const { key, cert } = authority.issue("localhost");
  save("trusted.pem", authority.cert);
  const listeners = `SASL_PLAINTEXT://${PLAIN},SASL_SSL://${TLS}`;
  broker = await SecuredBroker.start(USERS, { listeners, "ssl.keystore.location": save("broker.pem", key + cert) });
}, 60_000);

afterAll(async () => {
  if (!hasWeir) return folder[Symbol.dispose]();
  try {
    expect(await listBenchNames((words) => broker.run(words))).toEqual([]);
  } finally {
    await broker[Symbol.asyncDispose]();
    folder[Symbol.dispose]();
  }
}, 60_000);

function benchAs(user: string, { address = PLAIN, isTls = false, password = passwordOf(user), load = LOAD } = {}) {
  const lines = [
    `security.protocol=${isTls ? "SASL_SSL" : "SASL_PLAINTEXT"}`,
    ...(isTls ? [`ssl.truststore.location=${join(folder.path, "trusted.pem")}`] : []),
    "sasl.mechanism=SCRAM-SHA-512",
    `sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required username="${user}" password="${password}";`,
  ];
  return runBench(address, [...load, "--command-config", save(`${crypto.randomUUID()}.properties`, lines.join("\n"))]);
}

function addAcl(principal: string, resource: string, operations: readonly string[], kind = "allow"): Promise<string> {
  const on = [`--${resource}`, "weir-bench-", "--resource-pattern-type", "prefixed"];
  return broker.run([
    "acl",
    "add",
    `--${kind}-principal`,
    `User:${principal}`,
    ...on,
    ...operations.flatMap((each) => ["--operation", each]),
  ]);
}

async function allowAllBut(user: string, lack?: (typeof LACKS)[number]): Promise<void> {
  for (const [resource, operations] of Object.entries(NEEDS))
    await addAcl(user, resource, ["DESCRIBE", ...operations.filter((each) => resource !== lack?.resource || each !== lack.operation)]);
}

/** The bench names exactly `missing`, and passes after `admin` has run the commands that it suggests. */
async function expectAdviceHelps(user: string, missing: string, admin = ROOT): Promise<void> {
  const { exitCode, result, stderr } = await benchAs(user);
  expect({ exitCode, result, stderr }).toEqual({
    exitCode: 1,
    result: undefined,
    stderr: expect.stringContaining(`weir-bench-: ${missing}; ask`),
  });
  for (const [, command] of stderr.matchAll(/"weir (acl add [^"]+)"/g))
    await broker.run(command!.replace("User:NAME", `User:${user}`).split(" "), { user: admin });
  expect(summarize(await benchAs(user))).toEqual(PASSED);
}

const EVERYTHING = "CREATE, DESCRIBE, WRITE, READ, DELETE on topics; DESCRIBE, READ, DELETE on groups; WRITE on transactional ids";

benchTest("it runs with TLS and SCRAM", async () => {
  expect(summarize(await benchAs(ROOT, { address: TLS, isTls: true }))).toEqual(PASSED);
});

for (const lack of LACKS)
  benchTest(`a missing ${lack.operation} on ${NOUNS[lack.resource]} is named with a command that helps`, async () => {
    const user = `${lack.resource}-${lack.operation}`;
    await allowAllBut(user, lack);
    await expectAdviceHelps(user, `${lack.operation} on ${NOUNS[lack.resource]}`);
  });

benchTest("a user without ACLs learns all permissions at once", () => expectAdviceHelps("nobody", EVERYTHING));

benchTest("CREATE on the cluster is enough to create the topic", async () => {
  await allowAllBut("creator", { resource: "topic", operation: "CREATE" });
  await broker.run(["acl", "add", "--allow-principal", "User:creator", "--cluster", "--operation", "CREATE"]);
  expect(summarize(await benchAs("creator"))).toEqual(PASSED);
});

benchTest("without DESCRIBE_CONFIGS, it passes and says that the topic's settings are unknown", async () => {
  await allowAllBut("blind");
  const end = await benchAs("blind");
  expect(summarize(end)).toEqual(PASSED);
  expect(end.result!.retention).toEqual({ settings: [], unknownReason: expect.stringContaining("DESCRIBE_CONFIGS") });
});

benchTest("a denied DESCRIBE is named", async () => {
  await allowAllBut("denied");
  await addAcl("denied", "topic", ["DESCRIBE"], "deny");
  expect(await benchAs("denied")).toMatchObject({ exitCode: 1, stderr: expect.stringMatching(/DESCRIBE.* on topics.*ACL that denies/s) });
});

benchTest("a tenant's administrator can run it, and can follow its advice to a member", async () => {
  await broker.run(["tenant", "create", "shop", "--admin", "shop.boss"]);
  for (const user of ["shop.boss", "shop.app"]) await broker.run(["user", "create", user], { stdin: passwordOf(user) });
  expect(summarize(await benchAs("shop.boss"))).toEqual(PASSED);
  await expectAdviceHelps("shop.app", EVERYTHING, "shop.boss");
});

for (const [user, quota] of [
  ["slow-writer", "producer_byte_rate"],
  ["slow-reader", "consumer_byte_rate"],
] as const)
  benchTest(`a ${quota} is listed as throttling, and is no violation`, async () => {
    await allowAllBut(user);
    await broker.must("PUT", "/access/quotas", { entity: { user }, values: { [quota]: 100_000 } });
    const end = await benchAs(user, { load: ["--duration", "3s", "--rate", "800"] });
    expect(summarize(end)).toEqual(PASSED);
    expect(end.result!.errors.map(({ code }) => code)).toContain("throttling-quota-exceeded");
  });

const MISTAKES = [
  ["a wrong password", { password: "wrong" }, /password/],
  ["a wrong port", { address: `127.0.0.1:${getFreePortRun(1)}` }, /cannot connect/],
  ["TLS against plain text", { isTls: true }, /TLS/],
  ["plain text against TLS", { address: TLS }, /TLS/],
] as const;

for (const [mistake, options, cause] of MISTAKES)
  benchTest(`${mistake} ends it with the cause`, async () => {
    const startMs = performance.now();
    const end = await benchAs(ROOT, options);
    console.log(`${mistake}, after ${Math.round(performance.now() - startMs)} ms: ${end.stderr}`);
    expect(end).toEqual({ exitCode: 1, result: undefined, stderr: expect.stringMatching(cause) });
  });
