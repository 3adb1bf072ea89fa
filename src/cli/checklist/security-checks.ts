/**
 * The rows of the checklist about who can connect and what they may do. Listeners on loopback pass, because no other machine can reach
 * them.
 */
import type { ListenerConfig } from "../../config/config.ts";
import { parseHttpListener, parseListeners, parsePeerListener } from "../../config/listeners.ts";
import { HTTP_LISTENER_SETTINGS } from "../../config/security/http-listeners.ts";
import { isLoopbackHost, splitList } from "../../config/values.ts";
import { type Acl, EVERY_USER, WILDCARD } from "../../security/acl.ts";
import { describe } from "../../security/acl-text.ts";
import { AclResource } from "../../security/authorizer.ts";
import { type Check, failed } from "../doctor/doctor-rows.ts";
import { counted } from "../output.ts";
import { ANONYMOUS, type BrokerFacts, type ClusterFacts, findSamples, pickSettings, type Read, tryParse, Unread } from "./facts.ts";
import { type BrokerRule, type Fault, findWorst, ifRead, judgeEachBroker, unread } from "./rows.ts";

const DAY_SECONDS = 86_400;
const HTTP_SETTINGS = Object.values(HTTP_LISTENER_SETTINGS);

export function checkSecurity(facts: ClusterFacts): readonly Check[] {
  const rules = [PEER_PORT, CLIENT_TLS, CLIENT_LOGIN, HTTP_TLS, HTTP_LOGIN, CERTIFICATES];
  return [...rules.map((rule) => judgeEachBroker(facts, rule)), checkAcls(facts)];
}

const PEER_PORT: BrokerRule = {
  check: "peer port",
  passed: "each broker has a fixed port for other brokers, which always has TLS",
  remedy: "set peer.listener=:9192, and open that port only to the other brokers",
  findFault: (broker) =>
    ifRead(pickSettings(broker, "peer.listener"), ([text]) =>
      ifRead(
        tryParse("peer.listener", () => parsePeerListener(text || null, "the broker", [])),
        ({ port }) => (port === 0 ? "peer.listener takes any free port" : undefined),
      ),
    ),
};

function findListeners(broker: BrokerFacts): Read<readonly ListenerConfig[]> {
  const values = pickSettings(broker, "listeners", "listener.security.protocol.map", "controller.listener.names");
  if (values instanceof Unread) return values;
  const [listeners, protocolMap, controllers] = values;
  // Replace the hosts 0.0.0.0 and :: by an empty host, which also means all interfaces. `parseListeners` would reject 0.0.0.0, because it
  // gets no advertised listeners here and would have to advertise that address. The checks only need to know whether a host is loopback.
  const opened = listeners.replace(/:\/\/(?:0\.0\.0\.0|\[?::\]?)(?=:\d+\s*(?:,|$))/g, "://");
  const input = { listeners: opened, advertised: null, protocolMap, controllerNames: splitList(controllers), sourceOf: () => "the broker" };
  return tryParse("listeners", () => parseListeners(input).listeners);
}

/** Judges each Kafka listener that other machines can reach. */
function judgeListeners(broker: BrokerFacts, findFault: (listener: ListenerConfig) => Fault): Fault {
  return ifRead(findListeners(broker), (all) => findWorst(all.filter(({ host }) => !isLoopbackHost(host)).map(findFault)));
}

const CLIENT_TLS: BrokerRule = {
  check: "client tls",
  passed: "no Kafka listener on the network lacks TLS",
  remedy: "change to SASL_SSL or SSL (docs/security.md#introduce-acls-on-a-running-cluster)",
  findFault: (broker) =>
    judgeListeners(broker, ({ name, securityProtocol }) => (securityProtocol.endsWith("SSL") ? undefined : `listener ${name} has no TLS`)),
};

const CLIENT_LOGIN: BrokerRule = {
  check: "client login",
  passed: "no Kafka listener on the network lacks a login",
  remedy: "change to SASL_SSL, or to SSL with ssl.client.auth=required (docs/security.md#introduce-acls-on-a-running-cluster)",
  findFault: (broker) =>
    judgeListeners(broker, ({ name, securityProtocol }) => {
      if (securityProtocol.startsWith("SASL")) return undefined;
      const clientAuth = securityProtocol === "SSL" ? findClientAuth(broker, name) : "none";
      return ifRead(clientAuth, (value) => (value.toLowerCase() === "required" ? undefined : `listener ${name} needs no login`));
    }),
};

/** Returns the `ssl.client.auth` of a listener. The listener's own setting overrides the general one. */
function findClientAuth(broker: BrokerFacts, listener: string): Read<string> {
  const { startSettings } = broker;
  if (startSettings instanceof Unread) return startSettings;
  const own = `listener.name.${listener.toLowerCase()}.ssl.client.auth`;
  const values = startSettings.has(own) ? pickSettings({ settings: startSettings }, own) : pickSettings(broker, "ssl.client.auth");
  return values instanceof Unread ? values : values[0];
}

