/** Collects the bytes of a new Parquet file, and describes it at its end. */
import { assert } from "../../base/assert.ts";
import type { ParquetAddon, Writer } from "../../native/parquet-addon.ts";
import type { TableSchema } from "../../schema/columns/table-schema.ts";
import type { DataFile } from "../files/data-file.ts";
import { BOUND_LENGTH } from "./bounds.ts";
import { describeFile } from "./file-stats.ts";
import { getFooterBytes, TRAILER_BYTES } from "./opened-file.ts";
import type { FileWriter, WrittenFile } from "./parquet-files.ts";
import { listSchemaNodes } from "./parquet-schema.ts";

/** The maximum size of a bound in the footer. The footer's bounds are the source of the manifest's, and a code point has up to 4 bytes. */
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
