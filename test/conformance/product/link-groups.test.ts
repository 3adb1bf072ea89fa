/** Consumers of librdkafka move through a link between two executables, with both group protocols. A failover adds no lag. */
import { expect } from "bun:test";
import { join } from "node:path";
import { commitRaw, fillTopic } from "../../support/group-scenes.ts";
import { python, whyNoPythonClient } from "../../support/installed-tools.ts";
import { KafkaConnection } from "../../support/kafka-connection.ts";
import { LineProgram } from "../../support/line-program.ts";
import { askUntil } from "../../support/local-brokers.ts";
import { produceValues } from "../../support/raw-client.ts";
import { TemporaryFolder } from "../../support/temporary.ts";
import { mustRunTool, testIf } from "../../support/tools.ts";
import { hasWeir, WeirProcess, weirExecutable, weirMissing } from "../../support/weir-process.ts";

const MEMBER = join(import.meta.dir, "../kafka/groups/groups-members/python/group_member.py");
const PROTOCOLS = ["classic", "consumer"];
const settings = { "group.initial.rebalance.delay.ms": "0", "offsets.topic.num.partitions": "2" };
const noPython = whyNoPythonClient("confluent-kafka");

/** The group is named after its protocol. It starts at the beginning if it finds no offset. */
function startMember({ bootstrap }: WeirProcess, protocol: string) {
  const offsets: number[] = [];
  const program = new LineProgram(
    [python, MEMBER, "confluent", bootstrap, "orders", protocol, "-", "10000", `protocol=${protocol}`],
    (line) => {
      const [kind, , , offset] = line.split(" ");
      if (kind === "R") offsets.push(Number(offset));
    },
  );
  return { offsets, program };
}

const awaitRecords = (members: readonly { readonly offsets: readonly number[] }[], count: number) =>
  askUntil(
    async () => members.map(({ offsets }) => offsets.length),
    (counts) => counts.every((each) => each >= count),
  );

testIf(hasWeir && noPython === undefined, noPython ?? weirMissing)(
  "a consumer waits for the last member at the source, and continues with the next record",
  async () => {
    using oldFolder = new TemporaryFolder("link-source");
    using newFolder = new TemporaryFolder("link-copy");
    await using source = await WeirProcess.start({ folder: oldFolder.path, settings });
    await using weir = await WeirProcess.start({ folder: newFolder.path, settings });
    using connection = await KafkaConnection.open(source.kafkaPort);
    await fillTopic(connection, "orders", 1, 3);
    const before = PROTOCOLS.map((protocol) => startMember(source, protocol));
    const after: typeof before = [];
    try {
      await mustRunTool([weirExecutable, "link", "create", "old", "--from", source.bootstrap, "--bootstrap-server", weir.bootstrap]);
      await awaitRecords(before, 3);
      after.push(...PROTOCOLS.map((protocol) => startMember(weir, protocol)));
      const countHeld = async () => weir.log().split("link.group-held").length - 1;
      await askUntil(countHeld, (count) => count >= PROTOCOLS.length);
      await produceValues(connection, "orders", 0, ["while both run"]);
      await awaitRecords(before, 4);
      expect(await Promise.all(before.map(({ program }) => program.stop(30_000)))).toEqual([0, 0]);
      await produceValues(connection, "orders", 0, ["after the move"]);
      await awaitRecords(after, 1);
      expect(after.map(({ offsets, program }) => [offsets, program.errors])).toEqual(PROTOCOLS.map(() => [[4], ""]));
      expect(await weir.metrics()).toMatch(/^weir_link_groups\{.*state="moved".*\} 2$/m);
    } finally {
      await Promise.all([...before, ...after].map(({ program }) => program.kill()));
    }
  },
  300_000,
);

testIf(hasWeir, weirMissing)(
  "the offsets that a failover skips are no lag",
  async () => {
    using oldFolder = new TemporaryFolder("link-source");
    using newFolder = new TemporaryFolder("link-copy");
    await using source = await WeirProcess.start({ folder: oldFolder.path, settings });
    await using weir = await WeirProcess.start({ folder: newFolder.path, settings });
    using connection = await KafkaConnection.open(source.kafkaPort);
    await fillTopic(connection, "orders", 1, 3);
    const run = (...words: string[]) => mustRunTool([weirExecutable, ...words, "--bootstrap-server", weir.bootstrap]);
    await run("link", "create", "old", "--from", source.bootstrap);
    await run("link", "status", "old", "--wait");
    await expect(run("topic", "empty", "orders", "--dry-run")).rejects.toThrow("is a copy that cluster link old writes");
    using copy = await KafkaConnection.open(weir.kafkaPort);
    await commitRaw(copy, "g", "orders", [2n]);
    await run("link", "failover", "old", "--all", "--accept-data-loss");
    const read = async (...words: string[]) => JSON.stringify(JSON.parse(await run("group", ...words, "--output", "json")));
    const described = await askUntil(
      () => read("describe", "g"),
      (json) => json.includes(String(2 ** 32 + 3)),
    );
    for (const json of [described, await read("list")]) expect(json).toMatch(/"lag":"?1"?,/);
    expect(await weir.metrics()).toMatch(/^kafka_consumergroup_lag\{.*\} 1$/m);
  },
  300_000,
);
