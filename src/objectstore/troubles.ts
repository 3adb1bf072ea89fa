/**
 * Creates the Troubles of all object stores, so that codes and remedies are the same for every store.
 *
 * For `createOnce`, the code says whether the object was written. After "store-unreachable", "store-unavailable", "store-conflict" and
 * errors about credentials or the clock, the last request was *not applied*. After "store-outcome-unknown", it may have been. The runtime
 * may also have sent an earlier request (see `ObjectStore.createOnce`). For every other call, all these codes mean "try again".
 */
import { messageOf, Trouble, type TroubleOptions } from "../base/trouble.ts";

export interface StoreTroubleContext {
  /** The store's description, such as "s3://bucket/prefix (endpoint)" or "file:DIR". */
  readonly store: string;
  /** The operation that failed, such as "createOnce" or "get". */
  readonly operation: string;
  /** The object's key, or the prefix of a listing. */
  readonly key: string;
  /** What the store or the operating system said. */
  readonly detail: string;
  /** A remedy that replaces the error code's general one, for example in a vendor's terms. */
  readonly remedy?: string | undefined;
  /** If this is true, the error is retryable although its code usually is not. */
  readonly isRetryable?: boolean;
  readonly cause?: unknown;
}

interface Kind {
  readonly says: string;
  readonly remedy: string;
  readonly retryable: boolean;
  /** The process exit code. The default 1 means that a later attempt may succeed, and 2 means that the configuration is wrong. */
  readonly exitCode?: 2;
}

const KINDS = {
  "store-unavailable": { says: "is unavailable", remedy: "Check that the store is up and reachable from here.", retryable: true },
  "store-unreachable": {
    says: "cannot be reached",
    remedy: "Correct the endpoint in object.store, or check that the store is up and that its name and port can be reached from here.",
    retryable: true,
  },
  "store-timeout": { says: "did not respond in time", remedy: "Check the network and the load of the store.", retryable: true },
  "store-outcome-unknown": {
    says: "may or may not have applied the request",
    remedy: "No action is needed: Weir reads the object to find out.",
    retryable: true,
  },
  "store-conflict": {
    says: "rejected a conditional request because of a concurrent one",
    remedy: "No action is needed: the request is retried.",
    retryable: true,
  },
  "store-access-denied": {
    says: "denied access",
    remedy: "Allow this process to read, write, delete and list objects here.",
    retryable: false,
  },
  "store-no-bucket": {
    says: "has no such bucket or folder",
    remedy: "Create it, or correct object.store.",
    retryable: false,
    exitCode: 2,
  },
  "store-wrong-region": {
    says: "is in another region than configured",
    remedy: "Set region=... in object.store to the bucket's region.",
    retryable: false,
    exitCode: 2,
  },
  "store-redirected": {
    says: "redirects requests to another address",
    remedy: "Give that address as the endpoint in object.store (https:// instead of http://, for example).",
    retryable: false,
    exitCode: 2,
  },
  "store-credentials-expired": {
    says: "says that the credentials have expired",
    remedy: "Renew them at their source. Weir reads them again without a restart, except credentials from environment variables.",
    retryable: true,
  },
  "store-clock-skew": {
    says: "rejects requests because this machine's clock is wrong",
    remedy: "Synchronise this machine's wall clock (chrony, ntpd).",
    retryable: true,
  },
  "store-no-credentials": {
    says: "needs credentials and none were found",
    remedy: "Give this process credentials for the store.",
    retryable: false,
  },
  "store-credentials-denied": {
    says: "needs credentials, and their source has rejected the request for them",
    remedy: "Check that the identity exists and that its source trusts this machine. The bucket's permissions are not the cause.",
    retryable: false,
  },
  "store-credentials-unavailable": {
    says: "needs credentials, and their source is unavailable",
    remedy: "Check the state and the request quota of the service that issues the credentials. Weir keeps asking it.",
    retryable: true,
  },
  "store-credentials-unreachable": {
    says: "needs credentials, and their source cannot be reached",
    remedy: "Check that the service that issues the credentials is up, and that it can be reached from here.",
    retryable: true,
  },
  "store-credentials-timeout": {
    says: "needs credentials, and their source did not respond in time",
    remedy:
      "Check the route, the firewall and the proxy to the service that issues the credentials. A private subnet needs an endpoint for it.",
    retryable: true,
  },
  "store-checksum-mismatch": {
    says: "reported or returned a checksum that does not match",
    remedy: "Check memory and network of both machines; the object itself may be damaged.",
    retryable: true,
  },
  "store-object-short": {
    says: "has an object that is shorter than the metadata log says",
    remedy: "Run an audit of the bucket; the object may be damaged.",
    retryable: false,
  },
  "store-full": { says: "is full", remedy: "Free or add space. Writes are retried and continue without a restart.", retryable: true },
  "store-no-conditional-writes": {
    says: "ignores If-None-Match: *, which Weir needs so that two brokers cannot write the same metadata log entry",
    remedy:
      "Name a store with conditional writes in object.store (Amazon S3, MinIO, and others document it). If this one had them before, undo the change of the bucket, such as versioning.",
    retryable: false,
    exitCode: 2,
  },
  "store-distrusted": {
    says: "is not written to while it fails a check",
    remedy: "See store.fault in the log. Writes continue without a restart.",
    retryable: true,
  },
  "store-unordered-listing": {
    says: "does not list keys in byte order",
    remedy: "Name a store in object.store that lists keys in byte order, and from a given key on. Check any proxy before it too.",
    retryable: false,
    exitCode: 2,
  },
  "store-refused": { says: "rejected the request", remedy: "See the store's response in this line.", retryable: false },
} as const satisfies Record<string, Kind>;

export type StoreTroubleCode = keyof typeof KINDS;

/**
 * An error of any object store. Its message always begins with `object.store`, even if the store is that of another setting, such as
 * `table.store`. The field `store` says which store failed.
 */
export class StoreTrouble extends Trouble {
  /** The description of the store that failed, such as "s3://bucket/prefix (endpoint)". */
  readonly store: string;

  constructor(store: string, options: TroubleOptions) {
    super(options);
    this.store = store;
  }
}

export function storeTrouble(code: StoreTroubleCode, context: StoreTroubleContext): Trouble {
  const kind: Kind = KINDS[code];
  const where = context.key === "" ? "" : ` ${context.key}`;
  return new StoreTrouble(context.store, {
    code,
    message: `object.store ${context.store} ${kind.says}: ${context.operation}${where}: ${context.detail}`,
    remedy: context.remedy ?? kind.remedy,
    retryable: kind.retryable || context.isRetryable === true,
    ...(kind.exitCode === undefined ? {} : { exitCode: kind.exitCode }),
    cause: context.cause,
  });
}

export function getGeneralRemedy(code: StoreTroubleCode): string {
  return KINDS[code].remedy;
}

/**
 * The runtime's error message for a connection that it could not open. `describeError` replaces it with "Unable to connect", because the
 * hint at a typo misleads when a correctly configured store has an outage.
 */
const RUNTIME_GUESS = "Was there a typo in the url or port?";

/** `error` as a line of text, without a stack. */
export function describeError(error: unknown): string {
  if (!(error instanceof Error)) return String(error);
  return error.message === "" ? error.name : `${error.name}: ${messageOf(error).replace(RUNTIME_GUESS, "Unable to connect")}`;
}
