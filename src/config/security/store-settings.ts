/**
 * The settings that say where the TLS keys and certificates of listeners and CLI commands are. Both Kafka's and librdkafka's names are
 * accepted. Weir adds `ssl.keystore.key.location`, for a key in a file of its own. The values hold secrets, and are never logged or stored.
 */

/**
 * The setting names for each part of a key store and a trust store, Kafka's name first. The names that end with `.pem` work only for CLI
 * commands.
 */
const NAMES = {
  keystore: {
    location: ["ssl.keystore.location", "ssl.certificate.location"],
    certificateChain: ["ssl.keystore.certificate.chain", "ssl.certificate.pem"],
    keyLocation: ["ssl.keystore.key.location", "ssl.key.location"],
    key: ["ssl.keystore.key", "ssl.key.pem"],
    password: ["ssl.keystore.password"],
    keyPassword: ["ssl.key.password"],
  },
  truststore: {
    location: ["ssl.truststore.location", "ssl.ca.location"],
    certificates: ["ssl.truststore.certificates", "ssl.ca.pem"],
    password: ["ssl.truststore.password"],
  },
} as const;

type Store<Part extends string> = { readonly [Each in Part]?: string | undefined } & {
  /**
   * The setting names that the user has actually written, where they are alternative names such as librdkafka's. Error messages quote them.
   */
  readonly names?: { readonly [Each in Part]?: string };
};

export type KeystoreConfig = Store<keyof typeof NAMES.keystore>;
export type TruststoreConfig = Store<keyof typeof NAMES.truststore>;

export interface StoresConfig {
  readonly keystore: KeystoreConfig;
  readonly truststore: TruststoreConfig;
}

/**
 * Looks up one part of a key store or trust store, given the alternative setting names for that part. Returns the name and value of the one
 * that applies, or undefined if none is set.
 */
export type FindStoreSetting = (names: readonly string[]) => { readonly name: string; readonly value: string } | undefined;

export function readKeystore(find: FindStoreSetting): KeystoreConfig {
  return readStore(NAMES.keystore, find);
}

export function readTruststore(find: FindStoreSetting): TruststoreConfig {
  return readStore(NAMES.truststore, find);
}

function readStore<Part extends string>(table: Readonly<Record<Part, readonly string[]>>, find: FindStoreSetting): Store<Part> {
  const values: { [Each in Part]?: string | undefined } = {};
  const names: { [Each in Part]?: string } = {};
  for (const part of Object.keys(table) as Part[]) {
    const found = find(table[part]);
    values[part] = found?.value;
    if (found !== undefined && found.name !== table[part][0]) names[part] = found.name;
  }
  return Object.keys(names).length === 0 ? values : { ...values, names };
}

/** Lists the files of the key store and the trust store. */
export function listStoreFiles({ keystore, truststore }: StoresConfig): readonly string[] {
  return [keystore.location, keystore.keyLocation, truststore.location].filter((path) => path !== undefined);
}

/** Returns whether `key` is a setting of a key store or trust store, with or without a listener's prefix. */
export function isStoreSetting(key: string): boolean {
  const names = [...Object.values(NAMES.keystore), ...Object.values(NAMES.truststore)].flat();
  return names.some((name) => key === name || key.endsWith(`.${name}`));
}
