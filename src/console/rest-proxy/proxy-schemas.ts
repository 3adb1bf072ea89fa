/** Finds or registers the schemas that a REST Proxy request names, with the user's permissions, and encodes JSON by them. */
import { Trouble } from "../../base/trouble.ts";
import { RegistryRefusal } from "../../client/registry/answers.ts";
import { RegistryClient } from "../../client/registry/registry-client.ts";
import { SchemaCache } from "../../client/registry/schema-cache.ts";
import type { SchemaSource, SchemaType } from "../../schema/schema.ts";
import { prefixSchemaId, type RecordPart } from "../../schema/wire-format.ts";
import { waitBeforeStep } from "../access/long-steps.ts";
import { RECORDS_AT_ONCE } from "../api/records/decode-records.ts";
import { askAsUser } from "../api/schemas/user-registry.ts";
import { rewriteKey } from "./key-json.ts";
import type { ProxyCall } from "./proxy-call.ts";
import { invalid, ProxyCodes, ProxyError } from "./proxy-errors.ts";
import { shareEncoder } from "./shared-encoder.ts";
import type { NamedTopic } from "./topic-names.ts";

/** The registry's type for each format that has schemas. */
export const SCHEMA_FORMATS: Readonly<Record<string, SchemaType>> = { AVRO: "AVRO", PROTOBUF: "PROTOBUF", JSONSCHEMA: "JSON" };
export const STRATEGIES = ["TOPIC_NAME", "RECORD_NAME", "TOPIC_RECORD_NAME"] as const;

/**
 * The number of JSON characters at which a call to the schema encoder takes no more records. It keeps each call far below the encoder's
 * limits on time and output size.
 */
const CHARACTERS_AT_ONCE = 2 * 1024 ** 2;

/**
 * The schema that a request names. It is chosen by `id`, else by `text`, else by `version`. Without them, it is the subject's latest
 * version.
 */
export interface NamedSchema {
  readonly part: RecordPart;
  /** The type of the schema. It is required if the request gives the schema as `text`. */
  readonly type: SchemaType | undefined;
  readonly id: number | undefined;
  readonly text: string | undefined;
  readonly version?: number | undefined;
  readonly subject?: string | undefined;
  readonly strategy?: (typeof STRATEGIES)[number] | undefined;
}

export interface FoundSchema {
  readonly part: RecordPart;
  readonly subject: string;
  /** The schema's version in the subject. It is undefined if the request has named the schema by its id. */
  readonly version: number | undefined;
  readonly id: number;
  readonly source: SchemaSource;
  readonly encode: ReturnType<typeof shareEncoder>;
}

export const toFormat = (type: SchemaType): string => (type === "JSON" ? "JSONSCHEMA" : type);

function openEncoder(services: ProxyCall["services"], part: RecordPart, source: SchemaSource): FoundSchema["encode"] {
  // The defaults of a JSON Schema are not filled into a key. They would change its bytes, and so move it to another partition than its
  // earlier records. Confluent's REST Proxy also reorders the properties, so defaults alone would not give its bytes.
  const dialect = part === "key" && source.type === "JSON" ? undefined : "rest-proxy";
  return shareEncoder((texts) => services.getSchemaDecoder().encode(source, texts, undefined, dialect));
}

export class ProxySchemas {
  readonly #call: ProxyCall;
  readonly #topic: string;
  readonly #storedName: string;
  readonly #registry: RegistryClient;
  readonly #schemas: SchemaCache;

  constructor(call: ProxyCall, { topic, storedName }: NamedTopic) {
    this.#call = call;
    this.#topic = topic;
    this.#storedName = storedName;
    this.#registry = new RegistryClient(askAsUser(call, topic === storedName));
    this.#schemas = new SchemaCache(this.#registry);
  }

  find(named: NamedSchema): Promise<FoundSchema> {
    // An id or a text always means the same schema. A version does not, because the subject can get a newer one, or begin again.
    if ((named.id ?? named.text) === undefined) return this.#find(named);
    return this.#recall(named, () => this.#find(named));
  }

