/**
 * Compiles a .proto file and the files that it imports. An import must name one of the schema's references in the registry, or a built-in
 * file such as google/protobuf/timestamp.proto.
 */
import { type DescriptorProto, Edition, type FileDescriptorProto } from "@bufbuild/protobuf/wkt";
import { MAX_REFERENCED_BYTES, MAX_REFERENCES, MAX_SCHEMA_BYTES } from "../../limits.ts";
import { type ReferencedSchema, SchemaError } from "../../schema.ts";
import type { ProtoFile } from "../model.ts";
import { interpretOptions } from "../options/interpret.ts";
import { Origin, show } from "../origin.ts";
import type { WrittenOption } from "../syntax/parse-option.ts";
import { parseText } from "../syntax/parse-text.ts";
import { isBase64, readDescriptor } from "../syntax/read-descriptor.ts";
import { tryGetBuiltInFile } from "./built-in-files.ts";
import { checkFile, checkNamesAndNumbers } from "./check.ts";
import { checkEditionRules, excuseNamingStyle } from "./check-editions.ts";
import { checkOptions } from "./check-options.ts";
import { declareFile } from "./declare.ts";
import { resolveFile } from "./resolve.ts";
import { Symbols } from "./symbols.ts";

const META_FILE = "confluent/meta.proto";
const META_OPTION = /^\.?confluent\.(?:file|message|field|enum|enum_value)_meta$/;

export interface LinkedSchema {
  readonly file: ProtoFile;
  readonly symbols: Symbols;
  /** The text that was compiled. */
  readonly text: string;
  /**
   * The map entry messages that the text declares implicitly, with `map<K, V>`. Other entries were written as explicit messages, or came in
   * a descriptor.
   */
  readonly shortMaps: ReadonlySet<DescriptorProto>;
  /**
   * A record names its message type by its position among the nested messages. This says whether the implicit entry messages of `map<K, V>`
   * fields (`shortMaps`) take up such positions. See `../map-entries.ts`.
   */
  readonly countsShortMaps: boolean;
  /**
   * The options that are undefined or invalid, by the part of the descriptor that they belong to. The descriptor does not contain them, so
   * they are kept here to be printed again.
   */
  readonly flawedOptions: ReadonlyMap<object, readonly WrittenOption[]>;
}

export interface LinkOptions {
  /** Whether flaws that other registries accept are tolerated, such as an undefined option. See `SchemaSource.isLenient`. */
  readonly isLenient?: boolean;
  /**
   * Whether errors give a line and a column. Set it to false for a generated text that the user has not seen. Errors then name the
   * declaration.
   */
  readonly hasPositions?: boolean;
}

export function link(text: string, references: readonly ReferencedSchema[], options: LinkOptions = {}): LinkedSchema {
  if (references.length > MAX_REFERENCES) throw new SchemaError(`The schema has more than ${MAX_REFERENCES} references.`);
  if (references.reduce((sum, reference) => sum + Buffer.byteLength(reference.text), 0) > MAX_REFERENCED_BYTES) {
    throw new SchemaError(`The references of the schema have more than ${MAX_REFERENCED_BYTES} bytes together.`);
  }
  const linker = new Linker(references);
  // A registered schema has no file name, so it is called "default". If an import has that name, underscores are appended, because clients
  // need the names to differ.
  let name = "default";
  while (references.some((reference) => reference.name === name)) name += "_";
  const { symbols, shortMaps, flawedOptions } = linker;
  return { file: linker.compile(name, text, "The schema", options), symbols, text, shortMaps, countsShortMaps: false, flawedOptions };
}

class Linker {
  readonly symbols = new Symbols();
  readonly shortMaps = new Set<DescriptorProto>();
  readonly flawedOptions = new Map<object, WrittenOption[]>();
  readonly #references: ReadonlyMap<string, string>;
  /** The compiled files. An entry is undefined while the file's imports are being compiled. */
  readonly #files = new Map<string, ProtoFile | undefined>();

  constructor(references: readonly ReferencedSchema[]) {
    this.#references = new Map(references.map(({ name, text }) => [name, text]));
  }

