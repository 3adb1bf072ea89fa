/** Two brokers with `peer:`, of which one side is damaged or lost. `sim/machines/two-sides.test.ts` has many more courses. */
import { expect, test } from "bun:test";
import { readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { KafkaConnection } from "../../support/kafka-connection.ts";
import { askUntil } from "../../support/local-brokers.ts";
import { wrapInOwnMachine } from "../../support/own-machine.ts";
import { createTopicRaw, fetchAll, produceValues, readMetadata } from "../../support/raw-client.ts";
import { TemporaryFolder } from "../../support/temporary.ts";
import { hasTool, isRoot, testIf } from "../../support/tools.ts";
import { hasWeir, WeirProcess } from "../../support/weir-process.ts";

const VALUES = ["the first record", "the second record", "the third record"];
const check = testIf(hasWeir && isRoot && hasTool("unshare"), "needs dist/weir, root and unshare", test.concurrent);

class Pair {
  readonly #folder = new TemporaryFolder("two-sides");
  readonly #brokers: WeirProcess[] = [];

  pathOf(nodeId: number): string {
    return join(this.#folder.path, `wal-${nodeId}`);
  }

  spawn(nodeId: number, more: Record<string, string> = {}): WeirProcess {
    const wal = `mirror:file:${this.pathOf(nodeId)}?size=64MiB,peer:`;
    const settings = { "node.id": String(nodeId), "broker.rack": `zone-${nodeId}`, wal, "upload.interval.ms": "600000", ...more };
    // A holder is on another machine.
    const wrapper = wrapInOwnMachine(this.#folder.path);
    const broker = WeirProcess.spawn({
      folder: this.#folder.path,
      wrapper,
      settings: { ...settings, "auto.leader.rebalance.enable": "false" },
    });
    this.#brokers.push(broker);
    return broker;
  }

  /** Broker 1 owns the records, and broker 2 holds their copy. */
  async begin(ofHolder: Record<string, string> = {}): Promise<readonly [WeirProcess, WeirProcess]> {
    const owner = this.spawn(1);
    await owner.waitForLog("broker.started");
    using connection = await KafkaConnection.open(owner.kafkaPort);
    await createTopicRaw(connection, "orders");
    const holder = this.spawn(2, ofHolder);
    for (const broker of [owner, holder]) await broker.waitForLog("wal.side-changed");
    for (const value of VALUES) expect((await produceValues(connection, "orders", 0, [value])).errorCode).toBe(0);
    return [owner, holder];
  }

  damage(nodeId: number, value: string): void {
    const bytes = readFileSync(this.pathOf(nodeId));
    bytes[bytes.indexOf(value)]! ^= 1;
    writeFileSync(this.pathOf(nodeId), bytes);
  }

  async read(through: WeirProcess): Promise<readonly string[]> {
    await through.waitForLog("broker.started");
    using connection = await KafkaConnection.open(through.kafkaPort);
    const findLeader = async () => {
      const { brokers, topics } = await readMetadata(connection, ["orders"]);
      const port = brokers.find(({ nodeId }) => nodeId === topics[0]?.partitions[0]?.leaderId)?.port;
      return this.#brokers.find(({ kafkaPort, hasExited }) => kafkaPort === port && !hasExited);
    };
    const leader = (await askUntil(findLeader, (found) => found !== undefined))!;
    await leader.waitForLog("broker.started");
    using own = await KafkaConnection.open(leader.kafkaPort);
    return (await fetchAll(own, "orders", 0)).map(({ value }) => value.toString());
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.#brokers.map((broker) => broker.kill()));
    this.#folder[Symbol.dispose]();
  }
}

async function cutPower(brokers: readonly WeirProcess[]): Promise<void> {
  for (const { child } of brokers) child.kill("SIGSTOP");
  await Promise.all(brokers.map((broker) => broker.kill()));
}

for (const value of [VALUES[2]!, VALUES[0]!]) {
  check(`after a power cut, ${value} is damaged on the owner's device, and is recovered from the holder`, async () => {
    await using pair = new Pair();
    await cutPower(await pair.begin());
    pair.damage(1, value);
    const restarted = [2, 1].map((nodeId) => pair.spawn(nodeId));
    expect(await pair.read(restarted[0]!)).toEqual(VALUES);
  });
}

check("a holder that stops with the only copy uploads it, so exit code 0 lets its device go", async () => {
  await using pair = new Pair();
  const [owner, holder] = await pair.begin({ "takeover.wait.ms": "600000", "drain.timeout.ms": "4000" });
  owner.child.kill("SIGSTOP");
  expect(await holder.stop()).toBe(0);
  await owner.kill();
  for (const nodeId of [1, 2]) rmSync(pair.pathOf(nodeId));
  expect(await pair.read(pair.spawn(3))).toEqual(VALUES);
});

check("a start that is stopped before it has recovered its WAL does not exit with 0", async () => {
  await using pair = new Pair();
  await cutPower(await pair.begin());
  pair.damage(1, VALUES[2]!);
  rmSync(pair.pathOf(2));
  const owner = pair.spawn(1);
  await owner.waitForLog("broker.waiting");
  expect(await owner.stop()).toBe(1);
});
