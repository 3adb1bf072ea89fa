/**
 * The client of an external Iceberg REST catalog. That catalog is the source of truth for its tables. It chooses their locations, and may
 * hand out temporary credentials for their storage. Weir never drops a table there.
 *
 * A request that changes a table is not retried. Only the status 409 or a missing table proves that the change was not applied. After any
 * other error the outcome is unknown.
 */
import type { Random } from "../../../base/random.ts";
import { isObject } from "../../../base/text/json.ts";
import { mistake } from "../../../base/trouble.ts";
import { findAccessEndMs, normalizeUri, pickAccess } from "../../../objectstore/kinds/uri-kinds.ts";
import type { ColumnType, StructType } from "../../../schema/columns/table-schema.ts";
import type { StorageAccess } from "../../files/table-files.ts";
import { checkMetadata } from "../../iceberg/metadata-file.ts";
import type { NewTable, TableMetadata, TableUpdate } from "../../iceberg/table-metadata.ts";
import { GC_PROPERTY } from "../../iceberg/table-properties.ts";
import { type Catalog, type LoadedTable, makeTableUuid, toFolderName } from "../catalog.ts";
import type { LoginParts } from "./logins.ts";
import { type Properties, RestClient, toProperties } from "./rest-client.ts";
import { catalogTrouble, type RestAnswer } from "./rest-web.ts";

export interface OutsideCatalogOptions extends LoginParts {
  readonly namespace: string;
  readonly random: Random;
  /** Returns whether a location is inside a folder of Weir's built-in catalog. See `BuiltInCatalog.hasFolderOf`. */
  readonly isBuiltIn: (location: string) => boolean;
}

type TableAnswer = Awaited<ReturnType<RestClient["call"]>>;

/**
 * How long before their expiry the storage credentials from the catalog are renewed. A job that converts records or merges files, including
 * its upload, ends within this time.
 */
const RENEW_BEFORE_MS = 300_000;
/**
 * The shortest and the longest time for which storage credentials from the catalog are used before they are renewed. The limits matter when
 * the catalog gives no expiry time, or when a clock is wrong.
 */
export const MIN_ACCESS_MS = 30_000;
export const MAX_ACCESS_MS = 900_000;

/**
 * Matches the error type for a missing table or namespace. Catalogs also return 404 for a wrong path, a wrong warehouse and a missing
 * metadata file.
 */
const ABSENT_TYPE = /no_?such_?(?:iceberg_?)?(?:table|namespace)|(?:table|namespace|schema|entity)_?(?:not_?found|does_?not_?exist)/i;
const ABSENT_MESSAGE = /^(?:the specified )?(?:table|namespace)\b.*(?:does not exist|not found)/i;

const isAbsent = ({ status, errorType, errorMessage }: RestAnswer): boolean =>
  status === 404 && (ABSENT_TYPE.test(errorType) || ABSENT_MESSAGE.test(errorMessage));

export class OutsideCatalog implements Catalog {
  readonly identity: string;
  readonly maintains: boolean;
  readonly #options: OutsideCatalogOptions;
  readonly #client: RestClient;
  readonly #namespacePath: string;

  constructor(options: OutsideCatalogOptions) {
    const { config, namespace } = options;
    this.identity = `${config.uri} (${config.warehouse === undefined ? "" : `warehouse ${config.warehouse}, `}namespace ${namespace})`;
    this.maintains = config.maintains;
    this.#options = options;
    this.#client = new RestClient(options);
    this.#namespacePath = `namespaces/${encodeURIComponent(namespace)}`;
  }

  async load(name: string): Promise<LoadedTable | undefined> {
    const answer = await this.#client.call({ path: this.#toPath(name), wantsAccess: true });
    return isAbsent(answer) ? undefined : this.#withAccess(this.#readTable(name, answer, "read tables"), answer);
  }

