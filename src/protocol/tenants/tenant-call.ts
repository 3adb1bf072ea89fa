/** What Weir adds to Kafka's protocol for `weir tenant` and the console. */
import { checked, json, ownCall } from "../own-tags.ts";
import type { AdoptionPlan } from "./adoption.ts";

/** null: no limit. The rates, the request time and the connections hold for each broker. */
export interface TenantLimitFields {
  readonly partitions: number | null;
  readonly produceBytesPerSecond: number | null;
  readonly fetchBytesPerSecond: number | null;
  readonly requestPercentage: number | null;
  readonly connections: number | null;
}

export interface TenantReport {
  readonly name: string;
  /** Principals. */
  readonly admins: readonly string[];
  /** Patterns of the identity provider's groups and OAuth clients that belong to it. */
  readonly groups: readonly string[];
  readonly clients: readonly string[];
  readonly isClosed: boolean;
  readonly limits: TenantLimitFields;
  readonly topics: number;
  readonly partitions: number;
  readonly users: number;
}

/** The changes to a tenant. An absent field leaves its setting unchanged. */
export interface TenantSettings {
  readonly addAdmins?: readonly string[];
  readonly removeAdmins?: readonly string[];
  readonly addGroups?: readonly string[];
  readonly removeGroups?: readonly string[];
  readonly addClients?: readonly string[];
  readonly removeClients?: readonly string[];
  readonly limits?: Partial<TenantLimitFields>;
  readonly isClosed?: boolean;
}

export interface TenantCreation {
  readonly verb: "create";
  readonly name: string;
  readonly settings: TenantSettings;
  /** Topics and groups that have the prefix already become the tenant's. */
  readonly adopts: boolean;
  /** Release 0.2.0 refuses a request with one of these two fields. */
  readonly acceptsConflicts?: true;
  readonly isDryRun?: true;
}

export type TenantRequest =
  | { readonly verb: "list" }
  | TenantCreation
  | { readonly verb: "set"; readonly name: string; readonly settings: TenantSettings }
  /** `releases`: the name is free afterwards, also that of a tenant that was deleted before. */
  | { readonly verb: "delete"; readonly name: string; readonly releases: boolean };

export type TenantAnswer =
  /**
   * A list has all tenants for an operator, and otherwise those that the client belongs to or administers. A change returns its tenant.
   * `member` names the client's own tenant.
   */
  | { readonly kind: "tenants"; readonly tenants: readonly TenantReport[]; readonly member?: string | undefined }
  /** For a dry run. */
  | { readonly kind: "plan"; readonly plan: AdoptionPlan }
  /** Nothing was changed. `reason` is a stable code in kebab case. */
  | { readonly kind: "refused"; readonly reason: string; readonly message: string; readonly remedy: string };

/** The broker checks the fields of a request. */
export const TENANT_CALL = ownCall(
  10_180,
  checked((fields) => fields as unknown as TenantRequest),
  json<TenantAnswer>(),
);
