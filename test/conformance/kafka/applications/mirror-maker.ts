/**
 * MirrorMaker 2 between two brokers: records, topic settings, ACLs, heartbeats and checkpoints with committed offsets reach the target, also after a restart,
 * and its log has no error. All settings are MirrorMaker's defaults, except for shorter intervals and the offsets of groups, which it does not copy by default.
 *
 *   bun test/conformance/kafka/applications/mirror-maker.ts weir|kafka weir|kafka      from the first to the second; its log goes to build/conformance/
 *
 * Needs a JDK and test/support/kafka-peer/setup.sh once.
 */
import { existsSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { STANDARD_AUTHORIZER } from "../../../../src/config/security/authorizer-settings.ts";
import { createAclsApi, newAclCreation, newCreateAclsRequest } from "../../../../src/protocol/messages/create-acls.ts";
import { describeAclsApi, newDescribeAclsRequest } from "../../../../src/protocol/messages/describe-acls.ts";
import {
  describeConfigsApi,
  newDescribeConfigsRequest,
  newDescribeConfigsResource,
} from "../../../../src/protocol/messages/describe-configs.ts";
import { newOffsetFetchRequest, newOffsetFetchRequestGroup, offsetFetchApi } from "../../../../src/protocol/messages/offset-fetch.ts";
import { KafkaConnection } from "../../../support/kafka-connection.ts";
import { startKafkaPeer } from "../../../support/kafka-peer.ts";
import { LineProgram } from "../../../support/line-program.ts";
import { createTopicRaw, fetchAll, produceValues, readMetadata } from "../../../support/raw-client.ts";
import { TemporaryFolder } from "../../../support/temporary.ts";
import { repositoryRoot } from "../../../support/tools.ts";
import { WeirProcess } from "../../../support/weir-process.ts";
import { hasKafkaTools, kafkaPeerHome } from "../../support/clients.ts";
import { commitOffset } from "../../support/commit-offset.ts";

const mirrorLibrary = join(kafkaPeerHome, "mirror-lib");
export const hasMirrorMaker = hasKafkaTools && existsSync(mirrorLibrary);

const KINDS = ["weir", "kafka"] as const;
export type Kind = (typeof KINDS)[number];

/** ACLs are copied only where there is an authorizer. */
const SETTINGS = { "authorizer.class.name": STANDARD_AUTHORIZER, "super.users": "User:ANONYMOUS" };
const PARTITIONS = 3;
const RECORDS = 100;
const COMMITTED = 60;
/** A cluster of one Kafka broker needs them. Weir accepts the defaults. */
const ONE_REPLICA = [
  "",
  "checkpoints.topic.",
  "heartbeats.topic.",
  "offset-syncs.topic.",
  "offset.storage.",
  "status.storage.",
  "config.storage.",
].map((prefix) => `${prefix}replication.factor = 1`);
const STEP_WITHIN_MS = 180_000;
const POLL_MS = 200;
const ENTRY_CHARACTERS = 2000;

/** `mainClass`: below org.apache.kafka.connect. Its log goes to `sink`. */
export function startConnect(mainClass: string, settingsFile: string, sink: (line: string) => void): LineProgram {
  const options = ["-Xmx384m", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC"];
  const logging = `-Dlog4j2.configurationFile=${join(kafkaPeerHome, "log4j2.yaml")}`;
  const command = ["java", ...options, logging, "-cp", join(mirrorLibrary, "*"), `org.apache.kafka.connect.${mainClass}`, settingsFile];
  return new LineProgram(command, sink);
}

interface Broker {
  readonly port: number;
  stop(): Promise<unknown>;
}

async function startBroker(kind: Kind, folder: string): Promise<Broker> {
  if (kind === "weir") {
    const weir = await WeirProcess.start({ folder, settings: SETTINGS });
    return { port: weir.kafkaPort, stop: () => weir.kill() };
  }
  return await startKafkaPeer(folder, SETTINGS, 384);
}

const valuesOf = (partition: number, from: number): string[] =>
  Array.from({ length: RECORDS }, (_, index) => `${partition}-${from + index}`);

async function prepareSource({ port }: Broker): Promise<void> {
  using source = await KafkaConnection.open(port);
  // The records of `produceValues` are years old.
  await createTopicRaw(source, "orders", { partitions: PARTITIONS, configs: { "retention.ms": "-1" } });
  const acl = { resourceType: 2, resourceName: "orders", resourcePatternType: 3, principal: "User:bob", host: "*", permissionType: 3 };
  await source.request(createAclsApi, 3, newCreateAclsRequest({ creations: [newAclCreation({ ...acl, operation: 3 })] }));
  await commitOffset(port, "readers", "orders", BigInt(COMMITTED));
}

async function write({ port }: Broker, from: number): Promise<void> {
  using source = await KafkaConnection.open(port);
  for (let partition = 0; partition < PARTITIONS; partition++) {
    // Kafka names a topic a moment before it takes records for it.
    while ((await produceValues(source, "orders", partition, valuesOf(partition, from))).errorCode !== 0) await Bun.sleep(POLL_MS);
  }
}

/** What has reached the target, as one line for each kind of thing. */
async function lookAtTarget({ port }: Broker): Promise<Readonly<Record<string, unknown>>> {
  using target = await KafkaConnection.open(port);
  const names = new Set((await readMetadata(target, null)).topics.map(({ name }) => name));
  const read = async (topic: string, partition = 0) => (names.has(topic) ? await fetchAll(target, topic, partition).catch(() => []) : []);
  const records: number[] = [];
  for (let partition = 0; partition < PARTITIONS; partition++) {
    const found = (await read("source.orders", partition)).map(({ value }) => Buffer.from(value ?? []).toString());
    const isInOrder = found.every((value, index) => value === `${partition}-${index}`);
    records.push(isInOrder ? found.length : Number.NaN);
  }
  const resources = [newDescribeConfigsResource({ resourceType: 2, resourceName: "source.orders", configurationKeys: ["retention.ms"] })];
  const configs = await target.request(describeConfigsApi, 4, newDescribeConfigsRequest({ resources }));
  const any = { resourceTypeFilter: 2, patternTypeFilter: 1, operation: 1, permissionType: 1 };
  const acls = await target.request(
    describeAclsApi,
    3,
    newDescribeAclsRequest({ ...any, resourceNameFilter: null, principalFilter: null, hostFilter: null }),
  );
  const groups = [newOffsetFetchRequestGroup({ groupId: "readers", topics: null })];
  const offsets = await target.request(offsetFetchApi, 9, newOffsetFetchRequest({ groups }));
  const committed = offsets.groups[0]?.topics.flatMap(({ name, partitions }) =>
    partitions.map((p) => ({ name, at: Number(p.committedOffset) })),
  );
  return {
    records,
    retention: configs.results[0]?.configs[0]?.value,
    acls: acls.resources.flatMap(({ resourceName, acls: found }) => found.map(({ principal }) => `${principal} ${resourceName}`)),
    // MirrorMaker translates an offset to one at or below it.
    group: committed?.map(({ name, at }) => `${name} ${at > 0 && at <= COMMITTED ? "translated" : at}`),
    checkpoints: (await read("source.checkpoints.internal")).length > 0,
    heartbeats: (await read("source.heartbeats")).length > 0,
  };
}

const wantedWith = (records: number) => ({
  records: Array<number>(PARTITIONS).fill(records),
  retention: "-1",
  acls: ["User:bob source.orders"],
  group: ["source.orders translated"],
  checkpoints: true,
  heartbeats: true,
});

class MirrorMaker {
  readonly lines: string[] = [];
  #isStopping = false;
  readonly #settings: string;

  constructor(folder: string, source: Broker, target: Broker, isKafka: boolean) {
    this.#settings = join(folder, "mm2.properties");
    const settings = [
      "clusters = source, target",
      `source.bootstrap.servers = 127.0.0.1:${source.port}`,
      `target.bootstrap.servers = 127.0.0.1:${target.port}`,
      "source->target.enabled = true",
      "sync.group.offsets.enabled = true",
      ...["sync.group.offsets", "emit.checkpoints", "refresh.topics", "refresh.groups", "sync.topic.acls", "sync.topic.configs"].map(
        (name) => `${name}.interval.seconds = 1`,
      ),
      ...(isKafka ? ONE_REPLICA : []),
    ];
    writeFileSync(this.#settings, `${settings.join("\n")}\n`);
  }

  start(): LineProgram {
    this.#isStopping = false;
    return startConnect("mirror.MirrorMaker", this.#settings, (line) => {
      if (!this.#isStopping) this.lines.push(line);
    });
  }

  /** Runs it until the target holds everything. Answers what the target lacked when the time was up. */
  async runUntil(target: Broker, records: number): Promise<unknown> {
    const program = this.start();
    const deadline = performance.now() + STEP_WITHIN_MS;
    const wanted = wantedWith(records);
    let found: unknown;
    try {
      do {
        await Bun.sleep(POLL_MS);
        found = await lookAtTarget(target);
      } while (!Bun.deepEquals(found, wanted) && !program.hasExited && performance.now() < deadline);
    } finally {
      // It closes its clients before the timers that use them, and these complain.
      this.#isStopping = true;
      await program.stop(STEP_WITHIN_MS);
    }
    return found;
  }
}

export interface MirrorResult {
  /** What the target held after the first run, and after the second. */
  readonly found: readonly unknown[];
  readonly wanted: readonly unknown[];
  readonly errors: readonly string[];
  readonly warnings: readonly string[];
  readonly log: string;
}

export async function mirror(from: Kind, to: Kind): Promise<MirrorResult> {
  using sourceFolder = new TemporaryFolder("mirror-source");
  using targetFolder = new TemporaryFolder("mirror-target");
  const brokers: Broker[] = [];
  try {
    const source = await startBroker(from, sourceFolder.path);
    brokers.push(source);
    const target = await startBroker(to, targetFolder.path);
    brokers.push(target);
    await prepareSource(source);
    await write(source, 0);
    const mirrorMaker = new MirrorMaker(sourceFolder.path, source, target, [from, to].includes("kafka"));
    const first = await mirrorMaker.runUntil(target, RECORDS);
    await write(source, RECORDS);
    const second = await mirrorMaker.runUntil(target, 2 * RECORDS);
    // An entry may have further lines, as for an exception.
    const entries = mirrorMaker.lines.join("\n").split(/^\[\d[^\]]*\] /m);
    const select = (level: RegExp) => entries.filter((entry) => level.test(entry)).map((entry) => entry.slice(0, ENTRY_CHARACTERS));
    return {
      found: [first, second],
      wanted: [wantedWith(RECORDS), wantedWith(2 * RECORDS)],
      errors: select(/^(?:ERROR|FATAL) /),
      warnings: select(/^WARN /),
      log: mirrorMaker.lines.join("\n"),
    };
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
