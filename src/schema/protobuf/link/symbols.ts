/** The symbol table of a Protobuf schema. It maps full names to declarations, and resolves relative names by protoc's scoping rules. */
import type { Declaration, Field, MessageType, ProtoFile } from "../model.ts";
import { refuse } from "../model.ts";
import { show } from "../origin.ts";

interface Package {
  readonly kind: "package";
  /** The .proto files that belong to this package or to one of its subpackages. */
  readonly files: Set<ProtoFile>;
}

export type Named = Declaration | Package;

/**
 * What a name is looked up for. The lookup of a field's type skips names that are not types. The lookup of an option also searches the
 * files that are imported with `import option`.
 */
export type Purpose = "type" | "option" | "other";

/** The names of one schema and of all the files that it imports. */
export class Symbols {
  /** The files, each after those that it imports. */
  readonly files: ProtoFile[] = [];
  readonly #named = new Map<string, Named>();
  /**
   * The extensions, by the full name of the message that they extend, and then by number. Files that do not import each other may use the
   * same number.
   */
  readonly #extensions = new Map<string, Map<number, Field[]>>();

  addFile(file: ProtoFile): void {
    this.files.push(file);
    let name = "";
    for (const part of file.fullName === "" ? [] : file.fullName.split(".")) {
      name = name === "" ? part : `${name}.${part}`;
      const named = this.#named.get(name) ?? { kind: "package", files: new Set() };
      if (named.kind !== "package") throw refuse(file, `The package ${show(name)} is defined already in ${show(named.file.proto.name)}.`);
      named.files.add(file);
      this.#named.set(name, named);
    }
  }

  add(declaration: Declaration): void {
    const { fullName, file } = declaration;
    const other = this.#named.get(fullName);
    if (other !== undefined) {
      let where = "";
      if (other.kind === "package") where = " as a package";
      else if (other.file !== file) where = ` in ${show(other.file.proto.name)}`;
      const hint = declaration.kind === "value" ? " The name of an enum value must be unique in the scope around its enum." : "";
      throw refuse(declaration, `${show(fullName)} is defined already${where}.${hint}`);
    }
    this.#named.set(fullName, declaration);
  }

  addExtension(extension: Field, extendee: MessageType): void {
    const { number } = extension.proto;
    const byNumber = this.#extensions.get(extendee.fullName) ?? new Map<number, Field[]>();
    const others = byNumber.get(number) ?? [];
    const other = others.find(({ file }) => file === extension.file);
    if (other !== undefined) throw refuse(extension, `The extension ${show(other.fullName)} has the number ${number} already.`);
    this.#extensions.set(extendee.fullName, byNumber.set(number, [...others, extension]));
  }

  /** Looks up a full name in all files of the schema, without checking which file imports which. */
  get(fullName: string): Named | undefined {
    return this.#named.get(fullName);
  }

  getExtensions(extendee: MessageType): ReadonlyMap<number, readonly Field[]> {
    return this.#extensions.get(extendee.fullName) ?? new Map();
  }

  /**
   * Resolves a name by protoc's rule: the innermost scope that has the first part of the name decides.
   *
   * @param from The full name of the declaration in which the name is written. The search begins in the scope around it.
   */
  find(name: string, from: string, file: ProtoFile, purpose: Purpose): Named | undefined {
    const visible = purpose === "option" ? file.visibleToOptions : file.visible;
    if (name.startsWith(".")) return this.#getVisible(name.slice(1), visible);
    const first = name.split(".", 1)[0]!;
    for (let end = from.lastIndexOf("."); end > 0; end = from.lastIndexOf(".", end - 1)) {
      const scope = from.slice(0, end + 1);
      const found = this.#getVisible(scope + first, visible);
      if (found === undefined) continue;
      const isType = found.kind === "message" || found.kind === "enum";
      if (first === name && (isType || purpose !== "type")) return found;
      if (first !== name && (isType || found.kind === "package" || found.kind === "service"))
        return this.#getVisible(scope + name, visible);
    }
    return this.#getVisible(name, visible);
  }

  #getVisible(fullName: string, visible: ReadonlySet<ProtoFile>): Named | undefined {
    const named = this.#named.get(fullName);
    if (named === undefined) return undefined;
    return (named.kind === "package" ? !named.files.isDisjointFrom(visible) : visible.has(named.file)) ? named : undefined;
  }
}
