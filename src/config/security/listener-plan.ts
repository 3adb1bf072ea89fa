/**
 * Determines which listeners a broker will open, and whether each has TLS or SASL. This is done before the security settings are read,
 * because it decides which settings, variables and files apply.
 */

import { parseListeners } from "../listeners.ts";
import { SETTINGS } from "../settings.ts";
import { type SetValue, splitList } from "../values.ts";
import { HTTP_LISTENER_NAMES, HTTP_LISTENER_SETTINGS } from "./http-listeners.ts";

export interface SaslListener {
  /** The listener's name in lower case, as in `listener.name.NAME.` keys. */
  readonly name: string;
  /** The enabled SASL mechanisms in lower case, as in `listener.name.NAME.MECHANISM.` keys. */
  readonly mechanisms: readonly string[];
}

const PREFIX = "listener.name.";

export interface PlannedListener {
  /** The listener's name in lower case, as in `listener.name.NAME.` keys. */
  readonly name: string;
  readonly hasTls: boolean;
  readonly hasSasl: boolean;
}

export class ListenerPlan {
  /** The listeners that the broker opens: the Kafka listeners, and those HTTP listeners that have TLS. */
  readonly opened: readonly PlannedListener[];
  readonly hasTls: boolean;
  readonly hasSasl: boolean;
  readonly hasTlsController: boolean;
  /**
   * The names of the KRaft controller listeners, which Weir does not open. A Kafka broker's properties file may have settings for them even
   * if `listeners` does not name them.
   */
  readonly #controllers: readonly string[];

  /** Throws the error "config-bad-value" if the listener settings are invalid. */
  constructor(given: ReadonlyMap<string, SetValue>) {
    const get = (key: string): string => given.get(key)?.value.trim() ?? SETTINGS.get(key)?.default ?? "";
    const controllerNames = splitList(get("controller.listener.names"));
    const protocolMap = get("listener.security.protocol.map");
    const { listeners } = parseListeners({
      listeners: splitList(get("listeners")).join(","),
      advertised: get("advertised.listeners") || null,
      protocolMap,
      controllerNames,
      sourceOf: (key) => given.get(key)?.source ?? "default",
    });
    this.opened = [
      ...listeners.map(({ name, securityProtocol: protocol }) => ({
        name: name.toLowerCase(),
        hasTls: protocol.endsWith("SSL"),
        hasSasl: protocol.startsWith("SASL"),
      })),
      ...HTTP_LISTENER_NAMES.filter((name) => /^https:/i.test(get(HTTP_LISTENER_SETTINGS[name]))).map((name) => ({
        name,
        hasTls: true,
        hasSasl: false,
      })),
    ];
    this.hasTls = this.opened.some(({ hasTls }) => hasTls);
    this.hasSasl = this.opened.some(({ hasSasl }) => hasSasl);
    this.#controllers = [...controllerNames, "controller"]
      .map((name) => name.toLowerCase())
      .filter((name) => !this.opened.some((listener) => listener.name === name));
    const protocols = splitList(protocolMap.toLowerCase()).map((entry) => entry.split(":").map((part) => part.trim()));
    this.hasTlsController = protocols.some(([name = "", protocol = ""]) => this.#controllers.includes(name) && protocol.endsWith("ssl"));
  }

  /** Returns the listener that a listener-specific key belongs to. */
  findOwner(key: string): PlannedListener | undefined {
    return this.opened.find(({ name }) => key.startsWith(`${PREFIX}${name}.`));
  }

  isOfController(key: string): boolean {
    return this.#controllers.some((name) => key.toLowerCase().startsWith(`${PREFIX}${name}.`));
  }

  /**
   * Repairs a listener-specific key that came from an environment variable. All its underscores have become dots, also those within the
   * name of a listener or a mechanism. KAFKA_CFG_LISTENER_NAME_SASL_SSL_SCRAM_SHA_256_SASL_JAAS_CONFIG must give
   * `listener.name.sasl_ssl.scram-sha-256.sasl.jaas.config`.
   */
  correctKey(key: string): string {
    if (!key.startsWith(PREFIX)) return key;
    const rest = key.slice(PREFIX.length);
    const dotted = (text: string): string => text.replace(/[_-]/g, ".");
    const [name] = [...this.opened.map((listener) => listener.name), ...this.#controllers]
      .filter((each) => dotted(rest).startsWith(`${dotted(each)}.`))
      .sort((a, b) => b.length - a.length);
    if (name === undefined) return key;
    const own = rest.slice(name.length + 1).replace(/^scram[._]sha[._](\d+)\./, "scram-sha-$1.");
    // A key that already names a valid setting of some listener is not rewritten. For example, with listeners named SASL and SASL_SSL,
    // `listener.name.sasl.ssl.client.auth` stays the setting `ssl.client.auth` of the listener SASL.
    const present = this.findOwner(key);
    return present !== undefined && SETTINGS.has(rest.slice(present.name.length + 1)) ? key : `${PREFIX}${name}.${own}`;
  }

  listSaslListeners(given: ReadonlyMap<string, SetValue>): readonly SaslListener[] {
    const key = "sasl.enabled.mechanisms";
    return this.opened
      .filter(({ hasSasl }) => hasSasl)
      .map(({ name }) => ({
        name,
        mechanisms: splitList((given.get(`${PREFIX}${name}.${key}`) ?? given.get(key))?.value.toLowerCase() ?? "gssapi"),
      }));
  }
}
