/** Loads the schema formats and native addons for the worker process of Iceberg tables. A broker never imports this file. */
import { loadAddon } from "../../native/load-addon.ts";
import { Codec, compress } from "../../protocol/compression.ts";
import { loadParquetFiles } from "../parquet/load-parquet.ts";
import { createRowBuilder } from "../rows/create-row-builder.ts";
import type { WorkerTools } from "./worker-tools.ts";

export function loadLibraries(): Omit<WorkerTools, "clock"> {
  const codecs = loadAddon();
  // Compress nothing once, only to load zlib. The process cannot load it later, inside its sandbox.
  compress(Codec.gzip, new Uint8Array(0), codecs);
  return { codecs, parquet: loadParquetFiles(), createRowBuilder };
}
