/**
 * ACLs on the executable, with Apache Kafka's tool and a real client: prepared by a super user, in force after the next start without one, and seen but not in force with
 * `authorizer.log.only`. There are no logins here, so everybody is User:ANONYMOUS.
 */
import { expect, test } from "bun:test";
import { join } from "node:path";
import { STANDARD_AUTHORIZER } from "../../../src/config/security/authorizer-settings.ts";
import { ErrorCodes } from "../../../src/protocol/error-codes.ts";
import { hasKafkaTools, noKafkaTools, runKafkaTool } from "../../conformance/support/clients.ts";
import { KafkaConnection } from "../../support/kafka-connection.ts";
import { createTopicRaw, fetchRecords, produceValues, readMetadata } from "../../support/raw-client.ts";
import { TemporaryFolder } from "../../support/temporary.ts";
import { testIf } from "../../support/tools.ts";
import { hasWeir, WeirProcess, weirMissing } from "../../support/weir-process.ts";

const TOOLS_TIMEOUT_MS = 300_000;
const AUTHORIZER = { "authorizer.class.name": STANDARD_AUTHORIZER };

async function withWeir(
  folder: string,
  settings: Readonly<Record<string, string>>,
  body: (weir: WeirProcess) => Promise<void>,
): Promise<string> {
  const weir = await WeirProcess.start({ folder, settings: { ...AUTHORIZER, ...settings } });
  try {
    await body(weir);
    await weir.stop();
    return weir.log();
  } finally {
    await weir.kill();
  }
}

testIf(hasWeir && hasKafkaTools, noKafkaTools, test.concurrent)(
  "kafka-acls adds, lists and removes ACLs, and the broker obeys them",
  async () => {
    using folder = new TemporaryFolder("acls");
    await withWeir(folder.path, { "super.users": "User:ANONYMOUS" }, async (weir) => {
      const acls = async (...args: string[]) => (await runKafkaTool("acls", ["--bootstrap-server", weir.bootstrap, ...args])).stdout;
      const connection = await KafkaConnection.open(weir.kafkaPort);
      for (const topic of ["open", "secret"]) await createTopicRaw(connection, topic);
      connection.close();
      await acls("--add", "--allow-principal", "User:ANONYMOUS", "--operation", "Read", "--topic", "open");
      await acls(
        "--add",
        "--deny-principal",
        "User:bob",
        "--deny-host",
        "::1",
        "--operation",
        "All",
        "--topic",
        "s",
        "--resource-pattern-type",
        "prefixed",
      );
      const listed = await acls("--list");
      expect(listed).toContain("(principal=User:ANONYMOUS, host=*, operation=READ, permissionType=ALLOW)");
      expect(listed).toContain("name=s, patternType=PREFIXED");
      expect(listed).toContain("(principal=User:bob, host=::1, operation=ALL, permissionType=DENY)");
      await acls("--remove", "--force", "--topic", "s", "--resource-pattern-type", "prefixed");
      expect(await acls("--list")).not.toContain("User:bob");
    });

    const use = async (weir: WeirProcess) => {
      const connection = await KafkaConnection.open(weir.kafkaPort);
      const written = await Promise.all(["open", "secret"].map((topic) => produceValues(connection, topic, 0, ["x"])));
      const read = await Promise.all(["open", "secret"].map((topic) => fetchRecords(connection, topic, 0, 0, { maxWaitMs: 0 })));
      const { topics } = await readMetadata(connection, null);
      connection.close();
      return { codes: [...written, ...read].map(({ errorCode }) => errorCode), names: topics.map(({ name }) => name) };
    };
    const refused = ErrorCodes.TOPIC_AUTHORIZATION_FAILED;
    const log = await withWeir(folder.path, {}, async (weir) => {
      expect(await use(weir)).toEqual({ codes: [refused, refused, 0, refused], names: ["open"] });
    });
    expect(log).toContain('acl.refused "User:ANONYMOUS" was denied WRITE on TOPIC "open"');

    const tried = await withWeir(folder.path, { "authorizer.log.only": "true" }, async (weir) => {
      const { codes, names } = await use(weir);
      expect([codes, names.sort()]).toEqual([
        [0, 0, 0, 0],
        ["open", "secret"],
      ]);
    });
    expect(tried.match(/acl\.would-refuse .*/g)).toHaveLength(3);
  },
  TOOLS_TIMEOUT_MS,
);

testIf(hasWeir, weirMissing, test.concurrent)(
  "brokers of a cluster that check their clients differently say so, and stay ready",
  async () => {
    using folder = new TemporaryFolder("stances");
    const settings = { "cluster.brokers": "many", "object.store": `file:${join(folder.path, "store")}` };
    const start = (id: number, own: Readonly<Record<string, string>>): Promise<WeirProcess> =>
      WeirProcess.start({
        folder: folder.path,
        settings: { ...settings, "node.id": String(id), wal: `file:${join(folder.path, `wal-${id}`)}?size=256MiB`, ...own },
      });
    const brokers = [await start(1, {})];
    try {
      brokers.push(await start(2, { ...AUTHORIZER, "super.users": "User:ANONYMOUS" }));
      const [open, closed] = brokers as [WeirProcess, WeirProcess];
      await Promise.all(brokers.map((broker) => broker.waitForLog("authorizer.differs")));
      const ready = await fetch(`http://127.0.0.1:${open.httpPort}/readyz`);
      const difference = "broker 1 has no authorizer; broker 2 obeys ACLs";
      expect([ready.status, await ready.text()]).toEqual([
        200,
        `ok\nwarning: the brokers of the cluster differ in how they authorize clients: ${difference}\n`,
      ]);
      expect(await open.readMetric("weir_authorizer_differs")).toBe(1);
      await closed.stop();
      await open.waitForLog("authorizer.agrees");
      expect(await open.readMetric("weir_authorizer_differs")).toBe(0);
    } finally {
      for (const broker of brokers) await broker.kill();
    }
  },
  TOOLS_TIMEOUT_MS,
);
