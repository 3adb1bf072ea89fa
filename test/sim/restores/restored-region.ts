/** Backs a scripted cluster up, and starts brokers on what is restored. */
import { expect } from "bun:test";
import { openAuditedCluster } from "../../../src/audit/audited-cluster.ts";
import { auditBucket } from "../../../src/audit/bucket-audit.ts";
import { describeFinding } from "../../../src/audit/findings.ts";
import { MemoryStore } from "../../../src/objectstore/memory-store.ts";
import { fill, readObjects, Vault, WatchedStore } from "../../unit/backup/vault.ts";
import { openProducer, sendRecord } from "../links/link-clients.ts";
import { readLog } from "../links/link-reads.ts";
import { Region, type RegionsOptions } from "../links/two-regions.ts";
import { makeSurroundings, SCRIPTED_SIZES } from "../scripted-world.ts";
import type { Sizes } from "../world/sim-world.ts";

export function makeSizes(settings: readonly string[] = [], changes: Partial<Sizes> = {}): Sizes {
  return { ...SCRIPTED_SIZES, uploadIntervalMs: 2_000, settings, ...changes };
}

export const PAGED_SIZES = makeSizes(["merge.interval.ms=-1", "sweep.interval.ms=5000", "log.retention.check.interval.ms=3000"], {
  pageWidth: 2,
  uploadSizeBytes: 65_536,
  garbageGraceMs: 2_000,
  checkpointBatches: 1,
});

/** In a range that is too large to be merged, so it can go into a page. `read` drops the padding. */
export function writeLarge(region: Region, topic: string, value: string): void {
  write(region, topic, value.padEnd(30_000));
  region.run(5_000);
}

export function hasPages({ image }: Region): boolean {
  return [...image.objects()].some(({ object, references }) => object.page !== undefined && references > 0);
}

/** The clocks of its brokers are right. */
export function startRegion(options: RegionsOptions = {}, name = "east", seed = 1, surroundings = makeSurroundings()): Region {
  const prepare: RegionsOptions["prepare"] = (brokers) => {
    const { launcher } = brokers;
    const makeProcess = launcher.makeProcess.bind(launcher);
    launcher.makeProcess = (...call) => Object.assign(makeProcess(...call), { wallOffsetMs: 0 });
    options.prepare?.(brokers);
  };
  return new Region(name, seed, surroundings, { sizes: makeSizes(), ...options, prepare });
}

/** The commands of a backup, on a machine beside the region. */
export class Operator {
  readonly vault: Vault;
  readonly #region: Region;
  #restores = 0;

  constructor(region: Region) {
    this.#region = region;
    const process = Object.assign(region.brokers.makeProcess("backup", "operator"), { wallOffsetMs: 0 });
    this.vault = new Vault(process.clock, region.name.length);
  }

  run<Answer>(work: (vault: Vault) => Promise<Answer>): Answer {
    return this.#region.withClient(() => work(this.vault));
  }

  /** Time passes only with the next call. The result waits for the point. */
  beginPoint(bucket: MemoryStore = this.#region.brokers.bucket) {
    const watched = new WatchedStore(bucket);
    const creating = this.vault.create(watched);
    return () => {
      const created = this.run(() => creating);
      expect(watched.writtenKeys).toEqual([]);
      return created;
    };
  }

  /** All brokers start at once, with empty WALs. `nodeId` is that of the restore's configuration. */
  restore({ nodeId = 1, ...options }: RegionsOptions & { readonly nodeId?: number } = {}): Region {
    const { objects, image } = this.run(async (vault) => {
      const target = new MemoryStore(vault.world.clock);
      await vault.restore(target, { nodeId });
      return { objects: await readObjects(target), image: (await openAuditedCluster(target, vault.world)).log.image };
    });
    const prepare: RegionsOptions["prepare"] = ({ bucket }) => Object.assign(fill(bucket, objects), { image });
    const name = `${this.#region.name}-new${++this.#restores}`;
    return startRegion({ ...options, prepare }, name, 100 + name.length + this.#restores, this.#region);
  }
}

/** After all tails are uploaded. */
export function backUp(region: Region): Operator {
  region.run(5_000);
  const operator = new Operator(region);
  expect(operator.beginPoint()().point.partialTransactions).toEqual([]);
  return operator;
}

/** Each value is its own key, unless it is `KEY=...`. Answers the last offset. */
export function write(region: Region, topic: string, ...values: readonly string[]): number {
  return region.withClient(async (client) => {
    const producer = await client.retrying(() => openProducer(client, null));
    let offset = -1;
    for (const value of values)
      offset = await client.retrying(() => sendRecord(client, producer, { topic, partition: 0 }, value, value.split("=")[0]));
    return offset;
  });
}

/** As `read_committed`. */
export function read(region: Region, topic: string, partition = 0): readonly string[] {
  const { batches } = region.withClient((client) => client.retrying(() => readLog(client, { topic, partition }, 0, true)));
  return batches.flatMap(({ isAborted, records }) => (isAborted ? [] : records.map(({ value }) => value.trimEnd())));
}

/** No broker has crashed or was refused, and `weir audit` finds nothing. */
export function expectSound(region: Region): void {
  const lines: string[] = [];
  new Operator(region).run(async ({ world }) => {
    const cluster = await openAuditedCluster(region.brokers.bucket, world);
    await auditBucket({ ...world, cluster, report: (finding) => lines.push(describeFinding(finding)), onProgress: () => {} });
  });
  expect([...region.history.findings, ...lines]).toEqual([]);
}
