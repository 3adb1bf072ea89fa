/** The settings that a Weir process passes to its child processes. `machine/own-program.ts` has the code that sends and receives them. */
import { ignoreTrouble } from "../base/trouble.ts";
import type { MachineWals } from "../broker/start/surplus-wals.ts";
import type { WorldInheritance } from "../broker/system-world.ts";
import type { BrokerConfig } from "../config/broker-config.ts";
import { listHttpListeners } from "../config/security/http-listeners.ts";
import { isStoreSetting } from "../config/security/store-settings.ts";
import type { SetValue } from "../config/values.ts";
import { readInheritance } from "../machine/own-program.ts";
import { loadTls } from "../security/certificates.ts";
import type { FirstUser } from "../security/first-users.ts";
import { buildConfig, readBrokerConfig, type StartOptions } from "./read-config.ts";

export interface Inheritance extends WorldInheritance {
  /** The same as `BrokerConfig.values`, with placeholders resolved. */
  readonly values: ReadonlyMap<string, SetValue>;
  readonly firstUsers: readonly FirstUser[];
  /** The WALs of all brokers on this machine, which the broker gets in its `StartOptions`. */
  readonly machineWals?: MachineWals | undefined;
  /** True if `brokers=N` has counted this broker's node id up from that of the machine's first broker. */
  readonly isIdCounted?: boolean;
  /** The file in which the supervisor lists its brokers that are down (`machine/down-brokers.ts`). */
  readonly downBrokersPath?: string | undefined;
  /** The command-line options of the original `weir start`. A child process needs them to read the configuration again. */
  readonly origin: StartOptions;
}

/**
 * Builds a child process's configuration from the settings that its parent has passed. `overrides` come from the child's own command line.
 * Throws a Trouble with exit code 2 if they are invalid.
 */
export function inherit(overrides: readonly string[]): { readonly config: BrokerConfig; readonly inheritance: Inheritance } {
  const inherited = readInheritance() as Inheritance;
  const config = buildConfig(inherited.values, overrides);
  return { config, inheritance: { ...inherited, values: config.values } };
}

/**
 * Updates the key store settings for a broker that is started long after the configuration was read. Key stores may have been renewed
 * meanwhile, with another password or file name. If the inherited settings no longer open the key stores, the key store settings are read
 * again from the current configuration. All other settings stay as inherited.
 */
export function followKeyStores(inheritance: Inheritance): Inheritance {
  if (opensKeyStores(inheritance.values)) return inheritance;
  const present = unlessTrouble(() => readBrokerConfig(inheritance.origin).config.values);
  if (present === undefined) return inheritance;
  const kept = [...inheritance.values].filter(([key]) => !isStoreSetting(key));
  const values = new Map([...kept, ...[...present].filter(([key]) => isStoreSetting(key))]);
  return opensKeyStores(values) ? { ...inheritance, values } : inheritance;
}

function opensKeyStores(values: Inheritance["values"]): boolean {
  const open = (): true => {
    const config = buildConfig(values, []);
    const settings = [...config.listeners.map(({ security }) => security?.tls), ...listHttpListeners(config).map(({ tls }) => tls)];
    for (const tls of settings) if (tls !== undefined) loadTls(tls);
    return true;
  };
  return unlessTrouble(open) ?? false;
}

function unlessTrouble<Value>(read: () => Value): Value | undefined {
  try {
    return read();
  } catch (error) {
    return ignoreTrouble(error);
  }
}
