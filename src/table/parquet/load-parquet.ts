/** Implements `ParquetFiles` with the native Parquet addon. */
import { loadParquetAddon } from "../../native/parquet-addon.ts";
import { createFileWriter } from "./file-writer.ts";
import { NotedKeys } from "./key-changes.ts";
import { mergeFiles } from "./merge-files.ts";
import type { ParquetFiles } from "./parquet-files.ts";
import { readDeletes, writeDeletes } from "./position-deletes.ts";

/**
 * Loads the Parquet addon. Call it before the process enters its sandbox. Throws an error with the code "addon-missing" or
 * "addon-unloadable".
 */
export function loadParquetFiles(): ParquetFiles {
  const addon = loadParquetAddon();
  return {
    createWriter: (schema) => createFileWriter(addon, schema),
    createKeyChanges: () => new NotedKeys(addon),
    merge: (files, dead) => mergeFiles(addon, files, dead),
    readDeletes: (file) => readDeletes(addon, file),
    writeDeletes: (dead) => writeDeletes(addon, dead),
  };
}
