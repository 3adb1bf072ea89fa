/**
 * Describes Cloud Storage's JSON API for `HttpStore`. A conditional create is an upload with `ifGenerationMatch=0`. Error responses are
 * classified in `gcs-errors.ts`.
 */
import { isObject, type JsonObject, tryParseJson } from "../../base/text/json.ts";
import type { Checksum } from "../http/checksums.ts";
import type { DeleteLimiter } from "../http/delete-limiter.ts";
import type { Dialect, HttpAnswer, Verdict } from "../http/dialect.ts";
import type { Expiring } from "../http/renewed-credentials.ts";
import { encodeUrlPart, type HttpRequest } from "../http/send-request.ts";
import { MAX_LIST_PAGE } from "../keys.ts";
import type { FolderPage, ObjectInfo } from "../object-store.ts";
import { GCS_ENDPOINT, type GcsBucket } from "./gcs-bucket.ts";
import { GCS_REMEDIES, isThrottled, judgeGcsAnswer } from "./gcs-errors.ts";

export interface GcsCredentials extends Expiring {
  /** The access token, or undefined if requests are sent without one. */
  readonly token: string | undefined;
}

export interface GcsDialectParts {
  readonly checksum: Checksum;
  readonly limiter: DeleteLimiter;
  askCredentials(): Promise<GcsCredentials>;
  describeSource(): string;
}

type Query = Readonly<Record<string, string | undefined>>;

const OBJECT_FIELDS = "name,size,timeCreated,updated";

/** Builds a URL of the JSON API. `path` is appended to the bucket's path. */
export function toGcsUrl({ endpoint = GCS_ENDPOINT, bucket, userProject }: GcsBucket, path: string, query: Query, api = ""): string {
  const pairs = Object.entries({ ...query, userProject }).flatMap(([name, value]) => (value ? `${name}=${encodeUrlPart(value)}` : []));
  return `${endpoint}${api}/storage/v1/b/${bucket}${path}${pairs.length === 0 ? "" : "?"}${pairs.join("&")}`;
}

export class GcsDialect implements Dialect<GcsCredentials> {
  readonly remedies = GCS_REMEDIES;
  readonly hasSuffixRanges = true;
  readonly limitsKeyWrites = true;
  readonly checksum: Checksum;
  readonly askCredentials: () => Promise<GcsCredentials>;
  readonly describeSource: () => string;
  readonly #named: GcsBucket;
  readonly #limiter: DeleteLimiter;

  constructor(named: GcsBucket, parts: GcsDialectParts) {
    this.#named = named;
    this.#limiter = parts.limiter;
    this.checksum = parts.checksum;
    this.askCredentials = parts.askCredentials;
    this.describeSource = parts.describeSource;
  }

  describe(prefix: string): string {
    const { bucket, endpoint } = this.#named;
    return `gs://${bucket}${prefix === "" ? "" : `/${prefix}`}${endpoint === undefined ? "" : ` (${endpoint})`}`;
  }

  authorize(request: HttpRequest, { token }: GcsCredentials): HttpRequest {
    return token === undefined ? request : { ...request, headers: { ...request.headers, authorization: `Bearer ${token}` } };
  }

