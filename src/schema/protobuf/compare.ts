/**
 * Whether a reader with one Protobuf schema can read what a writer with another has written. The rules are those of Confluent's
 * documentation, and README.md lists them. Messages are matched by name, and fields by number.
 */
import { MAX_INCOMPATIBILITIES } from "../limits.ts";
import type { Direction, Incompatibility } from "../schema.ts";
import type { LinkedSchema } from "./link/link.ts";
import {
  type Field,
  getLocalName,
  getTypeKeyword,
  isDelimited,
  isMapEntry,
  isNumeric,
  isRepeated,
  isRequired,
  listMessages,
  type MessageType,
  type Oneof,
  Type,
} from "./model.ts";

/** Sets of scalar types that are compatible on the wire. A field may change its type within one set. */
const SCALAR_GROUPS: readonly (readonly Type[])[] = [
  [Type.INT32, Type.UINT32, Type.INT64, Type.UINT64, Type.BOOL],
  [Type.INT32, Type.UINT32, Type.INT64, Type.UINT64, Type.ENUM],
  [Type.SINT32, Type.SINT64],
  [Type.STRING, Type.BYTES],
  [Type.FIXED32, Type.SFIXED32],
  [Type.FIXED64, Type.SFIXED64],
];

interface Pair {
  readonly reader: MessageType;
  readonly writer: MessageType;
  readonly path: string;
  /** Set if `reader` and `writer` are the entry types of a Protobuf map. It is that map's field in the old schema. */
  readonly oldMap?: Field;
}

/** The reason and the remedy of an incompatibility. */
type Wording = readonly [string, string];

export function compareSchemas(newer: LinkedSchema, older: LinkedSchema, direction: Direction): Incompatibility[] {
  return new Comparison(newer, older, direction).run();
}

class Comparison {
  readonly #reader: LinkedSchema;
  readonly #writer: LinkedSchema;
  readonly #isBackward: boolean;
  readonly #found: Incompatibility[] = [];
  /**
   * The pairs of messages to compare. They are queued instead of compared recursively, because a chain of types can be as long as the
   * schema.
   */
  readonly #pairs: Pair[] = [];
  readonly #seen = new Map<MessageType, Set<MessageType>>();

