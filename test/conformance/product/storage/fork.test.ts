/** `weir topic fork` on the executable: a topic that shares the objects of another one, and does not need it. */
import { expect } from "bun:test";
import { askUntil } from "../../../support/local-brokers.ts";
import { createTopicRaw, deleteRecordsRaw, deleteTopicRaw, fetchAll, produceBatch, produceValues } from "../../../support/raw-client.ts";
import { encodeBatch } from "../../../support/record-batch.ts";
import { isExternal, ServerUnderTest, serverMissing } from "../../../support/server-under-test.ts";
import { hasTool, mustRunTool, runTool, testIf } from "../../../support/tools.ts";
import { hasWeir, weirExecutable } from "../../../support/weir-process.ts";
import { insist, RawTransactionalProducer, readCommitted, waitSettled } from "../../kafka/transactions-raw.ts";
import { commitOffset } from "../../support/commit-offset.ts";

const server = ServerUnderTest.forThisFile({ settings: { "log.cleaner.backoff.ms": "50", "merge.interval.ms": "600" } });
const TIMEOUT_MS = 300_000;
const testWeir = testIf(hasWeir && !isExternal, serverMissing);
const run = (name: string, body: () => Promise<void>): void => testWeir(name, body, TIMEOUT_MS);

const weir = (...args: readonly string[]) =>
  runTool([weirExecutable, ...args, "--bootstrap-server", server.bootstrap], { timeoutMs: TIMEOUT_MS });

async function fork(...args: readonly string[]): Promise<readonly number[]> {
  const { stdout, stderr } = await weir("topic", "fork", ...args, "--output", "json");
  expect(stderr).toBe("");
  return JSON.parse(stdout).partitions.map(({ forkedAt }: { readonly forkedAt: number }) => forkedAt);
}

run("a fork has all that was acknowledged, takes writes of its own, and outlives its source and a kill -9", async () => {
  const producerId = 77_000;
  let before: unknown;
  {
    using connection = await server.connect();
    await createTopicRaw(connection, "source", { partitions: 2, configs: { "retention.ms": "-1" } });
    for (let sequence = 0; sequence < 6; sequence++) {
      const batch = encodeBatch({ values: [`a${sequence}`, `b${sequence}`], producerId, producerEpoch: 0, baseSequence: 2 * sequence });
      expect((await produceBatch(connection, "source", 0, batch)).errorCode).toBe(0);
    }
    before = await fetchAll(connection, "source", 0);
    await commitOffset(server.port, "readers", "source", 5n);
    expect(await fork("source", "fork", "--with-group", "readers")).toEqual([12, 0]);
    // An offset within a batch is that of the batch.
    expect(await fork("source", "early", "--at", "7", "--config", "segment.ms=86400000")).toEqual([6, 0]);
    expect(await fetchAll(connection, "fork", 0)).toEqual(before as never);
    // The same producer starts over, and is not taken for one that repeats itself.
    const first = encodeBatch({ values: ["own"], producerId, producerEpoch: 0, baseSequence: 0 });
    expect(await produceBatch(connection, "fork", 0, first)).toMatchObject({ errorCode: 0, baseOffset: 12 });
    expect(await produceValues(connection, "source", 0, ["source's"])).toMatchObject({ errorCode: 0 });
    expect(await deleteTopicRaw(connection, "source")).toBe(0);
  }
  await server.restart("kill");
  using connection = await server.connect();
  const after = await fetchAll(connection, "fork", 0);
  expect(after.slice(0, 12)).toEqual(before as never);
  expect(after.slice(12).map(({ value }) => String(value))).toEqual(["own"]);
  expect((await fetchAll(connection, "early", 0)).map(({ offset }) => offset)).toEqual([0, 1, 2, 3, 4, 5]);
  expect((await weir("group", "describe", "readers")).stdout).toMatch(/fork +0 +5 +13 +8/);
  expect((await weir("config", "describe", "topic", "fork")).stdout).toMatch(/retention\.ms +-1 +topic/);
  if (!hasTool("kcat")) return;
  const read = ["kcat", "-C", "-q", "-e", "-b", server.bootstrap, "-t", "fork", "-p", "0", "-o", "beginning", "-f", "%o %s\n"];
  expect((await mustRunTool(read)).trim().split("\n").at(-1)).toBe("12 own");
});

run("a transaction that is open at the fork is aborted there, and goes on in the source", async () => {
  using connection = await server.connect();
  await createTopicRaw(connection, "ledger");
  const producer = new RawTransactionalProducer(connection, "forked", 2);
  await producer.init();
  await producer.produce("ledger", ["committed"]);
  await insist(() => producer.end(true), Number);
  await producer.produce("ledger", ["open"]);
  expect(await fork("ledger", "ledger-fork")).toEqual([3]);
  // Until the marker is durable.
  while ((await readCommitted(connection, "ledger-fork")).lastStableOffset < 4);
  expect((await readCommitted(connection, "ledger-fork")).values).toEqual(["committed"]);
  await insist(() => producer.end(true), Number);
  await waitSettled(connection, "forked");
  expect((await readCommitted(connection, "ledger")).values).toEqual(["committed", "open"]);
  expect((await readCommitted(connection, "ledger-fork")).values).toEqual(["committed"]);
});

run("a compacted topic is not forked where keys have lost their values", async () => {
  using connection = await server.connect();
  await createTopicRaw(connection, "table", { configs: { "cleanup.policy": "compact", "max.compaction.lag.ms": "1" } });
  const produce = [weirExecutable, "produce", "table", "--key-separator", ":", "--bootstrap-server", server.bootstrap];
  for (const value of ["1", "2", "3"]) await mustRunTool(produce, { stdin: `k:${value}\n` });
  // It uploads the rest, with the checkpoint that compaction waits for.
  expect(await fork("table", "whole")).toEqual([3]);
  // An earlier run may have seen only the first records.
  await askUntil(
    () => fetchAll(connection, "table", 0),
    (records) => records.length === 1,
  );
  const refused = await weir("topic", "fork", "table", "past", "--at", "1");
  expect(refused.exitCode).toBe(1);
  expect(refused.stderr).toContain("table-0 is no longer complete below offset 3, which is the first one where it can be forked");
  expect(await fork("table", "present", "--at", "latest")).toEqual([3]);
  const latest = (await fetchAll(connection, "present", 0)).map(({ value }) => String(value));
  expect(latest).toEqual(["3"]);
  expect((await fetchAll(connection, "whole", 0)).at(-1)?.offset).toBe(2);
});

run("a fork inside the batch in which the log starts is refused with that reason", async () => {
  using connection = await server.connect();
  await createTopicRaw(connection, "halved", { configs: { "retention.ms": "-1" } });
  for (let batch = 0; batch < 3; batch++) await produceValues(connection, "halved", 0, Array<string>(10).fill("value"));
  await deleteRecordsRaw(connection, "halved", 15);
  const refuse = async (at: string): Promise<string> => (await weir("topic", "fork", "halved", "halved-fork", "--at", at)).stderr;
  for (const at of ["15", "17"]) {
    expect(await refuse(at)).toContain(`below offset 15, where its log begins. Offset ${at} is inside its first batch`);
  }
  expect(await refuse("14")).toContain("halved-0 is no longer complete below offset 15, which is the first one");
  expect(await fork("halved", "halved-fork", "--at", "20")).toEqual([20]);
});
