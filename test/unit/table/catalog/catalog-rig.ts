/** Brokers' catalogs on one metadata log and one store in memory. */
import { wireCatalog } from "../../../../src/broker/tables/wire-catalog.ts";
import { parseObjectStore } from "../../../../src/config/storage-urls.ts";
import type { TableConfig } from "../../../../src/config/table-config.ts";
import { MemoryStore } from "../../../../src/objectstore/memory-store.ts";
import { type SendCall, type StoreCall, StoreDecorator } from "../../../../src/objectstore/store-decorator.ts";
import type { LoadedTable } from "../../../../src/table/catalog/catalog.ts";
import { DROPPED_TABLES } from "../../../../src/table/catalog/dropped-tables.ts";
import type { NewTable, TableUpdate } from "../../../../src/table/iceberg/table-metadata.ts";
import { fakeConfig } from "../../support/fake-config.ts";
import { FakeMetadata } from "../../support/fake-metadata.ts";
import { ManualClock } from "../../support/manual-clock.ts";
import { onBug } from "../../support/on-bug.ts";
import { RecordingLogger } from "../../support/recording-telemetry.ts";
import { SeededRandom } from "../../support/seeded-random.ts";

export const NEW_TABLE: NewTable = {
  schema: { type: "struct", "schema-id": 0, fields: [{ id: 1, name: "_kafka_offset", required: false, type: "long" }] },
  spec: { "spec-id": 0, fields: [] },
  properties: { "weir.mode": "append" },
};

/** Its id is above 2^53. */
export function addSnapshot({ metadata }: LoadedTable, offset = 0): TableUpdate[] {
  const sequence = metadata["last-sequence-number"] + 1;
  const id = 2n ** 62n + BigInt(1_000 * sequence + 2 * offset + 1);
  const snapshot = {
    "snapshot-id": id,
    ...(metadata["current-snapshot-id"] === undefined ? {} : { "parent-snapshot-id": metadata["current-snapshot-id"] }),
    "sequence-number": sequence,
    "timestamp-ms": metadata["last-updated-ms"] + 1,
    "manifest-list": `${metadata.location}/metadata/list-${id}.avro`,
    summary: { operation: "append" },
  };
  return [
    { action: "add-snapshot", snapshot },
    { action: "set-snapshot-ref", "ref-name": "main", type: "branch", "snapshot-id": id },
  ];
}

export function mustBeTable(outcome: LoadedTable | string | undefined): LoadedTable {
  if (typeof outcome !== "object") throw new Error(`expected a table, got ${outcome}`);
  return outcome;
}

class HookedStore extends StoreDecorator {
  /** It may wait or throw. */
  before: (call: StoreCall) => unknown = () => undefined;
  readonly calls: StoreCall[] = [];

  protected override async pass<Answer>(call: StoreCall, send: SendCall<Answer>): Promise<Answer> {
    this.calls.push(call);
    await this.before(call);
    return send();
  }
}

export interface RigBroker extends Partial<Pick<TableConfig, "credentialsRole" | "catalog">> {
  readonly objectStore?: string;
  readonly tableStore?: string;
  readonly metadata?: object;
  readonly world?: object;
}

export class CatalogRig {
  readonly clock = new ManualClock();
  readonly logger = new RecordingLogger();
  readonly metadata = Object.assign(new FakeMetadata(), { isController: true });
  readonly bucket = new MemoryStore(this.clock);
  readonly store = new HookedStore(this.bucket);
  readonly #random = new SeededRandom(7);

  /** Every place leads to `store`. */
  start({ objectStore = "s3://lake/a", tableStore = `${objectStore}/tables`, metadata = this.metadata, world, ...table }: RigBroker = {}) {
    const defaults = fakeConfig();
    const config = {
      objectStore: parseObjectStore(objectStore, "the test"),
      table: { ...defaults.table, store: parseObjectStore(tableStore, "the test"), ...table },
    };
    const { clock, logger } = this;
    const parts = { clock, logger, onBug, random: this.#random, openTableStore: async () => this.store, ...world };
    return wireCatalog({ config, metadata, world: parts } as unknown as Parameters<typeof wireCatalog>[0]);
  }

  async addTopic(name: string): Promise<string> {
    await this.metadata.createTopics([{ name, partitionCount: 1, replicationFactor: 1, configs: new Map() }]);
    return this.metadata.topics.get(name)!.topicId;
  }

  async listKeys(): Promise<string[]> {
    return (await this.bucket.list("")).objects.map(({ key }) => key);
  }

  listNoted(): string[] {
    const { image } = this.metadata;
    return [...DROPPED_TABLES.resources(image).filter((location) => DROPPED_TABLES.get(image, location) !== undefined)];
  }

  /** Work that a timer begins ends before the next step. */
  async pass(totalMs: number, stepMs = 600_000): Promise<void> {
    for (let leftMs = totalMs; leftMs > 0; leftMs -= stepMs) {
      await this.clock.advance(Math.min(leftMs, stepMs));
      await this.clock.settle();
      await new Promise(setImmediate);
    }
  }
}
