/**
 * Kafka's APIs and tools for leaders, moves, brokers and the quorum against the executable: beside the answers that Apache Kafka 4.4 gave as a single broker
 * (test/fixtures/admin-answers.json, recorded by `admin-requests.ts`), and on a cluster of two brokers.
 */
import { afterAll, expect } from "bun:test";
import { join } from "node:path";
import { ADMIN_TOPIC, type AdminStep, adminAnswersPath, askAdmin } from "../../conformance/kafka/admin/admin-requests.ts";
import { hasKafkaTools, noKafkaTools, runKafkaTool } from "../../conformance/support/clients.ts";
import { createTopicRaw } from "../../support/raw-client.ts";
import { isExternal, ServerUnderTest, serverMissing } from "../../support/server-under-test.ts";
import { TemporaryFolder } from "../../support/temporary.ts";
import { mustRunTool, testIf } from "../../support/tools.ts";
import { hasWeir, WeirProcess, weirExecutable } from "../../support/weir-process.ts";

const server = ServerUnderTest.forThisFile();

testIf(hasWeir && !isExternal, serverMissing)("a single broker answers as Kafka does", async () => {
  using connection = await server.connect();
  await createTopicRaw(connection, ADMIN_TOPIC, { partitions: 2 });
  const found: unknown[] = [];
  for (const { step, kafka } of (await Bun.file(adminAnswersPath).json()) as { step: AdminStep; kafka: string[] }[]) {
    const weir = await askAdmin(connection, step);
    if (!Bun.deepEquals(weir, kafka)) found.push({ step, weir, kafka });
  }
  expect(found).toEqual([]);
});

const TOOLS_TIMEOUT_MS = 300_000;

/** Brokers 1 and 2 on one bucket. */
class TwoBrokers {
  readonly #folder = new TemporaryFolder("admin");
  readonly #brokers: WeirProcess[] = [];

  async start(): Promise<this> {
    for (const nodeId of [1, 2]) {
      const wal = `file:${join(this.#folder.path, `wal-${nodeId}`)}?size=256MiB`;
      const settings = { "node.id": `${nodeId}`, "cluster.brokers": "many", wal };
      this.#brokers.push(await WeirProcess.start({ folder: this.#folder.path, settings }));
    }
    return this;
  }

  get bootstrap(): string {
    return this.#brokers[0]?.bootstrap ?? "";
  }

