// Watches: src/security/credential-store.ts src/security/certificate-flaws.ts src/server/certificate-watch.ts src/server/open-listener.ts src/server/login.ts src/client/admin/findings/old-passwords.ts
/**
 * The section "Rotation" of docs/security.md, typed in the cluster of docs/production.md while an application on librdkafka and one on Java
 * write and read through relays. After each step, all their connections are reset, so that they verify a certificate and log in again.
 */
import { expect } from "bun:test";
import { copyFileSync, readFileSync } from "node:fs";
import { join } from "node:path";
import type { Finding } from "../../../src/client/admin/findings/finding.ts";
import type { ClientList } from "../../../src/console/api/clients/client-schemas.ts";
import { Hosts } from "../../chaos/hosts/hosts.ts";
import { hasLedger, Ledger, LIBRDKAFKA_LEDGER, noLedger, prepareJavaLedger } from "../../chaos/secure/ledger.ts";
import {
  addEmptyMachines,
  BROKERS_PER_MACHINE,
  Reader,
  readPath,
  readSteps,
  toPageAddress,
  whyNoReader,
} from "../../conformance/docs/production-reader.ts";
import { hasKafkaTools, noKafkaTools } from "../../conformance/support/clients.ts";
import { askUntil } from "../../support/local-brokers.ts";
import { readSection } from "../../support/manual.ts";
import { hasTool, testIf } from "../../support/tools.ts";

const LIBRARIES = ["java", "librdkafka"] as const;
/** librdkafka reports these when the test resets all its connections, or one during its handshake. It reconnects by itself. */
const RESET_NOTICE = /_ALL_BROKERS_DOWN|SSL transport error: Software caused connection abort/;
/** More records of a partition than can be on their way at a reset. */
const FRESH_RECORDS = 50;

/** The page's application has one topic and one group. Here each library has its own. */
const forLedgers = (script: string): string =>
  script.replaceAll("--topic orders", "--topic-prefix ledger").replaceAll("--group billing", "--group-prefix ledger");

class Shop implements AsyncDisposable {
  resetCount = 0;
  readonly #hosts: Hosts;
  readonly #reader: Reader;
  readonly #ledgers: Readonly<Record<(typeof LIBRARIES)[number], Ledger>>;
  #deployments = 0;

