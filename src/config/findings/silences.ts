/**
 * The setting `findings.silenced`, which suppresses reports of problems in client applications (findings). Each entry is CODE:group:GROUP
 * or CODE:application:CLIENT_ID, such as `group-stuck:group:billing`. A name is percent-encoded like a part of a URL, because commas
 * separate the entries.
 */
import { ours } from "../setting.ts";
import { FINDING_CODES, isFindingCode } from "./finding-codes.ts";

export const SILENCED = "findings.silenced";
/** The maximum length of `findings.silenced` in bytes. DescribeConfigs cannot return a value above 32,767 bytes to old clients. */
const BYTES_MAX = 30_000;

export const SILENCED_SETTING = {
  ...ours(
    SILENCED,
    "list",
    "",
    "Findings that brokers neither report nor count, as CODE:group:GROUP or CODE:application:CLIENT_ID. Names are percent-encoded. `weir cluster silence` and the console change it for the whole cluster.",
  ),
  updateMode: "cluster-wide",
  entryCheck: { noun: "silenced findings", findError: findSilencesError },
} as const;

export interface Silence {
  readonly code: string;
  readonly scope: "group" | "application";
  /** The group's id, or the application's client id. */
  readonly name: string;
}

export function writeSilence({ code, scope, name }: Silence): string {
  return `${code}:${scope}:${encodeURIComponent(name.toWellFormed())}`;
}

/**
 * Parses one entry of `findings.silenced`, or returns undefined if it is malformed. Any code is accepted, because a later release may have
 * stored one that this release does not know.
 */
export function tryReadSilence(entry: string): Silence | undefined {
  const [, code, scope, name] = /^([a-z-]+):(group|application):(.*)$/s.exec(entry) ?? [];
  if (code === undefined) return undefined;
  try {
    return { code, scope: scope as Silence["scope"], name: decodeURIComponent(name!) };
  } catch {
    return undefined;
  }
}

/** Returns an error message if this entry of `findings.silenced` could never match a finding, for example because its code is unknown. */
export function findSilenceError({ code, scope }: Pick<Silence, "code" | "scope">): string | undefined {
  if (!isFindingCode(code)) return `no finding has the code ${JSON.stringify(code)}; the codes are ${FINDING_CODES.join(", ")}`;
  if (code === "transaction-hanging") return `${code} has no group and no application, so it cannot be silenced`;
  return scope === "group" && !code.startsWith("group-") ? `${code} is not about a group, so silence it for an application` : undefined;
}

/**
 * Validates a new value of `findings.silenced`, and returns an error message or undefined. Entries that are already in the current value
 * (`stored`) are not checked. Another release may have accepted an entry that is invalid here, and that entry must not block every change
 * of the cluster's settings.
 */
export function findSilencesError(entries: readonly string[], stored: readonly string[] = []): string | undefined {
  if (Buffer.byteLength(entries.join()) > BYTES_MAX) return `the list is longer than ${BYTES_MAX} bytes`;
  for (const entry of new Set(entries).difference(new Set(stored))) {
    const silence = tryReadSilence(entry);
    if (silence === undefined) return `${JSON.stringify(entry)} is neither CODE:group:GROUP nor CODE:application:CLIENT_ID`;
    const error = findSilenceError(silence);
    if (error !== undefined) return error;
  }
  return undefined;
}
