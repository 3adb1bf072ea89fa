/**
 * Some security variables of Kafka's container images are not the names of settings. The start scripts of Confluent's, Apache's and
 * Bitnami's images turn them into settings, and so does this file. A setting that is given by its own name wins, as in Bitnami's image. The
 * TLS variables apply only if a listener has TLS, and the user variables only if one has SASL.
 */

import { basename, join } from "node:path";
import type { Environment } from "../../base/system/process-environment.ts";
import { mayBeLate } from "../../base/trouble.ts";
import { SETTINGS } from "../settings.ts";
import { type ConfigFiles, decodeSecret, describeFileError, exists } from "../sources/config-files.ts";
import { readEnvironment, sourceOfVariable } from "../sources/environment.ts";
import type { ConfigProviders, ProviderWorld } from "../sources/providers.ts";
import { isFromFile } from "../sources/sources.ts";
import type { SetValue } from "../values.ts";
import { jaasKeyOf, PLAIN_MODULE, USER_OPTION } from "./jaas-settings.ts";
import { renderJaasEntry } from "./jaas-syntax.ts";
import type { ListenerPlan, SaslListener } from "./listener-plan.ts";
import { ignoredSecurity, isSecurityKey } from "./security-settings.ts";

/** The directory in which Confluent's and Apache's container images expect key stores and password files. */
const SECRETS_DIRECTORY = "/etc/kafka/secrets";
const SECRET_FILES = [
  ["KAFKA_SSL_KEYSTORE_FILENAME", "ssl.keystore.location"],
  ["KAFKA_SSL_TRUSTSTORE_FILENAME", "ssl.truststore.location"],
] as const;
const PASSWORD_FILES = [
  ["KAFKA_SSL_KEYSTORE_CREDENTIALS", "ssl.keystore.password"],
  ["KAFKA_SSL_KEY_CREDENTIALS", "ssl.key.password"],
  ["KAFKA_SSL_TRUSTSTORE_CREDENTIALS", "ssl.truststore.password"],
] as const;

const BITNAMI_VARIABLE = /^KAFKA_(CFG_|TLS_(TYPE|TRUSTSTORE_FILE|(.+_)?CLIENT_AUTH)|CERTIFICATE_PASSWORD|CLIENT_USERS|MOUNTED_CONF_DIR)/;
const BITNAMI_MECHANISMS = "PLAIN,SCRAM-SHA-256,SCRAM-SHA-512";
/**
 * The settings that say at which listener and with which mechanism the container image's inter-broker account can log in. They have no
 * other effect in Weir.
 */
const BROKER_LOGIN = { listener: "inter.broker.listener.name", mechanism: "sasl.mechanism.inter.broker.protocol" };
/** The settings that cannot be given by a `_FILE` variable, because they take effect before any such file is read. */
const READ_EARLIER = ["config.providers", "listener.security.protocol.map"];
const CLIENT_AUTH = "ssl.client.auth";
const KEY_STORE = ["ssl.keystore.location", "ssl.keystore.key", "ssl.certificate.location"];
const TRUST_STORE = ["ssl.truststore.location", "ssl.truststore.certificates", "ssl.ca.location"];

/** A user whose SCRAM credentials are created at the start if they are missing. */
export interface ImageUser {
  readonly user: string;
  readonly password: string;
  /** The SCRAM mechanism in upper case, such as "SCRAM-SHA-256". */
  readonly mechanism: string;
}

/**
 * Translates the security variables of Kafka's container images into settings, and adds those to `given`. All methods may throw Trouble
 * "config-security-ignored".
 */
export class ImageVariables {
  /** The variables that were applied. */
  readonly used = new Set<string>();
  readonly #given: Map<string, SetValue>;
  readonly #environment: Environment;
  readonly #files: ConfigFiles;
  readonly #providers: ConfigProviders;
  readonly #isBitnami: boolean;

  constructor(given: Map<string, SetValue>, { environment, files }: ProviderWorld, providers: ConfigProviders) {
    this.#providers = providers;
    this.#given = given;
    this.#environment = environment;
    this.#files = files;
    this.#isBitnami = Object.keys(environment).some((name) => BITNAMI_VARIABLE.test(name));
  }

