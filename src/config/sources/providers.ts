/**
 * Implements Kafka's config providers (KIP-297, KIP-421, KIP-887, KIP-993). A placeholder `${ALIAS:PATH:KEY}` in a value stands for a
 * secret that is kept elsewhere. If Kafka cannot resolve a placeholder, it leaves it in the value, so that its text becomes the password.
 * In Weir that is an error.
 *
 * Placeholders are resolved only in the settings with which a process starts, and never in dynamic settings. So a client cannot use them to
 * read the broker's files or environment.
 */
import { join, sep } from "node:path";
import type { Environment } from "../../base/system/process-environment.ts";
import { decodeTextFile } from "../../base/text/text-file.ts";
import { mayBeLate, mistake, Trouble } from "../../base/trouble.ts";
import { type SetValue, splitList } from "../values.ts";
import { type ConfigFiles, decodeSecret, describeFileError } from "./config-files.ts";
import { parseProperties } from "./properties.ts";

const LIST_KEY = "config.providers";
const KAFKA_PACKAGE = "org.apache.kafka.common.config.provider";

type Kind = "file" | "dir" | "env";

const KIND_OF_CLASS: ReadonlyMap<string, Kind> = new Map([
  [`${KAFKA_PACKAGE}.FileConfigProvider`, "file"],
  [`${KAFKA_PACKAGE}.DirectoryConfigProvider`, "dir"],
  [`${KAFKA_PACKAGE}.EnvVarConfigProvider`, "env"],
  ["io.strimzi.kafka.EnvVarConfigProvider", "env"],
]);
/** Matches the provider aliases that work without a `config.providers.ALIAS.class` setting, such as `file`, `dir` and `env`. */
const USUAL_ALIAS = /^(?:strimzi)?(file|dir|env)$|^(dir)ectory$/;
const PARAMETER: Readonly<Record<Kind, string>> = { file: "allowed.paths", dir: "allowed.paths", env: "allowlist.pattern" };

/** Matches a placeholder `${ALIAS:PATH:KEY}`, and splits it into those parts as Kafka's ConfigTransformer does. The path is optional. */
const PLACEHOLDER = /\$\{([^}]*?):(?:([^}]*?):)?([^}]*?)\}/g;
/** Matches any `${...}`, such as a placeholder that a shell or a template should have replaced. */
const LIKE_PLACEHOLDER = /\$\{[^}]*\}/;

export const LITERAL_WARNING = `these settings have "\${...}", which is taken literally: ${LIST_KEY} names no such provider`;

export const isProviderKey = (key: string): boolean => key === LIST_KEY || key.startsWith(`${LIST_KEY}.`);

export interface ProviderWorld {
  readonly environment: Environment;
  readonly files: ConfigFiles;
}

/** Creates the error for a placeholder that cannot be resolved, from the reason and the remedy. */
type Fail = (reason: string, remedy: string) => Trouble;

export class ConfigProviders {
  readonly #aliases: ReadonlySet<string>;
  /**
   * The settings `config.providers` and `config.providers.*`. The keys are in lower case, because a key that comes from an environment
   * variable has lost its case.
   */
  readonly #declarations: ReadonlyMap<string, string>;
  readonly #world: ProviderWorld;
  /** The resolved secrets, by the key of their setting. */
  readonly #resolved = new Map<string, readonly string[]>();
  readonly #literalKeys = new Set<string>();

