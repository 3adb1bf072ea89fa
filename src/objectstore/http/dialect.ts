/**
 * What `http-store.ts` needs to know of one vendor's API. A dialect sends nothing to the store and never retries. Every key and prefix
 * here is whole: it begins with the store's prefix.
 */
import type { FolderPage, ObjectInfo } from "../object-store.ts";
import type { StoreTroubleCode } from "../troubles.ts";
import type { Checksum } from "./checksums.ts";
import type { Expiring } from "./renewed-credentials.ts";
import type { HttpRequest } from "./send-request.ts";

export type HttpOperation = "createOnce" | "put" | "get" | "head" | "list" | "delete";

export interface HttpAnswer {
  readonly operation: HttpOperation;
  readonly status: number;
  readonly headers: Headers;
  /** The body. It is "" for a successful "get". */
  readonly text: string;
}

/**
 * - `exists`: the key of a create is taken.
 * - `missing`: the bucket is there and the object is not. A read returns undefined, and a deletion counts as done.
 * - `perhaps-missing`: the object or the bucket is not there. The store lists that key to find out.
 * - `credentials-refused`: they are unknown or invalid, and are renewed once. Then they are expired if they have worked, or denied.
 *
 * "store-credentials-expired" renews them once too.
 */
export type Meaning = "exists" | "missing" | "perhaps-missing" | "credentials-refused" | StoreTroubleCode;

export interface Verdict {
  /** If this is undefined, the HTTP status decides. The status also decides whenever it leaves open whether a create was applied. */
  readonly meaning?: Meaning | undefined;
  /** The vendor's code and message. Queries and credentials are removed from it later. */
  readonly said?: string | undefined;
  readonly remedy?: string | undefined;
}

export interface BulkDeletion {
  readonly request: HttpRequest;
  readonly content: Uint8Array;
  /** The keys that a successful response names as gone. */
  listDeleted(answer: HttpAnswer): readonly string[];
}

export interface Dialect<Held extends Expiring> {
  /** Builds `ObjectStore.description` from the validated prefix. */
  describe(prefix: string): string;
  /** Remedies in the vendor's terms, which replace the general ones. */
  readonly remedies: Partial<Record<StoreTroubleCode, string>>;
  /** Whether the store supports `Range: bytes=-N`. */
  readonly hasSuffixRanges: boolean;
  /** As in `ObjectStore`. */
  readonly limitsKeyWrites?: boolean;
  readonly checksum: Checksum;

  /** Gets new credentials, and remembers none. A Trouble that it rejects with reaches the caller unchanged, so it must hold no secret. */
  askCredentials(): Promise<Held>;
  /** `request` has its final `range` and `content-length` headers. `wallMs` is corrected by the server's clock. */
  authorize(request: HttpRequest, credentials: Held, wallMs: number): HttpRequest;

  /** `checksum` is that of the body. */
  toWrite(key: string, checksum: string, isCreate: boolean): HttpRequest;
  toGet(key: string): HttpRequest;
  toHead(key: string): HttpRequest;
  /** At most `MAX_LIST_PAGE` keys. The listing may begin with `from` or after it. `token` continues the listing with the same `from`. */
  toList(prefix: string, from: string | undefined, token: string | undefined): HttpRequest;
  toDelete(key: string): HttpRequest;
  /** Builds a request that deletes 2 to `MAX_LIST_PAGE` keys. Without this method, each key is deleted by its own request. */
  toDeleteMany?(keys: readonly string[]): BulkDeletion;
  /** Called once before each deletion. Returns how many milliseconds it must wait. */
  delayDeletion?(): number;

  /** Classifies a response with a status of 300 or more. */
  judge(answer: HttpAnswer): Verdict;
  /** Checks the response to a "get" with a status below 300. Returns undefined if the body has the object's bytes as they were written. */
  judgeObject?(answer: HttpAnswer): Verdict | undefined;
  /**
   * Returns whether the response comes from the store, and is not a proxy's own page. It is called for a write, a "get" or a deletion with
   * a status below 300.
   */
  isFromStore(answer: HttpAnswer): boolean;
  /**
   * Returns the object's checksum from the response to a successful write or whole "get", in the encoding of `checksum`. Returns undefined
   * if the response has none.
   */
  findChecksum(answer: HttpAnswer): string | undefined;
  /** Returns undefined if the response does not describe an object. */
  parseHead(answer: HttpAnswer): Omit<ObjectInfo, "key"> | undefined;
  /** Returns undefined if the response is not a complete listing. The last page has no token. */
  parseListing(answer: HttpAnswer): FolderPage | undefined;
}
