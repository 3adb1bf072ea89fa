/** Parses the text of a .proto file into its descriptor. Names are not resolved yet, and options are kept as they are written. */
import { create } from "@bufbuild/protobuf";
import {
  type DescriptorProto,
  DescriptorProto_ExtensionRangeSchema,
  DescriptorProto_ReservedRangeSchema,
  DescriptorProtoSchema,
  Edition,
  type EnumDescriptorProto,
  EnumDescriptorProto_EnumReservedRangeSchema,
  EnumDescriptorProtoSchema,
  EnumValueDescriptorProtoSchema,
  type FieldDescriptorProto,
  FieldDescriptorProtoSchema,
  type FileDescriptorProto,
  FileDescriptorProtoSchema,
  type MethodDescriptorProto,
  MethodDescriptorProtoSchema,
  MethodOptionsSchema,
  OneofDescriptorProtoSchema,
  ServiceDescriptorProtoSchema,
  SymbolVisibility,
} from "@bufbuild/protobuf/wkt";
import { getTypeKeyword, isSet, Label, MAX_FIELD_NUMBER, MAX_INT32, MAX_NESTING, Type, toMapEntryName } from "../model.ts";
import { type Origin, show } from "../origin.ts";
import { escapeBytes, tryParseInteger } from "./literals.ts";
import { parseOption, type WrittenOption } from "./parse-option.ts";
import { Tokens } from "./tokens.ts";

export interface ParsedText {
  readonly proto: FileDescriptorProto;
  /** The options, by the part of the descriptor that they belong to. */
  readonly options: ReadonlyMap<object, readonly WrittenOption[]>;
  /** The map entry messages that were declared implicitly, with `map<K, V>`. */
  readonly shortMaps: ReadonlySet<DescriptorProto>;
}

export const TYPES_BY_KEYWORD: ReadonlyMap<string, Type> = new Map(
  Object.values(Type)
    .filter((type): type is Type => typeof type === "number" && type !== Type.MESSAGE && type !== Type.ENUM)
    .map((type) => [getTypeKeyword(type), type]),
);

const LABELS = new Map(Object.entries({ optional: Label.OPTIONAL, required: Label.REQUIRED, repeated: Label.REPEATED }));
const EDITIONS = new Map(Object.entries({ 2023: Edition.EDITION_2023, 2024: Edition.EDITION_2024 }));
/**
 * A placeholder for the end of a range `N to max`. The real maximum depends on the option `message_set_wire_format`, which is known only
 * after the whole message is parsed.
 */
const OPEN_END = -1;

/** The lists that receive the declarations of a file or a message. */
interface Nest {
  readonly messages: DescriptorProto[];
  readonly enums: EnumDescriptorProto[];
  readonly extensions: FieldDescriptorProto[];
  readonly depth: number;
}

export function parseText(text: string, origin: Origin): ParsedText {
  return new Parser(new Tokens(text, origin), origin).parseFile();
}

class Parser {
  readonly #tokens: Tokens;
  readonly #origin: Origin;
  readonly #file = create(FileDescriptorProtoSchema);
  readonly #options = new Map<object, WrittenOption[]>();
  readonly #shortMaps = new Set<DescriptorProto>();
  #edition = Edition.EDITION_PROTO2;

  constructor(tokens: Tokens, origin: Origin) {
    this.#tokens = tokens;
    this.#origin = origin;
  }