  constructor(newer: LinkedSchema, older: LinkedSchema, direction: Direction) {
    this.#isBackward = direction === "backward";
    [this.#reader, this.#writer] = this.#isBackward ? [newer, older] : [older, newer];
  }

  run(): Incompatibility[] {
    const [newPackage, oldPackage] = this.#byAge(this.#reader.file.fullName, this.#writer.file.fullName);
    if (newPackage !== oldPackage) {
      const describe = (name: string) => (name === "" ? "no package" : `the package ${name}`);
      this.#report("PACKAGE_CHANGED", "package", [
        `The new schema has ${describe(newPackage)}, and the old schema has ${describe(oldPackage)}.`,
        oldPackage === "" ? "Remove the package statement." : `Keep the package ${oldPackage}.`,
      ]);
    }
    const readable = new Map(listMessages(this.#reader.file).map((message) => [getLocalName(message), message]));
    for (const writer of listMessages(this.#writer.file)) {
      const path = getLocalName(writer);
      const reader = readable.get(path);
      if (reader !== undefined) this.#enqueue({ reader, writer, path });
      else if (writer.parent.kind === "file" || readable.has(getLocalName(writer.parent))) {
        this.#report(
          "MESSAGE_REMOVED",
          path,
          [`The new schema lacks the message ${path}, which records of the old schema can be.`, `Keep the message ${path} in this file.`],
          [
            `The new schema adds the message ${path}, whose records the old schema cannot read.`,
            `Declare ${path} in another file, and import that file as a reference.`,
          ],
        );
      }
    }
    for (const pair of this.#pairs) {
      if (this.#found.length >= MAX_INCOMPATIBILITIES) break;
      this.#compareMessages(pair);
    }
    return this.#found;
  }

  #enqueue(pair: Pair): void {
    const writers = this.#seen.get(pair.reader) ?? new Set();
    if (writers.has(pair.writer)) return;
    this.#seen.set(pair.reader, writers.add(pair.writer));
    this.#pairs.push(pair);
  }

  #compareMessages(pair: Pair): void {
    const readers = listFields(pair.reader, this.#reader);
    const writers = listFields(pair.writer, this.#writer);
    for (const [number, reader] of readers) {
      const writer = writers.get(number);
      const { name } = (this.#byAge(reader, writer)[0] ?? reader).proto;
      const path = `${pair.path}.${name}`;
      if (writer !== undefined) this.#compareFields(reader, writer, path, pair.oldMap);
      if (isRequired(reader) && (writer === undefined || !isRequired(writer))) {
        this.#report(
          "REQUIRED_FIELD_ADDED",
          path,
          [`The new schema requires field ${number}, which records of the old schema can lack.`, `Make the field ${name} optional.`],
          [`The old schema requires field ${number}, which records of the new schema can lack.`, keepRequired(reader)],
        );
      }
    }
    for (const [number, writer] of writers) {
      if (readers.has(number) || !isRequired(writer)) continue;
      this.#report(
        "REQUIRED_FIELD_REMOVED",
        `${pair.path}.${writer.proto.name}`,
        [`The new schema lacks field ${number}, which the old schema requires.`, keepRequired(writer)],
        [`The new schema requires field ${number}, which the old schema lacks.`, `Make the field ${writer.proto.name} optional.`],
      );
    }
    for (const oneof of listOneofs(pair.writer)) this.#findLostMembers(oneof, readers, pair);
    for (const oneof of listOneofs(pair.reader)) this.#findJoinedMembers(oneof, writers, pair);
  }

  #compareFields(reader: Field, writer: Field, path: string, oldMap: Field | undefined): void {
    const [newer, older] = this.#byAge(reader, writer);
    const refuse = (rule: string) => {
      const kept = oldMap ?? older;
      const canRenumber = !isRequired(newer) && !isRequired(older) && !older.oneof && !newer.oneof;
      const alternative = canRenumber ? ", or give the changed field an unused number" : "";
      const subject = oldMap
        ? `The ${older.proto.number === 1 ? "key" : "value"} of field ${oldMap.proto.number}`
        : `Field ${older.proto.number}`;
      this.#report(rule, path, [
        `${subject} is ${describeType(newer)} in the new schema, and ${describeType(older)} in the old schema.`,
        `Keep field ${kept.proto.number} as ${describeType(kept)}${alternative}.`,
      ]);
    };
    if (reader.message === undefined && writer.message === undefined) {
      const [a, b] = [reader.proto.type, writer.proto.type];
      if (a !== b && !SCALAR_GROUPS.some((group) => group.includes(a) && group.includes(b))) refuse("FIELD_SCALAR_KIND_CHANGED");
      else if (isNumeric(reader) && isRepeated(reader) !== isRepeated(writer)) refuse("FIELD_NUMERIC_LABEL_CHANGED");
      return;
    }
    const hasMap = isMapEntry(reader.message) || isMapEntry(writer.message);
    if (
      !reader.message ||
      !writer.message ||
      isDelimited(reader) !== isDelimited(writer) ||
      (hasMap && isRepeated(reader) !== isRepeated(writer))
    ) {
      refuse("FIELD_KIND_CHANGED");
    } else if (hasMap) {
      this.#enqueue({ reader: reader.message, writer: writer.message, path, ...(isMapEntry(older.message) && { oldMap: older }) });
    } else if (haveSameName(reader.message, writer.message)) {
      this.#enqueue({ reader: reader.message, writer: writer.message, path: newer.message!.fullName });
    } else refuse("FIELD_NAMED_TYPE_CHANGED");
  }

  /**
   * Reports the fields that are in a oneof of the writer's schema, but not in the matching oneof of the reader's schema. If a record sets
   * such a field, the reader wrongly sees the oneof as not set.
   */
  #findLostMembers(oneof: Oneof, readers: ReadonlyMap<number, Field>, pair: Pair): void {
    const heirs = oneof.fields.flatMap(({ proto }) => readers.get(proto.number)?.oneof ?? []);
    const namesake = this.#reader.symbols.get(`${pair.reader.fullName}.${oneof.proto.name}`);
    const heir = heirs.find((other) => other === namesake) ?? heirs[0] ?? namesake;
    if (heir?.kind !== "oneof" || heir.fields[0]!.oneof === undefined) return;
    const { name } = this.#byAge(heir, oneof)[0].proto;
    for (const { proto } of oneof.fields) {
      if (readers.get(proto.number)?.oneof === heir) continue;
      this.#report(
        "ONEOF_FIELD_REMOVED",
        `${pair.path}.${proto.name}`,
        [
          `The oneof ${name} of the new schema lacks field ${proto.number}, which records of the old schema can set.`,
          `Keep the field ${proto.name} with the number ${proto.number} in the oneof ${name}.`,
        ],
        [
          `The new schema adds field ${proto.number} to the oneof ${name}, which the old schema then reads as not set.`,
          `Declare the field ${proto.name} outside the oneof ${name}.`,
        ],
      );
    }
  }

  /** Reports the fields of a reader's oneof that the writer can set at the same time. The reader would keep only one of them. */
  #findJoinedMembers(oneof: Oneof, writers: ReadonlyMap<number, Field>, pair: Pair): void {
    const written = oneof.fields.flatMap(({ proto }) => writers.get(proto.number) ?? []);
    const first =
      written.find((field) => field.oneof?.proto.name === oneof.proto.name) ?? written.find((field) => field.oneof) ?? written[0];
    const { name } = oneof.proto;
    for (const field of written) {
      if (field === first || (field.oneof !== undefined && field.oneof === first!.oneof)) continue;
      const { number } = field.proto;
      const fieldName = this.#byAge(pair.reader.fieldsByNumber.get(number)!, field)[0].proto.name;
      const both = `fields ${first!.proto.number} and ${number}`;
      this.#report(
        first!.oneof ? "FIELD_MOVED_TO_EXISTING_ONEOF" : "MULTIPLE_FIELDS_MOVED_TO_ONEOF",
        `${pair.path}.${fieldName}`,
        [
          `The new schema has ${both} in the oneof ${name}, but records of the old schema can set both.`,
          field.oneof
            ? `Keep the field ${fieldName} in the oneof ${field.oneof.proto.name}.`
            : `Keep the field ${fieldName} outside the oneof ${name}.`,
        ],
        [`The old schema has ${both} in the oneof ${name}, but records of the new schema can set both.`, `Keep ${both} in one oneof.`],
      );
    }
  }

  /** Reorders a pair from (reader, writer) to (new schema, old schema). */
  #byAge<Part>(reader: Part, writer: Part): [Part, Part] {
    return this.#isBackward ? [reader, writer] : [writer, reader];
  }

  #report(rule: string, path: string, backward: Wording, forward = backward): void {
    const [reason, remedy] = this.#isBackward ? backward : forward;
    if (this.#found.length < MAX_INCOMPATIBILITIES) this.#found.push({ rule, path, reason, remedy });
  }
}

