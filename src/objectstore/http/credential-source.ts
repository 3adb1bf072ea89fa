/**
 * Defines a source of cloud credentials, such as STS, a metadata service or a key file, and its errors. A source can fail while the bucket
 * works. So its failures have their own error codes and advice, and are never reported as failures of the bucket.
 */
import type { Trouble } from "../../base/trouble.ts";
import { type StoreTroubleCode, type StoreTroubleContext, storeTrouble } from "../troubles.ts";

export interface CredentialSource<Held> {
  /** Sources with the same id count as one in the log and in the metrics. */
  readonly id: string;
  /** Names the source, and the identity as far as it is known. The text has no secret. */
  describe(): string;
  /** Fetches new credentials, and must not cache them. `context` is the value that was last passed to `RenewedCredentials.provide`. */
  ask(context: unknown): Promise<Held>;
  /** Returns the credentials that this source last gave to any object store client in this process or in the parent process. */
  recall?(): Held | undefined;
}

const CODES = {
  missing: "store-no-credentials",
  denied: "store-credentials-denied",
  unavailable: "store-credentials-unavailable",
  unreachable: "store-credentials-unreachable",
  timeout: "store-credentials-timeout",
} as const satisfies Record<string, StoreTroubleCode>;

export type SourceFault = keyof typeof CODES;

/** A source gave no credentials. The message names the source, and has no secret. */
export class SourceError extends Error {
  readonly fault: SourceFault;
  /** Advice for the operator on how to fix the error. If it is undefined, the general advice for the error's code is shown. */
  readonly remedy: string | undefined;

  constructor(fault: SourceFault, message: string, remedy?: string) {
    super(message);
    this.fault = fault;
    this.remedy = remedy;
  }

  get code(): StoreTroubleCode {
    return CODES[this.fault];
  }

  /**
   * Returns the error for an object store request that was not sent because no credentials were available. If the credential source has
   * worked before (`hasWorked`), the error is always retryable, because the configuration is known to be right.
   */
  toTrouble(call: Omit<StoreTroubleContext, "detail">, hasWorked: boolean): Trouble {
    const { store, operation, key, remedy } = call;
    return storeTrouble(this.code, { store, operation, key, detail: this.message, remedy: this.remedy ?? remedy, isRetryable: hasWorked });
  }
}

/** Returns whether an HTTP status means that a source is busy or down, and not that it rejects the request. */
export const isPassingStatus = (status: number): boolean => status >= 500 || status === 408 || status === 429;

export const UNTRUSTED_SOURCE_REMEDY =
  "If a private certificate authority has signed this service's certificate, set NODE_EXTRA_CA_CERTS to its PEM file.";