const HTTP_TLS: BrokerRule = {
  check: "http tls",
  passed: "no HTTP listener on the network lacks TLS",
  remedy: "write https://HOST:PORT (docs/security.md#http)",
  findFault: (broker) =>
    findWorst(
      HTTP_SETTINGS.map((name) =>
        ifRead(pickSettings(broker, name), ([text]) => {
          if (/^https:/i.test(text)) return undefined;
          const place = tryParse(name, () => parseHttpListener(name, text.replace(/^http:\/\//i, ""), "the broker"));
          return ifRead(place, (found) => (found === undefined || isLoopbackHost(found.host) ? undefined : `${name} has no TLS`));
        }),
      ),
    ),
};

/**
 * The check that the HTTP listeners need a login. Only `console.access=open` fails it, even on loopback, because a proxy may expose that
 * listener. With `console.access=auto`, a listener that other machines can reach always needs a login.
 */
const HTTP_LOGIN: BrokerRule = {
  check: "http login",
  passed: "neither the console nor the schema registry is open to the network",
  remedy: "remove console.access=open",
  findFault: (broker) =>
    ifRead(pickSettings(broker, "console.access", ...HTTP_SETTINGS), ([access, ...listeners]) =>
      access.toLowerCase() === "open" && listeners.some((text) => text !== "") ? "console.access=open" : undefined,
    ),
};

const CERTIFICATES: BrokerRule = {
  check: "certificates",
  passed: "no certificate expires soon",
  remedy: "replace the file at ssl.keystore.location; the broker needs no restart",
  findFault: (broker) => (hasNoCertificate(broker) ? undefined : findWorst([findExpiryFault(broker), findRenewalFault(broker)])),
};

/** Returns whether the broker has no TLS listener, and so no metrics about certificates. Other rows report the lack of TLS. */
function hasNoCertificate(broker: BrokerFacts): boolean {
  const [kafka, http] = [findListeners(broker), pickSettings(broker, ...HTTP_SETTINGS)];
  if (kafka instanceof Unread || http instanceof Unread) return false;
  return !kafka.some(({ securityProtocol }) => securityProtocol.endsWith("SSL")) && !http.some((text) => /^https:/i.test(text));
}

/** Returns a fault if a broker's TLS certificate is due for renewal, as the alert WeirCertificateExpires does. */
function findExpiryFault(broker: BrokerFacts): Fault {
  return ifRead(findSamples(broker, "weir_certificate_expiry_seconds"), (seconds) => {
    const days = Math.min(...seconds) / DAY_SECONDS;
    const due = findSamples(broker, "weir_certificate_renewal_due_seconds");
    if (due instanceof Unread) return due;
    if (Math.min(...due) > 0) return undefined;
    return days <= 0 ? "a certificate has expired" : `a certificate expires within ${counted(Math.ceil(days), "day")}`;
  });
}

function findRenewalFault(broker: BrokerFacts): Fault {
  return ifRead(findSamples(broker, "weir_certificate_renewal_failed"), (failures) =>
    failures.includes(1) ? "the new files of a certificate cannot be used" : undefined,
  );
}

const AUTHORIZER: BrokerRule = {
  check: "acls",
  passed: "each broker denies what no ACL allows",
  remedy: "enforce ACLs on every broker (docs/security.md#introduce-acls-on-a-running-cluster)",
  findFault: (broker) =>
    findWorst([
      ifRead(pickSettings(broker, "authorizer.class.name"), ([name]) => (name === "" ? "there is no authorizer" : undefined)),
      ...["authorizer.log.only", "allow.everyone.if.no.acl.found"].map((name) =>
        ifRead(pickSettings(broker, name), ([value]) => (value.toLowerCase() === "false" ? undefined : `${name}=${value}`)),
      ),
      ifRead(pickSettings(broker, "super.users"), ([users]) =>
        users.split(";").some((user) => user.trim() === ANONYMOUS) ? `${ANONYMOUS} is a super user` : undefined,
      ),
    ]),
};

/**
 * Returns whether an ACL for `User:ANONYMOUS` or `User:*` allows too much. The only acceptable case is `User:*` on one named resource or
 * prefix, which may be open to everyone on purpose.
 */
const isTooWide = ({ principal, resourceType, resourceName }: Acl): boolean =>
  principal !== EVERY_USER || resourceType === AclResource.CLUSTER || resourceName === WILDCARD;

function checkAcls(facts: ClusterFacts): Check {
  const ofBrokers = judgeEachBroker(facts, AUTHORIZER);
  const { publicAcls } = facts;
  if (ofBrokers.verdict === "failed") return ofBrokers;
  if (publicAcls instanceof Unread) return ofBrokers.verdict === "ok" ? unread(AUTHORIZER.check, publicAcls) : ofBrokers;
  const [first, ...others] = publicAcls.filter(isTooWide);
  if (first === undefined) return ofBrokers;
  const more = others.length === 0 ? "" : `, and ${others.length} more`;
  return failed(AUTHORIZER.check, `${describe(first)}${more}`, "grant permissions to named users, and remove these with `weir acl remove`");
}
