/**
 * Chooses the schemas that encode JSON for a topic if the writer names none. They are those of the subjects TOPIC-key and TOPIC-value. A
 * value gets the latest version. A key gets the version of the topic's keys, because the schema id is part of its bytes.
 */
import type { Clock } from "../../base/clock.ts";
import { ignoreTrouble, keepTrouble, Trouble, unlessTrouble } from "../../base/trouble.ts";
import { withDeadline } from "../../base/waits/deadline.ts";
import type { WriteSettings } from "../../config/topics/write-settings.ts";
import type { RecordForm, TopicSample } from "../../protocol/writes/write-facts.ts";
import { isText } from "../../schema/record-forms.ts";
import { type Header, type RecordPart, splitSchemaId } from "../../schema/wire-format.ts";
import { type SubjectVersion, unlessRefused } from "../registry/answers.ts";
import type { RecordCodec, RecordEncoder, SchemaChoice } from "../registry/record-codec.ts";
import type { RegistryClient } from "../registry/registry-client.ts";
import { asBuffer, type GivenRecord, trimLine } from "./record-lines.ts";
import { WriteRefusal } from "./write-refusal.ts";

/** How long a slow registry holds up a write to a topic whose records have no schema. */
const LOOKUP_WITHIN_MS = 2000;
const OPEN_OBJECT = 0x7b;

export interface WrittenTopic {
  readonly name: string;
  readonly partitionCount: number;
  readonly settings: WriteSettings;
  /** Returns the same sample at each call. It is undefined if the topic may have records, but none could be read. */
  readSample(): Promise<TopicSample | undefined>;
}

export interface SchemaAccess {
  /** It is undefined if the cluster is known to have no subjects. */
  readonly registry: Pick<RegistryClient, "readVersion"> | undefined;
  getCodec(): Pick<RecordCodec, "openEncoder">;
  readonly clock: Pick<Clock, "schedule">;
}

export const hasSchema = (form: RecordForm): boolean => form === "schema" || typeof form === "number";

/** `shared` are the headers that each record gets. */
export function namesSchema(record: GivenRecord, part: RecordPart, shared: readonly Header[] = []): boolean {
  const bytes = record[part];
  return bytes != null && splitSchemaId(part, bytes, [...shared, ...(record.headers ?? [])]) !== undefined;
}

export class TopicSchemas {
  readonly #topic: WrittenTopic;
  readonly #access: SchemaAccess;
  /** The latest version of each subject that `open` has found. */
  readonly #registered = new Map<RecordPart, SubjectVersion>();
  /** The parts that may be plain in this topic, although it has no record that shows it. An export then decides. */
  readonly #mayBePlain = new Set<RecordPart>();
  #validator: Promise<RecordEncoder | undefined> | undefined;
  /** Why no encoder was chosen for a part that may need one. */
  readonly #doubts = new Map<RecordPart, WriteRefusal>();

  constructor(topic: WrittenTopic, access: SchemaAccess) {
    this.#topic = topic;
    this.#access = access;
  }

  /** Whether `open` has found the part's subject. */
  isRegistered(part: RecordPart): boolean {
    return this.#registered.has(part);
  }

