/**
 * The checks of `weir doctor` for Iceberg tables. They test a separate `table.store`, the IAM role for table readers, and an external
 * catalog. The test object that they write is deleted again.
 */
import type { World } from "../../broker/world.ts";
import type { Config } from "../../config/config.ts";
import type { OutsideCatalogConfig } from "../../config/table-config.ts";
import type { StorePlace } from "../../objectstore/kinds/store-kind.ts";
import type { ObjectStore } from "../../objectstore/object-store.ts";
import { OutsideCatalog } from "../../table/catalog/outside/outside-catalog.ts";
import { RequestLimiter } from "../../table/files/request-limiter.ts";
import { checkPermissions } from "./doctor-checks.ts";
import { type Check, failedBy, ok } from "./doctor-rows.ts";

type TableWorld = Pick<World, "openTableStore" | "sendHttp" | "s3Access" | "clock" | "random" | "jobs">;

/**
 * The name of the folder and of the Iceberg table that the checks use in their test requests. No real table has a folder of this name. If
 * the catalog happens to have a table of this name, that table is only read.
 */
const PROBE_NAME = "doctor_probe";

/**
 * Returns the results of the checks for Iceberg tables. The default table store is not checked here, because the checks of `object.store`
 * cover it.
 */
export async function checkTables(config: Pick<Config, "table" | "getStatic">, world: TableWorld): Promise<readonly Check[]> {
  const { store, credentialsRole, catalog } = config.table;
  return [
    ...(config.getStatic("table.store") ? [await checkTableStore(store, world)] : []),
    ...(credentialsRole === undefined ? [] : [await checkRole(store, credentialsRole, world)]),
    ...(catalog === undefined ? [] : [await checkCatalog(config, catalog, world)]),
  ];
}

async function checkTableStore(place: StorePlace, { openTableStore, random }: TableWorld): Promise<Check> {
  // An object store's error always names the setting `object.store` in its remedy. That name is replaced by `table.store`.
  const blame = (row: Check): Check => ({
    ...row,
    check: "table store",
    remedy: row.remedy?.replaceAll("object.store", "table.store") ?? null,
  });
  let store: ObjectStore | undefined;
  try {
    store = await openTableStore(place);
    const rows = await checkPermissions(store, Buffer.from(random.fillBytes(new Uint8Array(8))).toString("hex"), place.permissions);
    return blame(rows.find(({ verdict }) => verdict !== "ok") ?? ok("", `${place.name}: objects can be written, read, listed and deleted`));
  } catch (error) {
    return blame(failedBy("", error, "check table.store, the credentials and the route to that bucket"));
  } finally {
    await store?.close();
  }
}

async function checkRole(store: StorePlace, role: string, world: TableWorld): Promise<Check> {
  try {
    await store.vend?.({ role, folder: PROBE_NAME, principal: PROBE_NAME }, world);
    return ok("table role", `readers can be given credentials with ${role}`);
  } catch (error) {
    return failedBy("table role", error, "allow sts:AssumeRole on that role, and let the role trust the brokers");
  }
}

async function checkCatalog({ table }: Pick<Config, "table">, config: OutsideCatalogConfig, world: TableWorld): Promise<Check> {
  try {
    const catalog = new OutsideCatalog({ ...world, ...table, config, permits: new RequestLimiter(world.clock), isBuiltIn: () => false });
    await catalog.load(PROBE_NAME);
    return ok("table catalog", `${catalog.identity} accepts the credentials; the permission to create and change tables was not tried`);
  } catch (error) {
    return failedBy("table catalog", error, "check table.catalog.uri and table.catalog.auth");
  }
}