  weir(...args: string[]): Promise<string> {
    return mustRunTool([weirExecutable, ...args, "--bootstrap-server", this.bootstrap], { cwd: this.#folder.path });
  }

  async kafka(tool: string, ...args: string[]): Promise<string> {
    const server = ["--bootstrap-server", this.bootstrap];
    // kafka-cluster wants its verb first, kafka-metadata-quorum last.
    const { stdout, stderr } = await runKafkaTool(tool, tool === "cluster" ? [...args, ...server] : [...server, ...args]);
    return `${stdout}${stderr}`;
  }

  async writeFile(name: string, text: string): Promise<string> {
    const path = join(this.#folder.path, name);
    await Bun.write(path, text);
    return path;
  }

  /** Node ids of the owners of a topic's partitions. */
  async owners(topic: string): Promise<readonly number[]> {
    const { partitions } = JSON.parse(await this.weir("topic", "describe", topic, "--output", "json"))[0];
    return partitions.map(({ leaderId }: { leaderId: number }) => leaderId);
  }

  async stopSecond(): Promise<void> {
    await this.#brokers[1]?.stop();
  }

  async stop(): Promise<void> {
    for (const broker of this.#brokers) await broker.kill();
    this.#folder[Symbol.dispose]();
  }
}

let cluster: Promise<TwoBrokers> | undefined;
const startCluster = (): Promise<TwoBrokers> => {
  cluster ??= new TwoBrokers().start();
  return cluster;
};
afterAll(async () => (await cluster)?.stop());

testIf(hasWeir, serverMissing)(
  "weir cluster moves partitions, drains a broker and shows what each has",
  async () => {
    const brokers = await startCluster();
    await brokers.weir("topic", "create", "moved", "--partitions", "4");
    expect(await brokers.weir("cluster", "move", "moved:0,3", "--to", "2")).toBe("moved 2 partitions to broker 2\n");
    expect((await brokers.owners("moved")).filter((_, partition) => partition % 3 === 0)).toEqual([2, 2]);
    expect(await brokers.weir("cluster", "drain", "2")).toStartWith("broker 2 has no partitions");
    const shown = JSON.parse(await brokers.weir("cluster", "brokers", "--output", "json"));
    expect(shown).toMatchObject([
      { id: 1, partitions: 4, state: "serving" },
      { id: 2, partitions: 0, state: "serving" },
    ]);
  },
  TOOLS_TIMEOUT_MS,
);

testIf(hasWeir && hasKafkaTools, hasWeir ? noKafkaTools : serverMissing)(
  "kafka-reassign-partitions plans, moves, checks and moves back",
  async () => {
    const brokers = await startCluster();
    await brokers.kafka("topics", "--create", "--topic", "planned", "--replica-assignment", "1,1");
    expect(await brokers.owners("planned")).toEqual([1, 1]);
    const topics = await brokers.writeFile("topics.json", JSON.stringify({ version: 1, topics: [{ topic: "planned" }] }));
    const generated = await brokers.kafka("reassign-partitions", "--generate", "--topics-to-move-json-file", topics, "--broker-list", "2");
    const [before = "", plan = ""] = generated.split("\n").filter((line) => line.startsWith("{"));
    expect(JSON.parse(plan)).toMatchObject({ partitions: [{ replicas: [2] }, { replicas: [2] }] });
    for (const [json, owner] of [
      [plan, 2],
      [before, 1],
    ] as const) {
      const file = await brokers.writeFile("plan.json", json);
      const reassign = (action: string): Promise<string> => brokers.kafka("reassign-partitions", action, "--reassignment-json-file", file);
      expect(await reassign("--execute")).toContain("Successfully started partition reassignments for planned-0,planned-1");
      let verified = await reassign("--verify");
      while (verified.includes("in progress")) verified = await reassign("--verify");
      expect(verified).toContain("Reassignment of partition planned-0 is completed.\nReassignment of partition planned-1 is completed.");
      expect(await brokers.owners("planned")).toEqual([owner, owner]);
    }
    const file = await brokers.writeFile("plan.json", plan);
    const [cancelled, listed] = await Promise.all([
      brokers.kafka("reassign-partitions", "--cancel", "--reassignment-json-file", file),
      brokers.kafka("reassign-partitions", "--list"),
    ]);
    expect(cancelled).toContain("None of the specified partition reassignments are active.");
    expect(listed).toContain("No partition reassignments found.");
  },
  TOOLS_TIMEOUT_MS,
);

testIf(hasWeir && hasKafkaTools, hasWeir ? noKafkaTools : serverMissing)(
  "kafka-metadata-quorum, kafka-leader-election and kafka-cluster know both brokers, and forget one that has left",
  async () => {
    const brokers = await startCluster();
    const [status, replication, elected, refused] = await Promise.all([
      brokers.kafka("metadata-quorum", "describe", "--status"),
      brokers.kafka("metadata-quorum", "describe", "--replication"),
      brokers.kafka("leader-election", "--election-type", "preferred", "--all-topic-partitions"),
      brokers.kafka("cluster", "unregister", "--id", "2"),
    ]);
    const leaderId = /^LeaderId: +([12])$/m.exec(status)?.[1];
    const roles = [...replication.matchAll(/^([12]) .*(Leader|Follower)/gm)].map(([, nodeId, role]) => [nodeId, role]);
    expect(roles).toEqual([
      [leaderId, "Leader"],
      [leaderId === "1" ? "2" : "1", "Follower"],
    ]);
    expect(elected.trim()).toBe("");
    expect(refused).toContain("Broker 2 cannot be unregistered: broker 2 has not left the cluster. Stop it first.");
    await brokers.stopSecond();
    expect(await brokers.kafka("cluster", "unregister", "--id", "2")).toContain("Broker 2 is no longer registered.");
    expect(JSON.parse(await brokers.weir("cluster", "brokers", "--output", "json"))).toMatchObject([{ id: 1 }]);
  },
  TOOLS_TIMEOUT_MS,
);
