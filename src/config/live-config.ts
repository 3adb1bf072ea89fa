/**
 * The configuration of a running broker: its startup settings, overridden by dynamic ones (IncrementalAlterConfigs of a broker, KIP-226).
 * Code that reads a setting on each use sees a change at once. Code that caches a parsed value must compare `revision`.
 *
 * The precedence is, highest first: dynamic for this broker, dynamic for all brokers, the startup setting.
 * Settings that are read only at startup, such as listeners, storage locations and memory sizes, cannot be dynamic. `findBrokerConfigError`
 * rejects them.
 */

import { fillEmptyHosts } from "./advertised-host.ts";
import type { AdvertisedHost, Config, ListenerConfig } from "./config.ts";
import type { SizeLimits } from "./limits.ts";
import type { SettingName } from "./settings.ts";
import { fromStoredNames } from "./sources/stored-names.ts";
import { splitList } from "./values.ts";

const NOTHING: ReadonlyMap<string, string> = new Map();

export class LiveConfig implements Config {
  readonly rack: Config["rack"];
  readonly listeners: Config["listeners"];
  readonly httpListener: Config["httpListener"];
  readonly registryListener: Config["registryListener"];
  readonly peerListener: Config["peerListener"];
  readonly wal: Config["wal"];
  readonly walRemote: Config["walRemote"];
  readonly walWriteMethod: Config["walWriteMethod"];
  readonly objectStore: Config["objectStore"];
  readonly zoneBuckets: Config["zoneBuckets"];
  readonly table: Config["table"];
  readonly memoryBytes: Config["memoryBytes"];
  readonly ringCapacityBytes: Config["ringCapacityBytes"];
  readonly requestMemoryBytes: Config["requestMemoryBytes"];
  readonly blockCacheBytes: Config["blockCacheBytes"];
  readonly catchUpMemoryBytes: Config["catchUpMemoryBytes"];
  readonly uploadSizeBytes: Config["uploadSizeBytes"];
  readonly uploadIntervalMs: Config["uploadIntervalMs"];
  readonly segmentZstdLevel: Config["segmentZstdLevel"];
  readonly #fixed: Config;
  #stored = { forAll: NOTHING, own: NOTHING };
  #forAll = NOTHING;
  #own = NOTHING;
  #revision = 0;
  #sizeLimits: SizeLimits;
  #nodeId: number | undefined;
  #advertisedHost: AdvertisedHost;
  #advertisedListeners: readonly ListenerConfig[];

  constructor(fixed: Config) {
    this.rack = fixed.rack;
    this.listeners = fixed.listeners;
    this.httpListener = fixed.httpListener;
    this.registryListener = fixed.registryListener;
    this.peerListener = fixed.peerListener;
    this.wal = fixed.wal;
    this.walRemote = fixed.walRemote;
    this.walWriteMethod = fixed.walWriteMethod;
    this.objectStore = fixed.objectStore;
    this.zoneBuckets = fixed.zoneBuckets;
    this.table = fixed.table;
    this.memoryBytes = fixed.memoryBytes;
    this.ringCapacityBytes = fixed.ringCapacityBytes;
    this.requestMemoryBytes = fixed.requestMemoryBytes;
    this.blockCacheBytes = fixed.blockCacheBytes;
    this.catchUpMemoryBytes = fixed.catchUpMemoryBytes;
    this.uploadSizeBytes = fixed.uploadSizeBytes;
    this.uploadIntervalMs = fixed.uploadIntervalMs;
    this.segmentZstdLevel = fixed.segmentZstdLevel;
    this.#fixed = fixed;
    this.#sizeLimits = fixed.sizeLimits;
    this.#advertisedHost = fixed.advertisedHost;
    this.#advertisedListeners = fixed.advertisedListeners;
  }

  /** Sets the node id of a broker that was started without one. */
  assignNodeId(nodeId: number): void {
    this.#nodeId = nodeId;
    this.#revision++;
  }

  /** Sets the host that was found for `advertised.host=route`. */
  assignAdvertisedHost(host: string): void {
    this.#advertisedHost = { ...this.#fixed.advertisedHost, host };
    this.#advertisedListeners = fillEmptyHosts(this.#fixed.advertisedListeners, host);
  }

  /** Replaces the limits on the batch size. It is called once the WAL is open, because the WAL's size limits batches too. */
  limitSizes(limits: SizeLimits): void {
    this.#sizeLimits = limits;
    this.#revision++;
  }

  get sizeLimits(): SizeLimits {
    return this.#sizeLimits;
  }

  /** Applies the dynamic settings from the metadata log, for all brokers and for this one. Passing the same maps again changes nothing. */
  follow(forAll: ReadonlyMap<string, string>, own: ReadonlyMap<string, string>): void {
    if (forAll === this.#stored.forAll && own === this.#stored.own) return;
    this.#stored = { forAll, own };
    this.#forAll = fromStoredNames(forAll);
    this.#own = fromStoredNames(own);
    this.#revision++;
  }

  get revision(): number {
    return this.#revision;
  }

  getDynamic(name: string): { readonly own: string | undefined; readonly forAll: string | undefined } {
    return { own: this.#own.get(name), forAll: this.#forAll.get(name) };
  }

  getStatic(name: string): string | undefined {
    return this.#fixed.getStatic(name);
  }

  isIndirect(name: string): boolean {
    return this.#fixed.isIndirect(name);
  }

  listSources(): ReadonlyMap<string, string> {
    return this.#fixed.listSources();
  }

  get(name: SettingName): string {
    if (name === "node.id" && this.#nodeId !== undefined) return String(this.#nodeId);
    return this.#own.get(name) ?? this.#forAll.get(name) ?? this.#fixed.get(name);
  }

  getNumber(name: SettingName): number {
    const set = this.#own.get(name) ?? this.#forAll.get(name);
    return set === undefined ? this.#fixed.getNumber(name) : Number(set);
  }

  getBoolean(name: SettingName): boolean {
    const set = this.#own.get(name) ?? this.#forAll.get(name);
    return set === undefined ? this.#fixed.getBoolean(name) : set.trim().toLowerCase() === "true";
  }

  getList(name: SettingName): readonly string[] {
    return splitList(this.get(name));
  }

  isSet(name: SettingName): boolean {
    return this.#own.has(name) || this.#forAll.has(name) || this.#fixed.isSet(name);
  }

  get nodeId(): number {
    return this.#nodeId ?? this.#fixed.nodeId;
  }

  get advertisedListeners(): readonly ListenerConfig[] {
    return this.#advertisedListeners;
  }

  get advertisedHost(): AdvertisedHost {
    return this.#advertisedHost;
  }
}
