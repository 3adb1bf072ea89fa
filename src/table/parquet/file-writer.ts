/** Writes a new Parquet file in memory. When the file is finished, it also computes the statistics for its Iceberg manifest entry. */
import { assert } from "../../base/assert.ts";
import type { ParquetAddon, Writer } from "../../native/parquet-addon.ts";
import type { TableSchema } from "../../schema/columns/table-schema.ts";
import type { DataFile } from "../files/data-file.ts";
import { BOUND_LENGTH } from "./bounds.ts";
import { describeFile } from "./file-stats.ts";
import { getFooterBytes, TRAILER_BYTES } from "./opened-file.ts";
import type { FileWriter, WrittenFile } from "./parquet-files.ts";
import { listSchemaNodes } from "./parquet-schema.ts";

/**
 * The maximum size in bytes of a column's minimum or maximum in the Parquet footer. The Iceberg manifest derives its column bounds from the
 * footer, and needs up to `BOUND_LENGTH` code points of up to 4 bytes each.
 */
export const FOOTER_BOUND_BYTES = 4 * BOUND_LENGTH;

export class NewFile {
  readonly #addon: ParquetAddon;
  readonly writer: Writer;
  readonly #pieces: Uint8Array[] = [];
  #sizeBytes = 0;

  constructor(addon: ParquetAddon, writer: Writer) {
    this.#addon = addon;
    this.writer = writer;
  }

  get sizeBytes(): number {
    return this.#sizeBytes;
  }

  endGroup(rowCount: number): void {
    this.#keep(this.writer.endGroup(rowCount));
  }

  finish(content: DataFile["content"]): WrittenFile {
    this.#keep(this.writer.finish());
    const bytes = Buffer.concat(this.#pieces.splice(0));
    const footer = new this.#addon.Footer(bytes.subarray(-getFooterBytes(bytes), -TRAILER_BYTES));
    return { ...describeFile(footer, bytes.length, content), bytes };
  }

  #keep(piece: Uint8Array): void {
    this.#pieces.push(piece);
    this.#sizeBytes += piece.length;
  }
}

export function createFileWriter(addon: ParquetAddon, schema: TableSchema): FileWriter {
  const file = new NewFile(addon, addon.Writer.withSchema(listSchemaNodes(schema), FOOTER_BOUND_BYTES));
  return {
    get sizeBytes() {
      return file.sizeBytes;
    },
    add({ rowCount, leaves }) {
      if (rowCount === 0) {
        assert(!leaves.some((leaf) => leaf.definitionLevels.length > 0), "a row group without rows has levels");
        return;
      }
      for (const leaf of leaves) file.writer.addColumn(leaf.definitionLevels, leaf.repetitionLevels, leaf.values, leaf.ends);
      file.endGroup(rowCount);
    },
    finish: () => file.finish("rows"),
  };
}
