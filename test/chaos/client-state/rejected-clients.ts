/**
 * Seven client libraries with their default retries meet a broker whose memory for client state is full. They have the address and the
 * client id of the application that has filled it.
 *
 * Each program prints `trying`, and then `error TEXT` or `done`. After an error it tries again with a new client, as an application would.
 * A consumer prints `read` before it commits.
 */
import { join } from "node:path";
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

export const ACTIONS = ["produce", "transact", "subscribe", "assign"] as const;
export type Action = (typeof ACTIONS)[number];

const TOPIC = "orders";
const CLIENTS = join(repositoryRoot, "test/conformance/support/clients");
/** The broker stays full for this long after every program has begun. */
const FULL_MS = 8_000;
/** These cannot assign partitions and commit to a group in one consumer. */
const WITHOUT_ASSIGN = ["franz-go", "Sarama", "KafkaJS"];

export interface Outcome {
  readonly library: string;
  /** The first error that the application has seen. */
  readonly error: string | undefined;
  readonly hasReadWhileFull: boolean;
  /** From the moment at which there was room. It is negative if the client did not need that. */
  readonly doneAfterMs: number;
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

/** Returns the groups whose deletion makes room. */
async function fill(connection: KafkaConnection): Promise<string[]> {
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
  return groups.slice(0, 50);
}

/** `stored` is what the topic has in the end, and `shown` the output of `weir cluster clients` while the broker was full. */
export async function rejectClients(action: Action) {
  const commands = Object.entries(await listCommands()).filter(([library]) => action !== "assign" || !WITHOUT_ASSIGN.includes(library));
  using memory = new LimitedMemory(600 * 2 ** 20);
  await using cluster = new LocalBrokers();
  const oneShard = { "offsets.topic.num.partitions": "1", "transaction.state.log.num.partitions": "1" };
  await cluster.add(1, { cloud: "none", "group.initial.rebalance.delay.ms": "0", ...oneShard }, weirExecutable, {}, [], memory.wrapper);
  const { kafkaPort, bootstrap } = cluster.get(1);
  const weir = (words: string[], stdin = "") => mustRunTool([weirExecutable, ...words, "--bootstrap-server", bootstrap], { stdin });
  using connection = await KafkaConnection.open(kafkaPort);
  connection.clientId = "shared";
  await createTopicRaw(connection, WIDE.name, { partitions: WIDE.partitions });
  await createTopicRaw(connection, TOPIC, { partitions: 1 });
  await weir(["produce", TOPIC], "first\n");
  for (const keyType of [0, 1])
    await askUntil(
      () => connection.request(findCoordinatorApi, 2, newFindCoordinatorRequest({ key: "any", keyType })),
      ({ errorCode }) => errorCode === 0,
    );
  const succeeds = (code: number): boolean => code === 0;
  await askUntil(() => commitOffsets(connection, "first", 1), succeeds);
  await askUntil(() => takeTransactionalId(connection, "first"), succeeds);
  const groupsNames = await fill(connection);

  await using programs = new AsyncDisposableStack();
  const runs = commands.map(([library, command]) => {
    const lines: { text: string; atMs: number }[] = [];
    const program = new LineProgram([...command, action, bootstrap, TOPIC, library], (text) =>
      lines.push({ text, atMs: performance.now() }),
    );
    programs.defer(() => program.kill());
    return { library, find: (word: string) => lines.find(({ text }) => text.startsWith(word)) };
  });
  const awaitAll = (word: string) =>
    askUntil(
      async () => runs.filter(({ find }) => !find(word)).map(({ library }) => library),
      (left) => left.length === 0,
      60_000,
    );
  await awaitAll("trying");
  await Bun.sleep(FULL_MS);
  const shown = await weir(["cluster", "clients"]);
  const roomMs = performance.now();
  await connection.request(deleteGroupsApi, 1, newDeleteGroupsRequest({ groupsNames }));
  await awaitAll("done");
  const outcomes = runs.map(
    ({ library, find }): Outcome => ({
      library,
      error: find("error")?.text.slice("error ".length),
      hasReadWhileFull: (find("read")?.atMs ?? roomMs) < roomMs,
      doneAfterMs: Math.round(find("done")!.atMs - roomMs),
    }),
  );
  const stored = await mustRunTool(["kcat", "-C", "-b", bootstrap, "-t", TOPIC, "-e", "-q"]);
  return { outcomes, shown, stored: stored.trim().split("\n") };
}