  parseFile(): ParsedText {
    const tokens = this.#tokens;
    const file = this.#mark(this.#file);
    if (tokens.is("syntax") || tokens.is("edition")) this.#parseSyntax();
    const nest = { messages: file.messageType, enums: file.enumType, extensions: file.extension, depth: 0 };
    while (tokens.kind !== "end") {
      if (tokens.take(";") || this.#takeOption(file) || this.#takeNested(nest)) continue;
      if (tokens.is("import")) this.#parseImport();
      else if (tokens.is("service")) this.#parseService();
      else if (tokens.is("package")) {
        if (isSet(file, "package")) throw tokens.error("The file has a package already.");
        tokens.next();
        file.package = tokens.readDottedName("the name of a package");
        tokens.expect(";");
      } else throw tokens.expected('a statement such as "message"');
    }
    return { proto: file, options: this.#options, shortMaps: this.#shortMaps };
  }

  #parseSyntax(): void {
    const tokens = this.#tokens;
    const keyword = tokens.next();
    tokens.expect("=");
    const { offset } = tokens;
    const name = tokens.readString("a string");
    if (keyword === "edition") {
      const edition = EDITIONS.get(name);
      if (edition === undefined) throw tokens.error(`The edition ${show(name)} is unknown. Use "2023" or "2024".`, offset);
      this.#file.syntax = "editions";
      this.#file.edition = edition;
      this.#edition = edition;
    } else if (name === "proto3") {
      this.#file.syntax = name;
      this.#edition = Edition.EDITION_PROTO3;
    } else if (name !== "proto2") throw tokens.error(`The syntax ${show(name)} is unknown. Use "proto2" or "proto3".`, offset);
    tokens.expect(";");
  }

  #parseImport(): void {
    const tokens = this.#tokens;
    const file = this.#file;
    const { offset } = tokens;
    tokens.next();
    const isForOptions = tokens.take("option");
    if (!isForOptions) {
      if (file.optionDependency.length > 0) throw tokens.error('Other imports must come before "import option".', offset);
      if (tokens.take("public")) file.publicDependency.push(file.dependency.length);
      else if (tokens.take("weak")) file.weakDependency.push(file.dependency.length);
    }
    const name = tokens.readString("the name of a file in quotes");
    (isForOptions ? file.optionDependency : file.dependency).push(name);
    this.#origin.importOffsets.set(name, offset);
    tokens.expect(";");
  }

  /** Parses a message, an enum or an `extend` block, if one follows. */
  #takeNested(nest: Nest): boolean {
    const tokens = this.#tokens;
    let visibility: SymbolVisibility | undefined;
    if (this.#edition >= Edition.EDITION_2024 && (tokens.is("export") || tokens.is("local"))) {
      visibility = tokens.next() === "export" ? SymbolVisibility.VISIBILITY_EXPORT : SymbolVisibility.VISIBILITY_LOCAL;
      if (!tokens.is("message") && !tokens.is("enum")) throw tokens.expected('"message" or "enum"');
    }
    if (tokens.take("extend")) {
      const extendee = this.#readMessageName();
      tokens.expect("{");
      do nest.extensions.push(this.#parseField(nest, { extendee }));
      while (!tokens.take("}"));
      return true;
    }
    let type: DescriptorProto | EnumDescriptorProto;
    if (tokens.take("message")) {
      type = this.#mark(create(DescriptorProtoSchema));
      type.name = tokens.readName("the name of a message");
      this.#parseMessageBody(type, nest);
    } else if (tokens.take("enum")) {
      type = this.#parseEnum();
      nest.enums.push(type);
    } else return false;
    if (visibility !== undefined) type.visibility = visibility;
    return true;
  }

