/**
 * The peer call that runs an Iceberg conversion or merge on another broker. Every broker registers this call, even without tables, so this
 * file imports no other table code.
 */
import { peerCall } from "../../peer/peer-call.ts";
import type { JobResult, TableJob } from "./table-job.ts";

/**
 * The peer request that starts, polls or cancels a job of an Iceberg table. A job can take longer than the timeout of one request. So "run"
 * and "wait" are answered within seconds, and the caller repeats "wait" until the job has ended.
 */
export type JobCall =
  { readonly kind: "run"; readonly id: string; readonly job: TableJob } | { readonly kind: "wait" | "cancel"; readonly id: string };

export type JobReply =
  | { readonly kind: "running" }
  | { readonly kind: "done"; readonly result: JobResult }
  /** A failed job is reported in a normal reply, because the error of a failed peer call cannot carry the `remedy`. */
  | { readonly kind: "failed"; readonly code: string; readonly message: string; readonly retryable: boolean; readonly remedy?: string };

export const TABLE_JOB = peerCall<JobCall, JobReply>("table-job");
