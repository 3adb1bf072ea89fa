/**
 * What the core may ask about the cluster's tenants when no user is involved. `tenants/image-tenants.ts` implements it. Every result is
 * from the current metadata, so callers must not cache it. All names are stored names, such as `shop.orders`.
 */

import type { Acl } from "./acl.ts";

export interface TenantLookup {
  /** Returns whether the cluster has a tenant. A closed one counts, because it keeps its records. A deleted one has none, and does not. */
  hasTenants(): boolean;
  /** Returns the prefix of the tenant that owns this topic or group name, such as `shop.`. The result is empty if no tenant owns it. */
  findNamePrefix(name: string): string;
  /** Returns an error message if `addedCount` more partitions would exceed the limit of the topic's tenant. */
  findPartitionExcess(topic: string, addedCount: number): string | undefined;
  /** Returns whether the ACL lets a tenant read or describe topics outside it. */
  isShare(acl: Acl): boolean;
  /** Returns whether the topic is shared with at least one user or user group of the tenant `reader`. */
  isSharedWith(reader: string | undefined, topic: string): boolean;
  /** Like `isSharedWith`, but a grant of DESCRIBE alone does not count. */
  isSharedForReading(reader: string | undefined, topic: string): boolean;
  /** Lists the shared topics against which the group's subscription pattern is matched, sorted by name. */
  listSharedTopics(groupId: string, pattern: string): readonly string[];
}
