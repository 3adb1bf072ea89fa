/** Retries a read-modify-write of the metadata log when a concurrent change came first. */

import { Trouble } from "../base/trouble.ts";
import { ErrorCodes } from "../protocol/error-codes.ts";
import type { EventName } from "../telemetry/events.ts";
import type { LogFields } from "../telemetry/telemetry.ts";
import { type ApiError, clampDeadline, TIMED_OUT } from "./answers.ts";
import type { ApiServices } from "./services.ts";

const MAX_ROUNDS = 10;

export interface Attempts {
  /** A human-readable name of what is changed, such as "settings". */
  readonly subject: string;
  /** The event name under which a failure to write the metadata log is logged. */
  readonly failedEvent: EventName;
  readonly fields?: LogFields;
  /** The request's timeout. The default is request.timeout.ms. */
  readonly timeoutMs?: number;
}

/** `deadlineMs` is how long an attempt may take. `endMs` is the monotonic time at which the client stops waiting. */
export interface Deadline {
  readonly deadlineMs: number;
  readonly endMs: number;
}

/**
 * Calls `attempt` until it returns something other than "conflict", and returns that result. Each attempt must read the current metadata
 * again. An ApiError means that the change was not made, or that its outcome is unknown.
 */
export async function retryConflicts<Outcome>(
  { config, clock, logger }: Pick<ApiServices, "clock" | "config" | "logger">,
  { subject, failedEvent, fields, timeoutMs = config.getNumber("request.timeout.ms") }: Attempts,
  attempt: (deadline: Deadline) => Promise<Outcome | "conflict">,
): Promise<Outcome | ApiError> {
  const deadlineMs = clampDeadline(timeoutMs);
  const endMs = clock.monotonicMs() + deadlineMs;
  try {
    for (let round = 0; round < MAX_ROUNDS; round++) {
      const outcome = await attempt({ deadlineMs, endMs });
      if (outcome !== "conflict") return outcome;
    }
  } catch (error) {
    if (!(error instanceof Trouble)) throw error;
    logger.warn(failedEvent, `a change could not be written to the metadata log: ${error.message}`, { ...fields, code: error.code });
    return TIMED_OUT;
  }
  return { code: ErrorCodes.REQUEST_TIMED_OUT, message: `Others change the same ${subject} all the time.` };
}
