/** The interface by which the compatibility rules of JSON Schema compare subschemas. */
import type { Budget } from "../../budget.ts";
import type { SchemaNode } from "../schema-node.ts";
import type { Finding } from "./finding.ts";
import type { Writer } from "./writer.ts";

export interface Checker {
  readonly budget: Budget;
  /**
   * Two of Confluent's rules accept a reader that rejects some of the writer's values: a required property with a default, and a `oneOf`
   * whose branches overlap. The strict checker applies neither. It is for places where the result is negated, such as `not`.
   */
  readonly strict: Checker;
  /** Under the policy LENIENT, the writer's records are taken to lack a property that only the reader declares. */
  readonly allowsNewProperties: boolean;
  /** The result is empty if the reader accepts every value of the writer. */
  check(writer: Writer, reader: SchemaNode): readonly Finding[];
  fits(writer: Writer, reader: SchemaNode): boolean;
  /** True if the writer has no value at all. False means unknown. */
  isEmpty(writer: Writer): boolean;
  /** True if no value of the writer matches the schema. False means unknown. */
  excludes(writer: Writer, schema: SchemaNode): boolean;
  isSame(a: SchemaNode, b: SchemaNode): boolean;
  createWriter(schemas: readonly SchemaNode[], pathIfNone?: string): Writer;
}
