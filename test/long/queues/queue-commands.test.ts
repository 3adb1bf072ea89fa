/** `weir consume --share-group`, `weir group` and `weir topic fork --with-group` with share groups and streams groups. */
import { beforeAll, expect } from "bun:test";
import { join } from "node:path";
import {
  newStreamsGroupHeartbeatRequest,
  newSubtopology,
  newTopicInfo,
  streamsGroupHeartbeatApi,
} from "../../../src/protocol/messages/streams-group-heartbeat.ts";
import { SETTINGS, warmUp } from "../../conformance/kafka/queue-answers/compare.ts";
import { Conversation, repeat } from "../../conformance/kafka/queue-answers/conversation.ts";
import { ACCEPT, ShareMember } from "../../conformance/kafka/queue-answers/share-member.ts";
import { createTopicRaw, produceBatch, produceValues } from "../../support/raw-client.ts";
import { encodeBatch } from "../../support/record-batch.ts";
import { hasServer, isExternal, ServerUnderTest, serverMissing, uniqueName } from "../../support/server-under-test.ts";
import { TemporaryFolder } from "../../support/temporary.ts";
import { mustRunTool, runTool, testIf } from "../../support/tools.ts";
import { hasWeir, WeirProcess, weirExecutable } from "../../support/weir-process.ts";

const server = ServerUnderTest.forThisFile({ settings: SETTINGS });
beforeAll(() => hasServer && warmUp(server.port, uniqueName("")), 60_000);
const run = testIf(hasServer, serverMissing);
const TIMEOUT_MS = 300_000;

const commandOf = (line: string): string[] => [weirExecutable, ...line.split(" "), "--bootstrap-server", server.bootstrap];
const attempt = (line: string) => runTool(commandOf(line));

async function weir(line: string, stdin = ""): Promise<string> {
  const { exitCode, stdout, stderr } = await runTool(commandOf(line), { stdin });
  expect({ line, exitCode, stderr }).toEqual({ line, exitCode: 0, stderr: "" });
  return stdout;
}

const json = async (line: string) =>
  (await weir(`${line} --output json`))
    .trim()
    .split("\n")
    .map((each) => JSON.parse(each));

/** A topic and a group of the same name. The records are in one batch, which is an hour old. */
async function makeQueue(talk: Conversation, values: readonly string[]): Promise<{ name: string; topicId: string }> {
  const name = uniqueName("queue");
  const topicId = await talk.createTopic(name, 1);
  await talk.configureGroup(name, { "share.auto.offset.reset": "earliest" });
  await produceBatch(talk.connection, name, 0, encodeBatch({ values, timestampMs: Date.now() - 3_600_000 }));
  return { name, topicId };
}

const open = () => Conversation.open(server.port, "-unused");

run(
  "a member takes only the records that it prints, and those that it releases come again",
  async () => {
    using talk = await open();
    const { name } = await makeQueue(talk, ["a", "b", "c", "d"]);
    const consume = `consume ${name} --share-group ${name}`;
    expect(await weir(`${consume} --max-messages 1 --acknowledge reject`)).toBe("a\n");
    expect(await weir(`${consume} --max-messages 1 --acknowledge release`)).toBe("b\n");
    const [described] = await json(`group describe ${name}`);
    expect(described).toMatchObject({
      type: "share",
      state: "Empty",
      members: [],
      partitions: [{ partition: 0, end: 4, lag: 3, members: 0 }],
    });
    expect(described.partitions[0].oldestAgeSeconds).toBeGreaterThanOrEqual(3600);
    const rest = await json(`${consume} --max-messages 3`);
    expect(rest.map(({ value, deliveryCount }) => `${value}${deliveryCount}`)).toEqual(["b2", "c1", "d1"]);
    expect(await weir(`${consume} --timeout-ms 100`)).toBe("");
    expect(await weir(`group describe ${name}`)).toMatch(/LAG +OLDEST \(S\) +MEMBERS\n\S+ +0 +\d +4 +0 +- +0\n$/);
  },
  TIMEOUT_MS,
);

