/**
 * Reads what Kafka's start scripts would pass to Java from the environment. That is the system properties (`-DNAME=VALUE`), and the JAAS
 * file that one of them names.
 */

import type { Environment } from "../../base/system/process-environment.ts";
import { decodeTextFile } from "../../base/text/text-file.ts";
import { mayBeLate, mistake, type Trouble } from "../../base/trouble.ts";
import { type ConfigFiles, describeFileError } from "../sources/config-files.ts";
import type { SetValue } from "../values.ts";
import { type JaasEntry, parseJaasFile } from "./jaas-syntax.ts";

export const JAAS_PROPERTY = "java.security.auth.login.config";

/** The environment variables that may contain Java system properties, in order of precedence, the highest last. */
const VARIABLES = [
  "JAVA_TOOL_OPTIONS",
  "JDK_JAVA_OPTIONS",
  "KAFKA_HEAP_OPTS",
  "KAFKA_JVM_PERFORMANCE_OPTS",
  "KAFKA_JMX_OPTS",
  "KAFKA_LOG4J_OPTS",
  "KAFKA_OPTS",
  "EXTRA_ARGS",
  "_JAVA_OPTIONS",
];

export type SystemProperties = ReadonlyMap<string, SetValue>;

export function readSystemProperties(environment: Environment): SystemProperties {
  const properties = new Map<string, SetValue>();
  if (environment.HOME !== undefined) properties.set("user.home", { value: environment.HOME, source: "environment variable HOME" });
  for (const variable of VARIABLES) {
    // The pattern tolerates quotes around all options or around one value, because Docker Compose files and systemd units often leave them
    // in.
    for (const [, name = "", double, single, bare = ""] of (environment[variable] ?? "").matchAll(SYSTEM_PROPERTY)) {
      properties.set(name, { value: double ?? single ?? bare, source: `environment variable ${variable}` });
    }
  }
  return properties;
}

/** Matches `-DNAME=VALUE`. It also accepts `-DNAME==VALUE`, which tells Java to read no other JAAS file. */
const SYSTEM_PROPERTY = /(?<![^\s"'])-D([^\s=]+)==?(?:"([^"]*)"|'([^']*)'|([^\s"']*))/g;

export class JaasFile {
  readonly #path: string;
  readonly #source: string;
  readonly #properties: SystemProperties;
  readonly #sections: ReadonlyMap<string, readonly JaasEntry[]>;

  /**
   * Reads and parses a JAAS file. `location.value` is its path or `file:` URL, and `location.source` says where that was configured. Throws
   * the error "config-bad-jaas".
   */
  constructor(location: SetValue, properties: SystemProperties, files: ConfigFiles) {
    this.#path = location.value.replace(/^file:(\/\/(?=\/))?/, "");
    this.#source = location.source;
    this.#properties = properties;
    let bytes: Uint8Array;
    try {
      bytes = files.read(this.#path);
    } catch (error) {
      const remedy = `name a file that this user may read, or remove -D${JAAS_PROPERTY}`;
      throw mayBeLate(this.#fail(`cannot be read: ${describeFileError(error)}`, remedy));
    }
    const parsed = parseJaasFile(decodeTextFile(bytes, (problem, remedy) => this.#fail(problem, remedy)));
    if ("mistake" in parsed) {
      const form = 'write each section as NAME { CLASS required OPTION="VALUE"; }; and comments with // or /* */';
      throw this.#fail(`has a mistake in line ${parsed.line}: ${parsed.mistake}`, form);
    }
    this.#sections = parsed;
  }

  /**
   * Returns the first of the sections `names` that the file has, with each `${NAME}` replaced by that system property. Throws the error
   * "config-bad-jaas".
   */
  findSection(...names: readonly string[]): { readonly entries: readonly JaasEntry[]; readonly source: string } | undefined {
    const name = names.find((each) => this.#sections.has(each));
    if (name === undefined) return undefined;
    const entries = (this.#sections.get(name) ?? []).map((entry) => ({
      ...entry,
      options: new Map([...entry.options].map(([option, value]) => [option, this.#expand(value, name)])),
    }));
    return { entries, source: `section ${name} of ${this.#path}` };
  }

  /** Returns whether an entry that passes the test `isMeant` exists in any section other than those in `names`. */
  hasElsewhere(names: readonly string[], isMeant: (section: string, entry: JaasEntry) => boolean): boolean {
    return [...this.#sections].some(([name, entries]) => !names.includes(name) && entries.some((entry) => isMeant(name, entry)));
  }

  /** Creates the error for a JAAS file that has none of the sections `names`. */
  lacks(...names: readonly string[]): Trouble {
    return this.#fail(`has no section ${names.join(" or ")}`, "add it or correct its name, which is case-sensitive");
  }

  #expand(value: string, section: string): string {
    return value.replace(/\$\{(?!\{)([^}]*)\}/g, (_, name: string) => {
      const found = name === "/" ? "/" : this.#properties.get(name)?.value;
      if (found !== undefined) return found;
      const remedy = "set it with -DNAME=VALUE in KAFKA_OPTS, or move the entry to sasl.jaas.config, where config.providers apply";
      throw this.#fail(`has "\${...}" in section ${section}, and no system property has that name`, remedy);
    });
  }

  #fail(problem: string, remedy: string): Trouble {
    return badJaas(`the JAAS file ${this.#path} (${this.#source}) ${problem}`, remedy);
  }
}

export function badJaas(message: string, remedy: string): Trouble {
  return mistake("config-bad-jaas", message, remedy);
}
