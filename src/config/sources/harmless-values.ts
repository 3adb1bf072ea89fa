/**
 * Decides which setting values may be shown to somebody outside the cluster. Numbers and values from a fixed list cannot be secrets, so
 * they are shown. Free text is shown only for the settings listed here, so a newly added setting is hidden by default.
 */
import { listenerKeyOf } from "../accept-limits.ts";
import type { Setting } from "../setting.ts";
import { SETTINGS } from "../settings.ts";
import { getTopicSetting } from "../topic-settings.ts";

export const HIDDEN = "[hidden]";

const toSet = (names: string): ReadonlySet<string> => new Set(names.split(/\s+/));

/** The settings whose values are only names or lists of names, and so may be shown to outsiders. */
const NAMES = toSet(
  `advertised.host authorizer.class.name authorizer.groups.claims broker.rack brokers cluster.id config.providers console.hosts
  controller.listener.names cost.zone.buckets errors.deadletterqueue.topic.name.prefix group.consumer.assignors group.streams.assignors
  listener.security.protocol.map max.connections.per.ip.overrides sasl.enabled.mechanisms sasl.kerberos.service.name ssl.cipher.suites
  ssl.enabled.protocols ssl.keystore.type ssl.protocol ssl.truststore.type super.users table.namespace
  zone.relay.listeners zone.relay.ports zone.subnets`,
);
const PLACES = toSet(
  "advertised.listeners http.listener listeners object.store peer.listener schema.registry.listener table.store wal zone.buckets",
);
/** The settings whose values are URLs. Only their scheme, host and port are shown, because a path can be a credential too. */
const WEB_ADDRESSES = toSet(
  "console.connect.urls console.oidc.issuer console.url sasl.oauthbearer.jwks.endpoint.url table.catalog.oauth2.uri table.catalog.uri",
);
const PLACE_OPTIONS = toSet("account acl checksum expectedBucketOwner internal pathStyle region sdkOnly size sse");
const PLAIN_TEXT = /^[\w .,:;/=+*[\]-]*$/;

const isFreeText = (type: Setting["type"]): boolean => type === "string" || type === "list" || type === "class";

/**
 * Returns the definition of a broker setting, without any prefix of a listener and a mechanism. Returns undefined for an unknown name,
 * which must not be shown, because it may be part of a secret.
 */
export function findBrokerSetting(name: string): Setting | undefined {
  const ofListener = listenerKeyOf(name);
  if (ofListener === undefined) return SETTINGS.get(name);
  return SETTINGS.get(ofListener) ?? SETTINGS.get(ofListener.slice(ofListener.indexOf(".") + 1));
}

/**
 * Returns a broker setting's value as it may be shown to outsiders, with possible secrets replaced by "[hidden]". `isIndirect` means that
 * the value came from a config provider or a file of secrets.
 */
export function showBrokerValue({ name, type, limits }: Setting, value: string, isIndirect = false): string {
  if (type === "password") return HIDDEN;
  if (!isFreeText(type) || limits.values !== undefined) return value;
  if (isIndirect) return HIDDEN;
  if (PLACES.has(name)) return showPlace(value);
  if (WEB_ADDRESSES.has(name)) return value.includes("@") ? HIDDEN : showOrigin(value);
  return NAMES.has(name) && PLAIN_TEXT.test(value) ? value : HIDDEN;
}

export function showTopicValue(name: string, value: string): string {
  const setting = getTopicSetting(name);
  const isHarmless = setting !== undefined && (!isFreeText(setting.type) || setting.values !== undefined || setting.isName === true);
  return isHarmless && PLAIN_TEXT.test(value) ? value : HIDDEN;
}

/**
 * Hides the secrets in a network address, or in the URL of an object store or a WAL. For example, "s3://data?region=eu-west-1&sig=abc"
 * becomes "s3://data?region=eu-west-1&[hidden]".
 */
export function showPlace(text: string): string {
  // A text with "@" is hidden entirely. It may have a password, which can hold any character, so its start and end cannot be found.
  if (/@|%40/.test(text)) return HIDDEN;
  const places = text.split(/,(?=[\w.-]+=[a-z0-9]+:\/\/)/).map((place) => {
    const [path = "", ...query] = place.split("?");
    if (!PLAIN_TEXT.test(path)) return HIDDEN;
    return query.length === 0 ? path : `${path}?${query.join("?").split("&").map(showOption).join("&")}`;
  });
  return places.join(",");
}

function showOption(option: string): string {
  const [, name = "", value = ""] = /^(\w+)=(.*)$/.exec(option) ?? [];
  if (name === "endpoint") return `endpoint=${showOrigin(value)}`;
  return PLACE_OPTIONS.has(name) && /^[\w.+:-]*$/.test(value) ? option : HIDDEN;
}

function showOrigin(text: string): string {
  const url = URL.parse(text);
  if (url === null || !/^https?:$/.test(url.protocol)) return HIDDEN;
  return url.href === `${url.origin}/` ? url.origin : `${url.origin}/${HIDDEN}`;
}