  async create(name: string, _topicId: string, { schema, spec, properties }: NewTable): Promise<LoadedTable | "exists"> {
    const { store, random } = this.#options;
    const namespace = await this.#ensureNamespace();
    const table = { name, schema: this.#spell(schema), "partition-spec": spec, properties: { ...properties, "format-version": "2" } };
    const send = (location?: string): Promise<TableAnswer> =>
      this.#client.call({ path: `${this.#namespacePath}/tables`, body: { ...table, location, "stage-create": false }, wantsAccess: true });
    let answer = await send();
    // AWS Glue does not choose a location for a new table, and rejects a request without one. So the request is repeated with a location.
    if (answer.status === 400 && /location/i.test(answer.errorMessage)) {
      const root = namespace.location?.replace(/\/+$/, "") || (store.keptIn === "region" ? store.uri : undefined);
      const remedy = "Give the namespace a location in the catalog, or set table.store to a bucket.";
      if (root === undefined) throw catalogTrouble("refused", answer.description, remedy);
      answer = await send(`${root}/${toFolderName(name, makeTableUuid(random))}`);
    }
    return answer.status === 409 ? "exists" : this.#withAccess(this.#readTable(name, answer, "create tables"), answer);
  }

  async commit(base: LoadedTable, updates: readonly TableUpdate[]): Promise<LoadedTable | "conflict"> {
    const { name, metadata } = base;
    const body = {
      identifier: { namespace: [this.#options.namespace], name },
      requirements: listRequirements(metadata, updates),
      updates: updates.flatMap((update) => this.#translate(update)),
    };
    const answer = await this.#client.call({ path: this.#toPath(name), body });
    if (answer.status === 409 || isAbsent(answer)) return "conflict";
    const table = this.#readTable(name, answer, "commit to tables");
    if (table.metadata["table-uuid"] !== metadata["table-uuid"]) {
      throw catalogTrouble("refused", `${answer.description}, and with another table`, "Check that the catalog enforces requirements.");
    }
    // If a table has no `gc.enabled`, Nessie adds `false` when the table is loaded, but not in the response to a commit. So only a load may
    // lift the ban on deleting files.
    const gc = metadata.properties[GC_PROPERTY];
    const properties = { ...(gc !== undefined && { [GC_PROPERTY]: gc }), ...table.metadata.properties };
    // The response to a commit has no storage credentials, so keep the ones from before the commit. If the table's location has changed,
    // renew them at once, because they may cover only the old folder.
    const hasMoved = table.metadata.location !== metadata.location;
    return { ...table, metadata: { ...table.metadata, properties }, access: base.access, renewAtMs: hasMoved ? 0 : base.renewAtMs };
  }

  isStale({ renewAtMs }: LoadedTable): boolean {
    return renewAtMs !== undefined && this.#options.clock.wallMs() >= renewAtMs;
  }

  /** Creates the namespace if it does not exist, and returns its properties. */
  async #ensureNamespace(): Promise<Properties> {
    const { namespace } = this.#options;
    const read = () => this.#client.call({ path: this.#namespacePath });
    let answer = await read();
    if (answer.status === 404 && answer.body !== undefined) {
      const created = await this.#client.call({ path: "namespaces", body: { namespace: [namespace], properties: {} } });
      if ([400, 403, 405, 406].includes(created.status)) {
        const remedy = `Create the namespace ${namespace} in the catalog, allow the broker to create it, or change table.namespace.`;
        throw catalogTrouble("refused", `the namespace ${namespace} does not exist, and ${created.description}`, remedy);
      }
      if (created.status !== 409 && created.status >= 300) throw this.#client.toTrouble(created, "create namespaces");
      answer = await read();
    }
    // A 403 for reading the namespace is tolerated. The broker may have the permission to create tables in it, without the permission to
    // read its properties.
    if (answer.status !== 200 && answer.status !== 403) throw this.#client.toTrouble(answer, "read the namespace");
    return toProperties(answer.body?.properties);
  }

  #toPath(name: string): string {
    return `${this.#namespacePath}/tables/${encodeURIComponent(name)}`;
  }

  /**
   * Adapts an update to external catalogs. A removal of several snapshots is split into one update for each, because Iceberg's Java library
   * up to 1.8 accepts only one snapshot in a removal.
   */
  #translate(update: TableUpdate): TableUpdate | TableUpdate[] {
    if (update.action === "remove-snapshots") return update["snapshot-ids"].map((id) => ({ ...update, "snapshot-ids": [id] }));
    return update.action === "add-schema" ? { ...update, schema: this.#spell(update.schema) } : update;
  }

  /** Lowercases the column names for AWS. The catalogs of AWS hide a table that has a column with a capital letter. */
  #spell<Type extends StructType>(schema: Type): Type {
    return this.#options.config.auth === "sigv4" ? (toLowerCase(schema) as Type) : schema;
  }

  #readTable(name: string, answer: RestAnswer, permission: string): Pick<LoadedTable, "name" | "metadata" | "metadataLocation"> {
    const { status, body } = answer;
    if (status >= 300 || !isObject(body?.metadata)) throw this.#client.toTrouble(answer, permission);
    const metadata = checkMetadata(body.metadata);
    const location = metadata.location.replace(/\/+$/, "");
    if (this.#options.isBuiltIn(normalizeUri(location))) {
      const message = `the catalog has put the table ${name} at ${JSON.stringify(location)}, in a folder of the built-in catalog`;
      throw mistake("table-location-unusable", message, "Drop that table in the outside catalog, without its files.");
    }
    const file = body["metadata-location"];
    return { name, metadata: { ...metadata, location }, metadataLocation: typeof file === "string" ? file : undefined };
  }

