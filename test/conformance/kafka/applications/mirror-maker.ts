/**
 * Follows docs/migration.md#mirrormaker between two brokers, with the page's own configuration and commands. Only the addresses are replaced.
 * MirrorMaker 2 runs twice: while a group lags, and after a restart until the cut-over. The target must hold what the page says, and
 * MirrorMaker's log must have no error.
 *
 *   bun test/conformance/kafka/applications/mirror-maker.ts weir|kafka weir|kafka
 *
 * It copies from the first to the second, and writes the log to build/conformance/. Needs a JDK and test/support/kafka-peer/setup.sh once.
 */
import { existsSync, mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { STANDARD_AUTHORIZER } from "../../../../src/config/security/authorizer-settings.ts";
import { createAclsApi, newAclCreation, newCreateAclsRequest } from "../../../../src/protocol/messages/create-acls.ts";
import { describeAclsApi, newDescribeAclsRequest } from "../../../../src/protocol/messages/describe-acls.ts";
import {
  describeConfigsApi,
  newDescribeConfigsRequest,
  newDescribeConfigsResource,
} from "../../../../src/protocol/messages/describe-configs.ts";
import { listTransactionsApi, newListTransactionsRequest } from "../../../../src/protocol/messages/list-transactions.ts";
import { newOffsetFetchRequest, newOffsetFetchRequestGroup, offsetFetchApi } from "../../../../src/protocol/messages/offset-fetch.ts";
import { AclResource, Operation } from "../../../../src/security/authorizer.ts";
import { compileJava } from "../../../support/compile-java.ts";
import { KafkaConnection } from "../../../support/kafka-connection.ts";
import { startKafkaPeer } from "../../../support/kafka-peer.ts";
import { LineProgram } from "../../../support/line-program.ts";
import { readSection } from "../../../support/manual.ts";
import { createTopicRaw, deleteRecordsRaw, fetchAll, listOffset, produceValues, readMetadata } from "../../../support/raw-client.ts";
import { TemporaryFolder } from "../../../support/temporary.ts";
import { mustRunTool, repositoryRoot, runTool } from "../../../support/tools.ts";
import { WeirProcess, weirExecutable } from "../../../support/weir-process.ts";
import { findBroken, readBlocks, type TourBlock } from "../../docs/tour.ts";
import { hasKafkaTools, kafkaPeerHome } from "../../support/clients.ts";
import { commitOffset } from "../../support/commit-offset.ts";
import { RawTransactionalProducer, waitSettled } from "../transactions-raw.ts";

const mirrorLibrary = join(kafkaPeerHome, "mirror-lib");
export const hasMirrorMaker = hasKafkaTools && existsSync(mirrorLibrary);

const KINDS = ["weir", "kafka"] as const;
export type Kind = (typeof KINDS)[number];

/** ACLs are copied only where there is an authorizer. */
const SETTINGS = { "authorizer.class.name": STANDARD_AUTHORIZER, "super.users": "User:ANONYMOUS" };
/** The page demands it of the target. */
const TARGET_SETTINGS = { "auto.create.topics.enable": "false" };
/** A target that rejects one of these must still get the topic with its other settings. */
const SOURCE_TOPIC: Record<Kind, Readonly<Record<string, string>>> = {
  kafka: { "remote.storage.enable": "true", "local.retention.ms": "86400000" },
  weir: { "remote.storage.enable": "true", "weir.zone.parcels": "false" },
};
const PARTITIONS = 3;
const RECORDS = 100;
/** Partition 0 begins with deleted records, then an aborted record and its marker. */
const DELETED = 50;
const NOT_COPIED = DELETED + 2;
/** The records that the group has read while it lags. */
const READ = 60;
const LITERAL = 3;
const PREFIXED = 4;
const ALLOW = 3;
/** User, type of resource, name, type of pattern, operation. */
const ACLS = [
  ["bob", AclResource.TOPIC, "orders", LITERAL, Operation.READ],
  ["carol", AclResource.TOPIC, "orders", LITERAL, Operation.ALL],
  ["shop", AclResource.TOPIC, "orders", LITERAL, Operation.WRITE],
  ["bob", AclResource.TOPIC, "orders", PREFIXED, Operation.READ],
  ["bob", AclResource.GROUP, "billing", LITERAL, Operation.READ],
  ["shop", AclResource.TRANSACTIONAL_ID, "shop", LITERAL, Operation.DESCRIBE],
  ["carol", AclResource.CLUSTER, "kafka-cluster", LITERAL, Operation.DESCRIBE],
] as const;
const STEP_WITHIN_MS = 180_000;
const POLL_MS = 200;
const ENTRY_CHARACTERS = 2000;

/** `mainClass`: below org.apache.kafka.connect. */
function connectCommand(mainClass: string, options = ["-Xmx384m", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC"]): readonly string[] {
  const logging = `-Dlog4j2.configurationFile=${join(kafkaPeerHome, "log4j2.yaml")}`;
  return ["java", ...options, logging, "-cp", join(mirrorLibrary, "*"), `org.apache.kafka.connect.${mainClass}`];
}

/** `mainClass`: below org.apache.kafka.connect. Its log goes to `sink`. */
export function startConnect(
  mainClass: string,
  settingsFiles: string | string[],
  sink: (line: string) => void,
  jvmOptions?: string[],
): LineProgram {
  return new LineProgram([...connectCommand(mainClass, jvmOptions), ...[settingsFiles].flat()], sink);
}

interface Broker {
  readonly kind: Kind;
  readonly port: number;
  stop(): Promise<unknown>;
}

async function describeTieredStorage(): Promise<Readonly<Record<string, string>>> {
  const classes = join(repositoryRoot, "build", "conformance", "EmptyTier");
  await compileJava(classes, join(kafkaPeerHome, "broker-lib", "*"), join(import.meta.dir, "tier", "EmptyTier.java"));
  return {
    "remote.log.storage.system.enable": "true",
    "remote.log.storage.manager.class.name": "EmptyTier",
    "remote.log.storage.manager.class.path": classes,
    "remote.log.metadata.manager.listener.name": "PLAINTEXT",
    "rlmm.config.remote.log.metadata.topic.replication.factor": "1",
    "rlmm.config.remote.log.metadata.topic.min.isr": "1",
    "rlmm.config.remote.log.metadata.topic.num.partitions": "1",
  };
}

/** Kafka has tiered storage as the source, and none as the target. */
async function startBroker(kind: Kind, folder: string, role: "source" | "target"): Promise<Broker> {
  const settings = role === "target" ? { ...SETTINGS, ...TARGET_SETTINGS } : SETTINGS;
  if (kind === "weir") {
    const weir = await WeirProcess.start({ folder, settings });
    return { kind, port: weir.kafkaPort, stop: () => weir.kill() };
  }
  return { kind, ...(await startKafkaPeer(folder, { ...settings, ...(role === "source" && (await describeTieredStorage())) }, 384)) };
}

const kafkaTool = join(repositoryRoot, "test", "support", "kafka-peer", "kafka-tool.sh");

const configureUser = ({ port }: Broker, ...args: string[]): Promise<string> =>
  mustRunTool([kafkaTool, "configs", "--bootstrap-server", `127.0.0.1:${port}`, "--entity-type", "users", ...args]);

const valuesOf = (partition: number, from: number, count = RECORDS): string[] =>
  Array.from({ length: count }, (_, index) => `${partition}-${from + index}`);

async function produce(source: KafkaConnection, topic: string, partition: number, values: readonly string[]): Promise<void> {
  // Kafka names a topic a moment before it takes records for it.
  while ((await produceValues(source, topic, partition, values)).errorCode !== 0) await Bun.sleep(POLL_MS);
}

/** Gives the source one of each kind of data that the page lists. */
async function prepareSource(broker: Broker): Promise<void> {
  using source = await KafkaConnection.open(broker.port);
  // The records of `produceValues` are years old.
  const configs = { "retention.ms": "-1", "message.timestamp.type": "CreateTime", ...SOURCE_TOPIC[broker.kind] };
  const compacted = { "cleanup.policy": "compact", ...(broker.kind === "weir" && { "weir.zone.parcels": "false" }) };
  await createTopicRaw(source, "prices", { configs: compacted });
  await createTopicRaw(source, "orders", { partitions: PARTITIONS, configs });
  await produce(source, "orders", 0, valuesOf(0, -DELETED, DELETED));
  await deleteRecordsRaw(source, "orders", DELETED);
  const producer = new RawTransactionalProducer(source, "shop", 1);
  const codes = [await producer.init(), await producer.produce("orders", ["aborted"]), await producer.end(false)];
  if (codes.some((code) => code !== 0)) throw new Error(`the transaction was answered with ${codes}`);
  await waitSettled(source, "shop");
  const creations = ACLS.map(([user, resourceType, resourceName, resourcePatternType, operation]) => {
    const resource = { resourceType, resourceName, resourcePatternType };
    return newAclCreation({ ...resource, principal: `User:${user}`, host: "*", permissionType: ALLOW, operation });
  });
  const { results } = await source.request(createAclsApi, 3, newCreateAclsRequest({ creations }));
  if (results.some(({ errorCode }) => errorCode !== 0)) throw new Error("an ACL was refused");
  for (const setting of ["SCRAM-SHA-512=[password=bob-secret]", "consumer_byte_rate=1000000"]) {
    await configureUser(broker, "--alter", "--entity-name", "bob", "--add-config", setting);
  }
}

async function write({ port }: Broker, from: number, partitions = [...Array(PARTITIONS).keys()]): Promise<void> {
  using source = await KafkaConnection.open(port);
  for (const partition of partitions) await produce(source, "orders", partition, valuesOf(partition, from));
}

async function readTopicSetting(target: KafkaConnection, key: string, resourceName = "orders") {
  const resources = [newDescribeConfigsResource({ resourceType: 2, resourceName, configurationKeys: [key] })];
  return (await target.request(describeConfigsApi, 4, newDescribeConfigsRequest({ resources }))).results[0]?.configs[0];
}

async function readAcls(target: KafkaConnection): Promise<readonly string[]> {
  const any = { resourceTypeFilter: 1, patternTypeFilter: 1, operation: 1, permissionType: 1 };
  const request = newDescribeAclsRequest({ ...any, resourceNameFilter: null, principalFilter: null, hostFilter: null });
  const { resources } = await target.request(describeAclsApi, 3, request);
  return resources.flatMap(({ resourceName, acls }) => acls.map((acl) => `${acl.principal} ${resourceName} ${acl.operation}`)).sort();
}

async function readFirstTimestamp({ port }: Broker, partition: number): Promise<bigint> {
  using connection = await KafkaConnection.open(port);
  return (await listOffset(connection, "orders", partition, 0n)).timestamp;
}

/** What has reached the target, as one line for each kind of thing. */
async function lookAtTarget({ port }: Broker): Promise<Readonly<Record<string, unknown>>> {
  using target = await KafkaConnection.open(port);
  const names = new Set((await readMetadata(target, null)).topics.map(({ name }) => name));
  const read = async (topic: string, partition = 0) => (names.has(topic) ? await fetchAll(target, topic, partition).catch(() => []) : []);
  const records: number[] = [];
  for (let partition = 0; partition < PARTITIONS; partition++) {
    const found = await read("orders", partition);
    const isInOrder = found.every(({ offset, value }, index) => offset === index && value.toString() === `${partition}-${index}`);
    records.push(isInOrder ? found.length : Number.NaN);
  }
  const groups = [newOffsetFetchRequestGroup({ groupId: "billing", topics: null })];
  const offsets = await target.request(offsetFetchApi, 9, newOffsetFetchRequest({ groups }));
  const committed = offsets.groups[0]?.topics.flatMap(({ name, partitions }) =>
    partitions.map((p) => ({ name, at: Number(p.committedOffset) })),
  );
  return {
    records,
    retention: (await readTopicSetting(target, "retention.ms"))?.value,
    policy: (await readTopicSetting(target, "cleanup.policy", "prices"))?.value,
    // Source 1 is a topic's own setting.
    hasTimestampType: (await readTopicSetting(target, "message.timestamp.type"))?.configSource === 1,
    acls: await readAcls(target),
    transactions: (await target.request(listTransactionsApi, 0, newListTransactionsRequest())).transactionStates.length,
    group: committed?.map(({ name, at }) => `${name} ${at > 0 && at <= READ ? "skips nothing" : at}`),
    checkpoints: (await read("old.checkpoints.internal")).length > 0,
    heartbeats: (await read("old.heartbeats")).length > 0,
  };
}

const wantedWith = (records: number, group: string) => ({
  records: Array<number>(PARTITIONS).fill(records),
  retention: "-1",
  policy: "compact",
  hasTimestampType: false,
  acls: [`User:bob orders ${Operation.READ}`, `User:carol orders ${Operation.READ}`],
  transactions: 0,
  group: [`orders ${group}`],
  checkpoints: true,
  heartbeats: true,
});

/** A folder with the page's `mm2.properties`, in which its commands run. */
class MigrationPage {
  /** MirrorMaker's log. */
  readonly lines: string[] = [];
  readonly #folder: string;
  readonly #startLine: string;
  readonly #checks: readonly TourBlock[];

  constructor(folder: string, source: Broker, target: Broker, extraSettings: readonly string[]) {
    const toAddresses = (text: string, kafka: Broker, weir: Broker) =>
      text.replaceAll("kafka-host:9092", `127.0.0.1:${kafka.port}`).replaceAll("weir-host:9092", `127.0.0.1:${weir.port}`);
    const [steps = "", wayBack = ""] = readSection("migration.md", "## MirrorMaker").split("\n### From Weir to Kafka\n");
    const page = toAddresses(steps, source, target);
    const back = toAddresses(wayBack, target, source);
    if (`${page}${back}`.includes(":9092"))
      throw new Error("docs/migration.md#mirrormaker has an address that this program does not replace");
    const readFiles = (text: string) => [...text.matchAll(/^```properties\n(.*?)^```$/gms)].map(([, file]) => file);
    const settings = target.kind === "kafka" ? [readFiles(page)[0], ...readFiles(back)] : readFiles(page);
    writeFileSync(join(folder, "mm2.properties"), [...settings, ...extraSettings].join("\n"));
    const [start, ...checks] = readBlocks(page);
    if (start?.lines.length !== 1 || checks.length === 0)
      throw new Error("docs/migration.md#mirrormaker must start MirrorMaker and then check it");
    this.#folder = folder;
    this.#startLine = start.lines[0]!;
    this.#checks = checks;
    const programs = {
      "connect-mirror-maker.sh": connectCommand("mirror.MirrorMaker"),
      "kafka-get-offsets.sh": [kafkaTool, "get-offsets"],
      weir: [weirExecutable],
    };
    mkdirSync(join(folder, "bin"));
    for (const [name, command] of Object.entries(programs)) {
      writeFileSync(join(folder, "bin", name), `#!/bin/sh\nexec '${command.join("' '")}' "$@"\n`, { mode: 0o755 });
    }
  }

  #toCommand(script: string): readonly string[] {
    return ["bash", "-ec", `cd "$0"; PATH=$0/bin:$PATH; ${script}`, this.#folder];
  }

  /** Runs MirrorMaker until `look` answers `wanted` or the time is up. Returns the last answer. */
  async mirrorUntil(look: () => Promise<unknown>, wanted: unknown): Promise<unknown> {
    let isStopping = false;
    const program = new LineProgram(this.#toCommand(`exec ${this.#startLine}`), (line) => {
      if (!isStopping) this.lines.push(line);
    });
    const deadline = performance.now() + STEP_WITHIN_MS;
    let found: unknown;
    try {
      do {
        await Bun.sleep(POLL_MS);
        found = await look();
      } while (!Bun.deepEquals(found, wanted) && !program.hasExited && performance.now() < deadline);
    } finally {
      // It closes its clients before the timers that use them, and these complain.
      isStopping = true;
      await program.stop(STEP_WITHIN_MS);
    }
    return found;
  }

  /** Runs the commands of the cut-over. Answers those that failed or did not print what the page shows. */
  async findFailedChecks(): Promise<readonly string[]> {
    const failed: string[] = [];
    for (const { lines, promised } of this.#checks) {
      const { exitCode, stdout, stderr } = await runTool(this.#toCommand(lines.join("\n")));
      if (exitCode !== 0 || findBroken(promised, stdout).length > 0) failed.push(`${lines.join("\n")}\n${stdout}${stderr}`);
    }
    return failed;
  }
}

export interface MirrorResult {
  /** What the target held after the first run, at the cut-over, and after MirrorMaker was stopped. */
  readonly found: readonly unknown[];
  readonly wanted: readonly unknown[];
  readonly errors: readonly string[];
  readonly warnings: readonly string[];
  readonly log: string;
}

/** The page's way back leads to three Kafka brokers. A target of one needs these too. */
const ONE_REPLICA = ["", "checkpoints.topic.", "heartbeats.topic.", "offset.storage.", "status.storage.", "config.storage."].map(
  (prefix) => `${prefix}replication.factor = 1`,
);

async function migrate(page: MigrationPage, source: Broker, target: Broker): Promise<Pick<MirrorResult, "found" | "wanted">> {
  await prepareSource(source);
  // MirrorMaker has at most ten notes of copied offsets in flight, and skips others. If other partitions took those, the group's partition
  // would get only a note of its end, and no earlier offset could be translated. So the others get their records later.
  const later = [...Array(PARTITIONS).keys()];
  await write(source, 0, later.splice(0, 1));
  await commitOffset(source.port, "billing", "orders", BigInt(NOT_COPIED + READ));
  const whileLagging = wantedWith(RECORDS, "skips nothing");
  const first = await page.mirrorUntil(async () => {
    const found = await lookAtTarget(target);
    if (found.checkpoints) await write(source, 0, later.splice(0));
    return found;
  }, whileLagging);

  await write(source, RECORDS);
  await commitOffset(source.port, "billing", "orders", BigInt(NOT_COPIED + 2 * RECORDS));
  const atEnd = wantedWith(2 * RECORDS, `${2 * RECORDS}`);
  const atCutOver = { ...atEnd, failedChecks: [] };
  const second = await page.mirrorUntil(async () => {
    const found = await lookAtTarget(target);
    return Bun.deepEquals(found, atEnd) ? { ...found, failedChecks: await page.findFailedChecks() } : found;
  }, atCutOver);

  const last = {
    usersAndQuotas: await configureUser(target, "--describe"),
    timestamp: Number(await readFirstTimestamp(target, 1)),
  };
  return {
    found: [first, second, last],
    wanted: [whileLagging, atCutOver, { usersAndQuotas: "", timestamp: Number(await readFirstTimestamp(source, 1)) }],
  };
}

export async function mirror(from: Kind, to: Kind): Promise<MirrorResult> {
  using sourceFolder = new TemporaryFolder("mirror-source");
  using targetFolder = new TemporaryFolder("mirror-target");
  using pageFolder = new TemporaryFolder("mirror-page");
  const brokers: Broker[] = [];
  try {
    const source = await startBroker(from, sourceFolder.path, "source");
    brokers.push(source);
    const target = await startBroker(to, targetFolder.path, "target");
    brokers.push(target);
    const page = new MigrationPage(pageFolder.path, source, target, to === "kafka" ? ONE_REPLICA : []);
    const result = await migrate(page, source, target);
    const log = page.lines.join("\n");
    // An entry may have further lines, as for an exception.
    const entries = log.split(/^\[\d[^\]]*\] /m);
    const select = (level: RegExp) => entries.filter((entry) => level.test(entry)).map((entry) => entry.slice(0, ENTRY_CHARACTERS));
    return { ...result, errors: select(/^(?:ERROR|FATAL) /), warnings: select(/^WARN /), log };
  } finally {
    await Promise.all(brokers.map((broker) => broker.stop()));
  }
}

if (import.meta.main) {
  const [from, to] = process.argv.slice(2).map((name) => KINDS.find((kind) => kind === name));
  if (from === undefined || to === undefined) throw new Error("usage: mirror-maker.ts weir|kafka weir|kafka");
  const { log, ...result } = await mirror(from, to);
  await Bun.write(join(repositoryRoot, "build", "conformance", `mirror-${from}-${to}.log`), log);
  console.log(JSON.stringify(result, null, 1));
  process.exit(Bun.deepEquals(result.found, result.wanted) && result.errors.length === 0 ? 0 : 1);
}
