/**
 * Starts a broker on a restored bucket, in a network of its own where nothing breaks. A client reads it, and compares it with the original.
 *
 *   lost-write            a batch that the original had uploaded at the point is missing
 *   foreign-batch         a batch is not the one that the original has at its offset
 *   torn-transaction      a transaction is neither whole nor absent, and the point does not list its producer
 *   hanging-transaction   a transaction stays open
 *   wrong-metadata        a topic is missing or too many, or a broker of the original is listed
 */
import { openAuditedCluster } from "../../../src/audit/audited-cluster.ts";
import { auditBucket } from "../../../src/audit/bucket-audit.ts";
import { describeFinding, type Finding } from "../../../src/audit/findings.ts";
import type { BackupWorld } from "../../../src/backup/backup-world.ts";
import type { Point } from "../../../src/backup/point-format.ts";
import { writerEpochOf } from "../../../src/metadata/log/keys.ts";
import type { MemoryStore } from "../../../src/objectstore/memory-store.ts";
import { fetchApi } from "../../../src/protocol/messages/fetch.ts";
import { metadataApi, newMetadataRequest } from "../../../src/protocol/messages/metadata.ts";
import { describeLog, type NamedLog } from "../checkers/page-tree.ts";
import { type Attempt, keyOf, type TxnModel } from "../checkers/txn-model.ts";
import { decodeTransactionalBatches, forEachBatch, readHead } from "../workloads/sim-batch.ts";
import type { ClientPlace } from "../workloads/sim-clients.ts";
import { TxnChannel } from "../workloads/transactions/txn-channel.ts";
import { abortedFilter, FETCH_VERSION, fetchRequest, readOffset } from "../workloads/transactions/txn-requests.ts";
import { BrokerLauncher, KAFKA_PORT } from "../world/broker-launcher.ts";
import { CALM, Faults } from "../world/faults.ts";
import { SimDisk } from "../world/sim-disk.ts";
import { SimNetwork } from "../world/sim-network.ts";
import type { Sizes } from "../world/sim-world.ts";
import { BackupTally } from "./backup-tallies.ts";
import type { Original } from "./original.ts";
import { PIPELINE_INPUT, RestoredPipeline } from "./sim-pipeline.ts";

export const RESTORED_NODE_ID = 7;

const HOST = "restored";
/** Far below the time-out of most transactions. */
const OPEN_BOUND_MS = 40_000;
/** For the sweep of the original's epochs, which must spare the members of pages. */
const SWEEP_MS = 12_000;
/** The broker keeps the records that it is compared by. */
const SETTINGS = ["log.retention.check.interval.ms=3600000", "log.cleaner.backoff.ms=3600000", "sweep.interval.ms=5000"];

export interface RestoredOptions {
  readonly bucket: MemoryStore;
  readonly point: Point;
  readonly original: Original;
  readonly model: TxnModel;
  readonly place: ClientPlace;
  readonly sizes: Sizes;
  readonly world: BackupWorld;
}

export class RestoredCluster {
  /** Those of which a read_committed reader has got a record. */
  readonly committed = new Set<Attempt>();
  readonly #options: RestoredOptions;
  readonly #network = new SimNetwork(new Faults({ ...CALM }));
  readonly #channel: TxnChannel;
  readonly #pipeline = new RestoredPipeline();
  /** By `keyOf`: the producer ids of the records that a read_committed reader has got. */
  readonly #visible = new Map<number, number>();

  constructor(options: RestoredOptions) {
    this.#options = options;
    const pickHost = () => ({ host: HOST, port: KAFKA_PORT });
    this.#channel = new TxnChannel({ ...options.place, network: this.#network, routes: undefined, pickHost, isCurrent: () => true });
  }

