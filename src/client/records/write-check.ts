/**
 * The one check of the records that `weir produce`, the HTTP API and the console write. It chooses the partitions of their keys, and
 * refuses a record that is wrong or that the broker would reject. It stores nothing, so its caller can check a whole import first.
 * `topic-schemas.ts` chooses the schemas before it.
 */
import { renderTime } from "../../base/text/render-time.ts";
import { showAmount } from "../../base/units.ts";
import { RECORD_PARTS } from "../../config/topics/record-parts.ts";
import { type BatchOptions, buildBatch, type RecordHeader } from "../../protocol/records.ts";
import { DELIVER_AT_HEADER, parseDueTime } from "../../protocol/writes/due-time.ts";
import { choosePartition, type PartitionerName, type SampledKey } from "../../protocol/writes/key-fits.ts";
import { isText } from "../../schema/record-forms.ts";
import type { RecordPart } from "../../schema/wire-format.ts";
import { estimateBytes } from "../producer.ts";
import { findSource, judgeKeys, type KeySource } from "./key-partitions.ts";
import type { GivenRecord } from "./record-lines.ts";
import { hasSchema, namesSchema, type TopicSchemas, type WrittenTopic } from "./topic-schemas.ts";
import { type AllowableCode, WriteRefusal } from "./write-refusal.ts";

/** The units that a writer may use by mistake instead of milliseconds. In each, the years 2001 to 2286 lie between `from` and `to`. */
const OTHER_UNITS = [
  { unit: "seconds", from: 10n ** 9n },
  { unit: "microseconds", from: 10n ** 15n },
  { unit: "nanoseconds", from: 10n ** 18n },
].map((each) => ({ ...each, to: 10n * each.from }));

/** What the writer has said about all of its records. */
export interface WriteChoices {
  /** The partition of the records that name none. */
  readonly partition?: number | undefined;
  readonly partitioner?: PartitionerName | undefined;
  /** Whether a record goes to the partition that it names. */
  readonly keepsPartitions: boolean;
  readonly allowed: readonly string[];
  /** The topic's schemas. Undefined means that raw bytes are meant. */
  readonly schemas: TopicSchemas | undefined;
  /** The compression of the batches. A record that fits only when compressed passes. */
  readonly codec?: BatchOptions["codec"] | undefined;
}

export interface CheckedRecord extends GivenRecord {
  readonly key: Uint8Array | null;
  readonly headers: readonly RecordHeader[];
}

export interface Refused {
  /** The record's index in the call of `check`. */
  readonly index: number;
  readonly refusal: WriteRefusal;
}

const measureData = ({ key, value }: CheckedRecord): number => (key?.length ?? 0) + (value?.length ?? 0);

export class WriteCheck {
  readonly #topic: WrittenTopic;
  readonly #choices: WriteChoices;
  /** It is chosen for the first key that needs it, and then never changes. */
  #placement: { readonly partitioner: PartitionerName; readonly doubt?: string | undefined; readonly isLikely?: boolean } | undefined;
  /** The topic that the imported records seem to come from, by their keys and partitions. */
  #source: KeySource | undefined;
  #namesLastPartition = false;
  #hasCheckedKeyType = false;
  /** The bytes of the exported records for each partition, since the last `checkTogether`. */
  readonly #importedBytes = new Map<number, number>();

  constructor(topic: WrittenTopic, choices: WriteChoices) {
    this.#topic = topic;
    this.#choices = choices;
    const partitioner = choices.partitioner ?? (topic.partitionCount === 1 ? "murmur2" : undefined);
    this.#placement = partitioner && { partitioner };
  }

