/**
 * The naming rule for the Iceberg tables of tenants. All tables share one namespace. The tenant `shop` owns exactly the table names that
 * begin with `shop_`. A tenant's name has no underscore, so a table name never matches two tenants.
 */
import { readTableMode, readTableName, TABLE_NAME_SETTING } from "../../config/tables/topic-table.ts";
import type { ImageView } from "../cluster-metadata.ts";
import type { ConfigSource } from "./metadata-map.ts";
import { TABLE_BINDINGS } from "./table-bindings.ts";
import { findTenantOfName, TENANTS } from "./tenants.ts";

const tryReadOwner = (table: string): string | undefined => /^([^_]+)_/.exec(table)?.[1];

/**
 * Returns an error if the topic may not use this table name, because the two do not belong to the same tenant. Only the name is checked,
 * whether or not such a table exists.
 */
export function findForeignTableName(source: ConfigSource, topic: string, table: string): { cause: string; remedy: string } | undefined {
  const own = findTenantOfName(source, topic)?.name;
  const owner = TENANTS.get(source, tryReadOwner(table) ?? "")?.name;
  if (own === owner) return undefined;
  if (own !== undefined) {
    return { cause: `The tables of the tenant ${own} begin with ${own}_`, remedy: `Set ${TABLE_NAME_SETTING} to such a name` };
  }
  return { cause: `Tables that begin with ${owner}_ are reserved for a tenant`, remedy: `Set ${TABLE_NAME_SETTING} to another name` };
}

/**
 * Finds an Iceberg table that prevents the creation of `tenant`. The tenant would own that table, because the table's name has the tenant's
 * prefix, but would not own the table's source topic.
 */
export function findTableInTheWay(
  image: ConfigSource & Pick<ImageView, "topics">,
  tenant: string,
): { table: string; topic: string } | undefined {
  for (const topic of image.topics()) {
    const names = [TABLE_BINDINGS.get(image, topic.topicId)?.name, readTableMode(topic.configs) && readTableName(topic)];
    const table = names.find((name) => name !== undefined && tryReadOwner(name) === tenant);
    if (table !== undefined && topic.tenantName !== tenant) return { table, topic: topic.name };
  }
  return undefined;
}
