/** Implements Profiler with the runtime's inspector. The session is inside the process, and opens no port. */
import type { Session } from "node:inspector";
import { assert } from "../assert.ts";
import type { Profiler } from "../work/profiler.ts";

/**
 * The sampling interval for the time between profiles. The runtime's sampler thread takes no samples then, but keeps waking up at the last
 * interval that was set. At 1 ms, that would cost about 4 % of a core until the process ends. So `stop` takes an empty profile, only to set
 * this long interval. In return, the first sample of the next profile can be late by up to this interval.
 */
const RESTING_INTERVAL_MICROS = 200_000;

export class SystemProfiler implements Profiler {
  #session: Session | undefined;

  get isRunning(): boolean {
    return this.#session !== undefined;
  }

  start(intervalMicros: number): void {
    assert(this.#session === undefined, "the profiler is started twice");
    const inspector: typeof import("node:inspector") = require("node:inspector");
    const session = new inspector.Session();
    session.connect();
    session.post("Profiler.enable");
    startSampling(session, intervalMicros);
    this.#session = session;
  }

  stop(): string {
    const session = this.#session;
    assert(session !== undefined, "the profiler is not running");
    this.#session = undefined;
    const profile = stopSampling(session);
    startSampling(session, RESTING_INTERVAL_MICROS);
    stopSampling(session);
    session.disconnect();
    return JSON.stringify(profile);
  }
}

function startSampling(session: Session, interval: number): void {
  session.post("Profiler.setSamplingInterval", { interval });
  session.post("Profiler.start");
}

/** Without a callback, Bun's `post` returns the result. Node's types do not say so. */
function stopSampling(session: Session): unknown {
  return (session.post("Profiler.stop") as unknown as { readonly profile: unknown }).profile;
}