  toWrite(key: string, checksum: string, isCreate: boolean): HttpRequest {
    const query = { uploadType: "media", name: key, ifGenerationMatch: isCreate ? "0" : undefined, fields: "name,crc32c" };
    const headers = { "content-type": "application/octet-stream", "x-goog-hash": `crc32c=${checksum}` };
    return { method: "POST", url: toGcsUrl(this.#named, "/o", query, "/upload"), headers };
  }

  toGet(key: string): HttpRequest {
    return { method: "GET", url: this.#toObjectUrl(key, { alt: "media" }), headers: { "accept-encoding": "identity" } };
  }

  toHead(key: string): HttpRequest {
    return { method: "GET", url: this.#toObjectUrl(key, { fields: OBJECT_FIELDS }), headers: {} };
  }

  toList(prefix: string, startOffset: string | undefined, pageToken: string | undefined): HttpRequest {
    const form = { maxResults: String(MAX_LIST_PAGE), fields: `kind,nextPageToken,items(${OBJECT_FIELDS})`, prettyPrint: "false" };
    return { method: "GET", url: toGcsUrl(this.#named, "/o", { prefix, startOffset, pageToken, ...form }), headers: {} };
  }

  toDelete(key: string): HttpRequest {
    return { method: "DELETE", url: this.#toObjectUrl(key, {}), headers: {} };
  }

  delayDeletion(): number {
    return this.#limiter.takeTurn();
  }

  judge(answer: HttpAnswer): Verdict {
    const verdict = judgeGcsAnswer(answer);
    if (isThrottled(answer, verdict)) this.#limiter.noteThrottled();
    return verdict;
  }

  /**
   * Rejects an object that is stored with a Content-Encoding. Cloud Storage decompresses such an object and ignores the Range header. The
   * size and the checksum that it reports are those of the compressed bytes.
   */
  judgeObject({ headers }: HttpAnswer): Verdict | undefined {
    const encoding = headers.get("x-goog-stored-content-encoding") ?? "identity";
    if (encoding === "identity") return undefined;
    const remedy = "Upload the object again as it was, without compression. `gcloud storage cp --gzip-local-all` causes this.";
    return { meaning: "store-refused", said: `the object is stored with Content-Encoding: ${encoding}`, remedy };
  }

  isFromStore({ operation, status, headers, text }: HttpAnswer): boolean {
    if (operation === "get") return headers.has("x-goog-generation");
    // Google answers a successful deletion with 204. The Cloud Storage emulator answers with 200 and a JSON content type, which is accepted
    // too.
    if (operation === "delete") return status === 204 || headers.get("content-type")?.startsWith("application/json") === true;
    return typeof parseObject(text).name === "string";
  }

  findChecksum({ operation, headers, text }: HttpAnswer): string | undefined {
    if (operation === "get") return /\bcrc32c=([^,\s]+)/.exec(headers.get("x-goog-hash") ?? "")?.[1];
    const { crc32c } = parseObject(text);
    return typeof crc32c === "string" ? crc32c : undefined;
  }

  parseHead({ text }: HttpAnswer): ObjectInfo | undefined {
    return tryParseInfo(tryParseJson(text));
  }

  parseListing({ text }: HttpAnswer): FolderPage | undefined {
    const { kind, items = [], nextPageToken: token } = parseObject(text);
    if (kind !== "storage#objects" || !Array.isArray(items) || (token !== undefined && typeof token !== "string")) return undefined;
    const objects = items.map(tryParseInfo);
    if (!objects.every((object) => object !== undefined)) return undefined;
    // Keys that end with "/" are omitted. They are empty objects that Google's console and Cloud Storage FUSE create to represent folders.
    return { objects: objects.filter(({ key }) => !key.endsWith("/")), token: token || undefined };
  }

  #toObjectUrl(key: string, query: Query): string {
    return toGcsUrl(this.#named, `/o/${encodeUrlPart(key)}`, query);
  }
}

function parseObject(text: string): JsonObject {
  const answer = tryParseJson(text);
  return isObject(answer) ? answer : {};
}

function tryParseInfo(item: unknown): ObjectInfo | undefined {
  if (!isObject(item)) return undefined;
  // `timeCreated` is preferred, because `updated` also changes with the metadata, for example when a lifecycle rule sets the storage class.
  const { name, size, updated, timeCreated: written = updated } = item;
  if (typeof name !== "string" || typeof size !== "string" || !/^\d{1,15}$/.test(size)) return undefined;
  return { key: name, sizeBytes: Number(size), lastModifiedMs: typeof written === "string" ? Date.parse(written) || 0 : 0 };
}