  #withAccess(table: Omit<LoadedTable, "access" | "renewAtMs">, { body, properties }: TableAnswer): LoadedTable {
    const vended = chooseCredentials(body?.["storage-credentials"], table.metadata.location);
    const access = pickAccess({ ...properties, ...toProperties(body?.config), ...vended });
    const [endMs, nowMs] = [findAccessEndMs(access), this.#options.clock.wallMs()];
    if (endMs === undefined) return { ...table, access, renewAtMs: undefined };
    const usableMs = Math.max(endMs - nowMs - RENEW_BEFORE_MS, (endMs - nowMs) / 2, MIN_ACCESS_MS);
    return { ...table, access, renewAtMs: nowMs + Math.floor(Math.min(usableMs, MAX_ACCESS_MS)) };
  }
}

function listRequirements(metadata: TableMetadata, updates: readonly TableUpdate[]): readonly object[] {
  const lastId = { type: "assert-last-assigned-field-id", "last-assigned-field-id": metadata["last-column-id"] };
  return [
    { type: "assert-table-uuid", uuid: metadata["table-uuid"] },
    { type: "assert-ref-snapshot-id", ref: "main", "snapshot-id": metadata["current-snapshot-id"] ?? null },
    { type: "assert-current-schema-id", "current-schema-id": metadata["current-schema-id"] },
    { type: "assert-default-spec-id", "default-spec-id": metadata["default-spec-id"] },
    ...(updates.some(({ action }) => action === "add-schema") ? [lastId] : []),
  ];
}

/**
 * Picks the storage credentials for a table from the catalog's `storage-credentials` list. Each entry applies to a URI prefix. The entry
 * with the longest prefix of the table's location wins.
 */
function chooseCredentials(entries: unknown, location: string): StorageAccess {
  const folder = `${normalizeUri(location)}/`;
  const covering = (Array.isArray(entries) ? entries : [])
    .filter(isObject)
    .flatMap(({ prefix, config }) => (typeof prefix === "string" ? [{ prefix: normalizeUri(prefix), config }] : []))
    .filter(({ prefix }) => folder.startsWith(prefix));
  return toProperties(covering.sort((left, right) => right.prefix.length - left.prefix.length)[0]?.config);
}

function toLowerCase(type: ColumnType): ColumnType {
  if (typeof type === "string") return type;
  if (type.type === "list") return { ...type, element: toLowerCase(type.element) };
  if (type.type === "map") return { ...type, key: toLowerCase(type.key), value: toLowerCase(type.value) };
  return { ...type, fields: type.fields.map((field) => ({ ...field, name: field.name.toLowerCase(), type: toLowerCase(field.type) })) };
}
