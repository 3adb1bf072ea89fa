/**
 * The error codes of Confluent's REST Proxy. Each is an HTTP status, such as 422, or an HTTP status followed by two more digits, such as
 * 40401.
 */
import { Trouble } from "../../base/trouble.ts";
import { MemoryFull } from "../access/http-memory.ts";
import { toProxyCode } from "../access/refusal.ts";
import { ApiProblem, toProblem } from "../api/problems.ts";
import type { ConsoleServices } from "../console-services.ts";

export const ProxyCodes = {
  MALFORMED: 400,
  TOPIC_NOT_FOUND: 40401,
  PARTITION_NOT_FOUND: 40402,
  SCHEMA_LOOKUP_FAILED: 40801,
  TOO_LARGE: 413,
  UNSUPPORTED_TYPE: 415,
  INVALID: 422,
  KEY_SCHEMA_MISSING: 42201,
  VALUE_SCHEMA_MISSING: 42202,
  INVALID_SCHEMA: 42205,
  SCHEMA_REJECTED: 42207,
  NOT_RETRIABLE: 50002,
  RETRIABLE: 50003,
} as const;

export class ProxyError extends ApiProblem {
  readonly errorCode: number;

  constructor(errorCode: number, message: string, headers: Record<string, string> = {}) {
    super(errorCode < 1000 ? errorCode : Math.floor(errorCode / 100), "rest-proxy", message, { headers });
    this.errorCode = errorCode;
  }

  get isRetriable(): boolean {
    return this.status === 429 || this.status >= 500;
  }

  get isDenial(): boolean {
    return this.status === 401 || this.status === 403;
  }

  toJSON() {
    return { error_code: this.errorCode, message: this.message };
  }
}

export const invalid = (message: string): ProxyError => new ProxyError(ProxyCodes.INVALID, message);

export function toProxyError(error: unknown, services: Pick<ConsoleServices, "authorizer" | "logger" | "onBug">): ProxyError {
  if (error instanceof ProxyError) return error;
  const { status, code, message, remedy, headers } = toProblem(error, services);
  const isRetriable = error instanceof Trouble && !(error instanceof MemoryFull) && (status === 503 || code === "outcome-unknown");
  const errorCode = code.startsWith("unknown-topic")
    ? ProxyCodes.TOPIC_NOT_FOUND
    : isRetriable
      ? ProxyCodes.RETRIABLE
      : toProxyCode(status);
  return new ProxyError(errorCode, remedy === undefined ? message : `${message}: ${remedy}`, headers);
}
