/** Fetches the schemas of an Iceberg table's records from the registry. The worker gets them unparsed, because one may have megabytes. */

import type { Clock } from "../../base/clock.ts";
import { LruCache } from "../../base/collections/lru-cache.ts";
import { isObject, tryParseJson } from "../../base/text/json.ts";
import { Trouble } from "../../base/trouble.ts";
import type { Config } from "../../config/config.ts";
import { readSchemaChoice, toMessageSetting, toSchemaSetting } from "../../config/tables/topic-table.ts";
import { getTopicValue } from "../../config/topic-settings.ts";
import { SCHEMAS_TOPIC } from "../../config/topics/topic-names.ts";
import type { ClusterMetadata, TopicView } from "../../metadata/cluster-metadata.ts";
import { LINKS } from "../../metadata/links/link-maps.ts";
import { toLinkPrefix } from "../../metadata/links/link-scope.ts";
import { SOURCE_NAMES } from "../../metadata/maps/topic-history.ts";
import { getRegistryNote } from "../../metadata/registry-notes.ts";
import { findCopy } from "../../metadata/topics/copied-topics.ts";
import { isChosen } from "../../protocol/links/topic-patterns.ts";
import { RegistryErrorCodes } from "../../protocol/registry-request.ts";
import type { RegistryPort } from "../../registry/registry.ts";
import { RecentRefusals } from "../../schema/decoder/recent-refusals.ts";
import type { RecordPart } from "../../schema/wire-format.ts";
import type { FoundSchema } from "../rows/row-builder.ts";
import { encodeJson, type SchemaQuestion } from "../worker/messages.ts";

const MAX_CACHED_BYTES = 16 * 1024 ** 2;
const ENTRY_BYTES = 300;
/**
 * How long a schema that was fetched from the registry is cached. It must expire, because a third-party schema registry that writes the
 * topic `_schemas` can delete a schema without any change in Weir's metadata log.
 */
const TRUSTED_MS = 60_000;
const CONDEMNED_MS = 3_600_000;
/**
 * How long a table waits for a cluster link to copy the topic `_schemas`. The wait is limited because the source cluster may have no such
 * topic, and a stopped copy may never continue.
 */
const COPY_WAIT_MS = 15 * 60_000;
const NO_SCHEMA = new Uint8Array(0);
/** These error codes mean that the stored schema cannot be assembled, now or later. */
const UNUSABLE: readonly unknown[] = [RegistryErrorCodes.INVALID_SCHEMA, RegistryErrorCodes.SCHEMA_TOO_LARGE, RegistryErrorCodes.TOO_LARGE];

export interface TableSchemasParts {
  readonly clock: Clock;
  readonly config: Config;
  readonly metadata: Pick<ClusterMetadata, "image" | "readOn">;
  readonly registry: RegistryPort;
}

/**
 * Looks up a schema for the worker. Resolves with a `FoundSchema` as JSON, or with no bytes if there is no schema. Rejects with a retryable
 * Trouble.
 */
export type FindSchema = (question: SchemaQuestion) => Promise<Uint8Array>;

const refuse = (refusal: string): Uint8Array => encodeJson({ refusal } satisfies FoundSchema);
const hash = (found: Uint8Array): string => `${found.length} ${Bun.hash(found)}`;
const unavailable = (why: string): Trouble =>
  new Trouble({ code: "table-registry-unavailable", message: `the schemas of the records cannot be read: ${why}`, retryable: true });

function readError(body: Uint8Array): { readonly code?: unknown; readonly message?: unknown } {
  const response = tryParseJson(Buffer.from(body).toString());
  return isObject(response) ? { code: response.error_code, message: response.message } : {};
}

export class TableSchemas {
  readonly #parts: TableSchemasParts;
  /**
   * The cache has only schemas that were found by id. The latest version of a subject, and the outcome of a failed lookup, may change at
   * any time.
   */
  readonly #cache = new LruCache<{ readonly found: Uint8Array; readonly askedMs: number }>(MAX_CACHED_BYTES);
  readonly #condemned: RecentRefusals;

  constructor(parts: TableSchemasParts) {
    this.#parts = parts;
    this.#condemned = new RecentRefusals(parts.clock, CONDEMNED_MS);
  }

