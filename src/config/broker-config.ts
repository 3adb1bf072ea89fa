/** A broker's immutable startup configuration, with defaults and typed accessors. `live-config.ts` adds the dynamic settings. */

import { assert } from "../base/assert.ts";
import type { StorePlace } from "../objectstore/kinds/store-kind.ts";
import { listenerKeyOf, parseAddressOverrides } from "./accept-limits.ts";
import { fillEmptyHosts, parseAdvertisedHost } from "./advertised-host.ts";
import { getNeededRemovalMs } from "./checks/deletion-times.ts";
import { findGroupMistake } from "./checks/group-checks.ts";
import type {
  AdvertisedHost,
  Config,
  HostAndPort,
  HttpListenerConfig,
  ListenerConfig,
  WalConfig,
  WalRemoteConfig,
  WalWriteMethod,
  ZoneBucket,
} from "./config.ts";
import { getDefaultStore, getDefaultWal } from "./default-places.ts";
import { deriveMemoryDefaults, deriveSizeLimits, PAGE_BYTES, type SizeLimits } from "./limits.ts";
import { findDefaultPeerListener, parseHttpListener, parseListeners, parsePeerListener } from "./listeners.ts";
import { getDefaultAuthorizer } from "./security/authorizer-settings.ts";
import { readConnectSettings } from "./security/connect-settings.ts";
import { checkConsoleHosts } from "./security/console-access.ts";
import { readConsoleUrl } from "./security/console-url.ts";
import { HTTP_LISTENER_SETTINGS, type HttpListenerName } from "./security/http-listeners.ts";
import { readListenerSecurity, readTls } from "./security/listener-security.ts";
import { readOidcSettings } from "./security/oidc-settings.ts";
import type { SettingReader } from "./security/setting-reader.ts";
import { SETTINGS, type SettingName } from "./settings.ts";
import { isDeviceList, parseObjectStore, parseWal, parseWalSides, splitWal } from "./storage-urls.ts";
import type { TableConfig } from "./table-config.ts";
import { deriveWorkerCount, readTableConfig } from "./tables/read-table-config.ts";
import { deriveTableStore } from "./tables/table-store.ts";
import { badValue, parseBrokerCount, type SetValue, splitList } from "./values.ts";
import { listNamedListeners, tryParsePortRange } from "./zones/relay-settings.ts";
import { parseZoneBucketPrices } from "./zones/zone-bucket-prices.ts";
import { parseZoneBuckets } from "./zones/zone-buckets.ts";
import { listenerZoneKey, parseZoneSubnets } from "./zones/zone-settings.ts";

const HTTP_SCHEME = /^https?:\/\//i;
const NOTHING_DYNAMIC = { own: undefined, forAll: undefined } as const;

export class BrokerConfig implements Config {
  readonly revision = 0;
  readonly nodeId: number;
  readonly rack: string | undefined;
  readonly listeners: readonly ListenerConfig[];
  readonly advertisedListeners: readonly ListenerConfig[];
  readonly advertisedHost: AdvertisedHost;
  /** The KRaft controller listeners, which are not opened. */
  readonly skippedListeners: readonly string[];
  readonly httpListener: HttpListenerConfig | undefined;
  readonly registryListener: HttpListenerConfig | undefined;
  readonly peerListener: HostAndPort;
  readonly wal: WalConfig;
  readonly walRemote: WalRemoteConfig | undefined;
  readonly walWriteMethod: WalWriteMethod;
  readonly objectStore: StorePlace;
  readonly zoneBuckets: readonly ZoneBucket[];
  readonly table: TableConfig;
  readonly memoryBytes: number;
  readonly ringCapacityBytes: number;
  readonly requestMemoryBytes: number;
  readonly blockCacheBytes: number;
  readonly catchUpMemoryBytes: number;
  readonly uploadSizeBytes: number;
  readonly uploadIntervalMs: number;
  readonly segmentZstdLevel: number;
  readonly sizeLimits: SizeLimits;

  /** The values from the file, the environment and the overrides. They include secrets. */
  readonly values: ReadonlyMap<string, SetValue>;
  private readonly sources: ReadonlyMap<string, string>;
  private readonly derived: Readonly<Record<string, number>>;

