/**
 * Many transactional producers behind one silent broker. The seed chooses the kind of WAL, and which transactions are aborted.
 *
 *   bun test/sim/crowd/crowd-simulation.ts SEED [PRODUCERS]
 *
 * One broker coordinates all producers. Each writes at a second broker, which then goes silent. Each ends its transaction, and begins the
 * next one at the third broker. The coordinator holds those verifications, because the markers wait for the takeover.
 *
 *   needless-suspicion  a healthy broker is suspected
 *   slow-bystander      a transaction that does not touch the silent broker waits
 *   wrong-records       `read_committed` does not return each committed batch once, and nothing else
 */

import { TRANSACTIONS_TOPIC } from "../../../src/config/topics/topic-names.ts";
import { fetchApi } from "../../../src/protocol/messages/fetch.ts";
import { listEvents } from "../machines/failure-scripts.ts";
import { ScriptedHosts } from "../machines/scripted-hosts.ts";
import type { Site } from "../ordinary/client.ts";
import { decodeTransactionalBatches } from "../workloads/sim-batch.ts";
import { abortedFilter, FETCH_VERSION, fetchRequest, type PartitionName } from "../workloads/transactions/txn-requests.ts";
import { KAFKA_PORT } from "../world/broker-launcher.ts";
import { CrowdProducer, nameTransaction } from "./crowd-producer.ts";

const TOPIC = "payments";
const KINDS = ["s3", "auto", "express"] as const;
const MEBIBYTE = 1024 ** 2;
/** The producers' requests are spread over this time. */
const SPREAD_MS = 1_000;
/** Half of the time for which a coordinator holds a request. */
const BYSTANDER_MAX_MS = 1_500;

class CrowdCluster extends ScriptedHosts implements Site {
  readonly producers: CrowdProducer[] = [];
  bootstrapId = 1;

  constructor(seed: number) {
    super({
      hosts: ["a", "b", "c"].map((zone, index) => ({ kind: KINDS[seed % KINDS.length]!, zone, nodeId: index + 1 })),
      sizes: { ringBytes: 8 * MEBIBYTE, diskBytes: 96 * MEBIBYTE, uploadSizeBytes: 2 * MEBIBYTE, checkpointBatches: 1_000 },
      settings: ["transaction.state.log.num.partitions=1", "takeover.wait.ms=6000", "request.memory.bytes=64MiB"],
      seed,
    });
    this.network.splitsWrites = false;
    this.faults.storeLatencyMs = 12;
    this.createTopic(1, TOPIC, 3);
  }

  pickBootstrap() {
    return { host: this.getAddress(this.bootstrapId), port: KAFKA_PORT };
  }

  startProducer(script: (producer: CrowdProducer) => Promise<void>): void {
    const producer = new CrowdProducer(this, `producer-${this.producers.length}`, script);
    this.producers.push(producer);
    producer.start();
  }

  readCommitted(log: PartitionName): string[] {
    return this.ask(this.listOwners(TOPIC)[log.partition]!, async (connection) => {
      const names: string[] = [];
      for (let offset = 0; ;) {
        const request = fetchRequest({ positions: new Map([[log, offset]]), isCommitted: true, maxBytes: MEBIBYTE, maxWaitMs: 2_000 });
        const part = (await connection.request(fetchApi, FETCH_VERSION, request)).responses[0]?.partitions[0];
        const batches = part?.records instanceof Uint8Array ? decodeTransactionalBatches(part.records) : [];
        if (batches.length === 0) return names;
        names.push(...batches.filter(abortedFilter(part?.abortedTransactions ?? [])).map(nameTransaction));
        offset = batches.at(-1)!.lastOffset + 1;
      }
    });
  }
}

export function runCrowdSimulation(seed: number, producerCount: number) {
  const cluster = new CrowdCluster(seed);
  const { history, scheduler } = cluster;
  // The first producer has the coordinator's topic created.
  cluster.startProducer(async () => {});
  cluster.runUntil("there is a coordinator", () => cluster.listOwners(TRANSACTIONS_TOPIC).length > 0);
  cluster.bootstrapId = cluster.listOwners(TRANSACTIONS_TOPIC)[0]!;
  const logs = cluster.listOwners(TOPIC).map((ownerId, partition) => ({ topic: TOPIC, partition, ownerId }));
  const [silent, healthy] = logs.filter(({ ownerId }) => ownerId !== cluster.bootstrapId);

  const silence = Promise.withResolvers<void>();
  const counts = { written: 0, waiting: 0, mostWaiting: 0, done: 0 };
  for (let index = 0; index < producerCount; index++) {
    cluster.startProducer(async (producer) => {
      const { clock, random } = producer.process;
      await producer.write(silent!);
      counts.written++;
      await silence.promise;
      await clock.sleep(random.nextFloat() * SPREAD_MS);
      await producer.end(random.chance(80));
      counts.mostWaiting = Math.max(counts.mostWaiting, ++counts.waiting);
      await producer.write(healthy!);
      counts.waiting--;
      await producer.end(random.chance(80));
      counts.done++;
    });
    cluster.run(SPREAD_MS / producerCount);
  }
  cluster.runUntil("all producers have written", () => counts.written === producerCount);

  cluster.brokers.freeze(cluster.brokers.tryFindHost(silent!.ownerId)!);
  let bystanderMs = 0;
  cluster.startProducer(async (bystander) => {
    // The first transaction is not timed, because a WAL whose replica was on the silent broker waits for a new one.
    await bystander.write(healthy!);
    await bystander.end(true);
    silence.resolve();
    while (counts.done < producerCount) {
      const startMs = scheduler.nowMs;
      await bystander.write(healthy!);
      await bystander.end(true);
      bystanderMs = Math.max(bystanderMs, Math.round(scheduler.nowMs - startMs));
      await bystander.process.clock.sleep(100);
    }
    counts.done++;
  });
  cluster.runUntil("all transactions have ended", () => counts.done > producerCount);

  if (bystanderMs > BYSTANDER_MAX_MS) history.find("slow-bystander", `a transaction took ${bystanderMs} ms`);
  for (const { fields, message } of listEvents(cluster, "suspicion.opened"))
    if (fields.peer !== silent!.ownerId) history.find("needless-suspicion", message);
  const committed = cluster.producers.flatMap((producer) => producer.committed).sort();
  const read = logs.flatMap((log) => cluster.readCommitted(log)).sort();
  if (read.join() !== committed.join()) history.find("wrong-records", `${committed.length} were committed, and ${read.length} are read`);
  return { findings: history.findings, mostWaiting: counts.mostWaiting, committedCount: committed.length, bystanderMs };
}

if (import.meta.main) {
  const [seed = 1, producerCount = 1_000] = process.argv.slice(2).map(Number);
  const { findings, mostWaiting, committedCount, bystanderMs } = runCrowdSimulation(seed, producerCount);
  console.log(
    `${mostWaiting} producers waited at once, ${committedCount} transactions committed, and a bystander's took at most ${bystanderMs} ms`,
  );
  for (const { anomaly, detail } of findings) console.log(`FINDING ${anomaly} ${detail}`);
  process.exit(findings.length === 0 ? 0 : 1);
}
