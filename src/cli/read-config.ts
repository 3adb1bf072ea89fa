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
  /** Whether this process ran a broker before, which left the cluster after the cloud's termination notice. */
  readonly isAfterNotice?: boolean;
  /** The settings come from the process that has started this one (`inheritance.ts`). */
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
 * Builds a configuration from the settings of another one, without reading their files again. Throws a Trouble with exit code 2 if it is
 * invalid.
 */
export function buildConfig(values: BrokerConfig["values"], overrides: readonly string[]): BrokerConfig {
  return overrideConfig(values, { overrides, ...readMachine(), hostName: hostname() });
}

function readInput(options: StartOptions): ConfigInput {
  // The command line is checked before the file is read. In `--override KEY VALUE`, the value is mistaken for the file's name, and the
  // error about that file would reveal it.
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

/** Returns each broker's own settings with `brokers=N`. The list is empty for a single broker. Throws a Trouble with exit code 2. */
export function listBrokers(config: BrokerConfig, owners?: DeviceOwners): readonly BrokerShare[] {
  return shareAmongBrokers(config, readMachine(), owners);
}

/** Returns the warnings about how `count` brokers use this machine. */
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
 * Returns the `weir restore` command for this cluster. It repeats only the override of `object.store`, because the command is logged and
 * other overrides may hold secrets.
 */
export function describeRestore({ configFile, overrides }: StartOptions): string {
  const file = configFile === undefined ? [] : [`--config ${toShellWord(configFile)}`];
  const store = overrides
    .filter((override) => override.startsWith("object.store="))
    .map((override) => `--override ${toShellWord(override)}`);
  return ["weir restore", ...file, ...store].join(" ");
}
