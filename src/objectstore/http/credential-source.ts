/**
 * A source of credentials, such as STS, a metadata service or a key file, and its failures. A source is a dependency of its own, so its
 * failures never get the codes or the remedies of the bucket.
 */
import type { Trouble } from "../../base/trouble.ts";
import { type StoreTroubleCode, type StoreTroubleContext, storeTrouble } from "../troubles.ts";

export interface CredentialSource<Held> {
  /** Sources with the same id count as one in the log and in the metrics. */
  readonly id: string;
  /** Names the source, and the identity as far as it is known. The text has no secret. */
  describe(): string;
  /** Fetches credentials, and must not cache them. It receives the last `context` of `RenewedCredentials.provide`. */
  ask(context: unknown): Promise<Held>;
  /** Returns the credentials that this source last gave to any store of this process, or to its parent. */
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
  /** Without it, the general remedy of the error's code applies. */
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
   * Returns the error of a store call that was not sent for this reason. If the source `hasWorked` before, the call is always retryable,
   * because the configuration is right.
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
