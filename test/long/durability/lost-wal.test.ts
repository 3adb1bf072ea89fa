/** Losses of WALs that take longer to stage: a lost transaction coordinator, several brokers, brokers that cannot be reached, and an interrupted command. */
import { expect } from "bun:test";
import { renameSync, rmSync, writeFileSync } from "node:fs";
import { ErrorCodes } from "../../../src/protocol/error-codes.ts";
import { readCommitted } from "../../conformance/kafka/transactions-raw.ts";
import { readStableOffset, readWhenStable, SETTINGS, SplitProducer, startPair } from "../../conformance/support/lost-transactions.ts";
import { askUntil, LossStage, walIdOf } from "../../support/loss-stage.ts";
import { getFreePorts } from "../../support/ports.ts";
import { createTopicRaw, produceValues } from "../../support/raw-client.ts";
import { hasTool, isRoot, testIf } from "../../support/tools.ts";
import { hasWeir, weirExecutable, weirMissing } from "../../support/weir-process.ts";

const SKIPPED = 2 ** 32;
const RESTORE = ["restore", "--accept-data-loss"];
const testWeir = testIf(hasWeir, weirMissing);

testWeir("transactions that a coordinator has lost are aborted on the brokers that run, and their ids are used again", async () => {
  await using stage = new LossStage();
  const pair = await startPair(stage, ["one", "two", "unknown"]);
  const { coordinator, toLeader } = pair;
  const producers = [new SplitProducer("one", 1, pair), new SplitProducer("two", 2, pair)];
  for (const producer of producers) await producer.init();
  await stage.upload(coordinator, "other-filler");
  producers.push(new SplitProducer("unknown", 2, pair));
  for (const producer of producers) {
    // The partition now knows higher epochs than the bucket has of the coordinator.
    for (let round = 0; round < 3; round++) await producer.init();
    await producer.produce("committed");
    await producer.end("commit");
    await producer.produce("open");
  }
  await producers[1]!.commitOffset(7);
  await stage.lose(coordinator, "coordinator");
  expect(await stage.run(["wal", "abandon", walIdOf(coordinator), "--accept-data-loss"])).toMatchObject({ exitCode: 0 });

  for (const [index, topic] of ["one", "two", "unknown"].entries()) {
    const producer = producers[index]!;
    producer.toCoordinator = toLeader;
    expect(await readWhenStable(toLeader, topic)).toEqual(["committed"]);
    expect(await producer.tryCommit()).toBe(ErrorCodes.INVALID_PRODUCER_ID_MAPPING);
    await producer.init();
    await producer.produce("next");
    await producer.end("commit");
    expect(await readWhenStable(toLeader, topic)).toEqual(["committed", "next"]);
  }
  expect(await readStableOffset(toLeader, "two")).toBe(-1);
});

testWeir("a restore of several brokers says how each open transaction ends, and it ends so", async () => {
  await using stage = new LossStage();
  const names = ["aborted", "committed", "decided-too-late"];
  const pair = await startPair(stage, names);
  const [aborted, committed, late] = names.map((name, index) => new SplitProducer(name, index === 0 ? 2 : 1, pair));
  for (const producer of [aborted!, committed!, late!]) {
    await producer.init();
    await producer.produce("earlier");
    await producer.end("commit");
    await producer.produce("open");
  }
  await stage.upload(pair.leader);
  await aborted!.end("abort");
  await committed!.end("commit");
  await stage.upload(pair.coordinator, "other-filler");
  await late!.end("commit");
  rmSync(stage.path("coordinator"));
  await stage.lose(pair.leader, "leader");
  await pair.coordinator.kill();

  const { exitCode, stdout } = await stage.run([...RESTORE, "--output", "json"]);
  expect(exitCode).toBe(0);
  const restored = await stage.start(3, "new", SETTINGS);
  const connection = await stage.connect(restored);
  expect(await readWhenStable(connection, "aborted")).toEqual(["earlier"]);
  expect(await readWhenStable(connection, "committed")).toEqual(["earlier", "open"]);
  expect(await readWhenStable(connection, "decided-too-late")).toEqual(["earlier"]);
  // The command has written that marker itself, so it does not depend on what the coordinator's log holds later.
  expect(restored.log()).not.toContain("outcome=commit");
  expect(JSON.parse(stdout).transactions).toMatchObject([
    { transactionalId: "aborted", topic: "aborted", firstOffset: 2, outcome: "abort" },
    { transactionalId: "committed", outcome: "commit" },
    { transactionalId: "decided-too-late", outcome: "abort" },
  ]);
});

