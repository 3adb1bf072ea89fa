/**
 * A team with Kafka Streams, Kafka Connect, Avro and ACLs moves from Apache Kafka into the tenant `shop`, while its input flows. Streams
 * counts `in` exactly once, and Connect copies it to `copy.in`. The applications restart with another `Address`, and change nothing else.
 */
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { alterClientQuotasApi } from "../../../src/protocol/messages/alter-client-quotas.ts";
import { ConnectWorker } from "../../conformance/kafka/applications/connect-worker.ts";
import { StreamsCountChecker } from "../../conformance/kafka/applications/streams-check.ts";
import { buildStreams, startStreams } from "../../conformance/kafka/applications/streams-program.ts";
import { startPythonClient } from "../../conformance/product/registry/clients.ts";
import { SHORT_LIVED } from "../../conformance/support/clients.ts";
import { KafkaConnection } from "../../support/kafka-connection.ts";
import { produceBatch } from "../../support/raw-client.ts";
import { encodeBatch } from "../../support/record-batch.ts";
import { passwordOf } from "../../support/secured-broker.ts";
import { TemporaryFolder } from "../../support/temporary.ts";
import { waitUntil } from "../cluster/stage.ts";
import { type Address, Neighbour, type SharedWeir, startSharedWeir, startTeamKafka } from "./tenant-sides.ts";

type TeamKafka = Awaited<ReturnType<typeof startTeamKafka>>;

const [PARTITIONS, KEYS, INPUTS_A_STEP, STEP_MS] = [2, 7, 5, 100];
const PATIENCE = { limitMs: 300_000, everyMs: 2_000 };
const ORDER = JSON.stringify({ type: "record", name: "Order", fields: [{ name: "id", type: "int" }] });
const ACLS = [
  "User:connect --topic * --group * --operation All",
  "User:streams --topic in --operation Read",
  "User:streams --topic out --operation Write",
  "User:streams --topic count --group count --transactional-id count --resource-pattern-type prefixed --operation All",
  "User:app --topic in --topic orders --group unused --operation All",
];

/** `_schemas` is written as Confluent's registry writes it. Its id 1 is the neighbour's too, and its level would turn off all checks. */
async function prepareTeam(kafka: TeamKafka): Promise<void> {
  for (const topic of [`in --partitions ${PARTITIONS}`, "out", "orders", "_schemas --config cleanup.policy=compact"])
    await kafka.run(`topic create ${topic}`);
  for (const acl of ACLS) await kafka.run(`acl add --allow-principal ${acl}`);
  const version = { subject: "orders-value", version: 1 };
  const keys = [
    { keytype: "SCHEMA", ...version, magic: 1 },
    { keytype: "CONFIG", subject: null, magic: 0 },
  ];
  const values = [{ ...version, id: 1, schema: ORDER, deleted: false }, { compatibilityLevel: "NONE" }];
  const toText = (each: object): string => JSON.stringify(each);
  using connection = await KafkaConnection.open(kafka.port);
  const ops = [{ key: "producer_byte_rate", value: 9_000_000, remove: false }];
  const entries = ["app", null].map((entityName) => ({ entity: [{ entityType: "user", entityName }], ops }));
  await connection.request(alterClientQuotasApi, 1, { entries, validateOnly: false });
  const timestampMs = Date.now();
  await produceBatch(connection, "_schemas", 0, encodeBatch({ keys: keys.map(toText), values: values.map(toText), timestampMs }));
  await produceBatch(connection, "orders", 0, encodeBatch({ values: [Uint8Array.of(0, 0, 0, 0, 1, 2)], timestampMs }));
}

/** Python's serializer writes the order `id`. Answers all orders up to it. */
async function orderWithAvro({ weir, address }: SharedWeir, id: number): Promise<unknown> {
  const python = startPythonClient();
  const [user, password] = ["shop.app", passwordOf("shop.app")];
  const kafka = {
    "security.protocol": "SASL_PLAINTEXT",
    "sasl.mechanism": "SCRAM-SHA-512",
    "sasl.username": user,
    "sasl.password": password,
  };
  const where = { registry: `${weir.url}/registry`, login: `${user}:${password}`, bootstrap: address.bootstrap, kafka, topic: "orders" };
  try {
    const schema = { schemaType: "AVRO", schema: ORDER } as const;
    await python.must({ name: "write", ...where, schema, values: [{ id }], mode: "register", normalize: false, header: false });
    return await python.must({ name: "read", ...where, type: "AVRO", count: id });
  } finally {
    await python.kill();
  }
}