run(
  "a member whose reader has gone releases its records and ends without a word",
  async () => {
    using talk = await open();
    const { name } = await makeQueue(talk, ["a"]);
    const consume = `consume ${name} --share-group ${name}`;
    const withClosedPipe = ["bash", "-c", 'exec > >(true); wait $!; exec "$@"', "bash", ...commandOf(consume)];
    expect(await runTool(withClosedPipe)).toMatchObject({ exitCode: 0, stderr: "" });
    expect(await json(`${consume} --max-messages 1`)).toMatchObject([{ value: "a", deliveryCount: 2 }]);
  },
  TIMEOUT_MS,
);

run(
  "a member leaves on SIGINT, and only then can its group be reset or deleted",
  async () => {
    using talk = await open();
    const { name } = await makeQueue(talk, ["a", "b", "c"]);
    await using member = Bun.spawn(commandOf(`consume ${name} --share-group ${name}`), { stdout: "pipe" });
    await member.stdout.getReader().read();
    expect(await weir(`group describe ${name} --members`)).toMatch(new RegExp(`READS\\n.* ${name}:0\\n$`));
    expect(await attempt(`group reset ${name} --to beginning --dry-run`)).toMatchObject({
      exitCode: 1,
      stderr: expect.stringContaining("has a member"),
    });
    member.kill("SIGINT");
    expect(await member.exited).toBe(0);

    expect(await json(`group reset ${name} --to 1 --dry-run`)).toMatchObject([{ dryRun: true, partitions: [{ partition: 0, to: 1 }] }]);
    expect(await json(`group describe ${name}`)).toMatchObject([{ partitions: [{ lag: 0 }] }]);
    expect(await json(`group reset ${name} --to 99 --topic ${name}:0`)).toMatchObject([{ partitions: [{ to: 3 }] }]);
    expect(await weir(`group reset ${name} --to 1`)).toMatch(/FROM +TO\n\S+ +0 +3 +1\n$/);
    expect(await json(`group describe ${name}`)).toMatchObject([{ partitions: [{ start: 1, lag: 2 }] }]);
    expect((await json("group list"))[0]).toContainEqual(
      expect.objectContaining({ group: name, state: "Empty", type: "share", protocol: "share", lag: 2 }),
    );
    await weir(`group delete ${name}`);
    expect((await attempt(`group describe ${name}`)).stderr).toContain("(group-id-not-found)");
  },
  TIMEOUT_MS,
);

testIf(hasServer && !isExternal, serverMissing)(
  "a fork gets only the start offset of a share group, and at most its own end",
  async () => {
    using talk = await open();
    const { name, topicId } = await makeQueue(talk, ["a"]);
    for (const value of ["b", "c", "d"]) await produceValues(talk.connection, name, 0, [value]);
    const member = await ShareMember.connect(talk, name, "a", topicId);
    await member.join(name);
    await member.fetch(undefined);
    await member.acknowledge(undefined, [
      [0, 1, ACCEPT],
      [3, 3, ACCEPT],
    ]);
    expect((await attempt(`topic fork ${name} ${name}-busy --with-group ${name}`)).stderr).toContain("(group-active)");
    await member.leave();
    await weir(`topic fork ${name} ${name}-short --at 1 --with-group ${name}`);
    await weir(`topic fork ${name} ${name}-whole --with-group ${name}`);
    expect((await json(`group describe ${name}`))[0].partitions).toMatchObject([
      { topic: name, start: 2, lag: 1 },
      { topic: `${name}-short`, start: 1, lag: 0 },
      { topic: `${name}-whole`, start: 2, lag: 2 },
    ]);
    expect(await weir(`consume ${name}-whole --share-group ${name} --max-messages 2`)).toBe("c\nd\n");
  },
  TIMEOUT_MS,
);

