/**
 * Translates `ssl.cipher.suites` from Java's names for the runtime's TLS library. That library takes OpenSSL's names for TLS 1.2, and
 * offers no choice for TLS 1.3.
 */
import type { TlsVersion } from "../../base/transport.ts";
import { badValue, splitList } from "../values.ts";

const TLS_13: readonly string[] = ["TLS_AES_128_GCM_SHA256", "TLS_AES_256_GCM_SHA384", "TLS_CHACHA20_POLY1305_SHA256"];

/** All suites for TLS 1.2 that the library has and that give forward secrecy. */
const TLS_12: ReadonlyMap<string, string> = new Map(
  ["ECDSA", "RSA"].flatMap((signature) => [
    [`TLS_ECDHE_${signature}_WITH_AES_128_GCM_SHA256`, `ECDHE-${signature}-AES128-GCM-SHA256`],
    [`TLS_ECDHE_${signature}_WITH_AES_256_GCM_SHA384`, `ECDHE-${signature}-AES256-GCM-SHA384`],
    [`TLS_ECDHE_${signature}_WITH_CHACHA20_POLY1305_SHA256`, `ECDHE-${signature}-CHACHA20-POLY1305`],
    [`TLS_ECDHE_${signature}_WITH_AES_128_CBC_SHA`, `ECDHE-${signature}-AES128-SHA`],
    [`TLS_ECDHE_${signature}_WITH_AES_256_CBC_SHA`, `ECDHE-${signature}-AES256-SHA`],
  ]),
);

export interface CipherChoice {
  /** The cipher suites for TLS 1.2 in OpenSSL's syntax. Undefined selects the TLS library's defaults. */
  readonly ciphers: string | undefined;
  /** The TLS versions for which `ssl.cipher.suites` has at least one suite. */
  readonly versions: readonly TlsVersion[];
}

/** Translates `ssl.cipher.suites` for the TLS library. Throws Trouble "config-bad-value" if the library cannot enforce the list. */
export function parseCipherSuites(text: string, source: string): CipherChoice {
  const names = splitList(text);
  if (names.length === 0) return { ciphers: undefined, versions: ["TLSv1.2", "TLSv1.3"] };
  const unknown = names.find((name) => !TLS_13.includes(name) && !TLS_12.has(name));
  const fail = (expected: string) => badValue("ssl.cipher.suites", text, expected, source);
  if (unknown !== undefined) throw fail(`a list of ${[...TLS_13, ...TLS_12.keys()].join(", ")}; ${unknown} is not one of them`);
  const of13 = TLS_13.filter((name) => names.includes(name));
  if (of13.length > 0 && of13.length < TLS_13.length)
    throw fail(`a list with all suites of TLS 1.3 (${TLS_13.join(", ")}) or none, because they cannot be chosen one by one`);
  const of12 = names.flatMap((name) => TLS_12.get(name) ?? []);
  return {
    ciphers: of12.length === 0 ? undefined : of12.join(":"),
    versions: [...(of12.length > 0 ? (["TLSv1.2"] as const) : []), ...(of13.length > 0 ? (["TLSv1.3"] as const) : [])],
  };
}

/**
 * Chooses the cipher suites for a CLI command, whose properties file may be shared with other clients. It uses those of the listed suites
 * that the TLS library can enforce. A list without Java's names is taken as librdkafka's, which is in OpenSSL's syntax and restricts only
 * TLS 1.2.
 */
export function chooseClientSuites(text: string): CipherChoice {
  // Remove OpenSSL's @SECLEVEL=0 or @SECLEVEL=1. The runtime's TLS library has no security levels, and always enforces what these two
  // require.
  const names = splitList(text.replace(/:?@SECLEVEL=[01]/, ""));
  if (!names.some((name) => /^(TLS|SSL)_/.test(name))) return { ciphers: names.join(":") || undefined, versions: ["TLSv1.2", "TLSv1.3"] };
  const hasAllOf13 = TLS_13.every((name) => names.includes(name));
  const usable = names.filter((name) => TLS_12.has(name) || (hasAllOf13 && TLS_13.includes(name)));
  // If no suite is usable, the original list is parsed, so that the error says which lists are possible.
  return parseCipherSuites(usable.length === 0 ? text : usable.join(","), "client settings");
}
