/** The peer call that runs an Iceberg conversion or merge on another broker. Each broker registers it, so it imports no table code. */
import { peerCall } from "../../peer/peer-call.ts";
import type { JobResult, TableJob } from "./table-job.ts";

/** A job outlasts a call. "run" and "wait" are answered within seconds, and the caller repeats "wait" until the job has ended. */
export type JobCall =
  | { readonly kind: "run"; readonly id: string; readonly job: TableJob }
  | { readonly kind: "wait" | "cancel"; readonly id: string };

export type JobReply =
  | { readonly kind: "running" }
  | { readonly kind: "done"; readonly result: JobResult }
  /** A failure is a normal reply, because a failed peer call would lose the remedy. */
  | { readonly kind: "failed"; readonly code: string; readonly message: string; readonly retryable: boolean; readonly remedy?: string };

export const TABLE_JOB = peerCall<JobCall, JobReply>("table-job");