  compile(name: string, text: string, subject: string, { isLenient = false, hasPositions = true }: LinkOptions): ProtoFile {
    if (Buffer.byteLength(text) > MAX_SCHEMA_BYTES) throw new SchemaError(`${subject} has more than ${MAX_SCHEMA_BYTES} bytes.`);
    if (text.trim() === "") throw new SchemaError(`${subject} is empty.`);
    const isDescriptor = isBase64(text);
    const origin = new Origin(subject, isDescriptor || !hasPositions ? undefined : text);
    const parsed = isDescriptor ? undefined : parseText(text, origin);
    const [proto, options] = [parsed?.proto ?? readDescriptor(text, origin), parsed?.options];
    for (const entry of parsed?.shortMaps ?? []) this.shortMaps.add(entry);
    proto.name = name;
    // A descriptor can import files with `import option`, but clients do not register those files. So such an import is dropped if its file
    // is missing.
    if (isDescriptor) proto.optionDependency = proto.optionDependency.filter((other) => this.#tryGetSource(other) !== undefined);
    if (options !== undefined && this.#lacksMetaImport(proto, options)) proto.dependency.push(META_FILE);
    const file = this.#declare(proto, origin);
    if (options !== undefined) interpretOptions(file, options, this.symbols, isLenient ? this.flawedOptions : undefined);
    else excuseNamingStyle(file);
    checkFile(file);
    if (isLenient) return file;
    checkNamesAndNumbers(file);
    checkEditionRules(file);
    checkOptions(file, this.symbols);
    return file;
  }

  /**
   * Whether an import of confluent/meta.proto must be added to the file. Kafka Connect's Protobuf converter writes options such as
   * (confluent.field_meta) without importing the file that defines them.
   */
  #lacksMetaImport(proto: FileDescriptorProto, options: ReadonlyMap<object, readonly WrittenOption[]>): boolean {
    const isUsed = options.values().some((list) => list.some(({ name }) => META_OPTION.test(name[0]!.text)));
    const imports = [...proto.dependency, ...proto.optionDependency];
    if (!isUsed || proto.package === "confluent" || imports.includes(META_FILE)) return false;
    // One of the schema's other imports may already define Confluent's options under a different file name. The import is not added then.
    for (const name of imports) if (!this.#files.has(name)) this.#tryLoad(name);
    const defined = this.symbols.get("confluent.Meta");
    return defined === undefined || (defined.kind === "message" && defined.file.proto.name === META_FILE);
  }

  #declare(proto: FileDescriptorProto, origin: Origin): ProtoFile {
    const seen = new Set<string>();
    const load = (name: string) => {
      const refuse = (problem: string) => origin.error(`The import ${show(name)} ${problem}.`, origin.importOffsets.get(name));
      if (seen.has(name)) throw refuse("is listed twice");
      seen.add(name);
      if (this.#files.has(name) && this.#files.get(name) === undefined) throw refuse("leads back to this file");
      const file = this.#files.get(name) ?? this.#tryLoad(name);
      if (file === undefined) throw refuse("is not built in, and no reference has this name");
      return file;
    };
    const is2024 = proto.syntax === "editions" && proto.edition >= Edition.EDITION_2024;
    const [wrong] = is2024 ? proto.weakDependency.map((index) => proto.dependency[index]!) : proto.optionDependency;
    if (wrong !== undefined) {
      throw origin.error(
        is2024 ? "Edition 2024 has no weak imports." : '"import option" needs edition 2024.',
        origin.importOffsets.get(wrong),
      );
    }
    const file = declareFile(proto, origin, proto.dependency.map(load), proto.optionDependency.map(load), this.symbols);
    resolveFile(file, this.symbols);
    return file;
  }

  #tryLoad(name: string): ProtoFile | undefined {
    const source = this.#tryGetSource(name);
    if (source === undefined) return undefined;
    this.#files.set(name, undefined);
    const subject = `The imported file ${show(name)}`;
    const file =
      typeof source === "string" ? this.compile(name, source, subject, { isLenient: true }) : this.#declare(source, new Origin(subject));
    this.#files.set(name, file);
    return file;
  }

  #tryGetSource(name: string): FileDescriptorProto | string | undefined {
    return this.#references.get(name) ?? tryGetBuiltInFile(name);
  }
}
