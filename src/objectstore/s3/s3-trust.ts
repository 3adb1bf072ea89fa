/**
 * Supports a private certificate authority for S3, STS and SSO through `AWS_CA_BUNDLE`. AWS's other tools read that variable, but its
 * JavaScript SDK ignores it.
 */
import { X509Certificate } from "node:crypto";
import { readFileSync } from "node:fs";
import { getCACertificates } from "node:tls";
import { readProcessEnvironment } from "../../base/system/process-environment.ts";
import { decodeLossily } from "../../base/text/text-file.ts";
import { codeOf, messageOf, Trouble } from "../../base/trouble.ts";
import type { S3Access } from "./s3-access.ts";

export const UNTRUSTED_STORE_REMEDY =
  "If a private certificate authority has signed the server's certificate, set AWS_CA_BUNDLE or NODE_EXTRA_CA_CERTS to its PEM file. " +
  "The check cannot be turned off.";

/**
 * Returns the certificate authorities in the file `AWS_CA_BUNDLE` and those that the runtime trusts anyway, as PEM. Returns undefined if
 * the variable is not set. Throws the Trouble "tls-bad-certificate" if the file cannot be used.
 */
export function readAwsAuthorities(path = readProcessEnvironment().AWS_CA_BUNDLE): string | undefined {
  if (path === undefined || path === "") return undefined;
  let certificates: readonly string[];
  try {
    const blocks = decodeLossily(readFileSync(path)).match(/-----BEGIN CERTIFICATE-----[^-]*-----END CERTIFICATE-----/g) ?? [];
    if (blocks.length === 0) throw new Error("it holds no PEM certificate");
    certificates = blocks.map((block) => new X509Certificate(block).toString().trim());
  } catch (error) {
    throw new Trouble({
      code: "tls-bad-certificate",
      message: `AWS_CA_BUNDLE=${path} cannot be used: ${messageOf(error)}`,
      remedy: "name a PEM file with the certificates of the authorities that this user may read, or remove the variable",
      retryable: false,
      exitCode: 2,
      mayBeLate: ["ENOENT", "EACCES"].includes(codeOf(error) ?? ""),
      cause: error,
    });
  }
  const known = [...getCACertificates("default"), ...getCACertificates("system")].map((each) => each.trim());
  return [...new Set([...certificates, ...known])].join("\n");
}

/**
 * Reads the certificate authorities of `AWS_CA_BUNDLE`, and saves them in `access`. If the file can no longer be used, it returns the saved
 * ones.
 */
export function recallAuthorities(access: S3Access, path?: string): string | undefined {
  try {
    access.authorities = readAwsAuthorities(path);
  } catch (error) {
    if (access.authorities === undefined) throw error;
  }
  return access.authorities;
}