  /** Returns the partition of a record that `check` has passed, or undefined if any will do. */
  getPartition(record: CheckedRecord): number | undefined {
    const { key } = record;
    const named = this.#getNamedPartition(record);
    return named !== undefined || key === null ? named : choosePartition(this.#placement!.partitioner, key, this.#topic.partitionCount);
  }

  /** Returns the first record that must not be written. `pause` is awaited between records, if it returns a promise. */
  async check(records: readonly CheckedRecord[], nowMs: number, pause?: () => Promise<void> | undefined): Promise<Refused | undefined> {
    this.#noteSource(records);
    const { schemas } = this.#choices;
    const mismatch = await this.#findMismatch(records);
    const asksSchemas = { key: schemas !== undefined, value: schemas !== undefined };
    for (const [index, record] of records.entries()) {
      const waiting = pause?.();
      if (waiting !== undefined) await waiting;
      let refusal = this.#checkTime(record, nowMs) ?? this.#checkDelay(record, nowMs) ?? this.#checkLimits(record);
      for (const part of RECORD_PARTS) {
        const bytes = record[part];
        if (refusal !== undefined || bytes === null || !asksSchemas[part] || !schemas!.mayRefuse(part, bytes) || namesSchema(record, part))
          continue;
        refusal = await schemas!.findRefusal(part);
        asksSchemas[part] = false;
      }
      refusal ??= record === mismatch?.record ? mismatch.refusal : this.#checkDemands(record);
      if (refusal === undefined && record.key !== null && this.#getNamedPartition(record) === undefined) {
        if (this.#placement === undefined) refusal = await this.#choosePartitioner();
        refusal ??= this.#checkPlacement(record);
      }
      if (refusal === undefined && this.#needsKeyType(record)) refusal = await this.#checkKeyType();
      if (refusal !== undefined) return { index, refusal };
      const partition = record.isExported ? this.getPartition(record) : undefined;
      if (partition !== undefined) this.#importedBytes.set(partition, (this.#importedBytes.get(partition) ?? 0) + measureData(record));
    }
    return undefined;
  }

  /**
   * Checks what shows only in many records: their size, and the partitions that they name. Call it after as many records as possible, because an export begins with its
   * first partitions, and so looks like that of a smaller topic.
   */
  async checkTogether(): Promise<WriteRefusal | undefined> {
    return this.#checkImportedBytes() ?? (await this.#checkNamedPartitions());
  }

  #checkImportedBytes(): WriteRefusal | undefined {
    const { name, settings } = this.#topic;
    const keptBytes = settings["retention.bytes"] ?? -1;
    const [partition, bytes] = [...this.#importedBytes].find(([, bytes]) => bytes > keptBytes) ?? [];
    this.#importedBytes.clear();
    if (keptBytes < 0 || partition === undefined || this.#choices.codec || !settings["cleanup.policy"]?.includes("delete"))
      return undefined;
    return this.#refuse(
      "beyond-retention",
      `the import has ${bytes} bytes for partition ${partition}, and topic ${name} keeps only ${keptBytes}`,
    );
  }

  async #checkNamedPartitions(): Promise<WriteRefusal | undefined> {
    const { name, partitionCount } = this.#topic;
    if (this.#source === undefined || !this.#choices.keepsPartitions) return undefined;
    const { count, partitioner } = this.#source;
    if (count !== partitionCount) {
      const source = count === 1 ? "a topic with 1 partition" : `${count} partitions`;
      const message = `the partitions of these keys fit ${source}. Topic ${name} has ${partitionCount}, so later records of a key would go to another partition`;
      return this.#namesLastPartition ? undefined : this.#refuse("keys-split", message);
    }
    if (partitioner === undefined || this.#choices.allowed.includes("other-partitioner")) return undefined;
    const fits = (await this.#topic.readSample())?.fits;
    if (fits === undefined || fits[partitioner].ever === fits.keys) return undefined;
    const own = judgeKeys(fits);
    if (own.doubt !== undefined) return undefined;
    const message = `the partitions of these keys fit the partitioner ${partitioner}, and those of topic ${name} fit ${own.partitioner}`;
    return new WriteRefusal("other-partitioner", message);
  }

  #getNamedPartition({ partition }: CheckedRecord): number | undefined {
    return (this.#choices.keepsPartitions ? partition : undefined) ?? this.#choices.partition;
  }

  #refuse(code: AllowableCode, message: string): WriteRefusal | undefined {
    return this.#choices.allowed.includes(code) ? undefined : new WriteRefusal(code, message);
  }

  #noteSource(records: readonly CheckedRecord[]): void {
    const { partitionCount } = this.#topic;
    this.#namesLastPartition ||= records.some(({ partition }) => partition === partitionCount - 1);
    if (this.#source !== undefined || partitionCount === 1) return;
    const named = records.filter((record): record is CheckedRecord & SampledKey => record.key !== null && record.partition !== undefined);
    if (named.length > 0) this.#source = findSource(named, partitionCount, named[0]!.isExported === true);
  }

  async #choosePartitioner(): Promise<WriteRefusal | undefined> {
    const fits = (await this.#topic.readSample())?.fits;
    if (fits === undefined)
      return new WriteRefusal("key-placement", `topic ${this.#topic.name} could not be read, so its partitioner is unknown`, true);
    // A topic without keys follows the imported ones, whose producers will probably write to it next.
    this.#placement = fits.keys === 0 ? { partitioner: this.#source?.partitioner ?? "murmur2" } : judgeKeys(fits);
    return undefined;
  }

  /** A likely partitioner is enough for a record that replaces nothing. The topic's producers then miss the same keys. */
  #checkPlacement({ value }: CheckedRecord): WriteRefusal | undefined {
    const { doubt, isLikely } = this.#placement!;
    const { name, settings } = this.#topic;
    if (doubt === undefined || (isLikely && value !== null && !settings["cleanup.policy"]?.includes("compact"))) return undefined;
    return new WriteRefusal("key-placement", `topic ${name} has ${doubt}, so this record could miss its key`);
  }

  #needsKeyType(record: CheckedRecord): boolean {
    const { key, partition } = record;
    if (this.#hasCheckedKeyType || partition !== undefined || key === null || key.length === 0) return false;
    return isText(key) && !namesSchema(record, "key") && !this.#choices.allowed.includes("key-type");
  }

  async #checkKeyType(): Promise<WriteRefusal | undefined> {
    const forms = (await this.#topic.readSample())?.forms.key ?? [];
    const isTyped = (form: (typeof forms)[number]) => form === "number" || (hasSchema(form) && this.#choices.schemas !== undefined);
    this.#hasCheckedKeyType = forms.length === 0 || !forms.every(isTyped);
    if (this.#hasCheckedKeyType) return undefined;
    const kind = forms.includes("number") ? "are binary numbers or UUIDs" : "are binary";
    return new WriteRefusal("key-type", `the keys of topic ${this.#topic.name} ${kind}, and a key in text matches none of them`);
  }

  #checkTime({ timestamp }: CheckedRecord, nowMs: number): WriteRefusal | undefined {
    const { name, settings } = this.#topic;
    // -1 means that the record has no timestamp.
    if (timestamp === undefined || timestamp === -1n || settings["message.timestamp.type"] === "LogAppendTime") return undefined;
    const other = OTHER_UNITS.find(({ from, to }) => timestamp >= from && timestamp < to);
    const ofUnit = other && this.#refuse("timestamp-unit", `the timestamp ${timestamp} looks like ${other.unit}, not milliseconds`);
    if (ofUnit !== undefined) return ofUnit;
    const ageMs = nowMs - Number(timestamp);
    const limit = ageMs > 0 ? "message.timestamp.before.max.ms" : "message.timestamp.after.max.ms";
    if (Math.abs(ageMs) > (settings[limit] ?? Number.POSITIVE_INFINITY))
      return new WriteRefusal("invalid-timestamp", `the timestamp ${timestamp} is further from now than ${limit} of topic ${name} allows`);
    const retentionMs = settings["retention.ms"] ?? -1;
    if (timestamp < 0n || retentionMs < 0 || ageMs <= retentionMs || !settings["cleanup.policy"]?.includes("delete")) return undefined;
    const [time, kept] = [renderTime(timestamp), showAmount(BigInt(retentionMs), "ms")];
    return this.#refuse("beyond-retention", `the record is from ${time}, and topic ${name} deletes records that are older than ${kept}`);
  }

  /** Retention counts from a record's timestamp, and does not wait for its delayed delivery. */
  #checkDelay({ headers, timestamp }: CheckedRecord, nowMs: number): WriteRefusal | undefined {
    const { name, settings } = this.#topic;
    const retentionMs = settings["retention.ms"] ?? -1;
    if (headers.length === 0 || retentionMs < 0 || !settings["cleanup.policy"]?.includes("delete")) return undefined;
    const value = headers.findLast(({ key }) => key === DELIVER_AT_HEADER)?.value;
    const dueMs = value ? parseDueTime(value) : Number.NaN;
    const isRestamped = timestamp === undefined || timestamp < 0n || settings["message.timestamp.type"] === "LogAppendTime";
    const expiresMs = (isRestamped ? nowMs : Number(timestamp)) + retentionMs;
    // A record with a malformed time is due at once.
    if (Number.isNaN(dueMs) || dueMs <= nowMs || dueMs < expiresMs) return undefined;
    const kept = showAmount(BigInt(retentionMs), "ms");
    return this.#refuse("delay-too-long", `topic ${name} keeps records for ${kept}, so it would delete this one before it is due`);
  }

  #checkLimits(record: CheckedRecord): WriteRefusal | undefined {
    const { name, settings } = this.#topic;
    if (record.key === null && settings["cleanup.policy"]?.includes("compact"))
      return new WriteRefusal("invalid-record", `the record has no key, and topic ${name} is compacted`);
    const maxBytes = settings["max.message.bytes"] ?? Number.POSITIVE_INFINITY;
    // The estimate counts a header's name in characters, and no framing. Together those add less than four times as much.
    if (4 * (estimateBytes(record) + record.headers.length) < maxBytes) return undefined;
    const { codec } = this.#choices;
    const { length } = buildBatch({ records: [{ ...record, timestamp: 0n }], ...(codec && { codec }) }, () => 0);
    if (length <= maxBytes) return undefined;
    return new WriteRefusal("message-too-large", `the record takes ${length} bytes, and max.message.bytes of topic ${name} is ${maxBytes}`);
  }

  async #findMismatch(records: readonly CheckedRecord[]) {
    const { schemas } = this.#choices;
    if (schemas === undefined || this.#topic.settings["weir.schema.check"] !== "refuse") return undefined;
    const plain = records.filter((record) => record.value !== null && !namesSchema(record, "value"));
    const problems = await schemas.listMismatches(plain.map(({ value }) => value!));
    const at = problems.findIndex((problem) => problem !== undefined);
    return at < 0 ? undefined : { record: plain[at], refusal: new WriteRefusal("invalid-record", problems[at]!) };
  }

  #checkDemands(record: CheckedRecord): WriteRefusal | undefined {
    const { name, settings } = this.#topic;
    const lacksId = (part: RecordPart): boolean => record[part] !== null && !namesSchema(record, part);
    const part = settings["confluent.key.schema.validation"] && lacksId("key") ? "key" : "value";
    if (part === "value" && !(settings["confluent.value.schema.validation"] && lacksId("value"))) return undefined;
    return new WriteRefusal(
      "invalid-record",
      `the ${part} has no schema id, and topic ${name} has confluent.${part}.schema.validation=true`,
    );
  }
}
