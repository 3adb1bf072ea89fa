/**
 * Replays the `_schemas` topic of a cluster link's source cluster. It then imports the schemas into a tenant, as `weir schema import
 * --tenant` does.
 */
import type { Clock } from "../../base/clock.ts";
import { TimeSlices } from "../../base/time-slices.ts";
import { nonRetryable } from "../../base/trouble.ts";
import { expectNone } from "../../client/client-troubles.ts";
import { byLeader, EARLIEST, fetchFrom, LATEST, listBatches, readOffsets } from "../../client/consumer.ts";
import type { KafkaClient } from "../../client/kafka-client.ts";
import type { ImportPlan } from "../../client/registry/import/plan-import.ts";
import { listScopes, type RegistryCopy } from "../../client/registry/import/read-registry.ts";
import { type ImportOptions, prepareImport, runImport } from "../../client/registry/import/registry-import.ts";
import type { Config } from "../../config/config.ts";
import { SCHEMAS_TOPIC } from "../../config/topics/topic-names.ts";
import { replayRecords } from "../../coordinator/replay-records.ts";
import { readStoredBatch } from "../../partition/batch/batch-layout.ts";
import type { Decompress } from "../../partition/batch/batch-validation.ts";
import { viewOf } from "../../protocol/big-endian.ts";
import { RegistryState } from "../../registry/state/registry-state.ts";
import { getConfig, showSetting } from "../../registry/state/settings.ts";

export interface SourceSchemasOptions {
  readonly clock: Clock;
  readonly config: Config;
  readonly decompress: Decompress;
}

type Destination = Pick<ImportOptions, "target" | "tenant" | "staysInImport">;

const FETCH_BYTES = 1024 ** 2;

export class SourceSchemas {
  readonly #options: SourceSchemasOptions;
  readonly #state = new RegistryState();
  /** The next offset to replay in the source cluster's `_schemas` topic. */
  #offset = 0n;
  /**
   * The result of the last schema import, if it had no conflict, and the `_schemas` offset that it covered. It is reused until new records
   * arrive.
   */
  #imported: { readonly offset: bigint; readonly plan: ImportPlan } | undefined;

  constructor(options: SourceSchemasOptions) {
    this.#options = options;
  }

  /**
   * Reads the new records of the source's `_schemas`, and imports its schemas. Versions that conflict with those here are left out. Rejects
   * with a Trouble.
   */
  async copy(source: KafkaClient, destination: Destination, isStopped: () => boolean): Promise<ImportPlan> {
    await this.#read(source);
    if (this.#imported?.offset === this.#offset && destination.staysInImport) return this.#imported.plan;
    const options = { ...destination, source: this.#toCopy(), progress: () => {} };
    const prepared = await prepareImport(options);
    const { plan } = prepared;
    await runImport(options, prepared, isStopped);
    this.#imported = plan.conflicts.length === 0 ? { offset: this.#offset, plan } : undefined;
    return plan;
  }

  async #read(source: KafkaClient): Promise<void> {
    const { clock, config, decompress } = this.#options;
    const topic = (await source.topics([(source.options.namePrefix ?? "") + SCHEMAS_TOPIC]))[0]!;
    const [leaderId = -1] = byLeader(topic, (partition) => partition === 0).keys();
    const readEnd = async (which: bigint): Promise<bigint> => (await readOffsets(source, topic, which)).get(0) ?? 0n;
    const [startOffset, endOffset] = [await readEnd(EARLIEST), await readEnd(LATEST)];
    if (this.#offset < startOffset || this.#offset > endOffset) this.#offset = startOffset;
    const slices = new TimeSlices(clock, "the schema registry");
    const ask = { topic: topic.name, maxWaitMs: 0, maxBytes: FETCH_BYTES, partitionMaxBytes: FETCH_BYTES, isCommitted: false };
    while (this.#offset < endOffset) {
      if (this.#state.sizeBytes > config.getNumber("schema.registry.max.bytes"))
        throw nonRetryable("link-schemas-too-large", "the source has too many schemas", "raise schema.registry.max.bytes on all brokers");
      const { partitions } = await fetchFrom(source, leaderId, { ...ask, offsets: [[0, this.#offset]] });
      for (const { errorCode } of partitions) expectNone(errorCode, `reading ${SCHEMAS_TOPIC} of the source`);
      const batches = partitions.flatMap(listBatches).filter(({ nextOffset }) => nextOffset > this.#offset);
      // The fetch returned no new batch although the end offset is higher, so reading stops. Log compaction or a lost WAL at the source can
      // leave such offsets without records.
      if (batches.length === 0) return;
      for (const { bytes, nextOffset, isHidden } of batches) {
        if (slices.isOver) await slices.next();
        // An unreadable record of `_schemas` is ignored (`setAside` does nothing), because the source's registry skips it too.
        const options = { fromOffset: Number(this.#offset), decompress, replay: this.#state.replay.bind(this.#state), setAside: () => {} };
        if (!isHidden) replayRecords(bytes, readStoredBatch(viewOf(bytes), 0), options);
        this.#offset = nextOffset;
      }
    }
  }

  #toCopy(): RegistryCopy {
    const state = this.#state;
    const versions = state
      .listSubjects()
      .flatMap((subject) => state.getVersions(subject))
      .map(({ subject, version, id, guid, isDeleted, content: { type, text, references, metadata, ruleSet } }) => {
        return { subject, version, id, guid, isDeleted, schemaType: type, schema: text, references, metadata, ruleSet };
      });
    const readSettings = (scope: string) => {
      const { mode } = showSetting(state.getSetting("MODE", scope));
      const config = scope === "" ? getConfig(state, scope) : showSetting(state.getSetting("CONFIG", scope));
      return { config, mode: typeof mode === "string" ? mode : undefined };
    };
    return { versions, settings: new Map(listScopes(versions).map((scope) => [scope, readSettings(scope)])) };
  }
}
