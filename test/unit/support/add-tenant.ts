/** Writes a tenant into the metadata, without the checks of `weir tenant create`. */
import type { ClusterMetadata } from "../../../src/metadata/cluster-metadata.ts";
import { TENANTS } from "../../../src/metadata/maps/tenants.ts";

/** `User:NAME.boss` administers it. */
export function addTenant(metadata: Pick<ClusterMetadata, "image" | "alterConfigs">, name: string): Promise<unknown> {
  const tenant = { name, admins: [`User:${name}.boss`], limits: {}, isClosed: false, adopts: true };
  return metadata.alterConfigs([TENANTS.change(metadata.image, name, [[name, tenant]])], 10_000);
}
