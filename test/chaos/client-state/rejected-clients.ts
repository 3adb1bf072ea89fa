/**
 * Seven client libraries with their default retries meet a broker whose memory for client state is full. They have the address and the
 * client id of the application that has filled it.
 *
 * Each program prints `trying`, and in the end `done`. It keeps one client object. After `error TEXT`, it repeats the call that has failed.
 * A consumer prints `read VALUE` before it commits.
 */
import { join } from "node:path";
import { FREE_METADATA_CHARS } from "../../../src/group/group-sizes.ts";
import { deleteGroupsApi, newDeleteGroupsRequest } from "../../../src/protocol/messages/delete-groups.ts";
import { findCoordinatorApi, newFindCoordinatorRequest } from "../../../src/protocol/messages/find-coordinator.ts";
import { javaProgram, kafkaPeerHome, prepareGo, SHORT_LIVED } from "../../conformance/support/clients.ts";
import { compileJava } from "../../support/compile-java.ts";
import { python } from "../../support/installed-tools.ts";
import { KafkaConnection } from "../../support/kafka-connection.ts";
import { LimitedMemory } from "../../support/limited-memory.ts";
import { LineProgram } from "../../support/line-program.ts";
import { askUntil, LocalBrokers } from "../../support/local-brokers.ts";
import { createTopicRaw } from "../../support/raw-client.ts";
import { mustRunTool, repositoryRoot } from "../../support/tools.ts";
import { weirExecutable } from "../../support/weir-process.ts";
import { commitOffsets, WIDE } from "./floods.ts";
import { takeTransactionalId, writeWithNewProducer } from "./producer-floods.ts";

interface Rejection {
  readonly action: "produce" | "transact" | "subscribe" | "assign";
  /** It is set if the clients' groups exist before the flood. They then wait only when the overdraft for this growth is used up. */
  readonly growth?: "unusual" | "usual";
  /** What the topic needs so that a classic member's assignment is unusually large. */
  readonly partitions?: number;
}

export const REJECTIONS: Readonly<Record<string, Rejection>> = {
  "a new producer": { action: "produce" },
  "a new transactional id": { action: "transact" },
  "the join of a new group": { action: "subscribe" },
  "the OffsetFetch of a new group": { action: "assign" },
  "a member of an existing group": { action: "subscribe", growth: "usual" },
  "a large assignment": { action: "subscribe", growth: "unusual", partitions: 300 },
  "the commit of a new partition": { action: "assign", growth: "usual" },
};

const TOPIC = "orders";
const CLIENTS = join(repositoryRoot, "test/conformance/support/clients");
/** The broker stays full for this long after every program has begun. */
const FULL_MS = 15_000;
/** These cannot assign partitions and commit to a group in one consumer. */
const WITHOUT_ASSIGN = ["franz-go", "Sarama", "KafkaJS"];
/** All libraries also have the classic protocol. */
const FURTHER_PROTOCOLS: Readonly<Record<string, readonly string[]>> = {
  Java: ["consumer", "share"],
  librdkafka: ["consumer"],
  "franz-go": ["consumer"],
};

export interface Outcome {
  /** The library and its group protocol. It is also the client's group, its transactional id, and the value that it writes. */
  readonly name: string;
  readonly firstRead: string | undefined;
  /** The first error that the application has seen. */
  readonly error: string | undefined;
  readonly hasReadWhileFull: boolean;
  /** From the moment at which there was room. It is negative if the client did not need that, and undefined if it never finished. */
  readonly doneAfterMs: number | undefined;
}

async function listCommands(): Promise<Record<string, readonly string[]>> {
  const classes = join(repositoryRoot, "build/conformance/RejectedClient");
  await compileJava(classes, join(kafkaPeerHome, "tools-lib", "*"), join(CLIENTS, "java/RejectedClient.java"));
  const go = await prepareGo();
  const inPython = ["librdkafka", "aiokafka", "kafka-python"].map((name) => [
    name,
    [python, join(CLIENTS, "python/rejected_client.py"), name],
  ]);
  return {
    Java: javaProgram("tools", classes, "RejectedClient", SHORT_LIVED),
    "franz-go": [go, "franz-go", "rejected"],
    Sarama: [go, "sarama", "rejected"],
    KafkaJS: [process.execPath, join(CLIENTS, "kafkajs-rejected.ts")],
    ...Object.fromEntries(inPython),
  };
}

async function listClients({ action, growth }: Rejection) {
  const commands = Object.entries(await listCommands()).filter(([library]) => action !== "assign" || !WITHOUT_ASSIGN.includes(library));
  const isConsumer = action === "subscribe" || action === "assign";
  // Only a classic member sends an assignment, and a share group cannot begin with a commit.
  const isUsed = (protocol: string): boolean =>
    protocol === "share" ? action === "subscribe" && growth === undefined : isConsumer && growth !== "unusual";
  return commands.flatMap(([library, command]) =>
    ["classic", ...(FURTHER_PROTOCOLS[library] ?? []).filter(isUsed)].map((protocol) => ({
      name: `${library}-${protocol}`,
      command,
      protocol,
    })),
  );
}

