/**
 * Prints a compiled .proto file as text. Do not change the layout. The schema registry finds a registered schema by comparing this text
 * with the stored one, so schemas that were stored with the old layout would no longer be found.
 */
import { Edition, FieldOptions_OptionRetention as Retention, SymbolVisibility } from "@bufbuild/protobuf/wkt";
import { arrangeMembers, listComparableMembers, type Member } from "./arrange.ts";
import type { LinkedSchema } from "./link/link.ts";
import { hasLeadingEntries, INDEX_COMMENT, listLeadingEntries } from "./map-entries.ts";
import {
  type Declaration,
  type EnumType,
  type Field,
  getLocalName,
  getTypeKeyword,
  isMapEntry,
  isSet,
  Label,
  MAX_FIELD_NUMBER,
  MAX_INT32,
  type MessageType,
  refuse,
  type Scope,
  type Service,
  Type,
  toJsonName,
} from "./model.ts";
import { checkPrintedSize, enclose, printOptions, printWrittenOption, TAGS_FIELD } from "./options/print-options.ts";
import { show } from "./origin.ts";
import { quote } from "./syntax/literals.ts";
import { TYPES_BY_KEYWORD } from "./syntax/parse-text.ts";
import { isIdentifier } from "./syntax/tokens.ts";

/** The words that are keywords in a .proto file. A type whose name begins with one of them must be printed with a leading dot. */
const KEYWORDS = new Set([
  ...TYPES_BY_KEYWORD.keys(),
  ..."optional required repeated map message enum oneof option extend extensions reserved stream export local".split(" "),
]);

/** The options for printing a .proto file. With none of them set, the result is the canonical text, which the registry stores. */
export interface Layout {
  readonly isSorted?: boolean;
  /**
   * If true, the text is meant only for comparing schemas. It leaves out the details that clients lose or reorder when they process a
   * .proto file. It also does not show the positions of maps.
   */
  readonly isComparable?: boolean;
  /**
   * How to print a map whose entry type was written as an explicit message with `option map_entry = true`. If this is set, the map is
   * printed as `map<K, V>`. With "short", the entry type keeps its position among the nested messages. With "last", it comes after them.
   */
  readonly entries?: "short" | "last";
  readonly dropsExtensions?: boolean;
  /** The tags to print for these declarations, instead of the tags that they have. */
  readonly tags?: ReadonlyMap<Declaration, readonly string[]>;
}

export function printText(schema: LinkedSchema, layout: Layout): string {
  return new Printer(schema, layout).printFile();
}

class Printer {
  readonly #schema: LinkedSchema;
  readonly #layout: Layout;
  /**
   * The map entry types that must be printed as explicit `message` blocks, and not as `map<K, V>`. Kafka records identify a nested message
   * type by its position, and these entry types occupy positions too.
   */
  readonly #blocks = new Set<MessageType | undefined>();
  readonly #lines: string[] = [];
  #size = 0;
  #indent = "";
  /** Whether an empty line comes before the next statement of this block. */
  #wantsGap = false;

  constructor(schema: LinkedSchema, layout: Layout) {
    this.#schema = schema;
    this.#layout = layout;
  }

