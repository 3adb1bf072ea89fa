/**
 * The interface that each kind of object store (S3, GCS, Azure, ...) implements. It parses a store's URL into a `StorePlace`. Other modules
 * use only that, and never test for a vendor. Every kind's file is loaded at startup, so it must import its vendor's libraries lazily,
 * inside `open`.
 */
import type { Clock } from "../../base/clock.ts";
import type { Crc32c } from "../../base/crc32c.ts";
import type { Jobs } from "../../base/jobs.ts";
import type { Random } from "../../base/random.ts";
import type { Trouble } from "../../base/trouble.ts";
import type { CredentialWatch } from "../credential-watch.ts";
import type { ObjectStore } from "../object-store.ts";
import type { S3Access } from "../s3/s3-access.ts";
import type { HeaderOptions } from "../s3/s3-header-options.ts";
import type { StorePrices } from "../store-usage.ts";
import type { Vendor } from "./vendors.ts";

export interface StoreKind {
  /** The prefix of this kind's URLs, such as "s3://". A kind whose scheme ends with "//" can also hold a WAL replica. */
  readonly scheme: string;
  /** The syntax of this kind's URLs, for error messages. */
  readonly form: string;
  /**
   * Parses a store URL of this kind. `rest` is the text after the scheme. On an error it throws `fail(expected)`, where `expected`
   * describes the valid syntax. `form` lists every syntax that the setting accepts, and can be passed as `expected`.
   */
  parse(rest: string, fail: (expected: string) => Error, form: string): StorePlace;
  /**
   * Checks a URL that is recorded in the metadata log, where other brokers read it. Throws like `parse` if the URL alone, without
   * environment variables, does not say where the bucket is.
   */
  checkShared?(rest: string, fail: (expected: string) => Error): void;
  /**
   * Converts an address that the vendor's other tools use to the equivalent Weir URL, without secrets. Returns undefined for any other
   * text.
   */
  rewrite?(address: string): string | undefined;
}

/** Iceberg's properties for reaching a store, such as `s3.endpoint`. They may hold credentials. */
export type StorageAccess = Readonly<Record<string, string>>;

/** A parsed object store location: the value of `object.store` or `table.store`, or the bucket that `wal` names. */
export interface StorePlace {
  /** The store's URL as in the setting, without options. */
  readonly name: string;
  /** What Kafka's tools are shown as the log directory. */
  readonly logDir: string;
  /** The base URI to which other programs append a slash and a key. It is absolute, and has no percent-encoding. */
  readonly uri: string;
  /**
   * The host of a custom endpoint, which distinguishes stores with the same `uri`. It is undefined for the vendor's own service, and for a
   * store without a server.
   */
  readonly server?: string | undefined;
  /** The Iceberg properties, such as the endpoint, that other programs need besides `uri` and their credentials. They contain no secret. */
  readonly access: StorageAccess;
  /**
   * Where the objects are kept. They are lost if that place is lost: the process's memory, a directory, a zone or a region. "zone" and
   * "region" imply that the store is a remote service.
   */
  readonly keptIn: "memory" | "directory" | "zone" | "region";
  /** The vendor's id of the bucket's zone, if the bucket's name contains it. Unlike a zone's name, it is the same in every account. */
  readonly zoneId?: string | undefined;
  readonly vendor: Vendor;
  /** The checksum algorithm that uploads use. It is set only for S3, where the URL's option `checksum` can choose it. */
  readonly checksum?: "crc32c" | "md5";
  /** Whether requests may go through Weir's own HTTP client (decision 0033). The URL then accepts the option `sdkOnly`. */
  readonly hasDirectPath?: boolean;
  /**
   * The `sdkOnly` option of the URL. If it is true, every request goes through the vendor's SDK. If it is undefined, `config/sdk-only.ts`
   * chooses.
   */
  readonly sdkOnly?: boolean | undefined;
  /** The options of the URL that add headers to requests, such as `sse`. */
  readonly headerOptions?: HeaderOptions | undefined;
  /** The default prices, which the `cost.` settings override. */
  readonly prices: StorePrices;
  /** The vendor's name of the permission that each operation needs, such as "s3:PutObject". Error messages tell operators to grant it. */
  readonly permissions: Readonly<Record<"put" | "get" | "list" | "delete", string>>;
  /**
   * The error that explains why this store cannot hold a new cluster, for example because it is an S3 directory bucket. A cluster that
   * already exists here still starts, and a WAL replica may be stored here.
   */
  readonly unfitForCluster?: Trouble | undefined;
  /** Access to the bucket's lifecycle rules and versioning. It is absent if the store has no rules that remove or keep objects. */
  readonly rules?: BucketRules;
  /** Checks vendor-specific settings, such as soft delete, for `weir doctor`. A setting that cannot be read gets the verdict "unknown". */
  inspect?(use: StoreUse, parts: Pick<BodyParts, "clock" | "random" | "crc32c">): Promise<readonly StoreFinding[]>;
  /**
   * Creates the client for this store, without the wrappers for retries and metrics. It sends no request. Rejects with a Trouble that names
   * the setting.
   */
  open(parts: BodyParts): Promise<ObjectStore>;
  /**
   * Issues temporary credentials that can only read one folder, for the readers of an Iceberg table ("credential vending"). Rejects with a
   * Trouble. The method is absent if the vendor has no such credentials.
   */
  vend?(request: VendRequest, parts: Pick<BodyParts, "clock" | "s3Access">): Promise<VendedCredentials>;
  /** The vendor's settings for vending read-only credentials to table readers. They are present if `vend` is. */
  readonly vendingSettings?: VendingSettings;
}

