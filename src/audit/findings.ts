/** What `weir audit` reports: missing, damaged and orphaned objects in the cluster's bucket. */
import { describeReference, type Reference } from "./references.ts";

export interface Finding {
  readonly finding: "missing" | "orphaned" | "corrupt";
  /** The object's key, relative to the cluster's folder. */
  readonly key: string;
  /** For a missing object, the size that it had. */
  readonly sizeBytes: number;
  readonly detail: string;
  /** The records and producer states that cannot be read because of this finding. */
  readonly unreadable: readonly Reference[];
}

export type ReportFinding = (finding: Finding) => void;

/** The advice for an object that the audited metadata log does not know, if the object is in a bucket other than the cluster's own. */
export const SHARED_BUCKET_ADVICE =
  "do not delete it while another copy of this cluster, such as the original of a backup, uses that bucket";

export interface ObjectCount {
  objects: number;
  bytes: number;
}

export function countObject(count: ObjectCount, sizeBytes: number): void {
  count.objects++;
  count.bytes += sizeBytes;
}

/** Formats a finding as "missing KEY: DETAIL; cannot be read: orders-3 offsets 100 to 199, ...". */
export function describeFinding({ finding, key, detail, unreadable }: Finding): string {
  const lost = unreadable.length === 0 ? "" : `; cannot be read: ${unreadable.map(describeReference).join(", ")}`;
  return `${finding} ${key}: ${detail}${lost}`;
}
