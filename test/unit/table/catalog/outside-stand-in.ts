/** A small REST catalog on loopback, with its own issuer of tokens. It checks signatures without the SDK. */
import { createHash, createHmac } from "node:crypto";
import { applyUpdates, createMetadata, parseLongJson, printLongJson } from "../../../../src/table/iceberg/metadata-file.ts";
import type { NewTable, TableMetadata, TableUpdate } from "../../../../src/table/iceberg/table-metadata.ts";

export interface SeenCall {
  readonly method: string;
  readonly url: URL;
  /** Below `/v1/` and the prefix. */
  readonly path: string;
  readonly headers: Headers;
  readonly text: string;
}

type Requirement = Readonly<Record<string, unknown>> & { readonly type: string };

export const answer = (status: number, body: unknown): Response => new Response(printLongJson(body), { status });
export const fail = (status: number, type: string, message = type): Response => answer(status, { error: { type, message, code: status } });

const strict = (text: string): string =>
  Array.from(Buffer.from(text), (byte) => {
    const character = String.fromCharCode(byte);
    return /[\w.~-]/.test(character) ? character : `%${byte.toString(16).toUpperCase().padStart(2, "0")}`;
  }).join("");

/** Returns "KEY/REGION/SERVICE" if the request was signed with `secret`. */
export function verifySignature({ method, url, headers, text }: Omit<SeenCall, "path">, secret: string): string | undefined {
  const form = /^AWS4-HMAC-SHA256 Credential=([^/]+)\/([^,]+), SignedHeaders=([^,]+), Signature=(\w+)$/;
  const [, key, scope = "", signed = "", signature] = form.exec(headers.get("authorization") ?? "") ?? [];
  if (!signed.split(";").includes("host")) return undefined;
  const hash = (data: string): string => createHash("sha256").update(data).digest("hex");
  const query = [...url.searchParams].map((pair) => pair.map(strict).join("=")).sort();
  const lines = signed.split(";").map((name) => `${name}:${headers.get(name)}\n`);
  const canonical = [method, url.pathname.split("/").map(strict).join("/"), query.join("&"), lines.join(""), signed, hash(text)];
  const toSign = ["AWS4-HMAC-SHA256", headers.get("x-amz-date"), scope, hash(canonical.join("\n"))].join("\n");
  let chained: Buffer = Buffer.from(`AWS4${secret}`);
  for (const part of [...scope.split("/"), toSign]) chained = createHmac("sha256", chained).update(part).digest();
  return chained.toString("hex") === signature ? [key, ...scope.split("/").slice(1, 3)].join("/") : undefined;
}

export class StandInCatalog implements AsyncDisposable {
  readonly calls: SeenCall[] = [];
  readonly tables = new Map<string, TableMetadata>();
  /** Undefined: the namespace does not exist. */
  namespace: Record<string, string> | undefined;
  config: { defaults?: Record<string, unknown>; overrides?: Record<string, unknown> } = {};
  /** Added to the answers that have a table. */
  extra: object = {};
  tokenCount = 0;
  /** As Nessie, it has only the current snapshot without its parent, expires none, and adds `gc.enabled=false` except after a commit. */
  isNessie = false;
  /** Asked first. Undefined leaves the request to the catalog. */
  intercept: (call: SeenCall) => Response | undefined = () => undefined;
  #tableCount = 0;
  readonly #server: Bun.Server<undefined>;

  constructor(tls?: { readonly cert: string; readonly key: string }) {
    const fetch = async (request: Request): Promise<Response> => {
      const url = new URL(request.url);
      const path = /(?:config|oauth\/tokens|namespaces.*)$/.exec(url.pathname)?.[0] ?? "";
      const call = { method: request.method, url, path, headers: request.headers, text: await request.text() };
      this.calls.push(call);
      return this.intercept(call) ?? this.serve(call);
    };
    this.#server = Bun.serve({ hostname: "127.0.0.1", port: 0, fetch, ...(tls === undefined ? {} : { tls }) });
  }

  get uri(): string {
    return this.#server.url.origin;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#server.stop(true);
  }

  serve({ method, path, text }: SeenCall): Response {
    if (path === "config") return answer(200, this.config);
    if (path === "oauth/tokens") return answer(200, { access_token: `token-${++this.tokenCount}`, expires_in: 100 });
    if (path === "namespaces") this.namespace = {};
    if (this.namespace === undefined) return fail(404, "NoSuchNamespaceException");
    const [, , tables, name] = path.split("/");
    if (tables === undefined) return answer(200, { properties: this.namespace });
    if (name === undefined) return this.#create(parseLongJson(text));
    if (!this.tables.has(name)) return fail(404, "NoSuchTableException");
    return method === "GET" ? this.#load(name) : this.#commit(name, parseLongJson(text));
  }

  #create(body: unknown): Response {
    const table = body as NewTable & { name: string; location?: string; "partition-spec": NewTable["spec"] };
    const { name, location = `s3://warehouse/kafka/${name}/` } = table;
    if (this.tables.has(name)) return fail(409, "AlreadyExistsException");
    const uuid = `00000000-0000-4000-8000-${String(++this.#tableCount).padStart(12, "0")}`;
    this.tables.set(name, this.#addGc(createMetadata({ ...table, spec: table["partition-spec"] }, { uuid, location, nowMs: 1 })));
    return this.#load(name);
  }

  #commit(name: string, body: unknown): Response {
    const { requirements, updates } = body as { requirements: Requirement[]; updates: TableUpdate[] };
    const table = this.tables.get(name)!;
    const facts: Record<string, unknown> = {
      ...table,
      uuid: table["table-uuid"],
      ref: "main",
      "snapshot-id": table["current-snapshot-id"] ?? null,
      "last-assigned-field-id": table["last-column-id"],
    };
    const holds = ({ type: _, ...stated }: Requirement): boolean => Object.entries(stated).every(([key, value]) => facts[key] === value);
    // As Iceberg's Java library 1.8.
    if (updates.some((update) => "snapshot-ids" in update && update["snapshot-ids"].length !== 1))
      return fail(500, "IllegalArgumentException");
    if (!requirements.every(holds)) return fail(409, "CommitFailedException");
    if (this.isNessie && updates.some(({ action }) => action === "remove-snapshots")) return fail(500, "UnsupportedOperationException");
    const next = applyUpdates(table, updates, { nowMs: 2, baseFile: "before" });
    const snapshots = next.snapshots.slice(-1).map(({ "parent-snapshot-id": _, ...snapshot }) => snapshot);
    this.tables.set(name, this.isNessie ? { ...next, snapshots, "snapshot-log": [], "metadata-log": [] } : next);
    return answer(200, { "metadata-location": "now", metadata: this.tables.get(name) });
  }

  #addGc(table: TableMetadata): TableMetadata {
    return this.isNessie ? { ...table, properties: { "gc.enabled": "false", ...table.properties } } : table;
  }

  #load(name: string): Response {
    return answer(200, { "metadata-location": "now", metadata: this.#addGc(this.tables.get(name)!), ...this.extra });
  }
}