testWeir("partitions that no broker could take are handed over by the repeated command, without a second gap", async () => {
  await using stage = new LossStage();
  const { leader, coordinator, toCoordinator } = await startPair(stage, ["orders"]);
  coordinator.child.kill("SIGSTOP");
  await stage.lose(leader, "leader");
  const abandon = ["wal", "abandon", walIdOf(leader), "--accept-data-loss"];
  expect(await stage.run(abandon)).toMatchObject({ exitCode: 0, stderr: expect.stringContaining("recovery.unassigned") });
  coordinator.child.kill("SIGCONT");
  expect(await stage.run(abandon)).toMatchObject({ exitCode: 0, stderr: "" });
  const produce = () => produceValues(toCoordinator, "orders", 0, ["next"]);
  expect(await askUntil(produce, ({ errorCode }) => errorCode === 0)).toEqual({ errorCode: 0, baseOffset: SKIPPED });
});

testWeir("an interrupted command is completed by its repetition, and a WAL that comes back assigns no offset twice", async () => {
  await using stage = new LossStage();
  const first = await stage.start(1, "wal");
  const before = await stage.connect(first);
  await createTopicRaw(before, "orders");
  await produceValues(before, "orders", 0, ["lost"]);
  await first.kill();
  renameSync(stage.path("wal"), stage.path("away"));
  // A file in the place of the folder for segment objects: the command can do everything but upload the gap.
  const obstacle = stage.path(`store/${/clusterId=(\S+)/.exec(first.log())?.[1]}/data`);
  writeFileSync(obstacle, "");
  const abandon = ["wal", "abandon", walIdOf(first), "--accept-data-loss"];
  const words = [weirExecutable, ...abandon, "--override", `object.store=file:${stage.path("store")}`];
  const command = Bun.spawn(words, { stdout: "ignore", stderr: "pipe" });
  await command.stderr.getReader().read();
  command.kill("SIGKILL");
  await command.exited;
  rmSync(obstacle);

  expect(await stage.run(abandon)).toMatchObject({ exitCode: 0, stdout: expect.stringContaining("CONTINUES AT") });
  expect(await stage.run(abandon)).toMatchObject({ exitCode: 0, stdout: expect.stringContaining("nothing is lost") });
  const after = await stage.connect(await stage.start(1, "away"));
  expect(await produceValues(after, "orders", 0, ["next"])).toEqual({ errorCode: 0, baseOffset: SKIPPED });
  expect((await readCommitted(after, "orders")).values).toEqual(["next"]);
});

testIf(hasWeir && isRoot && hasTool("unshare"), "needs dist/weir, root and unshare")(
  "a broker in another container is not taken for dead when it is suspended, or when its address is wrong",
  async () => {
    await using stage = new LossStage();
    writeFileSync(stage.path("blank"), Buffer.alloc(1 << 20));
    const inContainer = (wal: string) => {
      const script = `mount --bind '${stage.path("blank")}' '${stage.path(wal)}' && exec "$@"`;
      return ["unshare", "--mount", "--pid", "--fork", "--kill-child", "--mount-proc", "sh", "-c", script, "sh"];
    };
    const suspended = await stage.start(1, "wal");
    suspended.child.kill("SIGSTOP");
    expect(await stage.run(RESTORE, inContainer("wal"))).toMatchObject({ exitCode: 2, stderr: expect.stringContaining("may be running") });
    const forced = [...RESTORE, "--force", "--override", "upload.interval.ms=100"];
    expect(await stage.run(forced, inContainer("wal"))).toMatchObject({ exitCode: 0, stderr: "" });
    await suspended.kill();

    const settings = { "advertised.listeners": `PLAINTEXT://127.0.0.1:${getFreePorts(1)[0]}`, "upload.interval.ms": "100" };
    const connection = await stage.connect(await stage.start(1, "second", settings));
    await createTopicRaw(connection, "orders");
    let isOver = false;
    const restored = stage.run([...RESTORE, "--force"], inContainer("second")).finally(() => {
      isOver = true;
    });
    await askUntil(
      () => produceValues(connection, "orders", 0, ["value"]),
      () => isOver,
    );
    expect(await restored).toMatchObject({ exitCode: 2, stderr: expect.stringContaining("has just written to the object store") });
  },
);