  /** `settings` has the settings from all configuration sources, ordered from lowest to highest precedence. */
  constructor(settings: readonly { readonly key: string; readonly value: string }[], world: ProviderWorld) {
    this.#declarations = new Map(
      settings.filter(({ key }) => isProviderKey(key)).map(({ key, value }) => [key.toLowerCase(), value.trim()]),
    );
    this.#aliases = new Set(splitList(this.#declarations.get(LIST_KEY) ?? ""));
    this.#world = world;
  }

  /** The keys of the settings whose values still contain text like `${...}` after `resolve` has run. */
  get literalKeys(): readonly string[] {
    return [...this.#literalKeys].sort();
  }

  /** The keys of the settings for which a config provider has returned an empty text. That often means that a secret was not deployed. */
  get emptyKeys(): readonly string[] {
    return [...this.#resolved].filter(([, secrets]) => secrets.includes("")).map(([key]) => key);
  }

  hasPlaceholder(value: string): boolean {
    return [...value.matchAll(PLACEHOLDER)].some(([, alias = ""]) => this.#aliases.has(alias));
  }

  /**
   * Replaces the placeholders `${ALIAS:PATH:KEY}` in a setting's value with what the config providers return. The inserted text is not
   * searched for placeholders again. Throws the error "config-provider-failed".
   */
  resolve(key: string, set: SetValue): SetValue {
    if (isProviderKey(key)) return set;
    const secrets: string[] = [];
    const value = set.value.replace(PLACEHOLDER, (whole, alias: string, path: string | undefined, name: string) => {
      if (!this.#aliases.has(alias)) return whole;
      const fail: Fail = (reason, remedy) => {
        const message = `${key} (${set.source}) has a placeholder of the provider ${alias} that cannot be resolved: ${reason}`;
        return mistake("config-provider-failed", message, remedy);
      };
      const secret = this.#read(alias, path ?? "", name, fail);
      secrets.push(secret);
      return secret;
    });
    const rest = set.value.replace(PLACEHOLDER, (whole, alias: string) => (this.#aliases.has(alias) ? "" : whole));
    if (LIKE_PLACEHOLDER.test(rest)) this.#literalKeys.add(key);
    if (secrets.length === 0) return set;
    this.#resolved.set(key, secrets);
    return { value, source: set.source, isIndirect: true };
  }

  /**
   * Runs `check`. If it throws an operational error (`Trouble`) about a setting whose value came from a config provider, that value is
   * hidden in the error's text.
   */
  hidingValues<T>(check: () => T): T {
    try {
      return check();
    } catch (error) {
      if (!(error instanceof Trouble) || error.code === "config-provider-failed") throw error;
      const secrets = [...this.#resolved].flatMap(([key, values]) => (isAbout(error, key) ? values : []));
      if (secrets.length === 0) throw error;
      // If a secret is a list, the error message may quote a single element, so each element is hidden too. The elements are not hidden in
      // the error's advice (`remedy`), because it may list the valid choices.
      const message = hide(error.message, [...secrets, ...secrets.flatMap((secret) => secret.split(/[,;]/))]);
      const remedy = error.remedy === undefined ? {} : { remedy: hide(error.remedy, secrets) };
      const { code, retryable, exitCode } = error;
      throw new Trouble({ code, message, ...remedy, retryable, exitCode, mayBeLate: error.mayBeLate });
    }
  }

  #read(alias: string, path: string, name: string, fail: Fail): string {
    const prefix = `${LIST_KEY}.${alias.toLowerCase()}.`;
    const kind = this.#findKind(alias, prefix, fail);
    const limitKey = `${prefix}param.${PARAMETER[kind]}`;
    const unknown = [...this.#declarations.keys()].find((key) => key.startsWith(prefix) && ![`${prefix}class`, limitKey].includes(key));
    if (unknown !== undefined) throw fail(`${unknown} is not a setting of this provider`, `its only parameter is ${limitKey}`);
    const limit = { key: limitKey, value: this.#declarations.get(limitKey) };
    if (kind === "env") {
      if (path !== "") throw fail("it has a path or a default value", `write \${${alias}:VARIABLE}`);
      return this.#readVariable(name, limit, fail);
    }
    if (path === "") throw fail("it has no path", `write \${${alias}:${kind === "file" ? "FILE:KEY" : "DIRECTORY:FILE"}}`);
    if (kind === "dir") {
      if (name.includes(sep)) throw fail(`${name} is not the name of a file in ${path}`, `write \${${alias}:DIRECTORY:FILE}`);
      const file = join(path, name);
      return decodeSecret(this.#readFile(file, limit, fail), (problem, remedy) => fail(`${file} ${problem}`, remedy));
    }
    const text = decodeTextFile(this.#readFile(path, limit, fail), (problem, remedy) => fail(`${path} ${problem}`, remedy));
    const found = parseProperties(text, path).findLast(({ key }) => key === name);
    if (found === undefined) throw fail(`${path} has no key ${name}`, `add the line ${name}=VALUE to it`);
    return found.value;
  }

  #findKind(alias: string, prefix: string, fail: Fail): Kind {
    const className = this.#declarations.get(`${prefix}class`) ?? "";
    const [, usual, directory] = USUAL_ALIAS.exec(alias) ?? [];
    const kind = className === "" ? ((usual ?? directory) as Kind | undefined) : KIND_OF_CLASS.get(className);
    if (kind !== undefined) return kind;
    throw fail(
      className === "" ? `${prefix}class is not set` : `Weir cannot load the Java class ${className}`,
      `put the secret into a file or a variable, and set ${prefix}class to ${KAFKA_PACKAGE}.FileConfigProvider, ` +
        "DirectoryConfigProvider or EnvVarConfigProvider",
    );
  }

  #readVariable(name: string, allowed: Limit, fail: Fail): string {
    let pattern: RegExp;
    try {
      // A leading (?i) is Java's syntax for ignoring case, and becomes the flag "i".
      const [, ignoreCase, text = ""] = /^(\(\?i\))?(.*)$/s.exec(allowed.value ?? ".*") ?? [];
      pattern = new RegExp(`^(?:${text})$`, ignoreCase === undefined ? "" : "i");
    } catch {
      throw fail(`${allowed.key} is not a regular expression`, "write one such as ^KAFKA_.*");
    }
    if (!pattern.test(name)) throw fail(`${allowed.key} does not allow the variable ${name}`, "change the pattern or the variable's name");
    const { environment } = this.#world;
    const value = Object.hasOwn(environment, name) ? environment[name] : undefined;
    if (value === undefined) throw fail(`the environment variable ${name} is not set`, "set it for this process");
    return value;
  }

  #readFile(path: string, allowed: Limit, fail: Fail): Uint8Array {
    const { files } = this.#world;
    const attempt = <T>(place: string, step: (path: string) => T): T => {
      try {
        return step(place);
      } catch (error) {
        throw mayBeLate(fail(`cannot read ${place}: ${describeFileError(error)}`, "check that it exists and that this user may read it"));
      }
    };
    const roots = splitList(allowed.value ?? "").map((root) => attempt(root, files.getRealPath));
    if (roots.length > 0) {
      const real = attempt(path, files.getRealPath);
      if (!roots.some((root) => real === root || real.startsWith(join(root, sep)))) {
        throw fail(`${path} is outside ${allowed.key}`, "move the file, or add its directory to that list");
      }
    }
    return attempt(path, files.read);
  }
}

/** The setting that restricts what a config provider may read: its `allowed.paths` or `allowlist.pattern`. */
interface Limit {
  readonly key: string;
  readonly value: string | undefined;
}

/**
 * Returns whether an error is about the setting `key`, by searching the error's message for it. A listener's prefix is removed from the key
 * first, because messages leave it out. A field on the error would be less safe than this search: if a check forgot to set it, the secret
 * would be shown.
 */
function isAbout({ message }: Trouble, key: string): boolean {
  return message.includes(key.replace(/^listener\.name\..*?\.(?=(?:ssl|sasl|connections)\.)/, ""));
}

/**
 * A secret of at least this length is hidden wherever it occurs in a message. A shorter one is hidden only after "=", because elsewhere the
 * same text may be a line number.
 */
const SHORTEST_WORD = 4;

function hide(text: string, secrets: readonly string[]): string {
  const patterns = secrets
    .map((secret) => secret.trim())
    .filter((secret) => secret !== "")
    .sort((a, b) => b.length - a.length)
    .map((secret) => `${secret.length < SHORTEST_WORD ? "(?<==)" : ""}${secret.replace(/[\\^$.*+?()[\]{}|]/g, "\\$&")}`);
  return patterns.length === 0 ? text : text.replace(new RegExp(patterns.join("|"), "gi"), "[hidden]");
}
