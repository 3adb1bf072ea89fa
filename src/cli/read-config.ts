/** Reads a broker's configuration from the command line, its file, the environment and the limits of the machine. */

import { availableParallelism, hostname } from "node:os";
import { resolve } from "node:path";
import { readProcessEnvironment } from "../base/system/process-environment.ts";
import { tryReadFile } from "../base/system/try-read-file.ts";
import { toShellWord } from "../base/text/shell-word.ts";
import type { MachineWals } from "../broker/start/surplus-wals.ts";
import type { BrokerConfig } from "../config/broker-config.ts";
import type { ConfigWarning } from "../config/config-warnings.ts";
import { type ConfigInput, type LoadedConfig, loadConfig, overrideConfig, readCommandLine } from "../config/load-config.ts";
import { listUndividedLimits } from "../config/machine-share.ts";
import { readCoreLimit, readMemoryLimitBytes } from "../config/memory-limit.ts";
import { type BrokerShare, type DeviceOwners, explainFewerBrokers, type Machine, shareAmongBrokers } from "../config/several-brokers.ts";
import { SYSTEM_FILES } from "../config/sources/config-files.ts";
import { listDevices, parseWal } from "../config/storage-urls.ts";
import { getWalKind } from "../config/wal-kinds.ts";
import { readPropertiesFile } from "./properties-file.ts";

export interface StartOptions {
  readonly configFile: string | undefined;
  readonly overrides: readonly string[];
  readonly inMemory: boolean;
  /** Whether the command is `weir local --all-interfaces`. */
  readonly isPublished?: boolean;
  /** The values of `--add-scram`. */
  readonly firstUsers?: readonly string[];
  /** Process id of the supervisor of several brokers. */
  readonly parentId?: number;
  /** Whether the broker is being started again after it left the cluster because the cloud had announced the machine's termination. */
  readonly isAfterNotice?: boolean;
  /** Whether this is a child process that gets its settings from its parent, instead of reading them (`inheritance.ts`). */
  readonly inherits?: boolean;
}

/** Reads the configuration for commands that work on a broker's WAL or bucket and serve no clients. Throws a Trouble with exit code 2. */
export function readConfig(options: StartOptions): LoadedConfig {
  return loadConfig({ ...readInput(options), opensNoListener: true });
}

/** Reads the configuration as a broker does, with all security checks. Throws a Trouble with exit code 2. */
export function readBrokerConfig(options: StartOptions): LoadedConfig {
  return loadConfig(readInput(options));
}

/**
 * Builds a broker's configuration from `values`, the settings of a configuration that was loaded before, and from `overrides`. No file is
 * read again. Throws a Trouble with exit code 2 if the result is invalid.
 */
export function buildConfig(values: BrokerConfig["values"], overrides: readonly string[]): BrokerConfig {
  return overrideConfig(values, { overrides, ...readMachine(), hostName: hostname() });
}

function readInput(options: StartOptions): ConfigInput {
  // The overrides are validated before the configuration file is read. If the user writes `--override KEY VALUE` instead of `KEY=VALUE`,
  // VALUE is taken for the file's name. The error about that file would then print VALUE, which may be a secret.
  readCommandLine(options);
  return {
    ...(options.configFile === undefined ? {} : { file: readPropertiesFile("--config", options.configFile) }),
    environment: readProcessEnvironment(),
    files: SYSTEM_FILES,
    overrides: options.overrides,
    inMemory: options.inMemory,
    isPublished: options.isPublished,
    ...readMachine(),
    hostName: hostname(),
  };
}

/**
 * Returns the node id and the individual settings of each broker that this machine runs with the setting `brokers=N`. The list is empty for
 * a single broker. Throws a Trouble with exit code 2.
 */
export function listBrokers(config: BrokerConfig, owners?: DeviceOwners): readonly BrokerShare[] {
  return shareAmongBrokers(config, readMachine(), owners);
}

/**
 * Returns the configuration warnings for a machine that runs `count` brokers. They say why it runs fewer brokers than expected, or name
 * limits that are not divided among the brokers.
 */
export function listMachineWarnings(config: BrokerConfig, count: number): readonly ConfigWarning[] {
  const fewer = explainFewerBrokers(config, readMachine());
  return [...(fewer === undefined ? [] : [{ message: fewer, names: ["brokers"] }]), ...listUndividedLimits(config, count)];
}

/** Lists the WAL devices and files of this machine: those that its brokers use, and the spare ones. `brokers` comes from `listBrokers`. */
export function listMachineWals(config: BrokerConfig, brokers: readonly BrokerShare[]): MachineWals {
  const toPlace = (wal: string): string => getWalKind(parseWal(wal, "the configuration")).describe(resolve);
  if (brokers.length === 0) return { used: [getWalKind(config.wal).describe(resolve)], spare: [] };
  const used = brokers.map(({ wal }) => toPlace(wal));
  return {
    used,
    spare: listDevices(config)
      .map(toPlace)
      .filter((place) => !used.includes(place)),
  };
}

function readMachine(): Machine {
  return { cores: readCoreLimit(tryReadFile, availableParallelism()), memoryLimitBytes: readMemoryLimitBytes(tryReadFile) };
}

/**
 * Returns the `weir restore` command line that a log message suggests for this cluster. Of the `--override` options it includes only
 * `object.store`, because the others may contain secrets.
 */
export function describeRestore({ configFile, overrides }: StartOptions): string {
  const file = configFile === undefined ? [] : [`--config ${toShellWord(configFile)}`];
  const store = overrides
    .filter((override) => override.startsWith("object.store="))
    .map((override) => `--override ${toShellWord(override)}`);
  return ["weir restore", ...file, ...store].join(" ");
}
