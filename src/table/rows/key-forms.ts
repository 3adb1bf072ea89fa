/**
 * Iceberg upsert tables identify a row by the bytes of its key, but those bytes change with the key's schema id. This file detects how each
 * key is serialized (its *form*). It also computes the bytes that the same key had in earlier forms, so that the key's old row can be
 * replaced.
 */
import { BoundedMap } from "../../base/collections/bounded-map.ts";
import { Cursor } from "../../schema/columns/cursor.ts";
import { ConnectRecords, isConnectSchema } from "../../schema/columns/json/connect-json.ts";
import { OPEN_OBJECT } from "../../schema/columns/json/json-text.ts";
import { measureSchemaId, readSchemaId, type SchemaId } from "../../schema/wire-format.ts";
import { findIdHeader } from "./id-header.ts";
import { type KeyForm, MAX_KEY_FORMS, MAX_WRAPPER_BYTES, mayShareKeys } from "./key-history.ts";
import { describeKeySchema, hashLayout, type KeyLayout } from "./key-layouts.ts";
import type { FoundSchema, RecordView } from "./row-builder.ts";

export interface NewKeyForm {
  readonly form: KeyForm;
  /** The offset of the first record whose key has this form. */
  readonly offset: number;
}

/** The bytes before and after the fields in a serialized key, such as a schema id or an embedded Connect schema. */
interface Wrapper {
  readonly before: Buffer;
  readonly after: Buffer;
}

/**
 * A class of keys that are serialized alike. They have the same bytes around their fields. If they have a schema id in a header, that id is
 * the same too.
 */
interface Kind extends Wrapper {
  readonly headerId: SchemaId | undefined;
  /** How these keys are serialized, in the form that the table stores. It is undefined if their schema is not known. */
  readonly form: KeyForm | undefined;
  others: readonly Wrapper[];
  /** The number of known key forms when `others` was computed. `others` is computed again when that number changes. */
  formCount: number;
}

const MAX_KINDS = 256;
const NO_ALIASES: readonly Uint8Array[] = [];
const PLAIN_JSON: KeyLayout = { name: "", layout: "json" };

export class KeyForms {
  readonly added: NewKeyForm[] = [];
  /** True if a new key serialization was found, and it may encode the same logical keys as an earlier one. */
  hasChanged = false;
  readonly #forms: KeyForm[];
  readonly #findSchema: (id: SchemaId) => FoundSchema;
  readonly #cursor = new Cursor();
  readonly #connect = new ConnectRecords();
  readonly #kinds = new BoundedMap<string, Kind>(MAX_KINDS);
  #last: Kind | undefined;

  constructor(known: readonly KeyForm[], findSchema: (id: SchemaId) => FoundSchema) {
    this.#forms = [...known];
    this.#findSchema = findSchema;
  }

  /**
   * Returns the other byte sequences that stand for this record's key, such as the same fields under an older schema id. Only
   * serializations that encode the fields identically count. It also remembers this key's serialization. The key must not be null.
   */
  findAliases(record: RecordView): readonly Uint8Array[] {
    const kind = this.#findKind(record);
    if (kind?.form === undefined) return NO_ALIASES;
    if (kind.formCount !== this.#forms.length) this.#link(kind, kind.form);
    if (kind.others.length === 0) return NO_ALIASES;
    const fields = record.bytes.subarray(this.#cursor.at, this.#cursor.end);
    return kind.others.map(({ before, after }) => Buffer.concat([before, fields, after]));
  }

  /**
   * Finds how the record's key is serialized, and limits `#cursor` to the key's fields, without a schema id or embedded schema. Returns
   * undefined for a key that has no schema id and is not a JSON object.
   */
  #findKind(record: RecordView): Kind | undefined {
    const { bytes, keyStart, keyEnd, headerBounds } = record;
    const header = findIdHeader(record, "key");
    const headerId = header < 0 ? undefined : readSchemaId(bytes, headerBounds[header + 2], headerBounds[header + 3]);
    const id = headerId ?? readSchemaId(bytes, keyStart, keyEnd);
    if (id === undefined && (keyStart === keyEnd || bytes[keyStart] !== OPEN_OBJECT)) return undefined;
    const cursor = this.#cursor;
    cursor.reset(bytes, keyStart + (id === undefined || headerId !== undefined ? 0 : measureSchemaId(id)), keyEnd);
    const embedded = id === undefined ? this.#connect.trySplit(cursor) : undefined;
    const last = this.#last;
    if (last !== undefined && last.headerId === headerId && isAt(last.before, bytes, keyStart, cursor.at)) {
      if (isAt(last.after, bytes, cursor.end, keyEnd)) return last;
    }
    const wrapper = { before: Buffer.from(bytes.subarray(keyStart, cursor.at)), after: Buffer.from(bytes.subarray(cursor.end, keyEnd)) };
    this.#last = this.#kinds.getOrInsertComputed(`${headerId} ${Bun.hash(wrapper.before)} ${Bun.hash(wrapper.after)}`, () => {
      const layout = this.#describe(id, embedded);
      const form = layout && toForm(layout, wrapper, headerId !== undefined);
      if (form !== undefined) this.#add(form, record.offset);
      return { ...wrapper, headerId, form, others: [], formCount: 0 };
    });
    return this.#last;
  }

  #describe(id: SchemaId | undefined, embedded: string | undefined): KeyLayout | undefined {
    if (id === undefined) {
      if (embedded === undefined) return PLAIN_JSON;
      return isConnectSchema(embedded) ? describeKeySchema("CONNECT", [embedded]) : undefined;
    }
    const found = this.#findSchema(id);
    if (found === undefined || "refusal" in found) return undefined;
    const { type, text, references } = found.source;
    return describeKeySchema(type, [text, ...references.map((reference) => reference.text)]);
  }

  #add(form: KeyForm, offset: number): void {
    if (this.#forms.some((known) => Bun.deepEquals(known, form))) return;
    const isChange = this.#forms.some((known) => mayShareKeys(known, form));
    if (!isChange && this.#forms.length >= MAX_KEY_FORMS) return;
    this.hasChanged ||= isChange;
    this.#forms.push(form);
    this.added.push({ form, offset });
  }

  #link(kind: Kind, form: KeyForm): void {
    const others = this.#forms.filter((other) => other.layout === form.layout && !Bun.deepEquals(other, form));
    kind.others = others.map(({ before, after }) => ({ before: Buffer.from(before, "base64"), after: Buffer.from(after, "base64") }));
    kind.formCount = this.#forms.length;
  }
}

/**
 * Describes how a key is serialized, in the form that the Iceberg table stores. A key consists of its fields and a wrapper around them,
 * such as the schema id. If two serializations have the same `layout` hash, swapping the wrapper converts a key from one to the other. A
 * serialization gets a hash of its own, and so is never converted, in two cases:
 * - The wrapper is too long to store.
 * - The schema id is in a record header, which also holds Protobuf's message indexes.
 */
function toForm({ name, layout }: KeyLayout, wrapper: Wrapper, hasHeader: boolean): KeyForm {
  const [before, after] = [wrapper.before.toString("base64"), wrapper.after.toString("base64")];
  if (!hasHeader && wrapper.before.length + wrapper.after.length <= MAX_WRAPPER_BYTES) return { name, layout, before, after };
  return { name, layout: hashLayout(`${layout} ${before} ${after}`), before: "", after: "" };
}

function isAt(part: Buffer, bytes: Uint8Array, start: number, end: number): boolean {
  return part.length === end - start && (start === end || part.compare(bytes, start, end) === 0);
}