class Team {
  /** The inputs that were handed to a producer. */
  count = 0;
  readonly #folder: string;
  readonly #stack: AsyncDisposableStack;

  constructor(folder: string, stack: AsyncDisposableStack) {
    this.#folder = folder;
    this.#stack = stack;
  }

  #startJava({ bootstrap, loginOf }: Address, user: string, [verb, ...args]: readonly unknown[], sink: (line: string) => void = () => {}) {
    const login = Object.entries(loginOf(user)).map(([key, value]) => `-D${key}=${value}`);
    const program = startStreams("StreamsCount", [verb, bootstrap, ...args].map(String), sink, ["-Xmx256m", ...SHORT_LIVED, ...login]);
    return this.#stack.adopt(program, (it) => it.kill());
  }

  /** The result stops it, after its last input is acknowledged. */
  startInput(address: Address): () => Promise<void> {
    let produced = -1;
    const program = this.#startJava(address, "app", ["produce", PARTITIONS, this.count], (line) => {
      produced = Number(line.split(" ")[1]);
    });
    const timer = setInterval(() => {
      if (produced >= 0 && produced < this.count) return;
      this.count += INPUTS_A_STEP;
      program.writeLine(`${this.count}`);
    }, STEP_MS);
    this.#stack.defer(() => clearInterval(timer));
    return async () => {
      clearInterval(timer);
      await waitUntil("the inputs are written", async () => program.hasExited || produced === this.count, PATIENCE);
      if (program.hasExited) throw new Error(`the producer has ended: ${program.errors}`);
      await program.kill();
    };
  }

  /** Each start has an empty folder, so its state comes from the changelog. */
  startStreams(address: Address, name: string) {
    return this.#startJava(address, "streams", ["run", 1, join(this.#folder, name), KEYS, PARTITIONS, "classic", name]);
  }

  /** The stored connector takes the address and the login from a file. It is created only at Kafka. */
  async startConnect(address: Address, name: string, isFirst: boolean): Promise<ConnectWorker> {
    const [file, folder] = [join(this.#folder, "client.properties"), join(this.#folder, `connect-${name}`)];
    const client = Object.entries({ "bootstrap.servers": address.bootstrap, ...address.loginOf("connect") });
    writeFileSync(file, client.map((pair) => pair.join("=")).join("\n"));
    mkdirSync(folder);
    const worker = new ConnectWorker(folder, address.bootstrap, address.loginOf("connect"), [
      "config.providers=file",
      "config.providers.file.class=org.apache.kafka.common.config.provider.FileConfigProvider",
      ...["config", "offset", "status"].map((store) => `${store}.storage.replication.factor=1`),
      ...["offset", "status"].map((store) => `${store}.storage.partitions=1`),
    ]);
    this.#stack.defer(() => worker.stop());
    await worker.start();
    if (!isFirst) return worker;
    await worker.putConnector("copy", {
      "connector.class": "org.apache.kafka.connect.mirror.MirrorSourceConnector",
      ...{ "source.cluster.alias": "copy", topics: "in", "replication.factor": "1" },
      ...{ "sync.topic.acls.enabled": "false", "emit.offset-syncs.enabled": "false" },
      ...Object.fromEntries(
        ["source", "target"].flatMap((side) => client.map(([key]) => [`${side}.cluster.${key}`, `\${file:${file}:${key}}`])),
      ),
    });
    return worker;
  }
}

const toLines = (text: string): string[] => text.split("\n").filter((line) => line !== "");

function checkRecords(count: number, inputs: string[], copies: string[], outputs: string[]): string[] {
  const checker = new StreamsCountChecker();
  for (const [index, value] of outputs.entries()) checker.take(`R 0 ${index} ${value}`);
  const isExact = (values: string[]) =>
    values.length === count && new Set(values).size === count && values.every((each) => Number(each) < count);
  const inexact = Object.entries({ in: inputs, "copy.in": copies }).filter(([, values]) => !isExact(values));
  const describe = ([topic, values]: [string, string[]]) =>
    `${topic} has ${values.length} records, ${new Set(values).size} distinct, for ${count} inputs`;
  return [...checker.finish(count, KEYS), ...inexact.map(describe)];
}

/** Answers the findings. */
export async function moveIntoTenant(say: (line: string) => void): Promise<string[]> {
  using folder = new TemporaryFolder("into-tenant");
  await using stack = new AsyncDisposableStack();
  await buildStreams("StreamsCount");
  const [kafka, shared] = [await startTeamKafka(folder.path, stack), await startSharedWeir(stack)];
  const [neighbour, team] = [new Neighbour(shared), new Team(folder.path, stack)];
  stack.defer(() => neighbour.pause());
  await Promise.all([prepareTeam(kafka), neighbour.start()]);
  const before = await neighbour.describe();
  const read = async (run: (line: string) => Promise<string>, topic: string) =>
    toLines(await run(`consume ${topic} --from beginning --until-end --isolation read_committed`));
  const reach = async (run: (line: string) => Promise<string>, prefix: string, count: number): Promise<void> => {
    for (const topic of ["out", "copy.in"])
      await waitUntil(
        `${topic} has ${count} records`,
        async () => (await read(run, prefix + topic).catch(() => [])).length >= count,
        PATIENCE,
      );
  };
  const promote = (choice: string) =>
    waitUntil(
      `${choice} is promoted`,
      () => shared.run(`link promote old ${choice}`).then(Boolean, (error) => Boolean(say(`${error}`))),
      PATIENCE,
    );

  let stopInput = team.startInput(kafka.address);
  const [oldStreams, oldWorker] = [team.startStreams(kafka.address, "kafka"), await team.startConnect(kafka.address, "kafka", true)];
  await reach(kafka.run, "", 100);
  say(await shared.run(`link create old --from ${kafka.from} --tenant shop --forward`));
  await shared.run("link status old --wait");
  say(await shared.run("link verify old"));
  const orders = [await orderWithAvro(shared, 2)];

  await Promise.all([oldStreams.stop(60_000), oldWorker.stop()]);
  say(`Streams and Connect have stopped at Kafka after ${team.count} inputs`);
  await promote("--topic shop.out --topic shop.count-*");
  team.startStreams(shared.address, "weir");
  await team.startConnect(shared.address, "weir", false);
  await stopInput();
  say(`the producer moves after ${team.count} inputs`);
  stopInput = team.startInput(shared.address);
  await reach(shared.run, "shop.", team.count + 100);
  await promote("--all");
  say(`all topics are promoted after ${team.count} inputs`);
  await shared.run("link delete old");
  orders.push(await orderWithAvro(shared, 3));
  await reach(shared.run, "shop.", team.count + 100);
  await stopInput();
  await reach(shared.run, "shop.", team.count);

  const [inputs, copies, outputs] = [
    await read(shared.run, "shop.in"),
    await read(shared.run, "shop.copy.in"),
    await read(shared.run, "shop.out"),
  ];
  const ofNeighbour = await neighbour.stop();
  const findings = [...checkRecords(team.count, inputs, copies, outputs), ...ofNeighbour.findings];
  const expected = [2, 3].map((count) => Array.from({ length: count }, (_, at) => ({ id: at + 1 })));
  if (!Bun.deepEquals(orders, expected)) findings.push(`the orders are ${JSON.stringify(orders)}`);
  const after = await neighbour.describe();
  if (after !== before) findings.push(`the neighbour has changed from\n${before}\nto\n${after}`);
  const refusal = await shared.run("consume pay.in --from beginning --until-end", "shop.connect").then(() => "none", String);
  if (!refusal.includes("authorization-failed")) findings.push(`the ACL on * opens the neighbour's topic. Its refusal: ${refusal}`);
  say(
    `${team.count} inputs, ${outputs.length} results of Streams, ${copies.length} copies of Connect, ${ofNeighbour.count} records of the neighbour`,
  );
  return findings;
}
