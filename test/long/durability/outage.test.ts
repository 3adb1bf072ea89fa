/**
 * The executable and minio, with an outage of the bucket in the middle of a takeover, a drain, a move, a restore and a start. Each one
 * finishes when the bucket is back, and no process spins or is left over. `outage-steps.test.ts` tries every step under the virtual clock.
 *
 * The cases mostly wait, so they run side by side. TEST_OUTAGE_SECONDS makes the outage longer.
 */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { existsSync, mkdirSync, readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { readProcess } from "../../../src/machine/process-place.ts";
import { until } from "../../chaos/broker-pair.ts";
import { KafkaConnection } from "../../support/kafka-connection.ts";
import { createTopicRaw, fetchAll, produceValues, readMetadata } from "../../support/raw-client.ts";
import { type S3Server, startS3Server, whyNoS3Server } from "../../support/s3-servers.ts";
import { StoreRelay } from "../../support/store-relay.ts";
import { TemporaryFolder } from "../../support/temporary.ts";
import { testIf } from "../../support/tools.ts";
import { hasWeir, WeirProcess, weirExecutable, weirMissing } from "../../support/weir-process.ts";

/** Longer than a drain may take, and than a start waits for its WAL. */
const OUTAGE_MS = 1_000 * Number(process.env.TEST_OUTAGE_SECONDS ?? 32);
const PARTITIONS = 4;
const UPLOAD = /^PUT \S*\/data\//;
const SLOT = /^PUT \S*\/meta\/log\//;
/** A process that spins is runnable at every look, however busy the machine is. */
const LOOKS = 100;

const whyNot = hasWeir ? whyNoS3Server("minio") : weirMissing;
let s3: S3Server;
let stageCount = 0;

/** Brokers of one machine with a prefix and a relay of their own. */
class Stage implements AsyncDisposable {
  readonly folder = new TemporaryFolder("outage");
  readonly relay = new StoreRelay(s3.endpoint);
  readonly store = `s3://${s3.bucket}/stage-${++stageCount}?region=${s3.region}&endpoint=${this.relay.endpoint}&pathStyle=true`;
  readonly environment = { AWS_ACCESS_KEY_ID: s3.credentials.accessKeyId, AWS_SECRET_ACCESS_KEY: s3.credentials.secretAccessKey };
  readonly #processes: WeirProcess[] = [];
  readonly #others: number[] = [];

  spawn(nodeId: number, more: Readonly<Record<string, string>> = {}): WeirProcess {
    const folder = join(this.folder.path, `${nodeId}`);
    mkdirSync(folder, { recursive: true });
    const settings = {
      "node.id": `${nodeId}`,
      "cluster.brokers": "many",
      "object.store": this.store,
      "upload.interval.ms": "600000",
      "auto.leader.rebalance.enable": "false",
      "takeover.standby.enable": "false",
      ...more,
    };
    const broker = WeirProcess.spawn({ folder, settings, environment: this.environment });
    this.#processes.push(broker);
    return broker;
  }

  /** They share the partitions of "t", each of which has a record in a WAL. */
  async startTwo(): Promise<readonly [WeirProcess, WeirProcess]> {
    const first = await whenReady(this.spawn(1));
    const second = await whenReady(this.spawn(2));
    await talk(second, (client) => createTopicRaw(client, "t", { partitions: PARTITIONS }));
    await this.produce("before");
    expect(new Set(await listOwners(first))).toEqual(new Set([1, 2]));
    return [first, second];
  }

  /** To whichever broker accepts it. */
  async produce(value: string): Promise<void> {
    for (let partition = 0; partition < PARTITIONS; partition++) {
      await until(`partition ${partition} takes a record`, async () => {
        for (const broker of this.#processes.filter(({ hasExited }) => !hasExited)) {
          const { errorCode } = await talk(broker, (client) => produceValues(client, "t", partition, [value]));
          if (errorCode === 0) return true;
        }
        return undefined;
      });
    }
  }

  async expectNothingLost(): Promise<void> {
    await this.produce("after");
    const running = this.#processes.filter(({ hasExited }) => !hasExited);
    for (let partition = 0; partition < PARTITIONS; partition++) {
      const records = await Promise.any(running.map((broker) => talk(broker, (client) => fetchAll(client, "t", partition))));
      expect(records.map(({ value }) => `${value}`)).toEqual(["before", "after"]);
    }
    await until("no evacuator is left", async () => running.every(({ pid }) => listChildren(pid).length === 0) || undefined);
  }

  /** It is ended with the stage. */
  adopt(processId: number | undefined): number {
    if (processId === undefined) throw new Error("there is no such process");
    this.#others.push(processId);
    return processId;
  }

  /** Watches the processes during the outage, and then ends it. */
  async sitOut(...processIds: readonly number[]): Promise<void> {
    const sleeps = processIds.map(() => 0);
    for (let look = 0; look < LOOKS; look++) {
      await Bun.sleep(OUTAGE_MS / LOOKS);
      for (const [index, processId] of processIds.entries()) if (readProcess(processId)?.state !== "R") sleeps[index]!++;
    }
    for (const count of sleeps) expect(count, "looks at which the process did not run").toBeGreaterThan(LOOKS / 4);
    this.relay.recover();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const processId of this.#others) if (!hasEnded(processId)) process.kill(processId, "SIGKILL");
    await Promise.all(this.#processes.map((broker) => broker.kill()));
    this.relay[Symbol.dispose]();
    this.folder[Symbol.dispose]();
  }
}

const hasEnded = (processId: number): boolean => "ZX".includes(readProcess(processId)?.state ?? "X");

function listChildren(pid: number): readonly number[] {
  const path = `/proc/${pid}/task/${pid}/children`;
  return existsSync(path) ? readFileSync(path, "utf8").split(" ").filter(Boolean).map(Number) : [];
}

async function whenReady(broker: WeirProcess): Promise<WeirProcess> {
  await broker.waitForLog("broker.started", 90_000);
  return broker;
}

async function talk<Answer>(broker: WeirProcess, ask: (client: KafkaConnection) => Promise<Answer>): Promise<Answer> {
  const client = await KafkaConnection.open(broker.kafkaPort);
  try {
    return await ask(client);
  } finally {
    client.close();
  }
}

async function listOwners(broker: WeirProcess): Promise<readonly number[]> {
  const { topics } = await talk(broker, (client) => readMetadata(client, ["t"]));
  return topics[0]?.partitions.map(({ leaderId }) => leaderId) ?? [];
}

describe("an outage of the bucket", () => {
  const side = (name: string, run: (stage: Stage) => Promise<void>): void => {
    const body = async (): Promise<void> => {
      await using stage = new Stage();
      await run(stage);
    };
    testIf(whyNot === undefined, whyNot ?? "", test.concurrent)(name, body, OUTAGE_MS + 300_000);
  };
  beforeAll(async () => {
    if (whyNot === undefined) s3 = await startS3Server("minio");
  }, 900_000);
  afterAll(async () => await s3?.[Symbol.asyncDispose]());

  side("an evacuator ends with the broker that has started it, and both brokers come back", async (stage) => {
    const [first, second] = await stage.startTwo();
    const begun = stage.relay.failAt(UPLOAD, "refuse");
    await second.kill();
    await begun;
    const evacuator = stage.adopt(listChildren(first.pid)[0]);
    first.child.kill("SIGKILL");
    const again = [stage.spawn(1), stage.spawn(2)];
    await stage.sitOut(evacuator);
    expect(hasEnded(evacuator)).toBe(true);
    await Promise.all(again.map(whenReady));
    await stage.expectNothingLost();
  });

  side("a takeover finishes", async (stage) => {
    const [first, second] = await stage.startTwo();
    const begun = stage.relay.failAt(UPLOAD, "refuse");
    await second.kill();
    await begun;
    await stage.sitOut(first.pid, stage.adopt(listChildren(first.pid)[0]));
    await first.waitForLog("takeover.done", 90_000);
    await stage.expectNothingLost();
  });

  side("a takeover that hangs leaves the WAL to its broker, which is started again", async (stage) => {
    const [, second] = await stage.startTwo();
    const begun = stage.relay.failAt(SLOT, "hang");
    await second.kill();
    await begun;
    const again = stage.spawn(2);
    await stage.sitOut(again.pid);
    await whenReady(again);
    await stage.expectNothingLost();
  });

  side("a drain ends at its deadline, and the other broker takes over the rest", async (stage) => {
    const [first, second] = await stage.startTwo();
    const begun = stage.relay.failAt(UPLOAD, "refuse");
    second.child.kill("SIGTERM");
    await begun;
    await stage.sitOut(first.pid, second.pid);
    expect(await second.waitExit()).toBe(1);
    await first.waitForLog("takeover.done", 90_000);
    await stage.expectNothingLost();
  });

  side("a move finishes", async (stage) => {
    const [first, second] = await stage.startTwo();
    const begun = stage.relay.failAt(SLOT, "refuse");
    const mover = Bun.spawn([weirExecutable, "cluster", "drain", "2", "--bootstrap-server", first.bootstrap], { stdout: "ignore" });
    stage.adopt(mover.pid);
    await begun;
    await stage.sitOut(first.pid, second.pid, mover.pid);
    await until("broker 1 owns all", async () => (await listOwners(first)).every((owner) => owner === 1) || undefined);
    await stage.expectNothingLost();
  });

  side("a restore finishes", async (stage) => {
    const lost = await whenReady(stage.spawn(1));
    await talk(lost, (client) => createTopicRaw(client, "t", { partitions: PARTITIONS }));
    await stage.produce("lost");
    await lost.kill();
    rmSync(join(stage.folder.path, "1", "wal"));
    const begun = stage.relay.failAt(SLOT, "refuse");
    const command = [weirExecutable, "restore", "--accept-data-loss", "--override", `object.store=${stage.store}`];
    const restore = Bun.spawn(command, { cwd: stage.folder.path, env: stage.environment, stdout: "ignore", stderr: "ignore" });
    stage.adopt(restore.pid);
    await begun;
    await stage.sitOut(restore.pid);
    expect(await restore.exited).toBe(0);
    await whenReady(stage.spawn(1));
    await stage.produce("after");
  });

  side("a start without an HTTP listener finishes", async (stage) => {
    const first = await whenReady(stage.spawn(1));
    await talk(first, (client) => createTopicRaw(client, "t", { partitions: PARTITIONS }));
    await stage.produce("before");
    await first.kill();
    const begun = stage.relay.failAt(/^GET \S*\/meta\//, "refuse");
    const again = stage.spawn(1, { "http.listener": "" });
    await begun;
    await stage.sitOut(again.pid);
    await whenReady(again);
    await stage.expectNothingLost();
  });
});
