/** Iceberg's files of position deletes. Each row names a data file and a position in it. The rows are sorted by both. */
import { assert } from "../../base/assert.ts";
import { type ParquetAddon, viewNumbers } from "../../native/parquet-addon.ts";
import { NewFile } from "./file-writer.ts";
import { decode, OpenedFile } from "./opened-file.ts";
import type { DeadRows, ReadableFile, WrittenFile } from "./parquet-files.ts";
import { listSchemaNodes } from "./parquet-schema.ts";
import { concatPositions, isRising, sortDistinct } from "./positions.ts";

/** The field ids that Iceberg's specification reserves for the columns `file_path` and `pos` of a position delete file. */
const [PATH_FIELD_ID, POSITION_FIELD_ID] = [2_147_483_546, 2_147_483_545];
const NODES = listSchemaNodes({
  type: "struct",
  fields: [
    { id: PATH_FIELD_ID, name: "file_path", required: true, type: "string" },
    { id: POSITION_FIELD_ID, name: "pos", required: true, type: "long" },
  ],
});
const GROUP_ROWS = 2 ** 20;

interface Run {
  readonly path: string;
  readonly positions: Uint32Array;
}

export function writeDeletes(addon: ParquetAddon, dead: DeadRows): WrittenFile {
  const file = new NewFile(addon, addon.Writer.withSchema(NODES));
  let runs: Run[] = [];
  let room = GROUP_ROWS;
  for (const [path, all] of [...dead].sort(([left], [right]) => Buffer.compare(Buffer.from(left), Buffer.from(right)))) {
    assert(isRising(all), "dead rows do not rise", path);
    for (let at = 0; at < all.length;) {
      const positions = all.subarray(at, at + room);
      runs.push({ path, positions });
      at += positions.length;
      room -= positions.length;
      if (room > 0) continue;
      writeGroup(file, runs);
      [runs, room] = [[], GROUP_ROWS];
    }
  }
  if (runs.length > 0) writeGroup(file, runs);
  return file.finish("deletes");
}

function writeGroup(file: NewFile, runs: readonly Run[]): void {
  const positions = concatPositions(runs.map((run) => run.positions));
  const halves = new Uint32Array(2 * positions.length);
  for (let at = 0; at < positions.length; at++) halves[2 * at] = positions[at]!;
  const counts = Uint32Array.from(runs, (run) => run.positions.length);
  const paths = runs.map((run) => run.path);
  file.writer.addRuns(paths, counts);
  file.writer.addColumn(new Int16Array(positions.length), undefined, new Uint8Array(halves.buffer), undefined);
  file.endGroup(positions.length);
}

export function readDeletes(addon: ParquetAddon, file: ReadableFile): DeadRows {
  const opened = new OpenedFile(addon, file);
  const [pathColumn, positionColumn] = [opened.findColumn(PATH_FIELD_ID), opened.findColumn(POSITION_FIELD_ID)];
  const runs = opened.groups.flatMap((group) => {
    const paths = opened.readChunk(group, pathColumn);
    const positions = opened.readChunk(group, positionColumn);
    return decode(file.path, () => opened.footer.groupPositions(group.index, pathColumn, paths, positionColumn, positions));
  });
  const dead = new Map<string, Uint32Array>();
  for (const [path, ofPath] of Map.groupBy(runs, (run) => run.path)) {
    dead.set(path, sortDistinct(concatPositions(ofPath.map((run) => viewNumbers(run.positions)))));
  }
  return dead;
}
