/** The libraries that the tasks of an Iceberg worker process use, and the types of their results. */
import type { Clock } from "../../base/clock.ts";
import type { BlockCodecs } from "../../protocol/compression.ts";
import type { ParquetFiles, WrittenFile } from "../parquet/parquet-files.ts";
import type { RowBuilder, RowOptions } from "../rows/row-builder.ts";
import type { Deletes, Outcome } from "./messages.ts";

export interface WorkerTools {
  readonly clock: Pick<Clock, "monotonicMs">;
  readonly codecs: BlockCodecs;
  readonly parquet: ParquetFiles;
  createRowBuilder(options: RowOptions): RowBuilder;
}

export interface TaskOutput extends Outcome {
  readonly rows?: WrittenFile | undefined;
  readonly deletes?: Deletes<WrittenFile> | undefined;
}
