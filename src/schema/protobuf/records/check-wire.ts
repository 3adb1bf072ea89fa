/**
 * Validates the bytes of a Protobuf message before the library @bufbuild/protobuf decodes it. That library trusts wire types and lengths,
 * so it would show the bytes of another schema as plausible values. It also has no limit for the size of the result, or for Any within Any.
 */
import type { DescEnum, DescExtension, DescField, DescMessage, Registry } from "@bufbuild/protobuf";
import { BinaryReader, WireType } from "@bufbuild/protobuf/wire";
import { MAX_DECODED_BYTES, MAX_DEPTH } from "../../limits.ts";
import { SchemaError } from "../../schema.ts";
import { translateErrors } from "../library-errors.ts";
import { Type } from "../model.ts";
import { show } from "../origin.ts";
import { getWireType } from "../wire-types.ts";

/**
 * The maximum total number of fields in a record's Protobuf messages. Unset fields count too, because the library @bufbuild/protobuf
 * creates them when it decodes a message.
 */
const MAX_PROPERTIES = 16_000_000;

/** What the validation of the wire format needs to know about a field. */
export interface WireField {
  readonly name: string;
  readonly wireType: WireType;
  readonly isRepeated: boolean;
  /** Whether the field is a string that parsers validate as UTF-8. Strings of proto2 may hold any bytes. */
  readonly isUtf8?: boolean;
  readonly message?: DescMessage | undefined;
  /** For a Protobuf map field, the two fields of its entries by number: the key is 1, and the value is 2. */
  readonly entry?: ReadonlyMap<number, WireField>;
  /**
   * The length of the field's key in the JSON output. It is used to estimate the size of that output, so that an oversized record can be
   * rejected before it is decoded.
   */
  readonly keyLength: number;
  readonly enum?: DescEnum | undefined;
}

const wireFieldsOfMessages = new WeakMap<DescMessage, ReadonlyMap<number, WireField>>();

export function checkWire(
  message: DescMessage,
  bytes: Uint8Array,
  registry: Registry,
): Readonly<Pick<Walk, "unknownFields" | "undeclared" | "hasDeclaredField">> {
  const walk = new Walk(registry);
  translateErrors(
    () => walk.checkMessage(message, new BinaryReader(bytes), 1),
    () => new SchemaError(`The record is not a ${show(message.typeName)}. It ends within a field, or has a damaged tag.`),
  );
  return walk;
}

export function refuseSize(): SchemaError {
  return new SchemaError(`The record has more than ${MAX_DECODED_BYTES} bytes as JSON.`);
}

export function findAnyType(url: string, registry: Registry): DescMessage {
  const type = registry.getMessage(url.slice(url.lastIndexOf("/") + 1));
  if (type === undefined) throw new SchemaError(`An Any in the record holds ${show(url)}, which the schema neither declares nor imports.`);
  return type;
}

class Walk {
  unknownFields = 0;
  /** The first unknown field whose number is not reserved. */
  undeclared: { readonly owner: string; readonly number: number } | undefined;
  /** Whether the record has at least one field whose number the schema declares or reserves. */
  hasDeclaredField = false;
  readonly #registry: Registry;
  #jsonLength = 0;
  #properties = 0;

  constructor(registry: Registry) {
    this.#registry = registry;
  }

