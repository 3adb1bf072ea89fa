/** Answers the core's questions about tenants from the current metadata image. */

import type { ClusterMetadata } from "../../metadata/cluster-metadata.ts";
import { findPartitionExcess } from "../../metadata/maps/tenant-rules.ts";
import { findNamePrefix, findTenantOfName, listLiveTenants, TENANTS } from "../../metadata/maps/tenants.ts";
import { asksForOtherTenants } from "../../protocol/tenants/named-tenants.ts";
import { type Acl, Permission } from "../acl.ts";
import type { TenantLookup } from "../tenant-lookup.ts";
import { findSharing, isSharedForReading, isSharedOperation, isSharedWith, listSharedTopics } from "./shared-topics.ts";

export class ImageTenants implements TenantLookup {
  readonly #metadata: Pick<ClusterMetadata, "image">;
  readonly #hasLiveTenants = TENANTS.derive((image) => listLiveTenants(image).length > 0);

  constructor(metadata: Pick<ClusterMetadata, "image">) {
    this.#metadata = metadata;
  }

  hasTenants(): boolean {
    return this.#hasLiveTenants(this.#metadata.image);
  }

  findNamePrefix(name: string): string {
    return findNamePrefix(this.#metadata.image, name);
  }

  findPartitionExcess(topic: string, addedCount: number): string | undefined {
    return findPartitionExcess(this.#metadata.image, topic, addedCount);
  }

  isShare(acl: Acl): boolean {
    return acl.permission === Permission.ALLOW && isSharedOperation(acl.operation) && findSharing(this.#metadata.image, acl) !== undefined;
  }

  isSharedWith(reader: string | undefined, topic: string): boolean {
    return isSharedWith(this.#metadata.image, reader, topic);
  }

  isSharedForReading(reader: string | undefined, topic: string): boolean {
    return isSharedForReading(this.#metadata.image, reader, topic);
  }

  /**
   * Normally a shared topic counts only once the group's tenant has accepted it, so that a mere offer causes no rebalance. If the pattern
   * explicitly asks for other tenants' topics, all shared topics count.
   */
  listSharedTopics(groupId: string, pattern: string): readonly string[] {
    const { image } = this.#metadata;
    return listSharedTopics(image, findTenantOfName(image, groupId)?.name, asksForOtherTenants(pattern) ? "all" : "accepted");
  }
}
