/** Loads a broker's configuration from lines, variables and files in memory. */
import { normalize } from "node:path";
import { Trouble } from "../../../src/base/trouble.ts";
import { renderTrouble } from "../../../src/cli/terminal.ts";
import { type LoadedConfig, loadConfig } from "../../../src/config/load-config.ts";
import { parseJaas } from "../../../src/security/jaas.ts";

export const PLAIN = "org.apache.kafka.common.security.plain.PlainLoginModule";
export const SASL = ["listeners=SASL_PLAINTEXT://a:1", "sasl.enabled.mechanisms=PLAIN"];
export const JAAS_KEY = "listener.name.sasl_plaintext.plain.sasl.jaas.config";

export interface Setup {
  readonly lines?: readonly string[];
  readonly environment?: Readonly<Record<string, string>>;
  readonly overrides?: readonly string[];
  /** Content by path. */
  readonly files?: Readonly<Record<string, string | Uint8Array>>;
  readonly opensNoListener?: boolean;
  readonly isPublished?: boolean;
  /** The default is true. `--memory` changes the defaults of some timers. */
  readonly inMemory?: boolean;
}

export function makeFiles(contents: NonNullable<Setup["files"]>) {
  const missing = (path: string): never => {
    throw Object.assign(new Error(`no such file: ${path}`), { code: "ENOENT" });
  };
  return {
    read: (path: string): Uint8Array => Buffer.from(contents[normalize(path)] ?? missing(path)),
    getRealPath: (path: string): string =>
      Object.keys(contents).some((each) => `${each}/`.startsWith(`${normalize(path)}/`)) ? normalize(path) : missing(path),
  };
}

export function load({
  lines = [],
  environment = {},
  overrides = [],
  files = {},
  opensNoListener = false,
  inMemory = true,
  isPublished = false,
}: Setup): LoadedConfig {
  const file = { path: "server.properties", text: lines.join("\n") };
  const machine = { inMemory, isPublished, memoryLimitBytes: 1024 ** 3, hostName: "here" };
  return loadConfig({ ...machine, file, environment, overrides, files: makeFiles(files), opensNoListener });
}

/** The line that the start ends with. */
export function refusalOf(setup: Setup): string {
  try {
    load(setup);
  } catch (error) {
    if (error instanceof Trouble && error.exitCode === 2) return renderTrouble(error);
    throw error;
  }
  throw new Error("the start goes on");
}

export const warningsOf = (setup: Setup): string =>
  load(setup)
    .warnings.map(({ message, names }) => `${message}: ${names.join(", ")}`)
    .join("\n");

/** The options of one listener's entry for PLAIN. */
export function plainOptionsOf(setup: Setup, listener = 0): Record<string, string> {
  return Object.fromEntries(parseJaas(load(setup).config.listeners[listener]?.security?.sasl?.plainJaas ?? "")?.options ?? []);
}
