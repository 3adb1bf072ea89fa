/** A schema that a client has sent for a subject. */
import { Trouble } from "../../base/trouble.ts";
import { MAX_SCHEMA_BYTES } from "../../schema/limits.ts";
import type { SchemaForm } from "../../schema/schema.ts";
import { getContext, qualify } from "../../schema/subject-names.ts";
import { RegistryError } from "../registry-error.ts";
import type { Version } from "../state/registry-state.ts";
import { getConfig } from "../state/settings.ts";
import type { Reference, SchemaContent } from "../state/stored-records.ts";
import { type Asked, findReadingRight, isLive } from "./asked.ts";
import { checkContractPart, completeContract } from "./contract-shapes.ts";
import { type Contract, mergeContract } from "./contracts.ts";
import { askDecoder, invalidSchema, missingReference, printSchema, toSource } from "./sources.ts";

export class Candidate {
  readonly subject: string;
  /** The schema as it was sent, with references that name versions by number. */
  readonly given: SchemaContent;
  readonly isNormalized: boolean;
  /**
   * True if the client skips map entries when it numbers the nested messages of a Protobuf schema. A map entry is a `message` block with
   * the option `map_entry`, which stands for a map field. A record identifies its message type by these numbers, so the stored schema text
   * must give the same numbers as the client's.
   */
  readonly skipsMapEntries: boolean;
  readonly #asked: Asked;
  readonly #printed = new Map<SchemaForm, Promise<string>>();
  /**
   * The error message if the schema fails strict parsing. Such a schema can still be looked up, because it may be stored already. It is set
   * once `print` has run.
   */
  #flaw: string | undefined;

  private constructor(asked: Asked, subject: string, given: SchemaContent, normalize: boolean, skipsMapEntries: boolean) {
    this.#asked = asked;
    this.subject = subject;
    this.given = given;
    this.isNormalized = normalize || getConfig(asked.state, subject).normalize === true;
    this.skipsMapEntries = skipsMapEntries;
  }

  /**
   * Checks the schema's size and resolves its references. `normalize` says that the client has asked for normalization. Rejects with a
   * RegistryError.
   */
  static async open(asked: Asked, subject: string, sent: SchemaContent, normalize: boolean): Promise<Candidate> {
    checkSize(sent.text);
    const given = { ...sent, references: sent.references.map((reference) => resolve(asked, subject, reference)) };
    // Confluent's Java serializer sends Protobuf map fields as nested `map_entry` messages. When it asks for normalization, it expects the
    // registry to remove those messages, and so skips them when it numbers the nested messages. Weir moves them to the end instead, where
    // they do not affect the other messages' numbers.
    const skipsMapEntries = normalize && given.type === "PROTOBUF" && given.text.includes("map_entry");
    const text = skipsMapEntries ? await printSchema(asked, subject, given, "maps-last") : given.text;
    return new Candidate(asked, subject, { ...given, text }, normalize, skipsMapEntries);
  }

  /** Returns the schema as it would be stored now. Rejects with a RegistryError. */
  async toContent(): Promise<SchemaContent> {
    const { type, references, metadata, ruleSet } = this.given;
    const text = await this.print();
    checkSize(text);
    if (this.#flaw !== undefined && !(await this.#followsFlawedVersion())) throw invalidSchema(this.#flaw);
    if (metadata !== undefined) checkContractPart("metadata", metadata);
    if (ruleSet !== undefined) checkContractPart("ruleSet", ruleSet);
    const contract = completeContract(this.mergeContract());
    return { type, text, references: this.isNormalized ? sortReferences(references) : references, ...contract };
  }

  /** Parses the schema and returns its text in the given form. Rejects with a RegistryError. */
  print(form: SchemaForm = this.isNormalized ? "normalized" : "canonical"): Promise<string> {
    return this.#printed.getOrInsertComputed(form, async () => {
      const printed = this.#flaw === undefined ? await this.#printStrictly(this.given, form) : { flaw: this.#flaw };
      if (typeof printed === "string") return printed;
      this.#flaw = printed.flaw;
      if (this.given.type === "AVRO") throw invalidSchema(printed.flaw);
      return printSchema(this.#asked, this.subject, this.given, form);
    });
  }

  /** Returns the schema's metadata and rules (its data contract), merged with the subject's configured defaults and overrides. */
  mergeContract(): Contract {
    return mergeContract(getConfig(this.#asked.state, this.subject), this.given, this.latest?.content);
  }

  get latest(): Version | undefined {
    return this.#asked.state.getVersions(this.subject).findLast(isLive);
  }

  /**
   * Returns whether the subject's latest version also fails strict parsing. Another registry may have accepted that version. New versions
   * are then allowed to be flawed too.
   */
  async #followsFlawedVersion(): Promise<boolean> {
    const { latest } = this;
    return latest?.content.type === this.given.type && typeof (await this.#printStrictly(latest.content, "canonical")) !== "string";
  }

  #printStrictly(content: SchemaContent, form: SchemaForm): Promise<string | { readonly flaw: string }> {
    const { state, getDecoder } = this.#asked;
    const printed = getDecoder().print({ ...toSource(state, this.subject, content), isLenient: false }, form);
    return askDecoder(
      printed.catch((error: unknown) => {
        if (error instanceof Trouble && error.code === "schema-invalid") return { flaw: error.message };
        throw error;
      }),
    );
  }
}

/**
 * Resolves a reference to another schema, and checks that the caller may read that schema. Without the check, a caller could see any schema
 * by referring to it.
 */
function resolve(asked: Asked, subject: string, reference: Reference): Reference {
  const target = asked.state.findReferenced(subject, reference);
  if (target === undefined || findReadingRight(asked, [target]) === undefined) {
    asked.permissions.demand("read", qualify(reference.subject, getContext(subject)));
  }
  if (target === undefined) throw missingReference(reference);
  // A tenant's schema may not refer to a shared schema. The reference would remain after the sharing ends, and the owner could then not
  // delete its schema. A reference that the tenant has already, in a subject that it has adopted, may be repeated.
  const isOwn = (each: string): boolean => !asked.names.isOutside(each);
  const isHeld = () => [...asked.state.listReferrers(target)].some((referrer) => isOwn(referrer.subject));
  if (asked.names.isOfOwner(target.subject) && isOwn(subject) && !isHeld()) asked.permissions.demandInside(target.subject);
  return { name: reference.name, subject: reference.subject, version: target.version };
}

export function checkSize(text: string): void {
  const sizeBytes = Buffer.byteLength(text);
  if (sizeBytes <= MAX_SCHEMA_BYTES) return;
  throw new RegistryError(
    "SCHEMA_TOO_LARGE",
    `The schema has ${sizeBytes} bytes, and the limit is ${MAX_SCHEMA_BYTES}. Split it by references.`,
  );
}

export function sortReferences(references: readonly Reference[]): readonly Reference[] {
  return references.toSorted((left, right) => (left.name < right.name ? -1 : 1));
}