/**
 * Whether two message types have the same name, ignoring their package. Records do not contain the package of a field's type. A changed
 * package of the schema's own file is reported once, and not again for each field.
 */
function haveSameName(reader: MessageType, writer: MessageType): boolean {
  return reader.fullName === writer.fullName || getLocalName(reader) === getLocalName(writer);
}

/** Returns the fields of a Protobuf message by number. Extensions are included, because on the wire they are fields like any other. */
function listFields(message: MessageType, { symbols }: LinkedSchema): ReadonlyMap<number, Field> {
  if (message.ranges.length === 0) return message.fieldsByNumber;
  const extensions = [...symbols.getExtensions(message)].map(([number, fields]) => [number, fields.at(-1)!] as const);
  return new Map([...message.fieldsByNumber, ...extensions]);
}

function listOneofs(message: MessageType): Oneof[] {
  return message.oneofs.filter(({ fields }) => fields[0]!.oneof !== undefined);
}

function keepRequired(field: Field): string {
  return `Keep the required field ${field.proto.name} with the number ${field.proto.number} as ${describeType(field)}.`;
}

function describeType(field: Field): string {
  if (isMapEntry(field.message)) return `map<${field.message!.fields.map(describeType).join(", ")}>`;
  const name = (field.message ?? field.enum)?.fullName ?? getTypeKeyword(field.proto.type);
  const encoding = field.proto.type === Type.GROUP ? "group " : "delimited ";
  return (isRepeated(field) ? "repeated " : "") + (isDelimited(field) ? encoding : "") + name;
}