  /**
   * Each entry of `values` must already be validated and normalised. This checks only their combination, and throws the error
   * "config-bad-value" if it is invalid.
   */
  constructor(values: ReadonlyMap<string, SetValue>, memoryLimitBytes: number, hostName: string, cores = 1) {
    this.values = new Map(values);
    this.sources = new Map([...values].map(([name, { source }]) => [name, source]));
    const brokerCount = this.getNumber("machine.brokers");
    const memoryBytes = memoryLimitBytes / brokerCount;
    this.memoryBytes = memoryBytes;
    const workers = deriveWorkerCount(cores / brokerCount, memoryBytes, this.getNumber("table.worker.memory.bytes"));
    this.derived = { ...deriveMemoryDefaults(memoryBytes), "table.workers": workers };
    this.nodeId = this.resolveNodeId();
    this.rack = this.find("broker.rack") ?? undefined;
    const parsed = parseListeners({
      listeners: this.get("listeners"),
      advertised: this.find("advertised.listeners"),
      protocolMap: this.get("listener.security.protocol.map"),
      controllerNames: this.getList("controller.listener.names"),
      sourceOf: (key) => this.sourceOf(key),
    });
    this.listeners = parsed.listeners.map((listener) => {
      const security = readListenerSecurity(listener.securityProtocol, this.ofListener(listener.name));
      return security === undefined ? listener : { ...listener, security };
    });
    this.skippedListeners = parsed.skipped;
    this.httpListener = this.readHttpListener("http");
    this.registryListener = this.readHttpListener("registry");
    checkConsoleHosts(this.getList("console.hosts"), this.sourceOf("console.hosts"));
    readConsoleUrl(this, this.sourceOf("console.url"));
    readConnectSettings(this, this.sourceOf("console.connect.urls"));
    readOidcSettings(this, this.sourceOf("console.oidc.issuer"));
    this.peerListener = parsePeerListener(this.find("peer.listener"), this.sourceOf("peer.listener"), this.listeners);
    const { local, remote } = parseWalSides(this.get("wal"), this.sourceOf("wal"));
    const isSingle = parseBrokerCount(this.get("brokers"), this.sourceOf("brokers")) === 1 && !isDeviceList(local);
    const [wal, ...otherWals] = (isSingle ? [local] : splitWal(local)).map((place) => parseWal(place, this.sourceOf("wal")));
    assert(wal !== undefined && otherWals.every(({ kind }) => kind === "block"), "only devices are listed");
    this.wal = wal;
    this.walRemote = remote;
    if (remote !== undefined) this.checkRemoteSide();
    this.walWriteMethod = this.get("wal.write.method") as WalWriteMethod;
    this.objectStore = parseObjectStore(this.get("object.store"), this.sourceOf("object.store"));
    this.zoneBuckets = parseZoneBuckets(this.get("zone.buckets"), this.sourceOf("zone.buckets"), this.objectStore.name);
    if (remote?.kind === "express" && this.zoneBuckets.length === 0) {
      const expected = `a list of ZONE=URL, because wal=${this.get("wal")} (${this.sourceOf("wal")}) writes to those buckets`;
      throw badValue("zone.buckets", this.get("zone.buckets"), expected, this.sourceOf("zone.buckets"));
    }
    this.table = readTableConfig(this);
    this.advertisedHost = parseAdvertisedHost({
      text: this.find("advertised.host"),
      source: this.sourceOf("advertised.host"),
      hostName,
      namesRemoteSide: remote !== undefined && this.sourceOf("wal") !== "default",
    });
    const { method, host } = this.advertisedHost;
    this.advertisedListeners = fillEmptyHosts(parsed.advertisedListeners, method === "route" ? "" : host);
    this.ringCapacityBytes = this.getNumber("ring.capacity.bytes");
    this.requestMemoryBytes = this.getNumber("request.memory.bytes");
    this.blockCacheBytes = this.getNumber("block.cache.bytes");
    this.catchUpMemoryBytes = this.getNumber("catch.up.memory.bytes");
    this.uploadSizeBytes = this.getNumber("upload.size.bytes");
    this.uploadIntervalMs = this.getNumber("upload.interval.ms");
    this.segmentZstdLevel = this.getNumber("segment.zstd.level");
    if (this.ringCapacityBytes % PAGE_BYTES !== 0) {
      throw badValue(
        "ring.capacity.bytes",
        this.get("ring.capacity.bytes"),
        `a multiple of ${PAGE_BYTES}`,
        this.sourceOf("ring.capacity.bytes"),
      );
    }
    this.sizeLimits = deriveSizeLimits({
      ringCapacityBytes: this.ringCapacityBytes,
      maxFrameBytes: this.getNumber("socket.request.max.bytes"),
    });
    this.checkRetention();
    this.checkAddressLimits();
    this.checkMetadataUrl();
    this.checkZoneSettings();
    const mistake = findGroupMistake((name) => this.get(name));
    if (mistake !== undefined) throw badValue(mistake.key, this.get(mistake.key), mistake.expected, this.sourceOf(mistake.key));
    Object.freeze(this);
  }