  #parseMessageBody(message: DescriptorProto, outer: Nest): void {
    const tokens = this.#tokens;
    this.#addMessage(message, outer);
    const nest = { messages: message.nestedType, enums: message.enumType, extensions: message.extension, depth: outer.depth + 1 };
    this.#parseBlock(message, () => {
      if (this.#takeNested(nest)) return;
      if (tokens.take("extensions")) this.#parseExtensionRanges(message);
      else if (tokens.take("oneof")) this.#parseOneof(message, nest);
      else if (tokens.take("reserved")) {
        this.#parseReserved(message, () => message.reservedRange.push(this.#parseRange(create(DescriptorProto_ReservedRangeSchema))));
      } else message.field.push(this.#parseField(nest, {}));
    });
    const isMessageSet = this.#options
      .get(message)
      ?.some(({ name, value }) => name[0]!.text === "message_set_wire_format" && value.kind === "name" && value.text === "true");
    for (const range of [...message.extensionRange, ...message.reservedRange]) {
      if (range.end === OPEN_END) range.end = isMessageSet ? MAX_INT32 : MAX_FIELD_NUMBER + 1;
    }
    this.#addOneofsOfOptionalFields(message);
  }

  #addMessage(message: DescriptorProto, nest: Nest): void {
    if (nest.depth >= MAX_NESTING) throw this.#tokens.error(`Messages and maps are nested more than ${MAX_NESTING} levels deep.`);
    nest.messages.push(message);
  }

  #addOneofsOfOptionalFields(message: DescriptorProto): void {
    const taken = new Set([...message.field, ...message.oneofDecl].map(({ name }) => name));
    for (const field of message.field.filter(({ proto3Optional }) => proto3Optional)) {
      let name = field.name.startsWith("_") ? field.name : `_${field.name}`;
      // Prepends X until the name of the synthetic oneof is unique. The length is capped, because many fields with the same name would make
      // it grow without bound. Such fields are rejected later.
      while (taken.has(name) && name.length < field.name.length + 100) name = `X${name}`;
      taken.add(name);
      field.oneofIndex = message.oneofDecl.length;
      message.oneofDecl.push(this.#mark(create(OneofDescriptorProtoSchema, { name }), this.#origin.offsets.get(field)));
    }
  }

  #parseOneof(message: DescriptorProto, nest: Nest): void {
    const tokens = this.#tokens;
    const oneof = this.#mark(create(OneofDescriptorProtoSchema));
    oneof.name = tokens.readName("the name of a oneof");
    const oneofIndex = message.oneofDecl.push(oneof) - 1;
    tokens.expect("{");
    while (!tokens.take("}")) {
      if (!this.#takeOption(oneof)) message.field.push(this.#parseField(nest, { oneofIndex }));
    }
  }

  #parseField(nest: Nest, place: { extendee?: string; oneofIndex?: number }): FieldDescriptorProto {
    const tokens = this.#tokens;
    const { offset } = tokens;
    const field = this.#mark(create(FieldDescriptorProtoSchema, place));
    const label = LABELS.get(tokens.text);
    if (label !== undefined) {
      if (place.oneofIndex !== undefined) throw tokens.error("A field of a oneof cannot have a label.");
      if (label !== Label.REPEATED && this.#edition >= Edition.EDITION_2023) {
        throw tokens.error(`Editions have no label "${tokens.text}". Use the option features.field_presence.`);
      }
      if (label === Label.OPTIONAL && this.#edition === Edition.EDITION_PROTO3) field.proto3Optional = true;
      tokens.next();
    }
    field.label = label ?? Label.OPTIONAL;
    let entry: DescriptorProto | undefined;
    if (!tokens.take("map")) this.#parseType(field);
    else if (!tokens.is("<")) field.typeName = "map";
    else if (label !== undefined) throw tokens.error("A map cannot have a label.", offset);
    else if (Object.keys(place).length > 0) throw tokens.error("A map cannot be an extension or a field of a oneof.", offset);
    else entry = this.#parseMapTypes(offset);
    if (label === undefined && entry === undefined && place.oneofIndex === undefined && this.#edition === Edition.EDITION_PROTO2) {
      throw tokens.error('A field of proto2 begins with "optional", "required" or "repeated". Is syntax = "proto3"; missing?', offset);
    }
    field.name = tokens.readName("the name of a field");
    tokens.expect("=");
    field.number = tokens.readInteger("a field number", 0, MAX_INT32);
    this.#parseOptionList(field, () => this.#takePseudoOption(field));
    if (field.type === Type.GROUP) {
      if (!/^[A-Z]/.test(field.name)) throw tokens.error("The name of a group must begin with a capital letter.", offset);
      field.typeName = field.name;
      field.name = field.name.toLowerCase();
      this.#parseMessageBody(this.#mark(create(DescriptorProtoSchema, { name: field.typeName }), offset), nest);
    } else tokens.expect(";");
    if (entry !== undefined) {
      entry.name = toMapEntryName(field.name);
      field.label = Label.REPEATED;
      field.typeName = entry.name;
      this.#addMessage(entry, nest);
      this.#shortMaps.add(entry);
      const features = this.#options.get(field)?.filter(({ name }) => name[0]!.text === "features" && !name[0]!.isExtension);
      if (features?.length) for (const part of entry.field) this.#options.set(part, features);
    }
    return field;
  }

  #parseMapTypes(offset: number): DescriptorProto {
    const field = ["key", "value"].map((name, index) => {
      this.#tokens.expect(index === 0 ? "<" : ",");
      const part = this.#mark(create(FieldDescriptorProtoSchema, { name, number: index + 1, label: Label.OPTIONAL }));
      if (this.#tokens.is("group")) throw this.#tokens.error("A map cannot hold a group.");
      this.#parseType(part);
      return part;
    });
    this.#tokens.expect(">");
    return this.#mark(create(DescriptorProtoSchema, { field, options: { mapEntry: true } }), offset);
  }

  #parseType(field: FieldDescriptorProto): void {
    const type = TYPES_BY_KEYWORD.get(this.#tokens.text);
    if (type === undefined) field.typeName = this.#readMessageName("a type");
    else {
      field.type = type;
      this.#tokens.next();
    }
  }

  #readMessageName(what = "the name of a message"): string {
    const tokens = this.#tokens;
    if (TYPES_BY_KEYWORD.has(tokens.text)) throw tokens.expected(what);
    return (tokens.take(".") ? "." : "") + tokens.readDottedName(what);
  }

  /** `default` and `json_name` look like options, but belong to the field itself. */
  #takePseudoOption(field: FieldDescriptorProto): boolean {
    const tokens = this.#tokens;
    if (!tokens.is("default") && !tokens.is("json_name")) return false;
    const key = tokens.is("default") ? "defaultValue" : "jsonName";
    if (isSet(field, key)) throw tokens.error(`The option ${tokens.text} is set already.`);
    tokens.next();
    tokens.expect("=");
    field[key] = key === "jsonName" || field.type === Type.STRING ? tokens.readString("a string") : this.#readDefault(field);
    return true;
  }

  #readDefault(field: FieldDescriptorProto): string {
    const tokens = this.#tokens;
    if (field.type === Type.BYTES) return escapeBytes(tokens.readBytes("a string"));
    const sign = tokens.take("-") ? "-" : "";
    if (tokens.kind === "name" || tokens.kind === "float") return sign + tokens.next();
    if (tokens.kind !== "integer") throw tokens.expected("a default that fits the type");
    if (!/^0./.test(tokens.text)) return sign + tokens.next();
    if (tryParseInteger(tokens.text)! >= 2n ** 64n) throw tokens.error("The number has more than 64 bits.");
    return sign + tryParseInteger(tokens.next());
  }

  #parseExtensionRanges(message: DescriptorProto): void {
    const ranges = [];
    do ranges.push(this.#parseRange(create(DescriptorProto_ExtensionRangeSchema)));
    while (this.#tokens.take(","));
    this.#parseOptionList(ranges[0]!);
    const options = this.#options.get(ranges[0]!);
    for (const range of ranges) {
      if (options !== undefined) this.#options.set(range, options);
      message.extensionRange.push(range);
    }
    this.#tokens.expect(";");
  }

  /** Parses a range of field numbers, such as `5 to 9`. In a message's descriptor the end is exclusive, so `end` becomes 10. */
  #parseRange<Range extends { start: number; end: number }>(range: Range): Range {
    const tokens = this.#tokens;
    this.#mark(range).start = tokens.readInteger("a field number", 0, MAX_INT32 - 1);
    if (!tokens.take("to")) range.end = range.start + 1;
    else range.end = tokens.take("max") ? OPEN_END : tokens.readInteger('a field number or "max"', 0, MAX_INT32 - 1) + 1;
    return range;
  }

  #parseReserved(type: DescriptorProto | EnumDescriptorProto, parseRange: () => void): void {
    const tokens = this.#tokens;
    const { kind } = tokens;
    const isEdition = this.#edition >= Edition.EDITION_2023;
    if (kind === (isEdition ? "string" : "name")) throw tokens.error(`A reserved name is written ${isEdition ? "without" : "in"} quotes.`);
    do {
      if (kind === "string") type.reservedName.push(tokens.readString("a name in quotes"));
      else if (kind === "name") type.reservedName.push(tokens.readName("a name"));
      else parseRange();
    } while (tokens.take(","));
    tokens.expect(";");
  }

  #parseEnum(): EnumDescriptorProto {
    const tokens = this.#tokens;
    const type = this.#mark(create(EnumDescriptorProtoSchema));
    type.name = tokens.readName("the name of an enum");
    const readNumber = () => tokens.readInteger("a number", -MAX_INT32 - 1, MAX_INT32);
    this.#parseBlock(type, () => {
      if (tokens.take("reserved")) {
        return this.#parseReserved(type, () => {
          const range = this.#mark(create(EnumDescriptorProto_EnumReservedRangeSchema));
          range.start = readNumber();
          if (!tokens.take("to")) range.end = range.start;
          else range.end = tokens.take("max") ? MAX_INT32 : readNumber();
          type.reservedRange.push(range);
        });
      }
      const value = this.#mark(create(EnumValueDescriptorProtoSchema));
      value.name = tokens.readName("the name of an enum value");
      tokens.expect("=");
      value.number = readNumber();
      this.#parseOptionList(value);
      tokens.expect(";");
      type.value.push(value);
    });
    return type;
  }

  #parseService(): void {
    this.#tokens.next();
    const service = this.#mark(create(ServiceDescriptorProtoSchema));
    service.name = this.#tokens.readName("the name of a service");
    this.#parseBlock(service, () => service.method.push(this.#parseMethod()));
    this.#file.service.push(service);
  }

  #parseMethod(): MethodDescriptorProto {
    const tokens = this.#tokens;
    tokens.expect("rpc");
    const method = this.#mark(create(MethodDescriptorProtoSchema));
    method.name = tokens.readName("the name of a method");
    tokens.expect("(");
    if (tokens.take("stream")) method.clientStreaming = true;
    method.inputType = this.#readMessageName();
    for (const text of [")", "returns", "("]) tokens.expect(text);
    if (tokens.take("stream")) method.serverStreaming = true;
    method.outputType = this.#readMessageName();
    tokens.expect(")");
    if (tokens.take(";")) return method;
    method.options = create(MethodOptionsSchema);
    this.#parseBlock(method, () => {
      throw tokens.expected('"option" or "}"');
    });
    return method;
  }

  #parseBlock(owner: object, parseStatement: () => void): void {
    const tokens = this.#tokens;
    tokens.expect("{");
    while (!tokens.take("}")) {
      if (tokens.kind === "end") throw tokens.expected('"}"');
      if (!tokens.take(";") && !this.#takeOption(owner)) parseStatement();
    }
  }

  #takeOption(owner: object): boolean {
    if (!this.#tokens.take("option")) return false;
    this.#addOption(owner);
    this.#tokens.expect(";");
    return true;
  }

  #parseOptionList(owner: object, takeOther?: () => boolean): void {
    if (!this.#tokens.take("[")) return;
    do {
      if (!takeOther?.()) this.#addOption(owner);
    } while (this.#tokens.take(","));
    this.#tokens.expect("]");
  }

  #addOption(owner: object): void {
    if (!this.#options.has(owner)) this.#options.set(owner, []);
    this.#options.get(owner)!.push(parseOption(this.#tokens));
  }

  #mark<Part extends object>(part: Part, offset = this.#tokens.offset): Part {
    this.#origin.offsets.set(part, offset);
    return part;
  }
}
