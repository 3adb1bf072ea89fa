/**
 * What a kind of store supplies. The modules above ask a `StorePlace`, and never test for a vendor. A kind's file is loaded by every start,
 * so it loads its vendor's libraries only inside `open`.
 */
import type { Clock } from "../../base/clock.ts";
import type { Crc32c } from "../../base/crc32c.ts";
import type { Jobs } from "../../base/jobs.ts";
import type { Random } from "../../base/random.ts";
import type { Trouble } from "../../base/trouble.ts";
import type { ObjectStore } from "../object-store.ts";
import type { S3Access } from "../s3/s3-access.ts";
import type { StorePrices } from "../store-usage.ts";
import type { Vendor } from "./vendors.ts";

export interface StoreKind {
  /** The start of its URLs, such as "s3://". A kind whose scheme ends with "//" can also hold a WAL replica. */
  readonly scheme: string;
  /** Its syntax, for messages. */
  readonly form: string;
  /**
   * Parses `rest`, the text after the scheme. On an error it throws the result of `fail`, which takes a description of what was expected.
   * `form` lists every syntax that is allowed here.
   */
  parse(rest: string, fail: (expected: string) => Error, form: string): StorePlace;
  /** Checks a URL that the metadata log records. Throws like `parse` if the URL alone does not say where the bucket is. */
  checkShared?(rest: string, fail: (expected: string) => Error): void;
  /**
   * Converts an address that the vendor's other tools use to the equivalent Weir URL, without secrets. Returns undefined for any other
   * text.
   */
  rewrite?(address: string): string | undefined;
}

/** Iceberg's properties for reaching a store, such as `s3.endpoint`. They may hold credentials. */
export type StorageAccess = Readonly<Record<string, string>>;

/** One value of `object.store` or `table.store`, or the bucket that `wal` names. */
export interface StorePlace {
  /** The store's URL as in the setting, without options. */
  readonly name: string;
  /** What Kafka's tools are shown as the log directory. */
  readonly logDir: string;
  /** The base URI to which other programs append a slash and a key. It is absolute, and has no percent-encoding. */
  readonly uri: string;
  /** Distinguishes stores with the same `uri`. It is undefined for the vendor's own service, and for a store without a server. */
  readonly server?: string | undefined;
  /** What other programs need beside `uri` and their credentials. It has no secret. */
  readonly access: StorageAccess;
  /** The failure domain whose loss also loses the objects. A store in a zone or a region is a server. */
  readonly keptIn: "memory" | "directory" | "zone" | "region";
  /** The vendor's id of that zone, if the bucket's name has it. Unlike a zone's name, it is the same in every account. */
  readonly zoneId?: string | undefined;
  readonly vendor: Vendor;
  /** The checksum that writes carry, if the setting offers a choice. */
  readonly checksum?: "crc32c" | "md5";
  /** True: requests may go through Weir's own HTTP client (decision 0033), and the URL takes the option `sdkOnly`. */
  readonly hasDirectPath?: boolean;
  /**
   * The `sdkOnly` option of the URL. If it is true, every request goes through the vendor's SDK. If it is undefined, `config/sdk-only.ts`
   * chooses.
   */
  readonly sdkOnly?: boolean | undefined;
  /** The default prices, which the `cost.` settings override. */
  readonly prices: StorePrices;
  /** The vendor's names of the permissions, for remedies. */
  readonly permissions: Readonly<Record<"put" | "get" | "list" | "delete", string>>;
  /** The reason why no cluster can be created here. An existing cluster still opens, and a WAL replica may be stored here. */
  readonly unfitForCluster?: Trouble | undefined;
  /** This is absent if the store has no rules that remove or keep objects. */
  readonly rules?: BucketRules;
  /** Checks vendor-specific settings, such as soft delete, for `weir doctor`. A setting that cannot be read gets the verdict "unknown". */
  inspect?(use: StoreUse, parts: Pick<BodyParts, "clock" | "random" | "crc32c">): Promise<readonly StoreFinding[]>;
  /** Returns the bare store, without decorators. It makes no request. Rejects with a Trouble that names the setting. */
  open(parts: BodyParts): Promise<ObjectStore>;
  /** Returns credentials that only read one folder. Rejects with a Trouble. The method is absent if the vendor has no such credentials. */
  vend?(request: VendRequest, parts: Pick<BodyParts, "clock" | "s3Access">): Promise<VendedCredentials>;
  /** Present with `vend`. */
  readonly vendingSettings?: VendingSettings;
}

/** What a cluster asks of one bucket. */
export interface StoreUse {
  /** How many brokers write to it, as far as that is known. At least 1. */
  readonly brokers: number;
  /** Whether WAL objects or relay objects go to the bucket, so that each produced byte is written and deleted once more. */
  readonly hasShortLivedObjects: boolean;
  /** Whether the bucket holds only table files, which need no conditional writes. The default is false. */
  readonly isForTables?: boolean;
}

/** A row of `weir doctor`. */
export interface StoreFinding {
  /** Such as "soft delete". */
  readonly check: string;
  readonly verdict: "ok" | "warning" | "failed" | "unknown";
  readonly detail: string;
  readonly remedy: string | null;
}

export interface VendingSettings {
  /** Matches the values of `table.credentials.role`. */
  readonly roles: RegExp;
  /** Their syntax, for messages. */
  readonly roleForm: string;
  /** Iceberg's property for the path at which a reader renews its credentials. */
  readonly renewalProperty: string;
}

export interface VendRequest {
  readonly role: string;
  /** A folder of keys, without a slash at its end. */
  readonly folder: string;
  /** For the vendor's audit log. */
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
  /** As `CheckedClock.noteStoreTime`. */
  readonly onStoreTime?: (dateMs: number, sentMs: number) => void;
  /** Shared by the stores of one process. */
  readonly s3Access?: S3Access;
  /** If this is true, a missing directory is not created. The default is false. */
  readonly isReadOnly?: boolean;
  /** Whether this is an additional store of the process, for WAL replicas. The default is false. */
  readonly isForSides?: boolean;
  /** Whether the store holds table files, so that its objects may be large and others may have chosen its prefix. The default is false. */
  readonly isForTables?: boolean;
  /**
   * Whether a backup or a restore moves whole segment objects through the store, with no memory for a second copy. The default is false.
   */
  readonly isForCopies?: boolean;
  /** It takes the place of `StorePlace.sdkOnly`. */
  readonly sdkOnly?: boolean | undefined;
  /** For `weir doctor`, as in `S3DirectOptions`. */
  readonly onDeclined?: ((failure: string | undefined) => void) | undefined;
  /** The jobs that send large requests. By default, the calling thread sends all requests. */
  readonly transferJobs?: Pick<Jobs, "start"> | undefined;
}

/** A bucket's own rules, for `weir doctor`. A broker never reads them and needs no permission for it. */
export interface BucketRules {
  /** The part of the bucket that Weir uses. "" is the whole bucket. */
  readonly prefix: string;
  readonly lifecyclePermission: string;
  /** This is undefined if the bucket does not support versioning. */
  readonly versioningPermission: string | undefined;
  open(clock: Clock): Promise<RuleReader>;
}

/** Both methods reject with the error of the vendor's library. */
export interface RuleReader {
  /** A bucket without rules gives an empty list. */
  readLifecycleRules(): Promise<readonly LifecycleRule[]>;
  /** False also if versioning is suspended, because objects that are created then leave no version behind. */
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
