/** Faults that aim at chosen requests to a bucket. A rule in `Faults.storeRules` sees each request before the random faults do. */
import type { SimProcess } from "./process.ts";

export interface StoreRequest {
  readonly process: SimProcess;
  /** False: the second bucket, which holds only sides of WALs, or a fast bucket. */
  readonly isClusterBucket: boolean;
  /** The zone of a fast bucket. Undefined for the other buckets. */
  readonly bucketZone: string | undefined;
  /** The method of `ObjectStore`. */
  readonly operation: string;
  readonly key: string;
  /** Of an object that is written. */
  readonly bytes: Uint8Array | undefined;
}

export type StoreFate =
  /** 503. The request is not applied. */
  | { readonly kind: "refuse" }
  /** The connection is reset, so the sender does not know whether the request was applied. */
  | { readonly kind: "reset"; readonly isApplied: boolean }
  /** 404 to a read, although the object is there. */
  | { readonly kind: "missing" }
  /** The request is applied when `until` resolves, even if its sender has given up or died. Without `until` it is lost. */
  | { readonly kind: "hold-request"; readonly until?: Promise<unknown> }
  /** The request is applied now, and answered when `until` resolves. Without `until` the answer is lost. */
  | { readonly kind: "hold-reply"; readonly until?: Promise<unknown> };

/** Undefined: the rule does not concern this request. */
export type StoreRule = (request: StoreRequest) => StoreFate | undefined;

export const PARCEL_FOLDER = "/parcels/";

export function isOfParcel({ key }: StoreRequest): boolean {
  return key.includes(PARCEL_FOLDER);
}

export function isOfSide({ key }: StoreRequest): boolean {
  return key.includes("/wal/");
}

export function isOfSegment({ key }: StoreRequest): boolean {
  return key.includes("/data/");
}

export function isPut({ operation }: StoreRequest): boolean {
  return operation === "createOnce" || operation === "put";
}

export function isOfLog({ key }: StoreRequest): boolean {
  return key.includes("/meta/");
}