run(
  "a streams group shows its tasks, and a reset leaves its repartition topics alone",
  async () => {
    using talk = await open();
    const [name, repartition] = [uniqueName("streams"), uniqueName("streams-repartition")];
    await createTopicRaw(talk.connection, repartition, { partitions: 2 });
    await talk.createTopic(name, 2, [["a", "b", "c"]]);
    const subtopologies = [
      newSubtopology({ subtopologyId: "0", sourceTopics: [name], repartitionSinkTopics: [repartition] }),
      newSubtopology({ subtopologyId: "1", repartitionSourceTopics: [newTopicInfo({ name: repartition })] }),
    ];
    const joining = {
      rebalanceTimeoutMs: 60_000,
      topology: { epoch: 1, subtopologies },
      processId: "p",
      activeTasks: [],
      standbyTasks: [],
      warmupTasks: [],
    };
    const heartbeat = (fields: object) =>
      talk.ask(undefined, streamsGroupHeartbeatApi, 1, newStreamsGroupHeartbeatRequest({ groupId: name, memberId: "a", ...fields }));
    await repeat(
      () => heartbeat(joining),
      ({ activeTasks }) => activeTasks?.length === 2,
    );
    expect(await weir(`group describe ${name} --members`)).toMatch(/SHALL BE ACTIVE\na +- +p .* 0:0-1 1:0-1 +- +0:0-1 1:0-1\n$/);
    const [described] = await json(`group describe ${name}`);
    expect(described).toMatchObject({ type: "streams", inputTopics: [name] });
    expect(described.partitions.map(({ member }: { member: string }) => member)).toEqual(["a", "a", "a", "a"]);
    await heartbeat({ memberEpoch: -1 });
    await weir(`group reset ${name} --to 1`);
    expect((await json(`group describe ${name}`))[0].partitions).toMatchObject([
      { topic: name, partition: 0, committed: 1, lag: 2 },
      { topic: name, partition: 1, committed: 0, lag: 0 },
    ]);
    await weir(`group delete ${name}`);
  },
  TIMEOUT_MS,
);

run("options that do not fit are refused with their cause", async () => {
  const refused = {
    "consume t --acknowledge reject": "--acknowledge needs a share group",
    "consume t --share-group g --from latest": "--from has no effect",
    "consume t --share-group g --partition 0": "--partition has no effect",
    "consume t --share-group g --until-end": "use --timeout-ms",
    "consume t --share-group g --acknowledge renew": "use accept, release or reject",
    "group reset g --to soon": "invalid value for --to",
    "group reset g --to latest --topic t:x": "invalid value for --topic",
  };
  const work = Object.entries(refused).map(async ([line, cause]) =>
    expect(await attempt(line)).toMatchObject({ exitCode: 2, stderr: expect.stringContaining(cause) }),
  );
  await Promise.all(work);
});

testIf(hasWeir, serverMissing)(
  "a member takes no more than it prints from two owners, and follows a partition that moves",
  async () => {
    using folder = new TemporaryFolder("queue-commands");
    const start = (nodeId: number) => {
      const wal = `file:${join(folder.path, `wal-${nodeId}`)}?size=256MiB`;
      return WeirProcess.start({ folder: folder.path, settings: { ...SETTINGS, "node.id": `${nodeId}`, "cluster.brokers": "many", wal } });
    };
    await using first = await start(1);
    await using _second = await start(2);
    const toCluster = (line: string) => [weirExecutable, ...line.split(" "), "--bootstrap-server", first.bootstrap];
    const weir = (line: string, stdin = "") => mustRunTool(toCluster(line), { stdin });
    const consume = "consume jobs --share-group workers --format json";
    const parse = (text: string): string[] =>
      text
        .trim()
        .split("\n")
        .map((line) => JSON.parse(line))
        .map((each) => `${each.value}${each.deliveryCount}`);
    await weir("topic create jobs --partitions 2 --config weir.balance=false");
    await weir("config set group workers share.auto.offset.reset=earliest");
    for (const partition of [0, 1]) {
      await weir(`cluster move jobs:${partition} --to ${partition + 1}`);
      await weir(`produce jobs --partition ${partition}`, partition === 0 ? "a\nb\n" : "c\nd\n");
    }
    const taken = parse((await weir(`${consume} --max-messages 1`)) + (await weir(`${consume} --max-messages 2`)));
    await using member = Bun.spawn(toCluster(`${consume} --max-messages 2`), { stdout: "pipe" });
    const lag = async (): Promise<number> =>
      JSON.parse(await weir("group describe workers --output json")).partitions.reduce(
        (sum: number, each: { lag: number }) => sum + each.lag,
        0,
      );
    expect(await repeat(lag, (records) => records === 0)).toBe(0);
    await weir("cluster move jobs:1 --to 1");
    await weir("produce jobs --partition 1", "e\n");
    expect([...taken, ...parse(await member.stdout.text())].sort()).toEqual(["a1", "b1", "c1", "d1", "e1"]);
    expect(await member.exited).toBe(0);
  },
  TIMEOUT_MS,
);
