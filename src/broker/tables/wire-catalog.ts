/** Constructs the Iceberg catalog and the object stores that have the tables' files. */
import { BuiltInCatalog } from "../../table/catalog/built-in-catalog.ts";
import type { Catalog } from "../../table/catalog/catalog.ts";
import { FolderSweep } from "../../table/catalog/folder-sweep.ts";
import { OutsideCatalog } from "../../table/catalog/outside/outside-catalog.ts";
import { ReaderAccess, type ReaderAccessOptions } from "../../table/catalog/reader-access.ts";
import { TableHome } from "../../table/catalog/table-home.ts";
import { RequestLimiter } from "../../table/files/request-limiter.ts";
import type { OpenTableFiles } from "../../table/files/table-files.ts";
import { TableStores } from "../../table/files/table-stores.ts";
import type { RegisteredParts } from "../parts.ts";
import type { Service } from "../services.ts";

export interface Catalogs extends Service {
  /** The catalog that `table.catalog.uri` selects. */
  readonly catalog: Catalog;
  readonly openFiles: OpenTableFiles;
  /** The built-in catalog exists even with an external one, because it may still have older tables. */
  readonly builtIn: BuiltInCatalog;
}

/**
 * Constructs the catalog, and schedules the controller's cleanup of table folders. Close the result after the table committers, whose last
 * Iceberg commits need the object stores.
 */
export function wireCatalog({ config, world, metadata }: Pick<RegisteredParts, "config" | "world" | "metadata">): Catalogs {
  const { clock, random, logger, onBug, openTableStore } = world;
  const { store, credentialsRole: role, catalog: outside, namespace } = config.table;
  const permits = new RequestLimiter(clock);
  const stores = new TableStores({ store, clusterId: metadata.image.clusterId, permits, openTableStore });
  const { openFiles } = stores;
  const home = new TableHome(config.objectStore, store);
  const vend: ReaderAccessOptions["vend"] =
    role === undefined || store.vend === undefined ? undefined : (request) => permits.run(() => store.vend!({ ...request, role }, world));
  const readerAccess = new ReaderAccess({ clock, access: store.access, vend });
  const builtIn = new BuiltInCatalog({ metadata, home, openFiles, readerAccess, clock, random, logger });
  const sweep = new FolderSweep({ metadata, catalog: builtIn, stores, home, clock, logger, onBug });
  const isBuiltIn = (location: string): boolean => builtIn.hasFolderOf(location);
  return {
    catalog: outside === undefined ? builtIn : new OutsideCatalog({ ...world, config: outside, namespace, store, permits, isBuiltIn }),
    openFiles,
    builtIn,
    close() {
      sweep.close();
      stores.close();
    },
  };
}
