/**
 * Takes a CPU profile of this broker for `weir cluster profile`. The response is sent when the requested duration has passed. The profile
 * has only function names and line numbers, and no data.
 *
 * Only one profile is taken at a time. The profiler stops early if the client disconnects, or if the broker begins to drain.
 */

import { LinkedController } from "../../base/waits/linked-controller.ts";
import { noteWork } from "../../base/work/loop-work.ts";
import type { Profiler } from "../../base/work/profiler.ts";
import { ErrorCodes, errorInfo } from "../../protocol/error-codes.ts";
import { MAX_PROFILE_SECONDS, PROFILE_CALL, type ProfileRequest, type ProfileResponse } from "../../protocol/profile-call.ts";
import type { ApiError } from "../answers.ts";
import { logAction } from "../audit.ts";
import type { RequestContext } from "../handler.ts";
import { PROFILE_PERMISSION } from "../permissions.ts";
import type { ApiServices } from "../services.ts";
import type { OwnService } from "./own-service.ts";

type Services = Pick<ApiServices, "clock" | "config" | "draining" | "logger" | "profiler">;

/**
 * The maximum number of stack samples in a CPU profile. It bounds their memory, and the pause in which they are collected at the end. For
 * example, a profile of 60 s takes a sample every 30 ms.
 */
const MAX_SAMPLES = 2_000;
const MIN_INTERVAL_MICROS = 1_000;
export const MAX_PROFILE_BYTES = 16 * 1024 * 1024;

export const PROFILE_SERVICE: OwnService<Services, ProfileRequest, ProfileResponse> = {
  call: PROFILE_CALL,
  permission: PROFILE_PERMISSION,
  isBare: true,
  answer(services, { seconds }, context) {
    const { profiler, logger, config } = services;
    if (profiler === undefined) return undefined;
    const error = findError(profiler, seconds);
    const result = errorInfo(error?.code ?? ErrorCodes.NONE)!.name;
    // The audit line is logged before the profile starts, so that a reader of the log knows why the broker is slower in the following
    // seconds.
    logAction(logger, context.connection, `broker ${config.nodeId} for ${seconds} s`, { api: "ProfileBroker", count: 1, result });
    return error ?? takeProfile(services, profiler, seconds, context);
  },
};

function findError(profiler: Profiler, seconds: number): ApiError | undefined {
  if (!Number.isInteger(seconds) || seconds < 1 || seconds > MAX_PROFILE_SECONDS) {
    return { code: ErrorCodes.INVALID_REQUEST, message: `A profile takes 1 to ${MAX_PROFILE_SECONDS} seconds.` };
  }
  if (!profiler.isRunning) return undefined;
  const message = `Another profile of this broker is being taken. It ends within ${MAX_PROFILE_SECONDS} seconds.`;
  return { code: ErrorCodes.POLICY_VIOLATION, message };
}

async function takeProfile(
  { clock, draining }: Services,
  profiler: Profiler,
  seconds: number,
  { connection }: RequestContext,
): Promise<ProfileResponse | ApiError> {
  const intervalMicros = Math.max(MIN_INTERVAL_MICROS, (seconds * 1_000_000) / MAX_SAMPLES);
  profiler.start(intervalMicros);
  using cutShort = new LinkedController(connection.closed, draining);
  await clock.sleep(seconds * 1_000, cutShort.signal).catch(() => {});
  noteWork("collecting a CPU profile");
  const profile = profiler.stop();
  if (cutShort.signal.aborted) return { code: ErrorCodes.BROKER_NOT_AVAILABLE, message: "The broker is stopping." };
  if (profile.length <= MAX_PROFILE_BYTES) return { intervalMicros, profile };
  return { code: ErrorCodes.MESSAGE_TOO_LARGE, message: "The profile is larger than 16 MiB. Take one of fewer seconds." };
}