  #recall<Fact>(asked: object, read: () => Promise<Fact>): Promise<Fact> {
    return this.#call.facts.recall(this.#call.user, `schema ${JSON.stringify([this.#topic, this.#storedName, asked])}`, read);
  }

  async #find(named: NamedSchema): Promise<FoundSchema> {
    try {
      const subject = named.subject ?? (await this.#nameSubject(named));
      const { id, version } = await this.#findId(named, subject);
      const { source } = await this.#schemas.read(id, subject);
      if ((named.type ?? source.type) === source.type)
        return { part: named.part, subject, version, id, source, encode: openEncoder(this.#call.services, named.part, source) };
      throw new ProxyError(ProxyCodes.INVALID_SCHEMA, `schema ${id} is ${toFormat(source.type)}, and not ${toFormat(named.type!)}`);
    } catch (error) {
      const status = error instanceof RegistryRefusal ? error.status : undefined;
      if (!(error instanceof Trouble) || status === 403) throw error;
      const isInvalid = status === 422 || error.code === "schema-invalid";
      // HTTP clients retry the status 408 of SCHEMA_LOOKUP_FAILED, so an unknown or incompatible schema gets another code.
      const code = isInvalid ? ProxyCodes.INVALID_SCHEMA : error.retryable ? ProxyCodes.SCHEMA_LOOKUP_FAILED : ProxyCodes.SCHEMA_REJECTED;
      throw new ProxyError(code, `the schema of the ${named.part} cannot be registered or found: ${error.message}`);
    }
  }

  /** Returns the version under which the subject has this schema, or undefined if the subject does not have it. */
  async findVersion({ subject, version, id }: FoundSchema): Promise<number | undefined> {
    const lookUp = async () => (await this.#registry.lookUp(subject, await this.#registry.readSchema(id, subject)))?.version;
    return version ?? (await this.#recall({ subject, id }, lookUp)) ?? lookUp();
  }

  /** Encodes each JSON text with the schema. If a text does not fit, its result is an error whose message begins with its `name`. */
  async encode(
    { part, id, source, encode }: FoundSchema,
    inputs: readonly { text: string; name: string }[],
  ): Promise<(Uint8Array | ProxyError)[]> {
    const outputs: (Uint8Array | ProxyError)[] = [];
    const isJsonKey = part === "key" && source.type === "JSON";
    while (outputs.length < inputs.length) {
      const some: { text: string; name: string }[] = [];
      let characters = 0;
      for (const input of inputs.slice(outputs.length, outputs.length + RECORDS_AT_ONCE)) {
        some.push(input);
        characters += input.text.length;
        if (characters >= CHARACTERS_AT_ONCE) break;
      }
      const texts = some.map(({ text }) => text);
      const results = await encode(texts);
      if (isJsonKey) await waitBeforeStep(this.#call.services.clock, characters);
      let growthBytes = 0;
      for (const [at, result] of results.entries()) {
        const { text, name } = some[at]!;
        if ("value" in result) growthBytes += result.value.length - text.length;
        outputs.push(
          "value" in result
            ? prefixSchemaId(id, isJsonKey ? rewriteKey(result.value) : result.value)
            : new ProxyError(ProxyCodes.MALFORMED, `${name} does not fit schema ${id}: ${result.problem}`),
        );
      }
      // Count the bytes that encoding has added against the memory limit. A schema's default values can make a record far larger than its
      // JSON text.
      if (growthBytes > 0) this.#call.user.memory.addBody(growthBytes);
    }
    return outputs;
  }

  async #findId({ id, text, type, version }: NamedSchema, subject: string): Promise<{ readonly id: number; readonly version?: number }> {
    if (id !== undefined) return { id };
    if (text === undefined) return this.#registry.readVersion(subject, version ?? "latest");
    const schema = { schemaType: type!, schema: text, references: [] };
    if (type !== "PROTOBUF") return this.#registry.register(subject, schema);
    // Look up a Protobuf schema before registering it. Registering would add a new version even if only a map's entry type has a different
    // position among the nested messages. That version's new schema id would change the bytes of record keys, and so their partitions. The
    // order of nested messages does not matter here, because the REST Proxy routes encode only the schema's first message.
    const known = await this.#registry.lookUp(subject, schema).catch((error: unknown) => {
      if (error instanceof RegistryRefusal && error.status < 500 && !error.retryable) return undefined;
      throw error;
    });
    return known ?? this.#registry.register(subject, schema);
  }

  async #nameSubject({ part, strategy = "TOPIC_NAME", id, text, type }: NamedSchema): Promise<string> {
    const ofTopic = `${this.#topic}-${part}`;
    if (strategy === "TOPIC_NAME") return ofTopic;
    if ((id ?? text) === undefined) throw invalid(`${part}: the strategy ${strategy} needs schema or schema_id`);
    const source = id === undefined ? { type: type!, text: text!, references: [] } : (await this.#schemas.read(id, ofTopic)).source;
    const [name] = await this.#call.services.getSchemaDecoder().listNames(source);
    if (name === undefined) throw invalid(`${part}: the strategy ${strategy} needs a schema with a name or a title`);
    return strategy === "RECORD_NAME" ? name : `${this.#topic}-${name}`;
  }
}
