/** The main loop of the background job thread. It runs the steps that `job-thread.ts` sends, and reports each of them once. */
import { AssertionFailure, assert } from "../../base/assert.ts";
import type { JobSteps } from "../../base/jobs.ts";
import { LocalJob } from "../../base/work/local-job.ts";
import {
  borrowArrays,
  giveArrays,
  type Order,
  type Report,
  resolveArrays,
  returnArrays,
  type StepOrder,
  sendError,
} from "./job-messages.ts";

export type BeginJob = (kind: string, input: unknown) => JobSteps;

/**
 * Runs the job thread's message loop. `prepare` is called once, before the first job, with the result of `JobThreadOptions.getSettings`. It
 * returns the function that creates jobs.
 */
export function serveJobs(prepare: (settings: unknown) => BeginJob): void {
  assert(!Bun.isMainThread, "jobs are served by a thread of their own");
  const port = globalThis as unknown as Worker;
  let beginJob: BeginJob;
  const jobs = new Map<number, LocalJob>();
  const aborts = new Map<number, AbortController>();
  const reportBug = (error: unknown): void => port.postMessage({ type: "bug", error: sendError(error) } satisfies Report);

  const runStep = async ({ job, begin, step, name, input, lent, canAbort }: StepOrder): Promise<void> => {
    if (begin !== undefined) jobs.set(job, new LocalJob(() => beginJob(begin.kind, begin.input)));
    if (canAbort) aborts.set(step, new AbortController());
    const borrowed = borrowArrays(lent);
    const transfers: ArrayBuffer[] = [];
    let report: Report;
    try {
      const result = await jobs.get(job)!.step(name, resolveArrays(input, borrowed), aborts.get(step)?.signal);
      report = { type: "done", step, result: giveArrays(result, borrowed, transfers) };
    } catch (error) {
      // A failed assertion is also reported as a bug, because an object store client would otherwise mistake it for a failed request.
      if (error instanceof AssertionFailure) reportBug(error);
      report = { type: "failed", step, error: sendError(error) };
    }
    aborts.delete(step);
    returnArrays(borrowed);
    port.postMessage(report, transfers);
  };

  process.on("uncaughtException", reportBug);
  process.on("unhandledRejection", reportBug);
  port.addEventListener("message", ({ data }) => {
    const order = data as Order;
    if (order.type === "start") beginJob = prepare(order.settings);
    else if (order.type === "step") runStep(order).catch(reportBug);
    else if (order.type === "abort") aborts.get(order.step)?.abort();
    else {
      jobs.get(order.job)?.close();
      jobs.delete(order.job);
    }
  });
}
