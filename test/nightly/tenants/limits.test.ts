// Watches: src/security/tenants/tenant-limiter.ts src/security/tenants/tenant-quotas.ts src/security/quotas.ts src/server/throttle.ts src/api/own/tenant-costs.ts
/** A tenant's rates and bill on two real brokers. A limit of one byte a second lets one request pass, so no time is measured. */
import { expect } from "bun:test";
import { join } from "node:path";
import { STANDARD_AUTHORIZER } from "../../../src/config/security/authorizer-settings.ts";
import { fetchApi } from "../../../src/protocol/messages/fetch.ts";
import { newSaslAuthenticateRequest, saslAuthenticateApi } from "../../../src/protocol/messages/sasl-authenticate.ts";
import { newSaslHandshakeRequest, saslHandshakeApi } from "../../../src/protocol/messages/sasl-handshake.ts";
import { waitUntil } from "../../chaos/cluster/stage.ts";
import { getRelayPorts } from "../../conformance/support/zoned-brokers.ts";
import { HttpRecords } from "../../support/http-records.ts";
import { KafkaConnection } from "../../support/kafka-connection.ts";
import { getFreePorts } from "../../support/ports.ts";
import { createTopicRaw, fetchRequest, fetchVersion, listOffset, produceValues, readMetadata } from "../../support/raw-client.ts";
import { TemporaryFolder } from "../../support/temporary.ts";
import { mustRunTool, testIf } from "../../support/tools.ts";
import { hasWeir, WeirProcess, weirExecutable, weirMissing } from "../../support/weir-process.ts";

const PASSWORD = "a-password";
const VALUE = "x".repeat(10_000);

async function startBroker(folder: string, nodeId: number, zone: string) {
  const [kafkaPort, memberPort] = getFreePorts(2) as [number, number];
  const settings = {
    ...{ "node.id": `${nodeId}`, "cluster.brokers": "many", "broker.rack": zone, "upload.interval.ms": "100" },
    wal: `file:${join(folder, `wal-${nodeId}`)}?size=256MiB`,
    listeners: `PLAINTEXT://127.0.0.1:${kafkaPort},SASL_PLAINTEXT://127.0.0.1:${memberPort}`,
    "zone.relay.ports": getRelayPorts(2),
    "sasl.enabled.mechanisms": "PLAIN",
    "authorizer.class.name": STANDARD_AUTHORIZER,
    "super.users": "User:ANONYMOUS",
    "console.access": "open",
  };
  const weir = await WeirProcess.start({ folder, kafkaPort, settings });
  const run = (line: string, stdin = "") =>
    mustRunTool([weirExecutable, ...line.split(" "), "--bootstrap-server", weir.bootstrap], { stdin });
  const runAsMember = (line: string, stdin = "") => {
    const jaas = `org.apache.kafka.common.security.plain.PlainLoginModule required username="shop.alice" password="${PASSWORD}";`;
    const login = ["security.protocol=SASL_PLAINTEXT", "sasl.mechanism=PLAIN", `sasl.jaas.config=${jaas}`];
    const flags = ["--bootstrap-server", `127.0.0.1:${memberPort}`, ...login.flatMap((each) => ["--command-property", each])];
    return mustRunTool([weirExecutable, ...line.split(" "), ...flags], { stdin });
  };
  const logIn = async (port = memberPort): Promise<KafkaConnection> => {
    const connection = await KafkaConnection.open(port);
    connection.clientId = `zone=${zone}`;
    await connection.request(saslHandshakeApi, 1, newSaslHandshakeRequest({ mechanism: "PLAIN" }));
    await connection.request(saslAuthenticateApi, 1, newSaslAuthenticateRequest({ authBytes: Buffer.from(`\0shop.alice\0${PASSWORD}`) }));
    return connection;
  };
  const http = new HttpRecords(weir, `Basic ${btoa(`shop.alice:${PASSWORD}`)}`);
  const readUse = () => Promise.all(["produced", "fetched"].map((kind) => weir.readMetric(`weir_tenant_${kind}_bytes_total`)));
  return { weir, memberPort, run, runAsMember, logIn, http, readUse, [Symbol.asyncDispose]: () => weir.kill() };
}

testIf(hasWeir, weirMissing)(
  "a tenant's bytes count once, by relay, share group and HTTP, and its member sees only its own bill",
  async () => {
    using folder = new TemporaryFolder("tenant-limits");
    await using owner = await startBroker(folder.path, 1, "a");
    await owner.run("tenant create shop --admin shop.alice --produce-rate 1MiB --fetch-rate 1MiB");
    await owner.run("user create shop.alice", PASSWORD);
    using operator = await KafkaConnection.open(owner.weir.kafkaPort);
    await createTopicRaw(operator, "shop.orders", { configs: { "weir.zone": "a" } });
    await using relay = await startBroker(folder.path, 2, "b");

    using bootstrap = await relay.logIn();
    const findPort = async () => (await readMetadata(bootstrap, [])).brokers.find(({ nodeId }) => nodeId === 1)!.port;
    await waitUntil("the owner has a relay", async () => (await findPort()) !== owner.memberPort);
    using relayed = await relay.logIn(await findPort());
    expect((await produceValues(relayed, "orders", 0, [VALUE])).errorCode).toBe(0);
    await relayed.request(fetchApi, fetchVersion, fetchRequest("orders", 0, 0, { maxWaitMs: 10_000 }));
    await produceValues(operator, "shop.orders", 0, [VALUE]);
    const inValues = (use: readonly (number | undefined)[]) => use.map((bytes) => Math.floor(bytes! / VALUE.length));
    expect({ owner: inValues(await owner.readUse()), relay: await relay.readUse() }).toEqual({ owner: [1, 1], relay: [0, 0] });

    await owner.run("config set group shop.workers share.auto.offset.reset=earliest");
    await owner.runAsMember("consume shop.orders --share-group shop.workers --max-messages 2");
    expect(inValues(await owner.readUse())).toEqual([1, 3]);

    await owner.run("tenant set shop --produce-rate 1 --fetch-rate 1");
    await owner.runAsMember("produce shop.orders --acks 0 --partition 0", `${VALUE}\n`);
    while (inValues(await owner.readUse())[0] === 1) await Bun.sleep(10);
    // The other broker's HTTP server reaches the owner by a new connection.
    const posted = relay.http.post("shop.orders", VALUE, "partition=0");
    using direct = await owner.logIn();
    const waiting = produceValues(direct, "orders", 0, [VALUE]);
    await owner.http.read("shop.orders");
    expect(await owner.http.read("shop.orders")).toMatchObject({ status: 429, code: "quota-exceeded" });
    expect(Number((await listOffset(operator, "shop.orders", 0, -1n)).offset)).toBe(3);
    await owner.run("tenant set shop --produce-rate none");
    expect([(await posted).status, (await waiting).errorCode]).toEqual([200, 0]);

    const all = JSON.parse(await owner.run("cluster cost --by tenant --output json"));
    expect(all.tenants.map(({ name }: { name: string | null }) => `${name}`).sort()).toEqual(["null", "shop"]);
    const table = await relay.runAsMember("cluster cost --by tenant");
    expect(table).toMatch(/^measured for.*\n\nTENANT +PRODUCED +IN BUCKET +REQUESTS +STORAGE +PER MONTH\nshop .*\n\(total\) .*\n$/);
  },
  300_000,
);