  /** Validates one message. If it is encoded as a group, `group` is the field number in the tag that ends it. */
  checkMessage(message: DescMessage, reader: BinaryReader, depth: number, group?: number): void {
    if (depth > MAX_DEPTH) throw new SchemaError(`The record is nested more than ${MAX_DEPTH} levels deep.`);
    this.#properties += message.members.length;
    if (this.#properties > MAX_PROPERTIES)
      throw new SchemaError(`The messages of the record have more than ${MAX_PROPERTIES} fields together.`);
    const byNumber = getWireFields(message);
    const findField = (number: number) => {
      const extension = byNumber.has(number) ? undefined : this.#registry.getExtensionFor(message, number);
      const field = extension === undefined ? byNumber.get(number) : toWireField(extension);
      if (field !== undefined || isReserved(message, number)) this.hasDeclaredField = true;
      else this.undeclared ??= { owner: message.typeName, number };
      return field;
    };
    const start = reader.pos;
    this.#checkFields(findField, reader, depth, group);
    if (message.typeName !== "google.protobuf.Any") return;
    const parts = new Map<number, Uint8Array>();
    const end = reader.pos;
    for (reader.pos = start; reader.pos < end;) {
      const [number, wireType] = reader.tag();
      if (wireType === WireType.LengthDelimited) parts.set(number, reader.bytes());
      else if (wireType !== WireType.EndGroup) reader.skip(wireType, number);
    }
    const url = Buffer.from(parts.get(1) ?? []).toString();
    if (url !== "") this.checkMessage(findAnyType(url, this.#registry), new BinaryReader(parts.get(2) ?? new Uint8Array()), depth + 1);
  }

  #checkFields(findField: (number: number) => WireField | undefined, reader: BinaryReader, depth: number, group?: number): void {
    let previous = 0;
    while (group !== undefined || reader.pos < reader.len) {
      const [number, wireType] = reader.tag();
      if (wireType === WireType.EndGroup && number === group) return;
      const field = findField(number);
      if (field === undefined) {
        this.unknownFields++;
        reader.skip(wireType, number);
        continue;
      }
      if (number !== previous) this.#count(field.keyLength);
      previous = number;
      if (wireType === field.wireType) this.#checkValue(field, number, reader, depth);
      else if (wireType === WireType.LengthDelimited && field.isRepeated && field.message === undefined) {
        const packed = new BinaryReader(reader.bytes());
        while (packed.pos < packed.len) this.#checkValue(field, number, packed, depth);
      } else {
        throw new SchemaError(
          `The record does not fit the schema. The field ${show(field.name)} has wire type ${wireType}, not ${field.wireType}.`,
        );
      }
    }
  }

  #checkValue(field: WireField, number: number, reader: BinaryReader, depth: number): void {
    const { entry, message } = field;
    this.#count(2);
    if (entry !== undefined) this.#checkFields((part) => entry.get(part), new BinaryReader(reader.bytes()), depth);
    else if (field.wireType === WireType.StartGroup) this.checkMessage(message!, reader, depth + 1, number);
    else if (message !== undefined) this.checkMessage(message, new BinaryReader(reader.bytes()), depth + 1);
    else if (field.enum !== undefined) {
      const value = field.enum.value[reader.int32()];
      // Protobuf treats a number that a closed enum lacks as an unknown field.
      if (value === undefined && !field.enum.open) this.unknownFields++;
      this.#count(value?.name.length ?? 0);
    } else reader.skip(field.wireType);
  }

  #count(length: number): void {
    this.#jsonLength += length;
    if (this.#jsonLength > MAX_DECODED_BYTES) throw refuseSize();
  }
}

function isReserved({ proto }: DescMessage, number: number): boolean {
  return [...proto.reservedRange, ...proto.extensionRange].some(({ start, end }) => number >= start && number < end);
}

export function getWireFields(message: DescMessage): ReadonlyMap<number, WireField> {
  if (!wireFieldsOfMessages.has(message))
    wireFieldsOfMessages.set(message, new Map(message.fields.map((field) => [field.number, toWireField(field)])));
  return wireFieldsOfMessages.get(message)!;
}

export function toWireField(field: DescField | DescExtension): WireField {
  const name = field.kind === "field" ? `${field.parent.typeName}.${field.name}` : field.typeName;
  // Google's well-known types, such as Timestamp, are written in JSON without their field names. So their fields add no key to the output.
  const keyLength = name.startsWith("google.protobuf.") ? 0 : (field.kind === "field" ? field.name : name).length;
  const type = field.message ? Type.MESSAGE : ((field.scalar as Type | undefined) ?? Type.ENUM);
  const isUtf8 = type === Type.STRING && field.utf8Validation;
  const value = { name, wireType: getWireType(type), isRepeated: false, isUtf8, message: field.message, enum: field.enum, keyLength: 0 };
  if (field.fieldKind === "map") {
    const keyType = field.mapKey as number;
    const key = {
      name,
      wireType: getWireType(keyType),
      isRepeated: false,
      isUtf8: keyType === Type.STRING && field.utf8Validation,
      keyLength: 0,
    };
    return {
      name,
      wireType: WireType.LengthDelimited,
      isRepeated: true,
      keyLength,
      entry: new Map([key, value].map((field, index) => [index + 1, field])),
    };
  }
  const isGroup = field.message !== undefined && "delimitedEncoding" in field && field.delimitedEncoding;
  return { ...value, isRepeated: field.fieldKind === "list", keyLength, ...(isGroup && { wireType: WireType.StartGroup }) };
}