  private checkMetadataUrl(): void {
    const text = this.get("cloud.metadata.url");
    const url = URL.parse(text);
    if (url?.protocol === "http:" && url.href === `${url.origin}/`) return;
    throw badValue("cloud.metadata.url", text, "http://HOST or http://HOST:PORT", this.sourceOf("cloud.metadata.url"));
  }

  private checkZoneSettings(): void {
    parseZoneBucketPrices(this.get("cost.zone.buckets"), this.sourceOf("cost.zone.buckets"));
    const ports = this.get("zone.relay.ports");
    if (ports !== "" && tryParsePortRange(ports) === undefined)
      throw badValue("zone.relay.ports", ports, "a range of ports, such as 19100-19199", this.sourceOf("zone.relay.ports"));
    const names = this.listeners.map(({ name }) => name);
    if (listNamedListeners(this).some((name) => !names.includes(name))) {
      const key = "zone.relay.listeners";
      throw badValue(key, this.get(key), `names of this broker's listeners, which are ${names.join(", ")}`, this.sourceOf(key));
    }
    const parsed = parseZoneSubnets(this.get("zone.subnets"));
    if ("error" in parsed) {
      const expected = `a list of ZONE=NETWORK, such as a=10.0.1.0/24,a=10.0.4.0/24,b=fd00:2::/64; ${parsed.error}`;
      throw badValue("zone.subnets", this.get("zone.subnets"), expected, this.sourceOf("zone.subnets"));
    }
    const keys = this.listeners.map(({ name }) => listenerZoneKey(name));
    for (const [key, { value, source }] of this.values) {
      if (listenerKeyOf(key) !== "zone" || value === "" || keys.includes(key)) continue;
      throw badValue(key, value, `the setting of a listener that is opened: ${keys.join(", ")}`, source);
    }
  }

  private checkRemoteSide(): void {
    const wal = `wal=${this.get("wal")} (${this.sourceOf("wal")})`;
    if (this.get("cluster.brokers") === "many") return;
    throw badValue(
      "cluster.brokers",
      "one",
      `many with ${wal}, because other brokers take that WAL over`,
      this.sourceOf("cluster.brokers"),
    );
  }

  /**
   * Rejects a log retention of 0, which would keep nothing. Kafka does not start with it either. Of `log.retention.ms`, `.minutes` and
   * `.hours`, the finest that is set applies.
   */
  private checkRetention(): void {
    const finest = (["log.retention.ms", "log.retention.minutes", "log.retention.hours"] as const).find((name) => this.isSet(name));
    if (finest === undefined || this.getNumber(finest) !== 0) return;
    throw badValue(finest, this.get(finest), "-1, for no limit, or at least 1", this.sourceOf(finest));
  }

  private checkAddressLimits(): void {
    const [limit, overrides] = ["max.connections.per.ip", "max.connections.per.ip.overrides"] as const;
    const parsed = parseAddressOverrides(this.get(overrides));
    if ("error" in parsed) throw badValue(overrides, this.get(overrides), "a list of ADDRESS:COUNT", this.sourceOf(overrides));
    if (this.getNumber(limit) > 0 || parsed.overrides.size > 0) return;
    throw badValue(limit, this.get(limit), `at least 1 where ${overrides} is not set`, this.sourceOf(limit));
  }

