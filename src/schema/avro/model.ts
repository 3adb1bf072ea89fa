/** A parsed Avro schema. A named type is one object wherever it is used, so the types form a graph that may have cycles. */
import type { ExactJson, ExactObject } from "../exact-json.ts";

export const PRIMITIVE_KINDS = ["null", "boolean", "int", "long", "float", "double", "bytes", "string"] as const;
export type PrimitiveKind = (typeof PRIMITIVE_KINDS)[number];

export interface Name {
  readonly name: string;
  /** The namespace is empty if the type has none. */
  readonly namespace: string;
  readonly fullName: string;
}

interface Annotated {
  /** The attributes that Avro does not reserve, in the order of the text. */
  readonly properties: ExactObject;
}

interface Named extends Name, Annotated {
  readonly doc: string | undefined;
  readonly aliases: readonly Name[];
}

export interface PrimitiveType extends Annotated {
  readonly kind: PrimitiveKind;
}

export interface CollectionType extends Annotated {
  readonly kind: "array" | "map";
  readonly element: AvroType;
}

export interface UnionType {
  readonly kind: "union";
  readonly branches: readonly Branch[];
}

export interface Field extends Annotated {
  readonly name: string;
  readonly type: AvroType;
  readonly doc: string | undefined;
  /** The field's default value. The parser does not check that it fits the type (see `defaults.ts`). */
  readonly default: ExactJson | undefined;
  readonly order: string;
  readonly aliases: readonly string[];
}

export interface RecordType extends Named {
  readonly kind: "record";
  readonly isError: boolean;
  /** The fields by name, in the order of the text. */
  readonly fields: ReadonlyMap<string, Field>;
}

export interface EnumType extends Named {
  readonly kind: "enum";
  readonly symbols: readonly string[];
  readonly indexes: ReadonlyMap<string, number>;
  readonly default: string | undefined;
}

export interface FixedType extends Named {
  readonly kind: "fixed";
  readonly size: number;
}

export type NamedType = RecordType | EnumType | FixedType;
export type Branch = PrimitiveType | CollectionType | NamedType;
export type AvroType = Branch | UnionType;

export interface AvroSchema {
  readonly root: AvroType;
  /**
   * The named types (records, enums and fixed types) by full name. It includes those defined in other schemas that this schema references.
   */
  readonly named: ReadonlyMap<string, NamedType>;
  /** The full names of the types that are defined in the other schemas that this schema references. */
  readonly referenced: ReadonlySet<string>;
}

export function isPrimitiveKind(name: string): name is PrimitiveKind {
  return (PRIMITIVE_KINDS as readonly string[]).includes(name);
}

export function isNamed(type: AvroType): type is NamedType {
  return "fullName" in type;
}

/** Returns the branch's name, which is unique within a union. Avro's JSON encoding uses it. */
export function getBranchName(branch: Branch): string {
  return isNamed(branch) ? branch.fullName : branch.kind;
}

export function getBranches(type: AvroType): readonly Branch[] {
  return type.kind === "union" ? type.branches : [type];
}
