/**
 * The two ways in which a schema registry request can fail: with an error response for the client, or with an error that asks for a retry.
 */
import { Trouble } from "../base/trouble.ts";
import { RegistryErrorCodes } from "../protocol/registry-request.ts";
import { findSubjectFault } from "../schema/subject-names.ts";

/** A response for the client, with one of Confluent's error codes. */
export class RegistryError extends Error {
  override readonly name = "RegistryError";
  readonly errorCode: number;
  /** Extra fields for the JSON body of the error response. */
  readonly more: object | undefined;

  constructor(code: keyof typeof RegistryErrorCodes, message: string, more?: object) {
    super(message);
    this.errorCode = RegistryErrorCodes[code];
    this.more = more;
  }
}

export const NOT_NOW = "registry-not-now";

/**
 * Creates the error for a registry request that has certainly changed nothing. Such a request can be retried, perhaps at a new leader of
 * `_schemas`. After any other failure, the request may have taken effect.
 */
export function notNow(reason: string): Trouble {
  return new Trouble({ code: NOT_NOW, message: reason, retryable: true });
}

const MAX_QUOTED = 300;

/** Quotes a user's text for a message. */
export function quote(text: string): string {
  return `'${JSON.stringify(text.slice(0, MAX_QUOTED)).slice(1, -1)}${text.length > MAX_QUOTED ? "..." : ""}'`;
}

/** Validates a subject that is about to be stored. Throws a RegistryError. */
export function checkSubject(subject: string, mayBeContext = false): void {
  const fault = findSubjectFault(subject, mayBeContext);
  if (fault !== undefined) throw new RegistryError("INVALID_SUBJECT", `Invalid subject ${quote(subject)}: ${fault}`);
}
