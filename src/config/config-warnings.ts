/**
 * Warnings about a configuration that is valid, but less safe than it looks. They name settings and listeners, never
 * values.
 */

import type { BrokerConfig } from "./broker-config.ts";
import type { HttpListenerConfig } from "./config.ts";
import { findReplacedKeys, REPLACED_KEY_REMEDY } from "./replaced-keys.ts";
import { readConsoleAccess, readMetricsAccess } from "./security/console-access.ts";
import type { ListenerSecurity } from "./security/listener-security.ts";
import { SETTINGS } from "./settings.ts";
import { isSupervised } from "./several-brokers.ts";
import { isEveryInterface, isLoopbackHost } from "./values.ts";

export interface ConfigWarning {
  readonly message: string;
  /** The settings or variables that the warning is about. */
  readonly names: readonly string[];
  readonly remedy?: string;
}

/**
 * Lists the warnings about insecure listener settings. A warning that does not apply has empty `names`, and the caller drops
 * it.
 */
export function listSecurityWarnings(config: BrokerConfig): readonly ConfigWarning[] {
  const namesWhere = (isMeant: (security: ListenerSecurity) => boolean): readonly string[] =>
    config.listeners.filter(({ security }) => security !== undefined && isMeant(security)).map(({ name }) => name);
  const isWithoutCertificates = ({ name, security }: BrokerConfig["listeners"][number]): boolean =>
    (security?.tls?.clientAuth ?? "none") === "none" &&
    config.getStatic(`listener.name.${name.toLowerCase()}.ssl.client.auth`) === undefined;
  return [
    {
      message: "these listeners accept PLAIN without TLS: passwords can be read on the network",
      names: namesWhere(({ tls, sasl }) => tls === undefined && sasl?.mechanisms.includes("PLAIN") === true),
    },
    {
      message: "these listeners accept OAUTHBEARER without TLS: tokens can be read on the network",
      names: namesWhere(({ tls, sasl }) => tls === undefined && sasl?.oauth !== undefined),
    },
    {
      message: "these listeners read the keys for OAUTHBEARER without TLS: use http: in sasl.oauthbearer.jwks.endpoint.url only for tests",
      names: namesWhere(({ sasl }) => sasl?.oauth?.keysUrl.toLowerCase().startsWith("http:") === true),
    },
    {
      message: "/metrics requires authentication, but this listener has no TLS: passwords can be read on the network (use https://)",
      names: isUnprotected(config.httpListener) && readMetricsAccess(config) !== "open" ? ["http.listener"] : [],
    },
    {
      message:
        "the schema registry requires authentication, but this listener has no TLS: passwords can be read on the network (use https://)",
      names:
        isUnprotected(config.registryListener) && readConsoleAccess(config, "registry").mode === "login"
          ? ["schema.registry.listener"]
          : [],
    },
    {
      message:
        "these listeners do not request client certificates: ssl.client.auth is for the protocol SSL, " +
        "and SASL_SSL needs listener.name.NAME.ssl.client.auth",
      names:
        config.get("ssl.client.auth") === "none" || config.listeners.some(({ securityProtocol }) => securityProtocol === "SSL")
          ? []
          : config.listeners.filter(isWithoutCertificates).map(({ name }) => name),
    },
  ];
}

/** Lists the warnings about bucket URLs that override a bucket's default KMS key. */
export function listEncryptionWarnings(config: BrokerConfig): readonly ConfigWarning[] {
  return [...findReplacedKeys(config)].map(([message, names]) => ({ message, names: [...names], remedy: REPLACED_KEY_REMEDY }));
}

/**
 * Warns if the first listener is behind a forwarded port, and other brokers would take its advertised host for `peer.listener` too
 * (`peer/open-peers.ts`). With `advertised.listeners=PLAINTEXT://gateway:19092` and `peer.listener=:9192`, they connect to gateway:9192.
 */
export function warnOfForwardedPorts(config: BrokerConfig): ConfigWarning {
  const [first] = config.advertisedListeners;
  const bound = config.listeners.find(({ name }) => name === first?.name);
  const hasPeers = config.get("cluster.brokers") === "many" || isSupervised(config);
  const takesAdvertisedHost = !config.advertisedHost.isSet && isEveryInterface(config.peerListener.host) && first?.host !== "";
  return {
    message: "the advertised port is forwarded, but other brokers connect to the advertised host at the unchanged port of peer.listener",
    remedy: "set advertised.host=route, so that they use this machine's own address; if that port is forwarded too, name the host there",
    names: hasPeers && takesAdvertisedHost && bound?.port !== first?.port ? ["advertised.listeners"] : [],
  };
}

/** For each given setting that has no effect, names its replacement in Weir, if there is one. */
export function listReplacedSettings(names: readonly string[]): readonly ConfigWarning[] {
  return names.flatMap((name) => {
    const setting = SETTINGS.get(name);
    return setting?.meaning === "none" && setting.note !== ""
      ? [{ message: `${setting.note} This setting has no effect`, names: [name] }]
      : [];
  });
}

function isUnprotected(http: HttpListenerConfig | undefined): boolean {
  return http !== undefined && !isLoopbackHost(http.host) && http.tls === undefined;
}
