/**
 * The interface through which `http-store.ts` uses one cloud vendor's API. A dialect builds requests and interprets responses. It sends
 * nothing to the store and never retries. Every key and prefix here already begins with the store's configured prefix.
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
  /** The response body. It is "" for a successful "get". */
  readonly text: string;
}

/**
 * What an error response means. It is either one of the store's error codes (`StoreTroubleCode`), or one of these:
 *
 * - `exists`: a create has failed because the key exists.
 * - `missing`: the bucket exists and the object does not. A read returns undefined, and a deletion counts as done.
 * - `perhaps-missing`: either the object or the bucket does not exist. The store lists that key to find out which.
 * - `credentials-refused`: the credentials are unknown or invalid. They are renewed once. If the request fails again, the error is
 *   "store-credentials-expired" if any request has succeeded before, and otherwise "store-access-denied".
 *
 * The code "store-credentials-expired" also causes one renewal, and so does any denial with status 403.
 */
export type Meaning = "exists" | "missing" | "perhaps-missing" | "credentials-refused" | StoreTroubleCode;

export interface Verdict {
  /**
   * What the store's error response means for the caller, such as "exists" or "missing". If it is undefined, the error is classified by its
   * HTTP status. This field is ignored for a create-if-absent request whose status, such as 500, leaves open whether the object was
   * written.
   */
  readonly meaning?: Meaning | undefined;
  /** The vendor's error code and message. URL queries and credentials are removed from this text before it is shown. */
  readonly said?: string | undefined;
  readonly remedy?: string | undefined;
}

export interface BulkDeletion {
  readonly request: HttpRequest;
  readonly content: Uint8Array;
  /** Returns the keys that a successful response to the bulk deletion reports as deleted. */
  listDeleted(answer: HttpAnswer): readonly string[];
}

export interface Dialect<Held extends Expiring> {
  /** Returns the store's name for messages, such as "gs://bucket/prefix" (`ObjectStore.description`). */
  describe(prefix: string): string;
  /** Advice for operators for each error code, in this cloud vendor's terms. It replaces the general advice for that code. */
  readonly remedies: Partial<Record<StoreTroubleCode, string>>;
  /** Whether the store supports `Range: bytes=-N`. */
  readonly hasSuffixRanges: boolean;
  /** Whether the store limits how often one key may be written. See `ObjectStore.limitsKeyWrites`. */
  readonly limitsKeyWrites?: boolean;
  readonly checksum: Checksum;

  /**
   * Gets new credentials from their source, without caching. Rejects with a SourceError. Any other error means that no credentials are
   * configured. An error's text must contain no secret.
   */
  askCredentials(): Promise<Held>;
  /** Describes for messages where the credentials come from, and whose they are. The text contains no secret. */
  describeSource(): string;
  /**
   * Returns the request with its signature or token. `request` already has its final `range` and `content-length` headers. `wallMs` is the
   * current time by the server's clock.
   */
  authorize(request: HttpRequest, credentials: Held, wallMs: number): HttpRequest;

  /** Builds the request that writes an object. `checksum` is the checksum of the body. With `isCreate`, it must fail if the key exists. */
  toWrite(key: string, checksum: string, isCreate: boolean): HttpRequest;
  toGet(key: string): HttpRequest;
  toHead(key: string): HttpRequest;
  /**
   * Builds the request for one listing page of at most `MAX_LIST_PAGE` keys. The page may begin at the key `from` or just after it. `token`
   * continues an earlier listing that had the same `from`.
   */
  toList(prefix: string, from: string | undefined, token: string | undefined): HttpRequest;
  toDelete(key: string): HttpRequest;
  /** Builds a request that deletes 2 to `MAX_LIST_PAGE` keys. Without this method, each key is deleted by its own request. */
  toDeleteMany?(keys: readonly string[]): BulkDeletion;
  /** Called once before each deletion. Returns how many milliseconds the deletion must wait. */
  delayDeletion?(): number;

  /** Classifies a response with a status of 300 or more. */
  judge(answer: HttpAnswer): Verdict;
  /**
   * Checks that a successful download ("get") contains the object's bytes as they were written, and not, for example, a decompressed form.
   * Returns undefined if it does, and otherwise the error.
   */
  judgeObject?(answer: HttpAnswer): Verdict | undefined;
  /**
   * Returns whether the response comes from the store, and is not a page that a proxy has generated. It is called only if the status is
   * below 300, and only for a write, a "get" or a deletion.
   */
  isFromStore(answer: HttpAnswer): boolean;
  /**
   * Returns the object's checksum as the store reports it in the response to a write, or to a download of the whole object. It has the
   * encoding that `Dialect.checksum` produces. Returns undefined if the response has none.
   */
  findChecksum(answer: HttpAnswer): string | undefined;
  /** Parses an object's size and modification time from the response to `toHead`. Returns undefined if the response lacks them. */
  parseHead(answer: HttpAnswer): Omit<ObjectInfo, "key"> | undefined;
  /** Parses one page of a listing. Returns undefined if the response is malformed or cut short. The last page has no continuation token. */
  parseListing(answer: HttpAnswer): FolderPage | undefined;
}