  /**
   * Throws if `ALLOW_PLAINTEXT_LISTENER` is set to "no" and no listener has TLS or SASL. Older Bitnami images refuse to start in that case
   * too.
   */
  refusePlaintext({ hasTls, hasSasl }: ListenerPlan): void {
    if (hasTls || hasSasl || !/^(no|false|0)$/i.test(this.#environment.ALLOW_PLAINTEXT_LISTENER ?? "")) return;
    throw ignoredSecurity("ALLOW_PLAINTEXT_LISTENER forbids a broker without TLS and SASL", "set listeners, or set the variable to yes");
  }

  /** Applies the environment variables `NAME_FILE` of security settings. Such a variable names a file that contains the value of `NAME`. */
  addFileVariables(plan: ListenerPlan): void {
    for (const { key: fileKey, value: path, variable } of readEnvironment(this.#environment)) {
      if (!variable.endsWith("_FILE") || SETTINGS.has(fileKey) || path === "") continue;
      const key = plan.correctKey(fileKey.slice(0, -".file".length));
      const isNeeded = /^ssl\./.test(key) ? plan.hasTls : /^sasl\./.test(key) ? plan.hasSasl : !plan.isOfController(key);
      if (!isSecurityKey(key) || !isNeeded) continue;
      if (READ_EARLIER.includes(key)) throw ignoredSecurity(`${variable} is not supported`, `set ${key} itself`);
      this.#given.delete(plan.correctKey(fileKey));
      if (this.#given.get(key)?.source !== "--override") this.#given.set(key, this.#readFile(variable, path));
    }
  }

  addTls(plan: ListenerPlan): void {
    if (plan.hasTls) {
      this.#addClientAuth(CLIENT_AUTH, this.#take("KAFKA_TLS_CLIENT_AUTH"));
      this.#addSecretsDirectory();
      if (this.#isBitnami) this.#addBitnamiStores();
    } else if (!plan.hasTlsController) this.#refuseClientAuth("KAFKA_TLS_CLIENT_AUTH", "no listener has TLS");
    for (const variable of new Set(Object.keys(this.#environment).map((name) => name.replace(/_FILE$/, "")))) {
      const name = /^KAFKA_TLS_(.+)_CLIENT_AUTH$/.exec(variable)?.[1];
      if (name === undefined) continue;
      const key = plan.correctKey(`listener.name.${name.toLowerCase().replaceAll("_", ".")}.${CLIENT_AUTH}`);
      if (plan.isOfController(key)) continue;
      if (plan.findOwner(key)?.hasTls === true) this.#addClientAuth(key, this.#take(variable));
      else this.#refuseClientAuth(variable, `no listener with TLS is named ${name}`);
    }
  }

  /** Sets `sasl.enabled.mechanisms` to the default of Bitnami's image, if Bitnami's variables are in use and the setting is empty. */
  addMechanisms(): void {
    if (this.#isBitnami) this.#fill("sasl.enabled.mechanisms", () => ({ value: BITNAMI_MECHANISMS, source: "default of Bitnami's image" }));
  }

  /**
   * Returns the environment, with `KAFKA_OPTS` and `JAVA_TOOL_OPTIONS` read from files if their `_FILE` variables are set, as in Bitnami's
   * image.
   */
  readJavaEnvironment(): Environment {
    const fromFiles = ["KAFKA_OPTS", "JAVA_TOOL_OPTIONS"].filter((name) => this.#environment[`${name}_FILE`]);
    return { ...this.#environment, ...Object.fromEntries(fromFiles.map((name) => [name, this.#take(name)?.value])) };
  }

  findJaasFile(): SetValue | undefined {
    return this.#isBitnami ? this.#findMounted("kafka_jaas.conf") : undefined;
  }

  /**
   * Adds the users from the variables of Bitnami's image. The SCRAM users are returned, to be created at the start. PLAIN accepts those
   * too. Only the others are written into a JAAS entry for each listener that has none, because the entry would keep a password valid after
   * its user's deletion.
   */
  addUsers(listeners: readonly SaslListener[]): readonly ImageUser[] {
    const lacksUsers = ({ name, mechanisms }: SaslListener): boolean =>
      mechanisms.some((each) => each.startsWith("scram") || (each === "plain" && !this.#isAnySet([jaasKeyOf(name, each)])));
    if (!listeners.some(lacksUsers)) return [];
    const clients = this.#takeUsers("KAFKA_CLIENT_USERS", "KAFKA_CLIENT_PASSWORDS");
    // The image's inter-broker account is created too. Weir's brokers do not need it, but administrators log in with it.
    const brokerListener = (this.#given.get(BROKER_LOGIN.listener)?.value ?? "INTERNAL").trim().toLowerCase();
    const password = listeners.some(({ name }) => name === brokerListener) ? this.#take("KAFKA_INTER_BROKER_PASSWORD") : undefined;
    const broker = password === undefined ? [] : [[this.#take("KAFKA_INTER_BROKER_USER")?.value ?? "user", password.value] as const];
    const brokerMechanism = this.#given.get(BROKER_LOGIN.mechanism)?.value.trim().toLowerCase();
    const scram = [...new Set(listeners.flatMap(({ mechanisms }) => mechanisms))].filter((mechanism) => mechanism.startsWith("scram"));
    const stored = scram.flatMap((mechanism) =>
      [...new Map([...(mechanism === brokerMechanism ? broker : []), ...clients])].map(([user, secret]) => ({
        user,
        password: secret,
        mechanism: mechanism.toUpperCase(),
      })),
    );
    for (const { name } of listeners.filter(({ mechanisms }) => mechanisms.includes("plain"))) {
      const options = [...clients, ...(name === brokerListener ? broker : [])]
        .filter(([user]) => !stored.some((each) => each.user === user))
        .map(([user, secret]) => [USER_OPTION + user, secret] as const);
      const entry = { value: renderJaasEntry(PLAIN_MODULE, options), source: sourceOfVariable("KAFKA_CLIENT_USERS") };
      if (options.length > 0) this.#fill(jaasKeyOf(name, "plain"), () => entry);
    }
    return stored;
  }

  #addSecretsDirectory(): void {
    // The container images open the trust store only to verify client certificates. Without `ssl.client.auth`, its files need not exist.
    const checksClients = [...this.#given].some(([key, { value }]) => key.endsWith(CLIENT_AUTH) && !/^(none)?$/i.test(value.trim()));
    const isNeeded = ([, key]: readonly [string, string]): boolean => checksClients || !key.includes("trust");
    for (const [variable, key] of SECRET_FILES.filter(isNeeded)) {
      const name = this.#environment[variable];
      if (!name || this.#isAnySet(key.includes("trust") ? TRUST_STORE : KEY_STORE)) continue;
      this.used.add(variable);
      this.#given.set(key, { value: join(SECRETS_DIRECTORY, name), source: sourceOfVariable(variable) });
    }
    for (const [variable, key] of PASSWORD_FILES.filter(isNeeded)) {
      const name = this.#environment[variable];
      if (!name || this.#isOfPemFile(key)) continue;
      const path = join(SECRETS_DIRECTORY, name);
      // Require the password file only if the key store or trust store is also set by the container image's `KAFKA_SSL_*_FILENAME`
      // variable. A store that is set by `ssl.*.location` may need no password, and the image's secrets directory may not exist then.
      const store = key.includes("trust") ? "KAFKA_SSL_TRUSTSTORE_FILENAME" : "KAFKA_SSL_KEYSTORE_FILENAME";
      if (this.used.has(store) || exists(this.#files, path)) this.#fill(key, () => this.#readFile(variable, path, SECRETS_DIRECTORY));
    }
  }

  #addBitnamiStores(): void {
    const type = this.#take("KAFKA_TLS_TYPE");
    const isPem = type?.value.toUpperCase() === "PEM";
    const keyStore = this.#findMounted(`certs/kafka.keystore.${isPem ? "pem" : "jks"}`);
    const hasOwnKeyStore = [...this.#given.keys()].some((key) => KEY_STORE.some((each) => key.endsWith(each)));
    if (keyStore === undefined && type !== undefined && !hasOwnKeyStore) {
      const files = isPem ? "kafka.keystore.pem and kafka.keystore.key" : "kafka.keystore.jks";
      const remedy = `mount ${files} in ${this.#listDirectories()[0]}/certs, or set ssl.keystore.location`;
      throw ignoredSecurity(`a listener has TLS, and there is no key store for KAFKA_TLS_TYPE`, remedy);
    }
    if (keyStore !== undefined && !this.#isAnySet(KEY_STORE)) {
      this.#given.set("ssl.keystore.location", keyStore);
      if (isPem) this.#given.set("ssl.keystore.key.location", { ...keyStore, value: keyStore.value.replace(/pem$/, "key") });
    }
    if (!this.#isAnySet(TRUST_STORE)) {
      const named = this.#take("KAFKA_TLS_TRUSTSTORE_FILE");
      const isThere = named !== undefined && exists(this.#files, named.value);
      const name = basename(named?.value ?? `kafka.truststore.${isPem ? "pem" : "jks"}`);
      const trustStore = isThere ? named : (this.#findMounted(`certs/${name}`) ?? named);
      if (trustStore !== undefined) this.#given.set("ssl.truststore.location", trustStore);
    }
    const password = this.#take("KAFKA_CERTIFICATE_PASSWORD");
    const keys = isPem ? ["ssl.key.password"] : ["ssl.key.password", "ssl.keystore.password", "ssl.truststore.password"];
    for (const key of keys.filter((each) => !this.#isOfPemFile(each))) this.#fill(key, () => password);
    // Unlike Kafka, Bitnami's image requires client certificates by default.
    if (keyStore !== undefined) this.#fill(CLIENT_AUTH, () => ({ value: "required", source: "default of KAFKA_TLS_CLIENT_AUTH" }));
  }

  /** Sets `ssl.client.auth` from an image's variable. Like every variable, it overrides the properties file. */
  #addClientAuth(key: string, set: SetValue | undefined): void {
    const present = this.#given.get(key);
    if (set !== undefined && (present === undefined || isFromFile(present))) this.#given.set(key, set);
  }

  #refuseClientAuth(variable: string, reason: string): void {
    if ((this.#take(variable)?.value.trim().toLowerCase() ?? "none") === "none") return;
    const remedy = "give the listener the protocol SSL in listeners or listener.security.protocol.map, or remove the variable";
    throw ignoredSecurity(`${variable} asks for client certificates, and ${reason}`, remedy);
  }

  /**
   * Returns the name and password of each user. Each needs a password, because the image's old default password is public and is not
   * applied here.
   */
  #takeUsers(namesVariable: string, passwordsVariable: string): readonly (readonly [string, string])[] {
    const [names = [], passwords = []] = [namesVariable, passwordsVariable].map(
      (variable) => this.#take(variable)?.value.match(/[^\s,;]+/g) ?? [],
    );
    if (names.length === passwords.length) return names.map((name, index) => [name, passwords[index] ?? ""]);
    throw ignoredSecurity(
      `${namesVariable} has ${names.length} names, and ${passwordsVariable} has ${passwords.length} passwords`,
      "give each user one password; commas, semicolons and spaces separate them",
    );
  }

  #listDirectories(): readonly string[] {
    return [this.#take("KAFKA_MOUNTED_CONF_DIR")?.value ?? "/bitnami/kafka/config", "/opt/bitnami/kafka/config"];
  }

  #findMounted(name: string): SetValue | undefined {
    const path = this.#listDirectories()
      .map((directory) => join(directory, name))
      .find((each) => exists(this.#files, each));
    return path === undefined ? undefined : { value: path, source: "the directory of Bitnami's image" };
  }

  /**
   * Returns whether this password setting belongs to a store that is a PEM file. The images set a password for every store, but Weir
   * rejects one for a PEM file, so it must be left out.
   */
  #isOfPemFile(passwordKey: string): boolean {
    if (!passwordKey.endsWith("store.password")) return false;
    const locationKey = passwordKey.replace(/password$/, "location");
    return [...this.#given].some(([key, { value }]) => {
      try {
        return key.endsWith(locationKey) && Buffer.from(this.#files.read(value.trim())).includes("-----BEGIN");
      } catch {
        // Ignore a store that cannot be read. The listener reports that error when it opens the store.
        return false;
      }
    });
  }

  #isAnySet(keys: readonly string[]): boolean {
    return keys.some((key) => (this.#given.get(key)?.value.trim() ?? "") !== "");
  }

  #fill(key: string, read: () => SetValue | undefined): void {
    const set = this.#isAnySet([key]) ? undefined : read();
    if (set !== undefined) this.#given.set(key, set);
  }

  /** Reads a variable of Bitnami's image, or the file that its `_FILE` variant names. Returns undefined if it is empty or not set. */
  #take(variable: string): SetValue | undefined {
    const [value, path] = [this.#environment[variable], this.#environment[`${variable}_FILE`]];
    if (value !== undefined) this.used.add(variable);
    if (path) return this.#readFile(`${variable}_FILE`, path);
    return value ? this.#providers.resolve(variable, { value, source: sourceOfVariable(variable) }) : undefined;
  }

  /**
   * Reads a secret from the file that a variable names. An error does not show the path, because people put the password itself into such
   * variables.
   */
  #readFile(variable: string, path: string, directory?: string): SetValue {
    this.used.add(variable);
    let bytes: Uint8Array;
    try {
      bytes = this.#files.read(path);
    } catch (error) {
      const remedy = `set it to the name of a file${directory === undefined ? "" : ` in ${directory}`} that this user may read`;
      throw mayBeLate(ignoredSecurity(`the file that ${variable} names cannot be read: ${describeFileError(error)}`, remedy));
    }
    const value = decodeSecret(bytes, (problem, remedy) => ignoredSecurity(`the file that ${variable} names ${problem}`, remedy));
    return this.#providers.resolve(variable, { value, source: sourceOfVariable(variable), isIndirect: true });
  }
}
