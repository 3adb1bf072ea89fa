/**
 * The typed interface through which the rest of the broker reads its configuration. The settings themselves are declared in `settings.ts`.
 */

import type { StorePlace } from "../objectstore/kinds/store-kind.ts";
import type { SizeLimits } from "./limits.ts";
import type { ListenerSecurity, SecurityProtocol, TlsConfig } from "./security/listener-security.ts";
import type { SettingName } from "./settings.ts";
import type { TableConfig } from "./table-config.ts";

export interface ListenerConfig {
  /** The listener's name, such as "PLAINTEXT" or "EXTERNAL". */
  readonly name: string;
  readonly securityProtocol: SecurityProtocol;
  /** The host as written. "" means all interfaces. */
  readonly host: string;
  readonly port: number;
  /** The listener's TLS and SASL settings. They are undefined for PLAINTEXT, and for an advertised listener. */
  readonly security?: ListenerSecurity | undefined;
}

export interface HostAndPort {
  /** "" means all interfaces. */
  readonly host: string;
  /** 0 means any free port. */
  readonly port: number;
}

/** The host that replaces an empty host in the advertised listeners and in `peer.listener`. */
export interface AdvertisedHost {
  readonly method: "hostname" | "route" | "literal";
  /**
   * The advertised host. With `route` it is the machine's host name at first, until the starting broker has found its address on the route
   * to the bucket.
   */
  readonly host: string;
  /** True if the setting `advertised.host` is set, and false if its default applies. */
  readonly isSet: boolean;
}

export interface HttpListenerConfig extends HostAndPort {
  /** Undefined for plain HTTP. */
  readonly tls?: TlsConfig | undefined;
  /** The setting `ssl.principal.mapping.rules`, which maps the name in a client certificate to a user. */
  readonly principalRules?: string;
}

export type WalConfig =
  | { readonly kind: "block"; readonly path: string }
  | { readonly kind: "file"; readonly path: string; readonly sizeBytes: number }
  | { readonly kind: "memory" };

/** A bucket that stores WAL replicas, as named in the setting `wal` or `zone.buckets`. */
export interface SideBucket {
  /** The bucket's URL in the syntax of `object.store`, without the options below. The metadata log records this text. */
  readonly store: string;
  /**
   * The URL option `sdkOnly`, if it is given. If true, the bucket is accessed only through the AWS SDK, and not by Weir's own HTTP client.
   */
  readonly sdkOnly?: boolean;
  /** The options that add headers to requests, such as `sse`. */
  readonly headerOptions?: NonNullable<StorePlace["headerOptions"]>;
}

/** An entry of `zone.buckets`. */
export interface ZoneBucket extends SideBucket {
  /** The zone's name, as in `broker.rack`. */
  readonly zone: string;
}

/**
 * Where the WAL's remote replica is stored, according to the setting `wal`: on another broker ("peer"), in a bucket of `zone.buckets`
 * ("express"), in either of those ("auto"), or in one given bucket. For "bucket", `store` is a URL in the syntax of `object.store`, or ""
 * for the cluster's bucket.
 */
export type WalRemoteConfig =
  { readonly kind: "peer" } | { readonly kind: "express" } | { readonly kind: "auto" } | ({ readonly kind: "bucket" } & SideBucket);

/** How the WAL's device is written: with Linux AIO, or by threads. `auto` chooses the one that works. */
export type WalWriteMethod = "auto" | "aio" | "threads";

export interface Config {
  /** Returns any setting by its name, with defaults applied, as DescribeConfigs reports it. */
  get(name: SettingName): string;
  getNumber(name: SettingName): number;
  getBoolean(name: SettingName): boolean;
  getList(name: SettingName): readonly string[];
  /** Returns whether the setting was set explicitly: in the file, in the environment, by an override, or dynamically by a client. */
  isSet(name: SettingName): boolean;
  /** Increases with every dynamic change. Values that were parsed from an older revision are stale. */
  readonly revision: number;
  /**
   * Returns the dynamic values of a setting, for this broker (`own`) and for all brokers. Like `getStatic`, it also takes
   * keys such as `listener.name.*`.
   */
  getDynamic(name: string): { readonly own: string | undefined; readonly forAll: string | undefined };
  /** Returns the value that the file, the environment or an override has set. */
  getStatic(name: string): string | undefined;
  /** Returns whether the setting's static value was read from a config provider or from a file of secrets, and so must not be shown. */
  isIndirect(name: string): boolean;
  /** Maps each key that was set at startup to the file line, environment variable or command-line option that set it. */
  listSources(): ReadonlyMap<string, string>;

  readonly nodeId: number;
  readonly rack: string | undefined;
  readonly listeners: readonly ListenerConfig[];
  /**
   * The advertised listeners. With `advertised.host=route`, an empty host stays empty until the starting broker has found its address on
   * the route to the bucket.
   */
  readonly advertisedListeners: readonly ListenerConfig[];
  readonly advertisedHost: AdvertisedHost;
  readonly httpListener: HttpListenerConfig | undefined;
  /** The HTTP listener of `schema.registry.listener`, which serves only the schema registry. */
  readonly registryListener: HttpListenerConfig | undefined;
  /** Where other brokers reach this one. */
  readonly peerListener: HostAndPort;
  /** Where the WAL is stored on this machine, according to the setting `wal`. With `wal=s3:`, that is memory. */
  readonly wal: WalConfig;
  /** Undefined if the WAL has no remote replica. */
  readonly walRemote: WalRemoteConfig | undefined;
  readonly walWriteMethod: WalWriteMethod;
  readonly objectStore: StorePlace;
  readonly zoneBuckets: readonly ZoneBucket[];
  readonly table: TableConfig;
  /** This broker's share of the memory that its machine or cgroup allows. */
  readonly memoryBytes: number;
  /**
   * The size of the WAL's ring buffer in memory, in which writes are built and recent records are cached. The default derives from the
   * broker's memory limit.
   */
  readonly ringCapacityBytes: number;
  /** The memory for requests. When it is used up, sockets are no longer read. */
  readonly requestMemoryBytes: number;
  /** The sizes of the block cache and of the private memory for catch-up reads. */
  readonly blockCacheBytes: number;
  readonly catchUpMemoryBytes: number;
  /** Records are uploaded from the WAL to the bucket when they amount to `uploadSizeBytes`, or have waited for `uploadIntervalMs`. */
  readonly uploadSizeBytes: number;
  readonly uploadIntervalMs: number;
  readonly segmentZstdLevel: number;
  /**
   * The size of the largest record batch that this broker can store. It follows from the request size limit and the ring buffer, and from
   * the WAL's size once that is open.
   */
  readonly sizeLimits: SizeLimits;
}
