/**
 * The path of the built Parquet addon. This import is in its own file, so that the loader can catch the error if the addon was not built.
 */
import path from "../../build/native/parquet.bin" with { type: "file" };

export const parquetAddonPath: string = path;
