/** How a broker reaches the source of a link. */
import { expect, test } from "bun:test";
import { type FakeBroker, SourceRig, troubleOf } from "./fake-source.ts";

const PATH = "/links/old.properties";
const OF_FILE = { name: "old", from: null, sourceClusterId: "source" };

function plainFile(host: string, password: string): string {
  return `bootstrap.servers=${host}\nsecurity.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\nsasl.username=link\nsasl.password=${password}\n`;
}

test("only the broker's configuration file decides which source address gets a login", async () => {
  const rig = new SourceRig();
  rig.files.set(PATH, plainFile("kafka", "one"));
  expect((await troubleOf(() => rig.sources.open({ name: "old", from: "other" }))).code).toBe("link-from-beside-file");
  await rig.sources.open({ ...OF_FILE, from: "other" }).metadata([]);
  expect((await troubleOf(() => rig.sources.open({ name: "../links/old", from: null }))).code).toBe("link-file-missing");
  await rig.sources.open(OF_FILE).metadata([]);
  expect({ atNewAddress: rig.at("other").logins, atFormerAddress: rig.at("kafka").logins }).toEqual({
    atNewAddress: [],
    atFormerAddress: ["\0link\0one"],
  });
});

test("the next connection of an open client uses a rotated password", async () => {
  const rig = new SourceRig();
  rig.files.set(PATH, plainFile("kafka", "one"));
  const client = rig.sources.open(OF_FILE);
  await client.metadata([]);
  rig.at("kafka").accepts = (login) => login.endsWith("two");
  rig.endConnections();
  expect((await troubleOf(() => client.metadata([]))).code).toBe("source-login-refused");
  rig.files.set(PATH, plainFile("kafka", "two"));
  expect((await client.metadata([])).clusterId).toBe("source");
});

test("the login beside a new address never goes to the brokers of the former one", async () => {
  const rig = new SourceRig();
  rig.at("kafka").advertised = "kafka-1";
  rig.files.set(PATH, plainFile("kafka", "one"));
  const client = rig.sources.open(OF_FILE);
  await client.broker(1);
  rig.files.set(PATH, plainFile("moved", "two"));
  rig.endConnections();
  await client.metadata([]);
  expect((await client.broker(1)).place.host).toBe("moved");
  expect(["kafka", "kafka-1", "moved"].map((host) => rig.at(host).logins.join())).toEqual(["\0link\0one", "\0link\0one", "\0link\0two"]);
});

test("each connection to a source checks its cluster id", async () => {
  const rig = new SourceRig();
  rig.at("kafka").advertised = "kafka-1";
  const client = rig.sources.open({ ...OF_FILE, from: "kafka" });
  rig.at("kafka-1").clusterId = "another";
  expect((await troubleOf(() => client.broker(1))).code).toBe("source-cluster-changed");
  rig.at("kafka-1").clusterId = "own";
  expect((await troubleOf(() => client.broker(1))).code).toBe("source-is-this-cluster");
  expect((await troubleOf(() => rig.sources.open({ name: "new", from: "kafka-1" }).any())).code).toBe("source-is-this-cluster");
});

test("a missing or broken file names the broker, the file and the cause, and no secret", async () => {
  const rig = new SourceRig();
  const messageOf = async () => (await troubleOf(() => rig.sources.open(OF_FILE))).message;
  expect(await messageOf()).toBe(`broker 7 cannot read ${PATH}: ENOENT`);
  rig.files.set(PATH, "client.id=a");
  expect(await messageOf()).toBe(`broker 7 cannot use ${PATH}: bootstrap.servers is not set`);
  rig.files.set(PATH, `${plainFile("kafka", "s3cret")}sasl.jaas.config=PlainLoginModule required password="s3cret`);
  expect(await messageOf()).toStartWith(`broker 7 cannot use ${PATH}: sasl.jaas.config`);
  expect(await messageOf()).not.toContain("s3cret");
});

const FAILURES: Record<string, Partial<FakeBroker>> = {
  "source-unreachable": { connectError: "ECONNREFUSED" },
  "source-tls-failed": { connectError: "self signed certificate" },
  "source-slow": { isSilent: true },
  "source-too-old": { fetchVersion: 8 },
};

test.each(Object.keys(FAILURES))("%s is worded for the status of a link", async (code) => {
  const rig = new SourceRig();
  Object.assign(rig.at("kafka"), FAILURES[code]);
  const failing = troubleOf(() => rig.sources.open({ ...OF_FILE, from: "kafka" }).metadata([]));
  await rig.clock.settle();
  await rig.clock.advance(20_000);
  const trouble = await failing;
  expect(trouble.code).toBe(code);
  expect(`${trouble.message} ${trouble.remedy}`).not.toMatch(/--command-config|--bootstrap-server/);
});

test("a source that closes the connection at once may need TLS or SASL, and one that refuses it does not", async () => {
  const findRemedy = async (fields: Partial<FakeBroker>) => {
    const rig = new SourceRig();
    Object.assign(rig.at("kafka"), fields);
    const failing = troubleOf(() => rig.sources.open({ ...OF_FILE, from: "kafka" }).metadata([]));
    await rig.clock.settle();
    rig.endConnections();
    await rig.clock.advance(20_000);
    return (await failing).remedy;
  };
  expect(await findRemedy({ isSilent: true })).toStartWith("if the source needs TLS");
  expect(await findRemedy({ connectError: "ECONNREFUSED" })).toStartWith("check that the source is running");
});
