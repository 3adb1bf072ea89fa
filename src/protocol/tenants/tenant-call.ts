/** The requests and responses with which `weir tenant` and the console manage tenants. They are Weir's extension of Kafka's protocol. */
import { checked, json, ownCall } from "../own-tags.ts";
import type { TenantFields } from "../report-schemas.ts";
import type { AdoptionPlan } from "./adoption.ts";

/** The changes to a tenant. An absent field leaves its setting unchanged. */
export interface TenantSettings {
  readonly addAdmins?: readonly string[];
  readonly removeAdmins?: readonly string[];
  readonly addGroups?: readonly string[];
  readonly removeGroups?: readonly string[];
  readonly addClients?: readonly string[];
  readonly removeClients?: readonly string[];
  readonly limits?: Partial<TenantFields["limits"]>;
  readonly isClosed?: boolean;
}

export interface TenantCreation {
  readonly verb: "create";
  readonly name: string;
  readonly settings: TenantSettings;
  /** Whether existing topics and groups whose names have the tenant's prefix become the tenant's. */
  readonly adopts: boolean;
  readonly acceptsConflicts?: true;
  readonly isDryRun?: true;
}

export type TenantRequest =
  | { readonly verb: "list" }
  | TenantCreation
  | { readonly verb: "set"; readonly name: string; readonly settings: TenantSettings }
  /** Deletes a tenant. With `releases`, its name can be used again afterwards. That also works for a tenant that was deleted before. */
  | { readonly verb: "delete"; readonly name: string; readonly releases: boolean };

export type TenantAnswer =
  /**
   * The response to "list" or to a change. An operator's list has all tenants. Any other client sees only the tenants that it belongs to or
   * administers. A change returns the changed tenant. `member` is the name of the client's own tenant.
   */
  | { readonly kind: "tenants"; readonly tenants: readonly TenantFields[]; readonly member?: string | undefined }
  /** The response to a dry run of "create". */
  | { readonly kind: "plan"; readonly plan: AdoptionPlan }
  /** The request was rejected, and nothing was changed. `reason` is a stable code in kebab-case. */
  | { readonly kind: "refused"; readonly reason: string; readonly message: string; readonly remedy: string };

/** The call that manages tenants. The codec does not validate the request's fields, because the broker's handler does. */
export const TENANT_CALL = ownCall(
  10_180,
  checked((fields) => fields as unknown as TenantRequest),
  json<TenantAnswer>(),
);
