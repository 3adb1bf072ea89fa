/** The client state of a broker for unit tests. A limit that is not given is never reached. */
import type { Clock } from "../../../src/base/clock.ts";
import { deriveClientStateLimits } from "../../../src/config/limits.ts";
import { ClientState, type ClientStateLimits } from "../../../src/flow/client-state.ts";
import { NO_METRICS, RecordingLogger } from "./recording-telemetry.ts";

export function makeClientState(clock: Clock, limits: Partial<ClientStateLimits> = {}, logger = new RecordingLogger()): ClientState {
  return new ClientState({ clock, logger, metrics: NO_METRICS, limits: { ...deriveClientStateLimits(2 ** 40), ...limits } });
}
