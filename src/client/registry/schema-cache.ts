/** Reads schemas from a registry, together with all schemas that they reference, and caches the recently used ones. */
import { LruCache } from "../../base/collections/lru-cache.ts";
import { escapeControls, nonRetryable, type Trouble } from "../../base/trouble.ts";
import { MAX_REFERENCED_BYTES, MAX_REFERENCES } from "../../schema/limits.ts";
import { walkReferences } from "../../schema/references.ts";
import { SCHEMA_TYPES, type SchemaSource } from "../../schema/schema.ts";
import type { SchemaId } from "../../schema/wire-format.ts";
import { type Schema, type SubjectVersion, unlessRefused } from "./answers.ts";
import { qualifyReference, type RegistryClient } from "./registry-client.ts";

export interface LoadedSchema {
  /** The schema's id in the registry. Undefined if the schema was read by its GUID, and its id could not be found. */
  readonly id: number | undefined;
  readonly source: SchemaSource;
}

const MAX_ENTRIES = 2_000;
const MAX_CHARACTERS = 16 * 1024 ** 2;

export const makeCache = <Value>(): LruCache<Value> => new LruCache(MAX_CHARACTERS, { maxEntries: MAX_ENTRIES });

const invalid = (message: string): Trouble => nonRetryable("schema-invalid", message);

/**
 * A cache of schemas for one user. It must not be shared, because the schemas were read with that user's permissions. Its methods reject
 * with a `Trouble` error.
 */
export class SchemaCache {
  readonly #registry: RegistryClient;
  readonly #byId = makeCache<LoadedSchema>();
  readonly #versions = makeCache<SubjectVersion>();

  constructor(registry: RegistryClient) {
    this.#registry = registry;
  }

  tryGet(id: SchemaId, subject: string): LoadedSchema | undefined {
    return this.#byId.get(`${id} ${subject}`);
  }

  /** Reads a schema with its references. `subject` is the likely subject of records with this id, and selects the registry context. */
  async read(id: SchemaId, subject: string): Promise<LoadedSchema> {
    const loaded = this.tryGet(id, subject) ?? (await (typeof id === "number" ? this.#readById(id, subject) : this.#readByGuid(id)));
    const { text, references } = loaded.source;
    this.#byId.set(`${id} ${subject}`, loaded, text.length + references.reduce((sum, reference) => sum + reference.text.length, 0));
    return loaded;
  }

  /** Loads all schemas that this one refers to, directly or not. `subject` gives the context for references without one. */
  async resolve(subject: string, { schemaType, schema, references }: Schema): Promise<SchemaSource> {
    const type = SCHEMA_TYPES.find((known) => known === schemaType);
    if (type === undefined) throw invalid(`the schema has the unknown type ${escapeControls(schemaType.slice(0, 100))}`);
    const walk = walkReferences(subject, references);
    let step = walk.next();
    while (!step.done) {
      const [from, reference] = step.value;
      // The explicit prefix ":.:" of the default context is kept. For a member of a tenant, a plain NAME is in the tenant's context, so it
      // is another subject than ":.:NAME".
      const qualified = reference.subject.startsWith(":.:") ? reference.subject : qualifyReference(from, reference.subject);
      const target = await this.#readVersion(qualified, reference.version);
      step = walk.next({ subject: qualified, text: target.schema, references: target.references });
    }
    if (step.value !== undefined) return { type, text: schema, references: step.value, isLenient: true };
    throw invalid(`the schema refers to more than ${MAX_REFERENCES} schemas or ${MAX_REFERENCED_BYTES} bytes`);
  }

  async #readById(id: number, likely: string): Promise<LoadedSchema> {
    const registry = this.#registry;
    const ofSubject = await unlessRefused(registry.readSchema(id, likely), 404);
    const schema = ofSubject ?? (await registry.readSchema(id));
    const subject = ofSubject === undefined ? undefined : likely;
    const uses = schema.references.length === 0 ? [] : await unlessRefused(registry.listUses(id, subject), 403, 404);
    return { id, source: await this.resolve(uses?.[0]?.subject ?? subject ?? "", schema) };
  }

  async #readByGuid(guid: string): Promise<LoadedSchema> {
    const schema = await this.#registry.readSchema(guid);
    const [first] = (await unlessRefused(this.#registry.listIds(guid), 403, 404)) ?? [];
    return { id: first?.id, source: await this.resolve(`:${first?.context ?? "."}:`, schema) };
  }

  async #readVersion(subject: string, version: number): Promise<SubjectVersion> {
    if (version < 0) return this.#registry.readVersion(subject, "latest");
    const key = `${version} ${subject}`;
    const found = this.#versions.get(key) ?? (await this.#registry.readVersion(subject, version, true));
    this.#versions.set(key, found, found.schema.length);
    return found;
  }
}