  private resolveNodeId(): number {
    const brokerId = this.isSet("broker.id") ? this.getNumber("broker.id") : -1;
    if (brokerId < 0) return this.getNumber("node.id");
    if (this.isSet("node.id") && this.getNumber("node.id") !== brokerId) {
      throw badValue("broker.id", String(brokerId), `the same as node.id (${this.get("node.id")})`, this.sourceOf("broker.id"));
    }
    return brokerId;
  }

  /**
   * Reads the address of one of the two HTTP listeners, or returns undefined if it is turned off. If the address begins with `https://`,
   * the `ssl.*` settings apply as for a Kafka listener with the name `name`.
   */
  private readHttpListener(name: HttpListenerName): HttpListenerConfig | undefined {
    const key = HTTP_LISTENER_SETTINGS[name];
    const text = this.get(key);
    const place = parseHttpListener(key, text.replace(HTTP_SCHEME, ""), this.sourceOf(key));
    if (place === undefined || !/^https:/i.test(text)) return place;
    const settings = this.ofListener(name);
    return { ...place, tls: readTls(settings, false), principalRules: settings.find("ssl.principal.mapping.rules") ?? "DEFAULT" };
  }

  /** Returns the settings of one listener. Its own settings override the general ones. */
  private ofListener(name: string): SettingReader {
    const own = (key: string): string => `listener.name.${name.toLowerCase()}.${key}`;
    const isOwn = (key: string): boolean => this.values.has(own(key));
    return {
      listener: name,
      isOwn,
      isSet: (key) => isOwn(key) || this.values.has(key),
      find: (key) => this.find(isOwn(key) ? own(key) : key),
      isIndirect: (key) => this.isIndirect(isOwn(key) ? own(key) : key),
      sourceOf: (key) => this.sourceOf(isOwn(key) ? own(key) : key),
    };
  }

  /** Returns the value with defaults applied, or null if there is none. Asserts that the setting is known, or is set for one listener. */
  find(name: string): string | null {
    const set = this.values.get(name);
    if (name === "table.store" && !set?.value) return deriveTableStore(this.get("object.store"));
    if (set !== undefined) return set.value;
    const setting = SETTINGS.get(name);
    assert(setting !== undefined, "no setting has this name", name);
    if (name === "wal") return getDefaultWal(this);
    if (name === "object.store") return getDefaultStore(this);
    if (name === "cluster.brokers" && parseWalSides(this.get("wal"), this.sourceOf("wal")).remote !== undefined) return "many";
    if (name === "peer.listener") return findDefaultPeerListener(this);
    if (name === "authorizer.class.name") return getDefaultAuthorizer(this);
    if (name === "zone.relay") return this.get("zone.relay.ports") === "" ? "none" : "all";
    if (name === "deleted.records.removal.ms") return String(Math.max(Number(setting.default), getNeededRemovalMs(this)));
    const value = setting.default;
    if (value !== null) return value;
    const derived = this.derived[name];
    return derived === undefined ? null : String(derived);
  }

  get(name: SettingName): string {
    return this.find(name) ?? "";
  }

  getNumber(name: SettingName): number {
    const value = this.find(name);
    assert(value !== null, "a setting has no value", name);
    const number = Number(value);
    assert(!Number.isNaN(number), "a setting is not a number", name);
    return number;
  }

  getBoolean(name: SettingName): boolean {
    return this.get(name) === "true";
  }

  getList(name: SettingName): readonly string[] {
    return splitList(this.get(name));
  }

  isSet(name: SettingName): boolean {
    return this.values.has(name);
  }

  getDynamic(): typeof NOTHING_DYNAMIC {
    return NOTHING_DYNAMIC;
  }

  getStatic(name: string): string | undefined {
    return this.values.get(name)?.value;
  }

  isIndirect(name: string): boolean {
    return this.values.get(name)?.isIndirect === true;
  }

  listSources(): ReadonlyMap<string, string> {
    return this.sources;
  }

  /** Returns "default", or the line of the file, the environment variable or the option that set the value. */
  sourceOf(name: string): string {
    return this.values.get(name)?.source ?? "default";
  }
}