  printFile(): string {
    const { file } = this.#schema;
    const { proto } = file;
    const version = Edition[file.edition].replace("EDITION_", "").toLowerCase();
    this.#line(`${file.edition >= Edition.EDITION_2023 ? "edition" : "syntax"} = "${version}";`);
    const { isComparable, entries } = this.#layout;
    if (!isComparable && entries === undefined && hasLeadingEntries(this.#schema)) this.#line(INDEX_COMMENT);
    this.#gap();
    if (proto.package !== "") this.#line(`package ${proto.package};`);
    this.#gap();
    const imports = [...proto.dependency.entries()];
    for (const [index, name] of this.#sort(imports, ([, name]) => name, isComparable)) {
      const weak = proto.weakDependency.includes(index) ? "weak " : "";
      this.#line(`import ${proto.publicDependency.includes(index) ? "public " : weak}${quote(name)};`);
    }
    for (const name of this.#sort(proto.optionDependency, (name) => name)) this.#line(`import option ${quote(name)};`);
    this.#gap();
    this.#printOptionStatements(file);
    this.#printMembers(file);
    for (const service of this.#sort(file.services, ({ fullName }) => fullName)) this.#printService(service);
    return `${this.#lines.join("\n")}\n`;
  }

  #printMembers(scope: Scope): void {
    for (const member of this.#listMembers(scope)) {
      if (!this.#layout.dropsExtensions || member.kind !== "block" || !member.fields[0]!.extendee) this.#printMember(member);
    }
    for (const type of this.#sort(scope.enums, ({ fullName }) => fullName)) this.#printEnum(type);
  }

  #listMembers(scope: Scope): Member[] {
    const { isSorted = false, isComparable, entries } = this.#layout;
    if (isComparable) {
      // Print a comment that lists the nested messages in order, because Kafka records identify a message type by its position. Without the
      // comment, two schemas would compare as equal if only the message of a proto2 group had moved.
      this.#line(`// ${scope.messages.flatMap((message) => (isMapEntry(message) ? [] : message.proto.name)).join()}`);
      return listComparableMembers(scope, isSorted);
    }
    const written = new Set(listLeadingEntries(scope).filter(({ proto }) => !this.#schema.shortMaps.has(proto)));
    if (entries === undefined) for (const entry of written) this.#blocks.add(entry);
    const messages = entries === "last" ? [...scope.messages.filter((message) => !written.has(message)), ...written] : scope.messages;
    return arrangeMembers(scope, isSorted, messages, (message) => this.#isShortMap(message));
  }

  #isShortMap(message: MessageType | undefined): boolean {
    return isMapEntry(message) && !this.#blocks.has(message);
  }

  #printMember(member: Member): void {
    if (member.kind === "message") this.#printMessage(`${printVisibility(member)}message ${member.proto.name}`, member);
    else if (member.kind === "field") this.#printField(member);
    else {
      const first = member.fields[0]!;
      const head = first.oneof ? `oneof ${first.oneof.proto.name}` : `extend ${this.#nameType(first.extendee!, first)}`;
      this.#block(head, () => {
        if (first.oneof) this.#printOptionStatements(first.oneof);
        for (const field of member.fields) this.#printField(field);
      });
    }
  }

  #printMessage(head: string, message: MessageType): void {
    this.#block(head, () => {
      this.#printOptionStatements(message);
      const max = message.proto.options?.messageSetWireFormat ? MAX_INT32 - 1 : MAX_FIELD_NUMBER;
      this.#printReserved(message, 1, max);
      for (const range of this.#sort(this.#layout.dropsExtensions ? [] : message.ranges, ({ proto }) => proto.start)) {
        this.#line(`extensions ${printRange(range.proto.start, range.proto.end - 1, max)}${this.#printOptionList(range)};`);
      }
      this.#gap();
      this.#printMembers(message);
    });
  }