/** Describes how a cluster uses one bucket, so that `weir doctor` can judge the bucket's settings. */
export interface StoreUse {
  /** The number of brokers that write to the bucket, as far as it is known. It is at least 1. */
  readonly brokers: number;
  /**
   * Whether the bucket receives WAL objects, or the temporary objects that carry records between zones. Each produced byte then causes an
   * extra write to the bucket, and a deletion.
   */
  readonly hasShortLivedObjects: boolean;
  /** Whether the bucket holds only table files, which need no conditional writes. The default is false. */
  readonly isForTables?: boolean;
}

/** The result of one check of a bucket's settings, which `weir doctor` prints as one row. */
export interface StoreFinding {
  /** The name of the check, such as "soft delete". */
  readonly check: string;
  readonly verdict: "ok" | "warning" | "failed" | "unknown";
  readonly detail: string;
  readonly remedy: string | null;
}

export interface VendingSettings {
  /** Matches the values of `table.credentials.role`. */
  readonly roles: RegExp;
  /** The syntax of the valid values of `table.credentials.role`, for error messages. */
  readonly roleForm: string;
  /** The name of the Iceberg property that tells a table reader at which URL path it can renew its credentials. */
  readonly renewalProperty: string;
}

export interface VendRequest {
  readonly role: string;
  /** The key prefix that the credentials may read, without a trailing slash. */
  readonly folder: string;
  /** The name of the user who gets the credentials. It appears in the vendor's audit log. */
  readonly principal: string;
}

export interface VendedCredentials {
  readonly access: StorageAccess;
  /** The lifetime of the credentials, counted from the request. */
  readonly lifetimeMs: number;
}

export interface BodyParts {
  readonly clock: Clock;
  readonly random: Random;
  readonly crc32c: Crc32c;
  /** Receives the Date header of each response, and the monotonic time at which the request was sent (`CheckedClock.noteStoreTime`). */
  readonly onStoreTime?: (dateMs: number, sentMs: number) => void;
  /**
   * The last credentials, region and certificate authorities that any object store client of this process has loaded. The other clients
   * fall back on them when their own attempt to load them fails.
   */
  readonly s3Access?: S3Access;
  /** Receives the outcome of each renewal of credentials. All stores of one process share it. */
  readonly credentialWatch?: CredentialWatch | undefined;
  /** If this is true, a missing directory is not created. The default is false. */
  readonly isReadOnly?: boolean;
  /** Whether this is a separate client that is used only for WAL replicas in a bucket ("sides"). The default is false. */
  readonly isForSides?: boolean;
  /**
   * Whether the store holds Iceberg table files. Its objects may then be large, and its key prefix may come from an external catalog. The
   * default is false.
   */
  readonly isForTables?: boolean;
  /**
   * Whether a backup or a restore copies whole segment objects through this client, and cannot spare the memory to hold an object twice. An
   * S3 store then prefers Weir's own HTTP client to the SDK. The default is false.
   */
  readonly isForCopies?: boolean;
  /** If this is true, every request goes through the vendor's SDK. It overrides the URL's option (`StorePlace.sdkOnly`). */
  readonly sdkOnly?: boolean | undefined;
  /** Called when requests fall back from Weir's own S3 client to the SDK, with the failure if there was one. `weir doctor` uses it. */
  readonly onDeclined?: ((failure: string | undefined) => void) | undefined;
  /** Starts the job that sends large requests off the event loop. By default, the calling thread sends all requests. */
  readonly transferJobs?: Pick<Jobs, "start"> | undefined;
}

/** How `weir doctor` reads a bucket's lifecycle rules and versioning. A broker never reads them, and needs no permission for that. */
export interface BucketRules {
  /** The key prefix below which Weir stores its objects. "" means the whole bucket. */
  readonly prefix: string;
  readonly lifecyclePermission: string;
  /** The name of the permission that is needed to read the versioning state. It is undefined if that state is not checked. */
  readonly versioningPermission: string | undefined;
  open(clock: Clock): Promise<RuleReader>;
}

/** Reads a bucket's lifecycle rules and versioning state. Both methods reject with the error of the vendor's library. */
export interface RuleReader {
  /** A bucket without rules gives an empty list. */
  readLifecycleRules(): Promise<readonly LifecycleRule[]>;
  /** Returns whether versioning is enabled. Suspended versioning counts as off, because new objects then leave no version behind. */
  readIsVersioned(): Promise<boolean>;
}

export interface LifecycleRule {
  readonly id: string;
  readonly prefix: string;
  readonly isEnabled: boolean;
  /** Whether the rule removes objects, or moves them to a storage class that a GET cannot read at once. */
  readonly harms: boolean;
  /** The number of days after which the rule removes every version of a deleted object, or undefined if it keeps some. */
  readonly keepsVersionsDays?: number | undefined;
}