  async check(): Promise<void> {
    const { bucket, point, original, place, world } = this.#options;
    const { history, process } = place;
    const sizes = { ...this.#options.sizes, settings: [...(this.#options.sizes.settings ?? []), ...SETTINGS] };
    const launcher = new BrokerLauncher({
      ...{ scheduler: process.scheduler, network: this.#network, faults: new Faults({ ...CALM }), history, sizes },
      ...{ seed: process.random.nextInt(2 ** 31), crashesAreFindings: true, largestSkewMs: 0 },
    });
    const broker = launcher.makeProcess(`restored-${point.number}`, HOST);
    const onTrouble = ({ message }: Error): void => this.#find("start-refused", message);
    launcher.launch({ process: broker, nodeId: RESTORED_NODE_ID, bucket, disk: new SimDisk(sizes.diskBytes), onTrouble });
    await process.clock.sleep(SWEEP_MS);

    const topics = [...original.images.get(point.source.slot)!.topics()];
    await this.#checkMetadata(topics.map(({ name }) => name));
    for (const topic of topics.filter(({ isInternal }) => !isInternal))
      for (const partition of topic.partitions.keys()) await this.#checkLog({ topic, partition });
    await this.#checkTransactions();
    this.#pipeline.check(point, (await readOffset(this.#channel, { input: PIPELINE_INPUT }, false)).offset, history);
    this.#channel.close();
    broker.kill("checked");
    const report = (finding: Finding): void => {
      const isUnfinished = finding.finding === "orphaned" && (writerEpochOf(finding.key) ?? 0) > point.source.slot;
      if (!isUnfinished) this.#find(`${finding.finding}-object`, describeFinding(finding));
    };
    await auditBucket({ cluster: await openAuditedCluster(bucket, world), clock: world.clock, report, onProgress: () => {} });
    history.tally(BackupTally.RESTORED);
  }

  async #checkMetadata(names: readonly string[]): Promise<void> {
    const { answer } = await this.#channel.ask(undefined, "metadata", metadataApi, 12, newMetadataRequest({ topics: null }), () => []);
    const nodeIds = answer.brokers.map(({ nodeId }) => nodeId);
    if (`${nodeIds}` !== `${RESTORED_NODE_ID}`) this.#find("wrong-metadata", `the brokers are ${nodeIds}`);
    const others = new Set(names).symmetricDifference(new Set(answer.topics.map(({ name }) => name)));
    if (others.size > 0) this.#find("wrong-metadata", `only one of the clusters has ${[...others]}`);
  }

  async #checkLog(log: NamedLog): Promise<void> {
    const { original, place } = this.#options;
    const { logStartOffset, committedEndOffset } = log.topic.partitions[log.partition]!;
    // A broker removes the deleted records from the batch that contains the log start.
    const isCompared = (batch: Buffer): boolean => batch.readInt32BE(57) > 0 && readHead(batch, 0).baseOffset >= logStartOffset;
    const read = (await this.#readCommitted(log)).filter(isCompared);
    this.#pipeline.noteLog({ topic: log.topic.name, partition: log.partition }, read);
    const kept = new Set((await original.readKept(log)).filter(isCompared).map(nameBatch));
    const readNames = new Set(read.map(nameBatch));
    const [lost] = kept.difference(readNames);
    if (lost !== undefined) this.#find("lost-write", `${describeLog(log)} lacks the batch ${lost}`);

    const added = read.filter((batch) => !kept.has(nameBatch(batch)));
    // The new broker's markers lie behind the gap.
    const endOffset = Math.max(0, ...added.map((batch) => readHead(batch, 0).lastOffset + 1).filter((end) => end < 2 ** 30));
    const later = new Map((await original.readLater(log, endOffset)).map((batch) => [readHead(batch, 0).baseOffset, batch]));
    for (const batch of added) {
      const { baseOffset, marker } = readHead(batch, 0);
      const other = later.get(baseOffset);
      if (other === undefined ? marker !== undefined && baseOffset >= committedEndOffset : nameBatch(other) === nameBatch(batch)) continue;
      if (marker === "abort" && other !== undefined && readHead(other, 0).marker === "commit")
        place.history.tally(BackupTally.LATER_ABORTED);
      else this.#find("foreign-batch", `${describeLog(log)} has the batch ${nameBatch(batch)}`);
    }
  }

  /** All batches, also aborted ones, as soon as no transaction is open. */
  async #readCommitted(log: NamedLog): Promise<readonly Buffer[]> {
    const { model, place } = this.#options;
    const target = { topic: log.topic.name, partition: log.partition };
    const modelLog = model.logs.find(({ topic, partition }) => topic === target.topic && partition === target.partition);
    const endMs = place.history.nowMs + OPEN_BOUND_MS;
    const read: Buffer[] = [];
    for (let position = log.topic.partitions[log.partition]!.logStartOffset; ;) {
      const request = fetchRequest({ positions: new Map([[target, position]]), isCommitted: true, maxBytes: 1 << 20, maxWaitMs: 0 });
      const { answer } = await this.#channel.ask(target, "poll", fetchApi, FETCH_VERSION, request, ({ responses }) => [
        responses[0]!.partitions[0]!.errorCode,
      ]);
      const { errorCode, records, abortedTransactions, highWatermark } = answer.responses[0]!.partitions[0]!;
      if (errorCode !== 0) this.#find("lost-write", `${describeLog(log)} answers offset ${position} with error ${errorCode}`);
      if (errorCode !== 0 || position >= Number(highWatermark)) return read;
      const before = position;
      const counts = abortedFilter(abortedTransactions ?? []);
      forEachBatch(records instanceof Uint8Array ? records : new Uint8Array(), (all, at) => {
        const batch = all.subarray(at, at + 12 + all.readInt32BE(at + 8));
        const head = readHead(all, at);
        read.push(batch);
        position = head.lastOffset + 1;
        if (!counts(head) || modelLog === undefined) return;
        for (const { producer, counter } of decodeTransactionalBatches(batch)[0]!.records)
          this.#visible.set(keyOf(producer, counter), head.producerId);
      });
      if (position > before) continue;
      if (place.history.nowMs > endMs) {
        this.#find("hanging-transaction", `${describeLog(log)} stays at offset ${position} of ${highWatermark}`);
        return read;
      }
      await place.process.clock.sleep(1_000);
    }
  }

  async #checkTransactions(): Promise<void> {
    const { model, point } = this.#options;
    for (const slot of model.slots) {
      const listed = point.partialTransactions.filter(
        ({ transactionalId }) => (transactionalId ?? slot.transactionalId) === slot.transactionalId,
      );
      let consumedTo = 0;
      for (const attempt of slot.attempts) {
        const { number, records, input } = attempt;
        const [producerId] = records.flatMap(({ index }) => this.#visible.get(keyOf(number, index)) ?? []);
        if (producerId === undefined) continue;
        this.committed.add(attempt);
        consumedTo = Math.max(consumedTo, input?.to ?? 0);
        const lacking = records.filter(({ index }) => !this.#visible.has(keyOf(number, index))).map(({ log }) => log.name);
        if (lacking.length > 0 && !listed.some((partial) => partial.producerId === producerId))
          this.#find("torn-transaction", `attempt ${number} of producer id ${producerId} lacks records in ${[...new Set(lacking)]}`);
      }
      const { offset } = await readOffset(this.#channel, slot, true);
      model.seeOffset(slot, `the reader of point ${point.number}`, offset, undefined);
      if (Math.max(0, offset) !== consumedTo && listed.length === 0)
        this.#find("torn-transaction", `${slot.transactionalId} has the offset ${offset}, and its records are those up to ${consumedTo}`);
    }
  }

  #find(anomaly: string, detail: string): void {
    this.#options.place.history.find(anomaly, `restored point ${this.#options.point.number}: ${detail}`);
  }
}

/** By its offset and its checksum. */
function nameBatch(batch: Buffer): string {
  return `${batch.readBigInt64BE(0)}:${batch.toString("hex", 17, 21)}`;
}
