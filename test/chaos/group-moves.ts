/**
 * Members leave or are killed while their coordinator moves in a rolling restart of three brokers. Needs Kafka's jars and the Python clients.
 *
 *   bun test/chaos/group-moves.ts [--rounds 20] [--session-ms 45000] [--heartbeat-ms 5000] [--override KEY=VALUE]...
 *     [--server weir|kafka] [--client java|librdkafka] [--record-ms 100]
 *
 * There is a group for each client, protocol and ending, with one member that stays. In each round a second member joins each group. Then the
 * coordinator's broker is stopped, and those members end up to 1.5 s later. Brokers are restarted until every group has gone on, which
 * means that the member that stays has read the other one's partition. `--heartbeat-ms` is for the consumer protocol. Classic members use 1 s.
 * Each partition gets a record every `--record-ms`, and members commit after each poll.
 *
 * Times are printed, and are never a finding. The exit code is 1 if a group does not go on, or a member that stays is expelled.
 * The logs of the brokers, and the debug logs of librdkafka's members that stay, are kept in `build/chaos/group-moves/`.
 */
import { createWriteStream, mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { findCoordinatorApi, newFindCoordinatorRequest } from "../../src/protocol/messages/find-coordinator.ts";
import { consumerKinds, type MemberKind, MemberProcess, memberKinds } from "../conformance/kafka/groups/groups-members.ts";
import { groupSettings } from "../conformance/kafka/groups/groups-stage.ts";
import { KafkaConnection } from "../support/kafka-connection.ts";
import { createTopicRaw, produceValues, readMetadata } from "../support/raw-client.ts";
import { TemporaryFolder } from "../support/temporary.ts";
import { repositoryRoot } from "../support/tools.ts";
import { type Cluster, parseServerKind, type ServerKind, startCluster } from "./cluster/brokers.ts";
import { waitUntil } from "./cluster/stage.ts";

const NAMES = ["java", "java consumer", "confluent-kafka", "confluent-kafka consumer"];
const KINDS = [...memberKinds, ...consumerKinds].filter(({ name }) => NAMES.includes(name));
const ENDINGS = ["leave", "kill"] as const;
const LOGS = join(repositoryRoot, "build", "chaos", "group-moves");
const TOPIC = "orders";
const PARTITIONS = 2;
const BROKERS = 3;
/** The rounds take turns with these times between the broker's SIGTERM and the end of the members. */
const DELAYS_MS = [0, 100, 20, 400, 50, 200, 10, 800, 30, 1_500];
/** Beyond the session. */
const PATIENCE_MS = 90_000;

/** A log line about an expired member. Kafka words it differently for each protocol. */
const EXPIRY =
  /group\.member-expired.* member=(\S+)|Member (\S+) (?:in group \S+ has failed|fenced from the group because the member session expired)/;

export interface GroupMovesOptions {
  readonly server: ServerKind;
  /** Undefined runs the members of both clients. */
  readonly client?: string | undefined;
  readonly recordMs: number;
  readonly rounds: number;
  readonly sessionMs: number;
  readonly heartbeatMs: number;
  readonly settings: Readonly<Record<string, string>>;
  readonly say: (line: string) => void;
}

export interface GroupResult {
  readonly title: string;
  /** For each round, from the member's signal until the group went on. */
  readonly waitsMs: readonly number[];
  /** Members that were ended, and that a coordinator removed by their session. */
  readonly expiredCount: number;
}

export function whyNoGroupMoves(): string | undefined {
  return KINDS.find(({ missing }) => missing !== undefined)?.missing;
}

class Group {
  readonly id: string;
  readonly title: string;
  readonly waitsMs: number[] = [];
  /** Of the member that comes and goes: what it has read last. */
  partition: number | undefined;
  readonly #kind: MemberKind;
  readonly #ending: (typeof ENDINGS)[number];
  #visitor: MemberProcess | undefined;
  #endedMs: number | undefined;

  constructor(kind: MemberKind, number: number) {
    this.#kind = kind;
    this.#ending = ENDINGS[number]!;
    this.id = `${toGroupPrefix(kind)}-${number}`;
    this.title = `${kind.name}, ${this.#ending}`;
  }

  get isWaiting(): boolean {
    return this.#endedMs !== undefined;
  }

  visit(bootstrap: string, sessionMs: number): MemberProcess {
    this.partition = undefined;
    this.#visitor = new MemberProcess(this.#kind, this.title, [bootstrap, TOPIC, this.id, "-", `${sessionMs}`], ({ kind, partition }) => {
      if (kind === "R" && !this.isWaiting) this.partition = partition;
    });
    return this.#visitor;
  }

  async endVisit(): Promise<void> {
    this.#endedMs = Date.now();
    await (this.#ending === "leave" ? this.#visitor?.leave(PATIENCE_MS) : this.#visitor?.kill());
  }

  /** By the member that stays. */
  noteRead(partition: number, atMs: number): void {
    if (partition !== this.partition || this.#endedMs === undefined || atMs < this.#endedMs) return;
    this.waitsMs.push(Math.round(atMs - this.#endedMs));
    this.#endedMs = undefined;
  }
}

function toGroupPrefix({ name }: MemberKind): string {
  return name.replaceAll(" ", "-");
}

function listPorts({ bootstrap }: Cluster): readonly number[] {
  return bootstrap.split(",").map((address) => Number(address.split(":")[1]));
}

async function produce(cluster: Cluster, recordMs: number, signal: AbortSignal): Promise<void> {
  const ports = listPorts(cluster);
  for (let turn = 0; !signal.aborted; turn++) {
    try {
      using first = await KafkaConnection.open(ports[turn % ports.length]!);
      for (const { partitionIndex, leaderId } of (await readMetadata(first, [TOPIC])).topics[0]?.partitions ?? []) {
        using leader = await KafkaConnection.open(ports[leaderId - 1]!);
        await produceValues(leader, TOPIC, partitionIndex, [`${turn}`]);
      }
    } catch {
      // A broker restarts.
    }
    await Bun.sleep(recordMs);
  }
}

/** Kafka loses its majority if the next broker stops before the last one has caught up. */
async function isInSync(port: number): Promise<boolean> {
  using connection = await KafkaConnection.open(port);
  const { topics } = await readMetadata(connection, [TOPIC, "__consumer_offsets"]);
  return topics.every(({ partitions }) => partitions.length > 0 && partitions.every(({ isrNodes }) => isrNodes.length === BROKERS));
}

/** Returns the number of restarts. */
async function runRound(cluster: Cluster, groups: readonly Group[], delayMs: number, options: GroupMovesOptions): Promise<number> {
  const { server, sessionMs } = options;
  const { brokers } = cluster;
  using connection = await KafkaConnection.open(listPorts(cluster)[0]!);
  const { nodeId } = await connection.request(findCoordinatorApi, 3, newFindCoordinatorRequest({ key: groups[0]!.id }));
  const deadlineMs = performance.now() + sessionMs + PATIENCE_MS;
  let ended: Promise<unknown> | undefined;
  let count = 0;
  for (; count < brokers.length || groups.some(({ isWaiting }) => isWaiting); count++) {
    const waiting = groups.filter(({ isWaiting }) => isWaiting).map(({ title }) => title);
    if (waiting.length > 0 && performance.now() > deadlineMs)
      throw new Error(`after ${count} restarts, these groups have not gone on: ${waiting.join("; ")}`);
    const broker = brokers[(nodeId - 1 + count) % brokers.length]!;
    broker.signal("SIGTERM");
    if (ended === undefined) {
      await Bun.sleep(delayMs);
      ended = Promise.all(groups.map((group) => group.endVisit()));
    }
    const exitCode = await broker.waitExit();
    // A JVM that ends on SIGTERM has the exit code 143.
    if (exitCode !== (server === "kafka" ? 143 : 0)) throw new Error(`broker ${broker.nodeId} ended with ${exitCode}`);
    await broker.start();
    if (server === "kafka") await waitUntil("all replicas are in sync", () => isInSync(listPorts(cluster)[broker.nodeId - 1]!));
    // An operator's script waits for the broker's readiness, and asks about once a second.
    await Bun.sleep(1_000);
  }
  await ended;
  return count;
}

export async function runGroupMoves(options: GroupMovesOptions): Promise<readonly GroupResult[]> {
  const { server, client, recordMs, rounds, sessionMs, heartbeatMs, settings, say } = options;
  const kinds = KINDS.filter((kind) => client === undefined || kind.client === client);
  if (kinds.length === 0) throw new Error(`no client "${client}"; there is java and librdkafka`);
  for (const kind of kinds) await kind.prepare();
  mkdirSync(LOGS, { recursive: true });
  using folder = new TemporaryFolder("group-moves");
  // With one partition, all groups move at the same moment.
  const all = { ...groupSettings(sessionMs, heartbeatMs), "offsets.topic.num.partitions": "1", ...settings };
  const cluster = await startCluster(server, { folder: folder.path, brokers: BROKERS, settings: all, store: "file" });
  const processes: MemberProcess[] = [];
  const stop = new AbortController();
  try {
    using connection = await KafkaConnection.open(listPorts(cluster)[0]!);
    await createTopicRaw(connection, TOPIC, { partitions: PARTITIONS, replicationFactor: server === "kafka" ? BROKERS : 1 });
    void produce(cluster, recordMs, stop.signal);
    const reading = new Set<Group>();
    const groups = kinds.flatMap((kind) => {
      const own = ENDINGS.map((_, number) => new Group(kind, number));
      const args = [cluster.bootstrap, TOPIC, toGroupPrefix(kind), "-", `${sessionMs}`, "groups=each"];
      if (kind.client === "librdkafka") args.push("debug=cgrp,broker,protocol");
      const sink: ConstructorParameters<typeof MemberProcess>[3] = ({ kind, number, partition, atUs }) => {
        if (kind !== "R") return;
        reading.add(own[number]!);
        own[number]!.noteRead(partition, atUs / 1000);
      };
      const staying = new MemberProcess(kind, kind.name, args, sink, { members: own.length, first: 0 });
      staying.child.stderr?.pipe(createWriteStream(join(LOGS, `${toGroupPrefix(kind)}.log`)));
      processes.push(staying);
      return own;
    });
    await waitUntil("every group reads", async () => reading.size === groups.length);
    for (let round = 0; round < rounds; round++) {
      processes.push(...groups.map((group) => group.visit(cluster.bootstrap, sessionMs)));
      await waitUntil("every second member reads", async () => {
        const idle = groups.filter(({ partition }) => partition === undefined).map(({ title }) => title);
        if (idle.length > 0) throw new Error(idle.join("; "));
        return true;
      });
      const delayMs = DELAYS_MS[round % DELAYS_MS.length]!;
      const restarts = await runRound(cluster, groups, delayMs, options);
      say(`round ${round + 1}, delay ${delayMs} ms, ${restarts} restarts: ${groups.map(({ waitsMs }) => waitsMs[round]).join(" ")}`);
    }
    const lines = cluster.brokers.flatMap((broker) => broker.log().split("\n")).filter((line) => EXPIRY.test(line));
    return groups.map(({ id, title, waitsMs }) => {
      // An expiry that a frozen partition could not store is logged only by the former coordinator.
      const members = lines.filter((line) => new RegExp(`[= ]${id}[ \\]]`).test(line)).map((line) => EXPIRY.exec(line)?.slice(1).join(""));
      return { title, waitsMs, expiredCount: new Set(members).size };
    });
  } catch (error) {
    for (const { name, stderr } of processes.filter(({ isRunning }) => isRunning)) say(`${name}: ${stderr.slice(-600)}`);
    throw error;
  } finally {
    for (const broker of cluster.brokers) writeFileSync(join(LOGS, `broker-${broker.nodeId}.log`), broker.log());
    stop.abort();
    await Promise.all(processes.map((each) => each.kill()));
    await cluster.stop();
  }
}

function formatTable(results: readonly GroupResult[]): string {
  const rows = results.map(({ title, waitsMs, expiredCount }) => {
    const sorted = waitsMs.toSorted((left, right) => left - right);
    return [title, sorted[sorted.length >> 1], sorted.at(-1), expiredCount];
  });
  const head = ["Group", "Median, ms", "Longest, ms", "Sessions that expired"];
  return [head, head.map(() => "---"), ...rows].map((row) => `| ${row.join(" | ")} |`).join("\n");
}

async function main(): Promise<number> {
  const text = (fallback: string) => ({ type: "string", default: fallback }) as const;
  const override = { type: "string", multiple: true, default: [] as string[] } as const;
  const { values } = parseArgs({
    options: {
      server: text("weir"),
      client: { type: "string" },
      "record-ms": text("100"),
      rounds: text("20"),
      "session-ms": text("45000"),
      "heartbeat-ms": text("5000"),
      override,
    },
  });
  const whyNot = whyNoGroupMoves();
  if (whyNot !== undefined) throw new Error(whyNot);
  const rounds = Number(values.rounds);
  const results = await runGroupMoves({
    server: parseServerKind(values.server),
    client: values.client,
    recordMs: Number(values["record-ms"]),
    rounds,
    sessionMs: Number(values["session-ms"]),
    heartbeatMs: Number(values["heartbeat-ms"]),
    settings: Object.fromEntries(values.override.map((pair) => pair.split(/=(.*)/, 2))),
    say: console.log,
  });
  console.log(`\n${formatTable(results)}`);
  return results.some(({ expiredCount }) => expiredCount > rounds) ? 1 : 0;
}

if (import.meta.main) process.exit(await main());