  constructor(hosts: Hosts, reader: Reader, java: readonly string[]) {
    this.#hosts = hosts;
    this.#reader = reader;
    const { wrapper } = hosts.zonedLoad;
    this.#ledgers = {
      java: new Ledger("ledger-java", [...wrapper, ...java]),
      librdkafka: new Ledger("ledger-librdkafka", [...wrapper, ...LIBRDKAFKA_LEDGER]),
    };
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(LIBRARIES.map((library) => this.#ledgers[library].kill()));
  }

  /** Restarts with the user's present password, and a copy of the present ca.pem. */
  async deploy(user: string, libraries: readonly (typeof LIBRARIES)[number][] = LIBRARIES): Promise<void> {
    await Promise.all(libraries.map((library) => this.#ledgers[library].deploy(this.#makeSettings(library, user))));
    await this.waitWorking();
  }

  async waitWorking(): Promise<void> {
    await Promise.all(LIBRARIES.map((library) => this.#ledgers[library].waitWorking(FRESH_RECORDS)));
  }

  /** Resets the connections to the brokers and their relays, and waits until records pass again. */
  async reconnect(): Promise<void> {
    const filter = "'( dport >= :9092 and dport <= :9099 ) or ( dport >= :19100 and dport <= :19199 )'";
    const closed = await this.#reader.type(this.#hosts.clients, `ss --kill --tcp --numeric --no-header state established ${filter}`);
    expect(closed).toMatch(/:9092\b/);
    expect(closed).toMatch(/:191\d\d\b/);
    this.resetCount += closed.trim().split("\n").length;
    await this.waitWorking();
  }

  async finish(user: string): Promise<string[]> {
    const findings = await Promise.all(LIBRARIES.map((library) => this.#ledgers[library].finish(this.#makeSettings(library, user))));
    console.table(Object.fromEntries(LIBRARIES.map((library) => [library, this.#ledgers[library].figures])));
    return findings.flat();
  }

  #makeSettings(library: (typeof LIBRARIES)[number], user: string): Record<string, string> {
    const { all, clients } = this.#hosts;
    const password = /^sasl\.password=(.*)$/m.exec(readFileSync(join(clients.diskPath, `${user}.properties`), "utf8"))![1]!;
    const trusted = join(clients.diskPath, "tmp", `trusted-${this.#deployments++}.pem`);
    copyFileSync(join(clients.diskPath, "ca.pem"), trusted);
    const common = {
      "bootstrap.servers": all.map(({ address }) => `${address}:9092`).join(),
      "client.id": library,
      "security.protocol": "SASL_SSL",
      "sasl.mechanism": "SCRAM-SHA-512",
    };
    if (library === "librdkafka") return { ...common, "ssl.ca.location": trusted, "sasl.username": user, "sasl.password": password };
    const login = `org.apache.kafka.common.security.scram.ScramLoginModule required username="${user}" password="${password}";`;
    return { ...common, "ssl.truststore.type": "PEM", "ssl.truststore.location": trusted, "sasl.jaas.config": login };
  }
}

interface Scene {
  readonly hosts: Hosts;
  readonly reader: Reader;
  readonly shop: Shop;
  /** Types on the admin machine. */
  type(script: string, promised?: readonly string[]): Promise<string>;
}

function countEvents({ all }: Hosts, event: string): number {
  return all.reduce((sum, { diskPath }) => sum + readFileSync(join(diskPath, "journal"), "utf8").split(event).length - 1, 0);
}

async function expectRejected({ type }: Scene, settingsFile: string): Promise<void> {
  await type(`! weir topic list --command-config ${settingsFile}`, ["...(sasl-authentication-failed)"]);
}

async function readApi<Answer>({ type }: Scene, path: string): Promise<Answer> {
  return JSON.parse(await type(`curl -sS --cacert ca.pem -u "admin:$(cat admin.password)" https://${toPageAddress(2)}:8080/api/v1${path}`));
}

/** The client ids that the command and the HTTP API name for an old password, and how many of their connections are not counted. */
async function readOldPasswords(scene: Scene) {
  const pick = (findings: readonly Finding[]) => findings.filter(({ code }) => code === "client-old-password");
  const name = (findings: readonly Finding[]) => findings.flatMap(({ applications }) => applications.map(({ clientId }) => clientId));
  const listed = JSON.parse(await scene.type("weir cluster clients --output json 2> /dev/null"));
  const served = await readApi<{ items: Finding[] }>(scene, "/findings");
  const findings = pick(listed.findings);
  const connections = findings.reduce((sum, { message }) => sum + Number(/has (\d+) connection/.exec(message)![1]), 0);
  const applications: { connections: number; findings: Finding[] }[] = listed.applications;
  const open = applications.reduce((sum, each) => sum + (pick(each.findings).length > 0 ? each.connections : 0), 0);
  return { command: name(findings), http: name(pick(served.items)), uncounted: open - connections };
}

async function expectOldPasswords(scene: Scene, clientIds: readonly string[]): Promise<void> {
  const wanted = { command: clientIds, http: clientIds, uncounted: 0 };
  await askUntil(
    () => readOldPasswords(scene),
    (found) => Bun.deepEquals(found, wanted),
  );
}

async function rotatePassword(scene: Scene): Promise<void> {
  const { reader, shop, type } = scene;
  const [create, check, remove, change, ...rest] = readSteps(forLedgers(readSection("security.md", "### Rotate a password")));
  expect(rest).toEqual([]);
  await reader.follow(create!);
  await shop.reconnect();
  await shop.deploy("shop2");
  await askUntil(
    async () => (await type(check!.script)).match(/^(?:java|librdkafka) +shop +\S+ \S+ +0 /gm)?.length,
    (rowsWithoutConnections) => rowsWithoutConnections === LIBRARIES.length,
  );
  await reader.follow(remove!);
  await shop.reconnect();
  await expectRejected(scene, "shop.properties");
  await expectOldPasswords(scene, []);

  const [, password] = /^password: (\w+)$/m.exec(await type(change!.script, change!.promised))!;
  await type(`sed -i.old s/password=.*/password=${password}/ shop2.properties`);
  await expectOldPasswords(scene, LIBRARIES);
  await shop.waitWorking();
  await shop.deploy("shop2", ["librdkafka"]);
  await expectOldPasswords(scene, ["java"]);
  await shop.deploy("shop2", ["java"]);
  await expectOldPasswords(scene, []);
  await shop.reconnect();
  await expectRejected(scene, "shop2.properties.old");
}

async function rotateAuthority(scene: Scene): Promise<void> {
  const { hosts, reader, shop, type } = scene;
  const [trust, issue, install, drop, ...rest] = readSteps(readSection("security.md", "### Rotate the CA"));
  expect(rest).toEqual([]);
  await type("cp ca.pem old-ca.pem && cp broker.pem old-broker.pem");
  await reader.follow(trust!);
  await shop.deploy("shop2");
  await shop.reconnect();
  await reader.follow(issue!);
  for (const [index, host] of hosts.all.entries()) {
    expect(install!.place).toBe("# On each broker machine");
    await reader.type(host, install!.script);
    // Each broker has a Kafka listener and an HTTP listener.
    const renewals = 2 * BROKERS_PER_MACHINE * (index + 1);
    await askUntil(
      async () => countEvents(hosts, "certificate.renewed"),
      (count) => count === renewals,
    );
    await shop.reconnect();
  }
  await reader.follow(drop!);
  await shop.deploy("shop2");
  await shop.reconnect();

  await type("! openssl verify -CAfile ca.pem old-broker.pem", ["...verification failed"]);
  for (const [index, host] of hosts.all.entries()) {
    // These are the ports of HTTP, of Kafka and of relays. Peers have their own certificates.
    const listening = await reader.type(host, "ss --listening --tcp --numeric --no-header");
    const ports = new Set(listening.match(/(?<=:)(?:808\d|909\d|191\d\d)\b/g));
    expect(ports.size).toBeGreaterThanOrEqual(2 * BROKERS_PER_MACHINE);
    for (const port of ports) {
      const verify = `openssl s_client -brief -verify_return_error -connect ${toPageAddress(index)}:${port} -CAfile`;
      await type(`${verify} ca.pem`, ["Verification: OK"]);
      await type(`! ${verify} old-ca.pem`, ["...certificate verify failed..."]);
    }
  }
  // The console asks the other brokers for their clients.
  await askUntil(
    async () => (await readApi<ClientList>(scene, "/clients")).missing,
    (missing) => missing.length === 0,
  );
}

const whyNot = whyNoReader ?? (!hasLedger ? noLedger : !hasKafkaTools ? noKafkaTools : hasTool("ss") ? undefined : "needs ss");

testIf(whyNot === undefined, whyNot ?? "")(
  "a password and the CA are rotated under load, and no client fails",
  async () => {
    const java = await prepareJavaLedger();
    await using hosts = await Hosts.create({ wal: "auto", fastBuckets: true });
    await addEmptyMachines(hosts);
    using reader = new Reader(hosts);
    const type: Scene["type"] = (script, promised) => reader.type(hosts.clients, script, promised);
    for (const step of readSteps(readPath())) {
      const [creation] = /^weir user create shop .*$/m.exec(step.script) ?? [];
      await (creation === undefined ? reader.follow(step) : type(forLedgers(creation)));
      if (creation !== undefined) break;
    }
    for (const library of LIBRARIES) await type(`weir topic create ledger-${library} --partitions 4`);
    await using shop = new Shop(hosts, reader, java);
    await shop.deploy("shop");
    const starts = countEvents(hosts, "broker.started");

    await rotatePassword({ hosts, reader, shop, type });
    await rotateAuthority({ hosts, reader, shop, type });

    const findings = await shop.finish("shop2");
    console.log(`${shop.resetCount} connections were reset`);
    expect(findings.filter((finding) => !RESET_NOTICE.test(finding))).toEqual([]);
    expect([starts, countEvents(hosts, "broker.started")]).toEqual([3 * BROKERS_PER_MACHINE, starts]);
  },
  1_200_000,
);
