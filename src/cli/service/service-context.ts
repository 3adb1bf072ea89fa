/**
 * Determines the environment variables and Unix groups that systemd gives the packaged weir.service. It takes into account the unit's
 * drop-in files and systemd's `DefaultEnvironment=`.
 */
import { parseEnvironmentFile, SERVICE } from "./packaged-service.ts";

export interface ContextWorld {
  /** Runs a program and returns its standard output. Returns undefined if the program is missing or fails. */
  tryRun(command: readonly string[]): string | undefined;
  /** Reads a text file. Returns undefined if the file does not exist, and throws if it cannot be read. */
  readFile(path: string): string | undefined;
}

export interface ServiceContext {
  readonly variables: Readonly<Record<string, string>>;
  /** The unit's `Group=`, by name or number. It is undefined if the service runs with its user's own group. */
  readonly group: string | undefined;
  readonly supplementaryGroups: readonly string[];
}

const PROPERTIES = "LoadState,User,Group,SupplementaryGroups,Environment,EnvironmentFiles,UnsetEnvironment";
const ESCAPES: Readonly<Record<string, string>> = { a: "\x07", b: "\b", f: "\f", n: "\n", r: "\r", t: "\t", v: "\v" };

/**
 * Asks `systemctl` for the environment variables and the Unix groups of weir.service. Returns undefined if systemd does not have that unit,
 * as in a container. Throws if one of its environment files cannot be read.
 */
export function tryReadServiceContext(world: ContextWorld): ServiceContext | undefined {
  const unit = world.tryRun(["systemctl", "show", SERVICE.unit, `--property=${PROPERTIES}`]) ?? "";
  const list = (name: string): string[] => [...unit.matchAll(new RegExp(`^${name}=(.+)$`, "gm"))].map(([, value = ""]) => value);
  const ofManager = list("LoadState")[0] === "loaded" ? world.tryRun(["systemctl", "show-environment"]) : undefined;
  if (ofManager === undefined) return undefined;
  const [user] = list("User");
  const home = user === undefined ? undefined : (world.tryRun(["getent", "passwd", user])?.split(":")[5] ?? SERVICE.folder);
  // The variables are merged in the order of systemd.exec(5), where a later source overrides an earlier one: systemd's own environment, the
  // user's, `Environment=`, and then each `EnvironmentFile=`.
  const variables: Record<string, string> = {
    ...toVariables(splitWords(ofManager)),
    ...(user === undefined || home === undefined ? {} : { USER: user, LOGNAME: user, HOME: home }),
    ...toVariables(list("Environment").flatMap(splitWords)),
  };
  for (const file of list("EnvironmentFiles"))
    Object.assign(variables, parseEnvironmentFile(world.readFile(file.replace(/ \(ignore_errors=\w+\)$/, "")) ?? ""));
  const unset = list("UnsetEnvironment").flatMap(splitWords);
  const kept = Object.entries(variables).filter(([name, value]) => !unset.includes(name) && !unset.includes(`${name}=${value}`));
  return {
    variables: Object.fromEntries(kept),
    group: list("Group")[0],
    supplementaryGroups: list("SupplementaryGroups").flatMap(splitWords),
  };
}

/**
 * Splits the output of `systemctl` into words, and removes their quotes. `systemctl` quotes either the whole word, as in "NAME=a b", or
 * only the value, as in NAME=$'a b'.
 */
function splitWords(text: string): string[] {
  const resolveEscape = (_: string, escaped: string): string =>
    escaped.length === 3 ? String.fromCharCode(Number.parseInt(escaped, 8)) : (ESCAPES[escaped] ?? escaped);
  const unquote = (_: string, double?: string, single?: string): string =>
    (double ?? single ?? "").replace(/\\([0-7]{3}|.)/gs, resolveEscape);
  const words = text.match(/(?:"(?:\\.|[^"\\])*"|\$'(?:\\.|[^'\\])*'|\S)+/gs) ?? [];
  return words.map((word) => word.replace(/"((?:\\.|[^"\\])*)"|\$'((?:\\.|[^'\\])*)'/gs, unquote));
}

function toVariables(words: readonly string[]): Record<string, string> {
  const assignments = words.filter((word) => word.includes("="));
  return Object.fromEntries(assignments.map((word) => [word.slice(0, word.indexOf("=")), word.slice(word.indexOf("=") + 1)]));
}
