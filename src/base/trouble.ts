/** `Trouble` is the error for an outside failure on which an operator may have to act. It is neither a Kafka error code nor a bug. */
import { hideSecrets } from "./hide-secrets.ts";

export interface TroubleOptions {
  /** A stable error code in kebab-case, such as "store-unavailable" or "wal-device-foreign". Docs and tests search for it. */
  readonly code: string;
  /** The error message, in one line. It names the setting or resource at fault, its current value, and what would be correct. */
  readonly message: string;
  /** True if the same call may succeed later without anybody's intervention. */
  readonly retryable: boolean;
  /** What the operator can do, in one sentence. It is part of the error line that is printed at start-up. */
  readonly remedy?: string;
  /** The process's exit code if this error ends a command: 1 for a failure, 2 for bad usage or configuration, and 70 if it was fenced. */
  readonly exitCode?: 1 | 2 | 70;
  /**
   * True if the cause may be a volume or a secret that is not mounted yet. `weir start` then exits with code 1, so that it is restarted.
   */
  readonly mayBeLate?: boolean;
  readonly cause?: unknown;
}

export class Trouble extends Error {
  override readonly name = "Trouble";
  readonly code: string;
  readonly retryable: boolean;
  readonly remedy: string | undefined;
  readonly exitCode: 1 | 2 | 70;
  readonly mayBeLate: boolean;

  constructor(options: TroubleOptions) {
    super(withoutAdvice(options.message), options.cause === undefined ? undefined : { cause: options.cause });
    this.code = options.code;
    this.retryable = options.retryable;
    this.remedy = options.remedy;
    this.exitCode = options.exitCode ?? 1;
    this.mayBeLate = options.mayBeLate ?? false;
  }
}

/** A handler for `catch`. It returns the error if it is a `Trouble`, and throws anything else again. */
export function keepTrouble(error: unknown): Trouble {
  if (error instanceof Trouble) return error;
  throw error;
}

/** A handler for `catch`. It turns a `Trouble` error into undefined, and throws anything else again. */
export function ignoreTrouble(error: unknown): undefined {
  keepTrouble(error);
}

/** Resolves with undefined if `work` fails with the Trouble that has this code. */
export function unlessTrouble<Value>(work: Promise<Value>, code: string): Promise<Value | undefined> {
  return work.catch((error: unknown) => {
    if (keepTrouble(error).code !== code) throw error;
    return undefined;
  });
}

/** Creates the error for a failure that a retry does not fix. The exit code is 1. */
export function nonRetryable(code: string, message: string, remedy?: string): Trouble {
  return new Trouble({ code, message, ...(remedy === undefined ? {} : { remedy }), retryable: false });
}

/** Creates the error for a wrong command or configuration, which would fail again in the same way. The exit code is 2. */
export function mistake(code: string, message: string, remedy?: string): Trouble {
  return new Trouble({ code, message, ...(remedy === undefined ? {} : { remedy }), retryable: false, exitCode: 2 });
}

/**
 * Marks a configuration error that may also be caused by a resource that is not there yet, such as a volume or a mounted secret after a
 * boot. `weir start` then exits with code 1, so that a supervisor restarts it. Other commands keep the error's own exit code.
 */
export function mayBeLate({ code, message, remedy, retryable, exitCode, cause }: Trouble): Trouble {
  return new Trouble({ code, message, ...(remedy === undefined ? {} : { remedy }), retryable, exitCode, cause, mayBeLate: true });
}

/** Creates the error for a wrong command line or client setting. */
export function usage(message: string, remedy: string): Trouble {
  return mistake("usage", message, remedy);
}

/** Creates the error for an invalid value on the command line. `option` is the name of the option or argument, as the user sees it. */
export function invalidValue(option: string, value: string, remedy: string): Trouble {
  return usage(`invalid value for ${option}: "${hideSecrets(value)}"`, remedy);
}

/** The code of a caught value, such as "ENOENT". */
export function codeOf(error: unknown): string | undefined {
  const code = (error as { readonly code?: unknown } | null | undefined)?.code;
  return typeof code === "string" ? code : undefined;
}

/**
 * Removes the advice to pass `verbose: true` that the runtime appends to the errors of `fetch`. It is meant for programmers, and an
 * operator cannot follow it.
 */
function withoutAdvice(text: string): string {
  return text.replace(/\.? For more information, pass `verbose: true` in the second argument to fetch\(\)/g, "");
}

/** The text of a caught value, whatever was thrown. Never empty for an Error, which has at least a name. */
export function messageOf(error: unknown): string {
  return error instanceof Error ? withoutAdvice(error.message) || error.name : String(error);
}

/** Returns the stack trace of a caught value, or its message if it has none. Use it for unexpected errors. */
export function stackOf(error: unknown): string {
  return error instanceof Error ? withoutAdvice(error.stack ?? messageOf(error)) : String(error);
}

/** Escapes control characters, so that untrusted text cannot forge a log line or send commands to a terminal. */
export function escapeControls(text: string): string {
  return text.replace(/\p{Cc}/gu, (control) => `\\x${control.charCodeAt(0).toString(16).padStart(2, "0")}`);
}

/** A `Trouble` error as plain data, which can be sent to another process. */
export interface TroubleReport {
  readonly code: string;
  readonly message: string;
  readonly remedy: string | null;
  /** If false, a retry would fail in the same way until somebody removes the cause. */
  readonly isRetryable: boolean;
}

/**
 * The maximum length of an error's message or remedy when it is sent to another process. A message can be long, because it may quote the
 * response of an object store.
 */
const TEXT_LENGTH_MAX = 1_000;

export function reportTrouble({ code, message, remedy, retryable }: Trouble): TroubleReport {
  return { code, message: message.slice(0, TEXT_LENGTH_MAX), remedy: remedy?.slice(0, TEXT_LENGTH_MAX) ?? null, isRetryable: retryable };
}
