/** What Weir adds to Kafka's protocol for `weir tenant` and the console. */
import { checked, json, ownCall } from "../own-tags.ts";

/** null: no limit. The rates and the request time hold for each broker. */
export interface TenantLimitFields {
  readonly partitions: number | null;
  readonly produceBytesPerSecond: number | null;
  readonly fetchBytesPerSecond: number | null;
  readonly requestPercentage: number | null;
}

export interface TenantReport {
  readonly name: string;
  /** Principals. */
  readonly admins: readonly string[];
  readonly isClosed: boolean;
  readonly limits: TenantLimitFields;
  readonly topics: number;
  readonly partitions: number;
  readonly users: number;
}

/** What is missing stays as it is. */
export interface TenantSettings {
  readonly addAdmins?: readonly string[];
  readonly removeAdmins?: readonly string[];
  readonly limits?: Partial<TenantLimitFields>;
  readonly isClosed?: boolean;
}

export type TenantRequest =
  | { readonly verb: "list" }
  /** `adopts`: topics and groups that have the prefix already become the tenant's. */
  | { readonly verb: "create"; readonly name: string; readonly settings: TenantSettings; readonly adopts: boolean }
  | { readonly verb: "set"; readonly name: string; readonly settings: TenantSettings };

export type TenantAnswer =
  /** A list has all tenants for an operator, and otherwise those that the client belongs to or administers. A change returns its tenant. */
  | { readonly kind: "tenants"; readonly tenants: readonly TenantReport[] }
  /** Nothing was changed. `reason` is a stable code in kebab case. */
  | { readonly kind: "refused"; readonly reason: string; readonly message: string; readonly remedy: string };

/** The broker checks the fields of a request. */
export const TENANT_CALL = ownCall(
  10_180,
  checked((fields) => fields as unknown as TenantRequest),
  json<TenantAnswer>(),
);
