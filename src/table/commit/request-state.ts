/**
 * The state machine for the catalog requests that load an Iceberg table and commit to it. It does no I/O. `table-committer.ts` makes the
 * requests, and reports what happens as events.
 *
 * - One series of requests runs at a time. Its phases are idle, requesting, optionally loading and requesting again, and idle.
 * - After a conflict or a failure, the loaded version of the table counts as stale. So the next series begins with a load.
 * - If an event marks the version as stale during a load, another load follows.
 */
import { assert } from "../../base/assert.ts";
import { Trouble } from "../../base/trouble.ts";
import type { TableChange } from "../iceberg/tables.ts";

export type RequestOutcome = "done" | "conflict" | Trouble;

export interface RequestState {
  readonly phase: "idle" | "requesting" | "loading";
  /**
   * Whether the loaded version of the table is up to date:
   * - "current": no change is known.
   * - "unchecked": the catalog has reported a change, and it is not yet decided whether this table must be reloaded.
   * - "stale": the table must be loaded again.
   */
  readonly version: "current" | "unchecked" | "stale";
  /**
   * Why the last series of catalog requests has failed. After a commit conflict this is undefined, although `failures` counts the conflict.
   */
  readonly trouble: Trouble | undefined;
  /** The number of consecutive failures. */
  readonly failures: number;
  /** The monotonic time before which no series of requests begins. */
  readonly retryAtMs: number;
  /**
   * The content of an Iceberg commit whose outcome is unknown. Its request ended with an error, but the catalog may have applied it all the
   * same.
   */
  readonly unsettled: TableChange | undefined;
}

export type RequestEvent =
  | { readonly type: "catalog-changed" | "found-current" | "found-stale" }
  /**
   * "reexamined" means that the table's settings have changed. "retired" means that this broker no longer commits to the table. Both events
   * end the retry backoff.
   */
  | { readonly type: "reexamined" | "retired" }
  | { readonly type: "requests-begun" | "load-begun" | "load-ended" | "commit-settled" }
  | { readonly type: "commit-unanswered"; readonly change: TableChange }
  /** `pauseMs` is the backoff before the next series of requests, if this one has failed. */
  | { readonly type: "requests-ended"; readonly outcome: RequestOutcome; readonly nowMs: number; readonly pauseMs: number };

export const FIRST_REQUEST_STATE: RequestState = {
  phase: "idle",
  version: "stale",
  trouble: undefined,
  failures: 0,
  retryAtMs: 0,
  unsettled: undefined,
};

export function advance(state: RequestState, event: RequestEvent): RequestState {
  const { phase, version } = state;
  switch (event.type) {
    case "catalog-changed":
      return version === "current" ? { ...state, version: "unchecked" } : state;
    case "found-current":
      return version === "unchecked" ? { ...state, version: "current" } : state;
    case "found-stale":
      return { ...state, version: "stale" };
    case "reexamined":
      return { ...state, version: "stale", retryAtMs: 0 };
    case "retired":
      return { ...state, failures: 0, retryAtMs: 0 };
    case "requests-begun":
      assert(phase === "idle", "one series of requests runs at a time", phase);
      return { ...state, phase: "requesting" };
    case "load-begun":
      assert(phase === "requesting" && version === "stale", "a series of requests loads a stale version", phase);
      return { ...state, phase: "loading", version: "current" };
    case "load-ended":
      assert(phase === "loading", "a load ends once", phase);
      return { ...state, phase: "requesting" };
    case "commit-unanswered":
      assert(phase === "requesting", "a series of requests commits, after its load", phase);
      return { ...state, unsettled: event.change };
    case "commit-settled":
      return { ...state, unsettled: undefined };
    case "requests-ended":
      assert(phase === "requesting", "a series of requests ends once, after its load", phase);
      return endRequests(state, event);
  }
}

function endRequests(state: RequestState, { outcome, nowMs, pauseMs }: Extract<RequestEvent, { type: "requests-ended" }>): RequestState {
  if (outcome === "done") return { ...state, phase: "idle", trouble: undefined, failures: 0 };
  // The first failure is retried without a backoff in two cases:
  // - It was a commit conflict, which only requires loading the new version of the table.
  // - A reload was requested meanwhile, so the cause of the failure may be gone.
  const isAtOnce = state.failures === 0 && (outcome === "conflict" || state.version === "stale");
  const trouble = outcome instanceof Trouble ? outcome : undefined;
  return { ...state, phase: "idle", version: "stale", trouble, failures: state.failures + 1, retryAtMs: nowMs + (isAtOnce ? 0 : pauseMs) };
}

/**
 * Returns whether jobs on the Iceberg table may start. A job works on the loaded version of the table, so none may start while that version
 * might be replaced by a reload.
 */
export function mayStartJobs({ phase, version, trouble }: RequestState): boolean {
  return phase !== "loading" && version !== "stale" && trouble === undefined;
}