  /**
   * Call it before a job asks for schemas. If this broker does not know the topic `_schemas`, it reads the metadata log to its end, because
   * another broker may have just created that topic. Such reads are a quarter of a second apart, so the job must not hold a worker yet.
   */
  async catchUp(): Promise<void> {
    const { config, metadata } = this.#parts;
    if (!config.getBoolean("schema.registry.enable") || this.#hasRegistry) return;
    if ((await metadata.readOn()) === false) throw unavailable("the metadata log cannot be read");
  }

  /** Creates the schema lookup for one job. */
  open(topic: TopicView): FindSchema {
    return async (question) => {
      const hasRegistry = this.#hasRegistry;
      if (!hasRegistry && question.id !== undefined) this.#checkCopy(topic);
      const chosen = question.id === undefined ? await this.#findChosen(topic, question.part, hasRegistry) : undefined;
      const found = chosen ?? (hasRegistry ? await this.#find(topic, question) : NO_SCHEMA);
      const refusal = this.#condemned.tryGet(() => hash(found));
      return refusal === undefined ? found : refuse(refusal);
    };
  }

  /**
   * Blocks a schema that made a worker process exceed its time or memory limit. For an hour, lookups return the error message `refusal`
   * instead of that schema.
   */
  condemn(found: Uint8Array, refusal: string): void {
    this.#condemned.add(hash(found), refusal);
  }

  get #hasRegistry(): boolean {
    const { config, metadata } = this.#parts;
    return config.getBoolean("schema.registry.enable") && metadata.image.getTopic(SCHEMAS_TOPIC) !== undefined;
  }

  /**
   * Handles an unknown schema id in a topic that a cluster link copies. The schema may still arrive if the link is meant to copy `_schemas`
   * too. If copying `_schemas` has not begun or has stopped, this throws a retryable error, so that the Iceberg table waits for the schema.
   * While `_schemas` is being copied, the registry itself does the waiting.
   */
  #checkCopy(topic: TopicView): void {
    const { clock, config, metadata } = this.#parts;
    const { image } = metadata;
    const copy = findCopy(image, topic.topicId);
    const link = copy && LINKS.get(image, copy.link);
    if (copy === undefined || link === undefined || !config.getBoolean("schema.registry.enable")) return;
    const name = toLinkPrefix(link) + SCHEMAS_TOPIC;
    if (!isChosen(link, name)) return;
    const schemas = image.getTopic(name);
    const schemasCopy = schemas && findCopy(image, schemas.topicId);
    if (schemas !== undefined && schemasCopy?.state !== "stopped") return;
    if (Math.abs(clock.wallMs() - (schemasCopy ?? copy).changedAtMs) >= COPY_WAIT_MS) return;
    throw unavailable(`a schema id is not known, and its link does not copy ${SCHEMAS_TOPIC} at present`);
  }

  /**
   * Returns the schema that the topic's settings name for keys or values without a schema id, or undefined if they name none. If that
   * schema cannot be found, it throws a retryable error. So a typo in the setting makes the table wait, and does not turn records into
   * error rows.
   */
  async #findChosen(topic: TopicView, part: RecordPart, hasRegistry: boolean): Promise<Uint8Array | undefined> {
    const choice = readSchemaChoice(topic.configs, part);
    if (choice === undefined) return undefined;
    const remedy = `Register the schema, or correct ${toSchemaSetting(part)} and ${toMessageSetting(part)}`;
    if (!hasRegistry) throw unavailable(`the schema registry is off or empty. ${remedy}`);
    const query = new URLSearchParams({ topic: topic.name, schema: choice.schema, message: choice.message ?? "" });
    const { status, body } = await this.#parts.registry.ask(
      { method: "GET", target: `/validation/chosen/source?${query}`, body: NO_SCHEMA },
      "broker",
    );
    if (status === 200) return body;
    const { code, message } = readError(body);
    throw unavailable(
      code === RegistryErrorCodes.SCHEMA_NOT_FOUND ? `${message} ${remedy}` : `the schema registry has returned ${status}: ${message}`,
    );
  }

  /**
   * Looks up a schema in the subjects of the topic. For a forked topic it also tries the subjects of the topics that it was forked from.
   */
  async #find(topic: TopicView, question: SchemaQuestion): Promise<Uint8Array> {
    let refusal: string | undefined;
    for (const name of new Set([topic.name, ...(SOURCE_NAMES.get(this.#parts.metadata.image, topic.topicId) ?? [])])) {
      const found = await this.#findUnder(name, topic, question);
      if (typeof found !== "string") return found;
      refusal ??= found;
    }
    if (question.id === undefined) return NO_SCHEMA;
    this.#checkCopy(topic);
    return refuse(refusal!);
  }

  /**
   * Looks up a schema in the registry subjects that belong to a topic called `name`. If none of them has the schema, the result is the
   * registry's error message as a string.
   */
  async #findUnder(name: string, topic: TopicView, { part, id }: SchemaQuestion): Promise<Uint8Array | string> {
    const { clock, config, metadata, registry } = this.#parts;
    const strategy = getTopicValue(topic.configs, `confluent.${part}.subject.name.strategy`, config);
    const target = `/validation/${id ?? "latest"}/source?${new URLSearchParams({ topic: name, part, strategy })}`;
    const key = `${metadata.image.getTopic(SCHEMAS_TOPIC)?.topicId} ${getRegistryNote(metadata.image, "purges")} ${target}`;
    const askedMs = clock.monotonicMs();
    const known = this.#cache.get(key);
    if (known !== undefined && askedMs - known.askedMs < TRUSTED_MS) return known.found;
    const { status, body } = await registry.ask({ method: "GET", target, body: NO_SCHEMA }, "broker");
    if (status === 200) {
      if (id !== undefined) this.#cache.set(key, { found: body, askedMs }, ENTRY_BYTES + key.length + body.buffer.byteLength);
      return body;
    }
    const { code, message } = readError(body);
    if (code === RegistryErrorCodes.SCHEMA_NOT_FOUND) return String(message);
    if (UNUSABLE.includes(code)) return refuse(`The schema of the ${part} cannot be used. ${message}`);
    throw unavailable(`the schema registry has returned ${status}: ${message}`);
  }
}
