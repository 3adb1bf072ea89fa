/** The interface by which the compatibility rules of JSON Schema compare subschemas. */
import type { Budget } from "../../budget.ts";
import type { SchemaNode } from "../schema-node.ts";
import type { Finding } from "./finding.ts";
import type { Writer } from "./writer.ts";

export interface Checker {
  readonly budget: Budget;
  /**
   * A stricter variant of this compatibility checker. Use it where the result is negated, as under `not`. Like Confluent's registry, the
   * normal checker accepts two changes although the reader's schema then rejects some of the writer's values. The strict one accepts
   * neither:
   * - a new required property with a default
   * - a `oneOf` whose branches overlap
   */
  readonly strict: Checker;
  /** Whether the writer's records are assumed to lack any property that only the reader declares. That is so under the policy LENIENT. */
  readonly allowsNewProperties: boolean;
  /**
   * Returns the incompatibilities between two subschemas. The result is empty if the reader's schema accepts every value that the writer's
   * schema allows.
   */
  check(writer: Writer, reader: SchemaNode): readonly Finding[];
  fits(writer: Writer, reader: SchemaNode): boolean;
  /** Returns true if no value matches the writer's schemas. False only means that this was not proved. */
  isEmpty(writer: Writer): boolean;
  /** Returns true if no value that the writer can write matches `schema`. False only means that this was not proved. */
  excludes(writer: Writer, schema: SchemaNode): boolean;
  isSame(a: SchemaNode, b: SchemaNode): boolean;
  createWriter(schemas: readonly SchemaNode[], pathIfNone?: string): Writer;
}