/** Returns the groups whose deletion makes room. */
async function fill(connection: KafkaConnection, { growth }: Rejection): Promise<string[]> {
  // These groups grow later. Each takes 200 kB with long metadata, and 13 kB with metadata that is always allowed.
  const small = Array.from({ length: growth === undefined ? 0 : 1_000 }, (_, index) => `small-${index}`);
  await Promise.all(small.map((group) => commitOffsets(connection, group, 1)));
  const groups: string[] = [];
  for (const [count, chars] of [
    [WIDE.partitions, 4_000],
    [WIDE.partitions, 0],
    [1, 0],
  ] as const) {
    do groups.push(`job-${groups.length}`);
    while ((await commitOffsets(connection, groups.at(-1)!, count, "x".repeat(chars))) === 0);
  }
  for (let count = 0; (await takeTransactionalId(connection, `job-${count}`)) === 0; count++);
  while ((await writeWithNewProducer(connection, WIDE)) === 0);
  for (const chars of growth === "usual" ? [4_000, FREE_METADATA_CHARS] : [4_000])
    while (small.length > 0 && (await commitOffsets(connection, small.pop()!, WIDE.partitions, "x".repeat(chars), -1)) === 0);
  // What is left is less than one of those offsets. Short ones take it.
  if (growth !== undefined) await commitOffsets(connection, small.pop()!, WIDE.partitions);
  return groups.slice(0, growth === undefined ? 50 : 200);
}

/** `stored` is what the topic has in the end, and `shown` the output of `weir cluster clients` while the broker was full. */
export async function rejectClients(rejection: Rejection) {
  const { action, growth, partitions = 1 } = rejection;
  const clients = await listClients(rejection);
  using memory = new LimitedMemory(600 * 2 ** 20);
  await using cluster = new LocalBrokers();
  const oneShard = { "offsets.topic.num.partitions": "1", "transaction.state.log.num.partitions": "1" };
  await cluster.add(1, { cloud: "none", "group.initial.rebalance.delay.ms": "0", ...oneShard }, weirExecutable, {}, [], memory.wrapper);
  const { kafkaPort, bootstrap } = cluster.get(1);
  const weir = (words: string[], stdin = "") => mustRunTool([weirExecutable, ...words, "--bootstrap-server", bootstrap], { stdin });
  using connection = await KafkaConnection.open(kafkaPort);
  connection.clientId = "shared";
  await createTopicRaw(connection, WIDE.name, { partitions: WIDE.partitions });
  await createTopicRaw(connection, TOPIC, { partitions });
  await weir(["produce", TOPIC, "--partition", "0"], "first\n");
  for (const keyType of [0, 1])
    await askUntil(
      () => connection.request(findCoordinatorApi, 2, newFindCoordinatorRequest({ key: "any", keyType })),
      ({ errorCode }) => errorCode === 0,
    );
  const succeeds = (code: number): boolean => code === 0;
  await askUntil(() => commitOffsets(connection, "first", 1), succeeds);
  await askUntil(() => takeTransactionalId(connection, "first"), succeeds);
  for (const { name, protocol } of clients) {
    if (growth !== undefined) await commitOffsets(connection, name, 1);
    if (protocol === "share") await weir(["config", "set", "group", name, "share.auto.offset.reset=earliest"]);
  }
  const groupsNames = await fill(connection, rejection);

  await using programs = new AsyncDisposableStack();
  const runs = clients.map(({ name, command, protocol }) => {
    const lines: { text: string; atMs: number }[] = [];
    const program = new LineProgram([...command, action, bootstrap, TOPIC, name, protocol], (text) =>
      lines.push({ text, atMs: performance.now() }),
    );
    programs.defer(() => program.kill());
    return { name, find: (word: string) => lines.find(({ text }) => text.startsWith(word)) };
  });
  const awaitAll = (word: string) =>
    askUntil(
      async () => runs.filter(({ find }) => !find(word)).map(({ name }) => name),
      (left) => left.length === 0,
      60_000,
    );
  await awaitAll("trying");
  await Bun.sleep(FULL_MS);
  const shown = await weir(["cluster", "clients"]);
  const roomMs = performance.now();
  await connection.request(deleteGroupsApi, 1, newDeleteGroupsRequest({ groupsNames }));
  // A client that never finishes shows in its outcome.
  await awaitAll("done").catch(() => {});
  const outcomes = runs.map(
    ({ name, find }): Outcome => ({
      name,
      firstRead: find("read")?.text.slice("read ".length),
      error: find("error")?.text.slice("error ".length),
      hasReadWhileFull: (find("read")?.atMs ?? roomMs) < roomMs,
      doneAfterMs: find("done") && Math.round(find("done")!.atMs - roomMs),
    }),
  );
  const stored = await mustRunTool(["kcat", "-C", "-b", bootstrap, "-t", TOPIC, "-e", "-q"]);
  return { outcomes, shown, stored: stored.trim().split("\n") };
}