  /**
   * Returns the encoder for the keys or values that have no schema id yet. Without one they stay as they are, unless `findRefusal` objects.
   * With `isForced`, they are encoded even if the topic's records have no schema ids.
   */
  async open(part: RecordPart, isForced = false): Promise<RecordEncoder | undefined> {
    const { name, settings } = this.#topic;
    const subject = `${name}-${part}`;
    const latest = await this.#lookUp(part, subject, isForced);
    if (latest === undefined) return undefined;
    this.#registered.set(part, latest);
    const forms = (await this.#topic.readSample())?.forms[part];
    if (!isForced && !settings[`confluent.${part}.schema.validation`]) {
      // Text in a topic of Avro or Protobuf values is an earlier mistake. Any other records without an id are the topic's format.
      const isMistake = (form: RecordForm): boolean => form === "text" && part === "value" && latest.schemaType !== "JSON";
      if (forms?.length && !forms.some(hasSchema) && !forms.every(isMistake)) return undefined;
      if (forms?.length === 0 && part === "value" && expectsPlainValues(settings, latest)) return undefined;
      if (forms?.length === 0 && !isMistake("text")) this.#mayBePlain.add(part);
      if (forms === undefined && latest.schemaType === "JSON") return this.#doubt(part, describeUnread(name));
    }
    const opening = this.chooseVersion(part, subject).then((choice) => this.#access.getCodec().openEncoder(choice));
    const encoder = await opening.catch(keepTrouble);
    if (!(encoder instanceof Trouble)) return acceptBareText(encoder);
    // Bytes that have their schema id need no encoder, so only the others are refused.
    return this.#doubt(part, new WriteRefusal("schema-unclear", encoder.message, encoder.retryable));
  }

  /** Whether the encoder of `open` must leave this key or value as it is. */
  keeps(record: GivenRecord, part: RecordPart, shared?: readonly Header[]): boolean {
    const bytes = record[part];
    if (bytes == null || namesSchema(record, part, shared)) return true;
    const isOriginal = record.isExported === true && !record.decoded?.includes(part);
    return isOriginal && (this.#mayBePlain.has(part) || trimLine(bytes).length === 0);
  }

  /** Chooses the version of a subject that was named without one. Rejects with a WriteRefusal if that of the topic's keys is unclear. */
  async chooseVersion(part: RecordPart, subject: string): Promise<SchemaChoice> {
    const id = part === "key" && subject === `${this.#topic.name}-key` ? await this.#findKeyId() : undefined;
    return id === undefined ? { subject, version: "latest" } : { subject, id };
  }

  async #findKeyId(): Promise<number | undefined> {
    const { name } = this.#topic;
    const ids = (await this.#topic.readSample())?.forms.key.filter(hasSchema);
    if (ids === undefined) throw describeUnread(name);
    if (ids.length <= 1 && ids[0] !== "schema") return ids[0] as number | undefined;
    const which = ids.includes("schema") ? "a schema that Weir cannot repeat" : `the schemas ${ids.toSorted().join(" and ")}`;
    throw new WriteRefusal("schema-unclear", `the keys of topic ${name} have ${which}, so the bytes of an existing key are unknown`);
  }

  /** Whether `findRefusal` must be asked for these bytes. Its result is the same for all such bytes. */
  mayRefuse(part: RecordPart, bytes: Uint8Array): boolean {
    return this.#doubts.has(part) || (bytes[0] === OPEN_OBJECT && isText(bytes));
  }

  /** Returns why a key or value that names no schema must not be written as it is. */
  async findRefusal(part: RecordPart): Promise<WriteRefusal | undefined> {
    if (this.#doubts.has(part)) return this.#doubts.get(part);
    const forms = (await this.#topic.readSample())?.forms[part] ?? [];
    if (forms.length === 0 || forms.includes("text")) return undefined;
    const { name } = this.#topic;
    if (forms.every(hasSchema))
      return new WriteRefusal("schema-unclear", `the ${part}s of topic ${name} have schema ids, but Weir finds no subject ${name}-${part}`);
    if (!this.#registered.has(part)) return undefined;
    return new WriteRefusal("schema-unclear", `the ${part}s of topic ${name} are binary without schema ids, and this ${part} is JSON`);
  }

  /**
   * Checks values without a schema id as a topic with `weir.schema.check=refuse` does. Returns why each one does not match the latest JSON
   * Schema, or undefined. If the schema cannot be used here, the broker decides.
   */
  async listMismatches(values: readonly Uint8Array[]): Promise<readonly (string | undefined)[]> {
    const { schemaType, version } = this.#registered.get("value") ?? {};
    if (schemaType !== "JSON" || version === undefined || values.length === 0) return [];
    const choice = { subject: `${this.#topic.name}-value`, version };
    this.#validator ??= this.#access.getCodec().openEncoder(choice).catch(ignoreTrouble);
    const validator = await this.#validator;
    const results = (await validator?.encode(values.map((value) => asBuffer(value).toString())).catch(ignoreTrouble)) ?? [];
    return results.map((result) => ("problem" in result ? `the value does not fit schema ${validator!.id}: ${result.problem}` : undefined));
  }

  /** Returns undefined if the subject does not exist, or if there is no registry that this user may ask. */
  async #lookUp(part: RecordPart, subject: string, isForced: boolean) {
    const { registry, clock } = this.#access;
    if (registry === undefined) return undefined;
    const reading = registry.readVersion(subject, "latest");
    if (isForced) return unlessRefused(reading, 404);
    const asking = unlessTrouble(unlessRefused(reading, 403, 404), "no-registry").catch(keepTrouble);
    const early = await withDeadline(clock, LOOKUP_WITHIN_MS, asking, () => "late" as const);
    if (early === "late" || early instanceof Trouble) {
      const forms = (await this.#topic.readSample())?.forms[part];
      if (forms?.length && !forms.some(hasSchema)) return undefined;
    }
    const found = await asking;
    if (!(found instanceof Trouble)) return found;
    const message = `it is unknown whether topic ${this.#topic.name} has a schema: ${found.message}`;
    return this.#doubt(part, new WriteRefusal("schema-unclear", message, found.retryable));
  }

  #doubt(part: RecordPart, refusal: WriteRefusal): undefined {
    this.#doubts.set(part, refusal);
  }
}

/**
 * Whether the topic's settings apply a schema to values without an id. This decides for a topic without records, so that the format of a
 * webhook does not change when retention has emptied its topic.
 */
function expectsPlainValues(settings: WriteSettings, { schemaType }: SubjectVersion): boolean {
  const usesJsonSchema = [settings["weir.schema.check"], settings["weir.table"]].some((mode = "off") => mode !== "off");
  return schemaType === "JSON" ? usesJsonSchema : Boolean(settings["weir.table.value.schema"]);
}

function describeUnread(topic: string): WriteRefusal {
  return new WriteRefusal("schema-unclear", `topic ${topic} could not be read, so it is unknown how its records name their schema`, true);
}

/** Lets a string be written without its quotes. With the schema "string", the key `user-1` means `"user-1"`. */
function acceptBareText(encoder: RecordEncoder): RecordEncoder {
  const encode: RecordEncoder["encode"] = async (texts) => {
    const results = await encoder.encode(texts);
    const failed = [...results.keys()].filter((at) => "problem" in results[at]!);
    if (failed.length === 0) return results;
    const quoted = await encoder.encode(failed.map((at) => JSON.stringify(texts[at])));
    // Broken JSON stays an error, also for a schema that accepts any string.
    for (const [index, at] of failed.entries())
      if ("value" in quoted[index]! && (encoder.type !== "JSON" || !/^[[{]/.test(texts[at]!))) results[at] = quoted[index];
    return results;
  };
  return { ...encoder, encode };
}