  /** Prints the `reserved` statements. `excess` is 1 for a message, whose ranges exclude their end in the descriptor, and 0 for an enum. */
  #printReserved(type: MessageType | EnumType, excess: number, max: number): void {
    const ranges = this.#sort<{ start: number; end: number }>(type.proto.reservedRange, ({ start }) => start);
    if (ranges.length > 0) this.#line(`reserved ${ranges.map(({ start, end }) => printRange(start, end - excess, max)).join(", ")};`);
    const names = this.#sort(type.proto.reservedName, (name) => name).map((name) => {
      if (type.file.edition < Edition.EDITION_2023) return quote(name);
      if (!isIdentifier(name)) throw refuse(type, `The reserved name ${show(name)} is not a name.`);
      return name;
    });
    if (names.length > 0) this.#line(`reserved ${names.join(", ")};`);
  }

  #printField(field: Field): void {
    const { proto, message } = field;
    const own: string[] = [];
    if (isSet(proto, "defaultValue")) own.push(`default = ${printDefault(field)}`);
    if (proto.jsonName !== toJsonName(proto.name)) own.push(`json_name = ${quote(proto.jsonName)}`);
    const tail = ` = ${proto.number}${this.#printOptionList(field, own)}`;
    if (this.#isShortMap(message))
      this.#line(`map<${message!.fields.map((part) => this.#printType(part)).join(", ")}> ${proto.name}${tail};`);
    else if (proto.type === Type.GROUP) this.#printMessage(`${printLabel(field)}group ${message!.proto.name}${tail}`, message!);
    else this.#line(`${printLabel(field)}${this.#printType(field)} ${proto.name}${tail};`);
  }

  #printType(field: Field): string {
    const type = field.message ?? field.enum;
    return type === undefined ? getTypeKeyword(field.proto.type) : this.#nameType(type, field, "type");
  }

  /**
   * Returns the name to print for a type. A type of the file's own package gets the shortest name that resolves to it. Others get their
   * full name.
   */
  #nameType(type: MessageType | EnumType, user: Declaration, purpose: "type" | "other" = "other"): string {
    const { file, symbols } = this.#schema;
    const parts = type.file.fullName === file.fullName ? getLocalName(type).split(".") : [];
    const names = [...parts.map((_, index) => parts.slice(-1 - index).join(".")), type.fullName];
    const leadsToType = (name: string) =>
      !KEYWORDS.has(name.split(".", 1)[0]!) && symbols.find(name, user.fullName, file, purpose) === type;
    return names.find(leadsToType) ?? `.${type.fullName}`;
  }

  #printEnum(type: EnumType): void {
    this.#block(`${printVisibility(type)}enum ${type.proto.name}`, () => {
      this.#printOptionStatements(type);
      this.#printReserved(type, 0, MAX_INT32);
      this.#gap();
      // The first value stays first even if the values are sorted, because it is the enum's default.
      for (const value of [type.values[0]!, ...this.#sort(type.values.slice(1), ({ proto }) => proto.number)]) {
        this.#line(`${value.proto.name} = ${value.proto.number}${this.#printOptionList(value)};`);
      }
    });
  }

  #printService(service: Service): void {
    this.#block(`service ${service.proto.name}`, () => {
      this.#printOptionStatements(service);
      for (const method of this.#sort(service.methods, ({ fullName }) => fullName)) {
        const { proto } = method;
        const side = (isStream: boolean, name: string) =>
          `(${isStream ? "stream " : ""}${this.#nameType(this.#schema.symbols.get(name.slice(1)) as MessageType, method)})`;
        const head = `rpc ${proto.name}${side(proto.clientStreaming, proto.inputType)} returns ${side(proto.serverStreaming, proto.outputType)}`;
        // An empty `{}` after an rpc is preserved, because protoc's descriptor distinguishes it from a semicolon.
        const keepsBraces = !this.#layout.isSorted && !this.#layout.isComparable;
        const hasBraces = this.#listOptions(method).length > 0 || (keepsBraces && proto.options !== undefined);
        if (hasBraces) this.#block(head, () => this.#printOptionStatements(method));
        else this.#line(`${head};`);
      }
    });
  }

  #listOptions(declaration: Declaration): string[] {
    const { isComparable, dropsExtensions } = this.#layout;
    const tags = this.#layout.tags?.get(declaration);
    const isDropped = (field: Field): boolean =>
      (tags !== undefined && field.fullName === TAGS_FIELD) ||
      (isComparable === true && field.proto.options?.retention === Retention.RETENTION_SOURCE) ||
      (dropsExtensions === true && field.extendee !== undefined && field.file.fullName !== "confluent");
    return [
      ...printOptions(declaration, this.#schema.symbols, isDropped),
      ...(tags ?? []).map((tag) => `(.confluent.${declaration.kind}_meta).tags = ${quote(tag)}`),
      ...(dropsExtensions ? [] : (this.#schema.flawedOptions.get(declaration.proto) ?? []).map(printWrittenOption)),
    ];
  }

  #printOptionStatements(declaration: Declaration): void {
    for (const option of this.#listOptions(declaration)) this.#line(`option ${option};`);
    this.#gap();
  }

  #printOptionList(declaration: Declaration, own: readonly string[] = []): string {
    const options = [...own, ...this.#listOptions(declaration)];
    if (options.length === 0) return "";
    return options.length === 1 ? ` [${options[0]}]` : ` ${enclose("[", options, "]")}`;
  }

  #block(head: string, printBody: () => void): void {
    this.#gap();
    this.#line(`${head} {`);
    const { length } = this.#lines;
    const outer = this.#indent;
    this.#indent += "  ";
    printBody();
    this.#indent = outer;
    this.#wantsGap = false;
    if (this.#lines.length > length) this.#line("}");
    else {
      this.#lines[length - 1] += "}";
      checkPrintedSize(++this.#size);
    }
    this.#gap();
  }

  #gap(): void {
    this.#wantsGap = !this.#lines.at(-1)!.endsWith("{");
  }

  #line(text: string): void {
    const line = (this.#wantsGap ? "\n" : "") + this.#indent + text.replaceAll("\n", `\n${this.#indent}`);
    this.#wantsGap = false;
    this.#size += Buffer.byteLength(line) + 1;
    checkPrintedSize(this.#size);
    this.#lines.push(line);
  }

  #sort<Item>(items: readonly Item[], getKey: (item: Item) => string | number, isSorted = this.#layout.isSorted): readonly Item[] {
    return isSorted ? items.toSorted((a, b) => Number(getKey(a) > getKey(b)) - Number(getKey(a) < getKey(b))) : items;
  }
}

function printVisibility({ proto }: MessageType | EnumType): string {
  if (proto.visibility === SymbolVisibility.VISIBILITY_UNSET) return "";
  return proto.visibility === SymbolVisibility.VISIBILITY_EXPORT ? "export " : "local ";
}

function printLabel({ proto, oneof, file }: Field): string {
  if (proto.label !== Label.OPTIONAL) return proto.label === Label.REPEATED ? "repeated " : "required ";
  return proto.proto3Optional || (file.edition === Edition.EDITION_PROTO2 && !oneof) ? "optional " : "";
}

function printDefault({ proto: { type, defaultValue } }: Field): string {
  if (type === Type.STRING) return quote(defaultValue);
  return type === Type.BYTES ? `"${defaultValue}"` : defaultValue;
}

function printRange(first: number, last: number, max: number): string {
  return first === last ? String(first) : `${first} to ${last === max ? "max" : last}`;
}
