// Slow: `npm test` leaves this file to CI.
import { expect, test } from "bun:test";
import { codeOf } from "../../../../src/base/trouble.ts";
import { loadParquetFiles } from "../../../../src/table/parquet/load-parquet.ts";
import type { ReadableFile, WrittenFile } from "../../../../src/table/parquet/parquet-files.ts";
import { makeRandomRows, makeSchema, toReadable, writeRows } from "../../../support/lake/parquet-rows.ts";
import { SeededRandom } from "../../support/seeded-random.ts";

const parquet = loadParquetFiles();
const schema = makeSchema({ key: "binary", list: { type: "list", "element-id": 9, "element-required": false, element: "long" }, n: "int" });
const rows = makeRandomRows(new SeededRandom(1), schema, 24).map((row, at) => ({ ...row, key: at % 5 === 0 ? null : `0${at % 3}` }));
const data = writeRows(schema, rows.slice(0, 16), rows.slice(16));
const deletes = parquet.writeDeletes(
  new Map([
    ["a", Uint32Array.of(1, 2, 3)],
    ["b", Uint32Array.of(0, 9)],
  ]),
);
const changes = parquet.createKeyChanges();
changes.note(Uint8Array.of(1), 0, 1, 0);

const uses: [string, WrittenFile, (file: ReadableFile) => unknown][] = [
  ["a merge", data, (file) => parquet.merge([file, toReadable(data, "whole")], new Map([["file", Uint32Array.of(3)]]))],
  ["a scan of keys", data, (file) => changes.findRows(file, 1)],
  ["reading deletes", deletes, (file) => parquet.readDeletes(file)],
];

test.each(uses)("%s notices a changed bit or byte, or does not depend on it", (_, written, use) => {
  const expected = use(toReadable(written));
  const wrong: string[] = [];
  for (let at = 0; at < written.sizeBytes; at++) {
    for (const mask of [1, 2, 4, 8, 16, 32, 64, 128, 255]) {
      const bytes = Uint8Array.from(written.bytes);
      bytes[at]! ^= mask;
      try {
        if (!Bun.deepEquals(use(toReadable({ ...written, bytes })), expected)) wrong.push(`${at} ^ ${mask}`);
      } catch (error) {
        if (codeOf(error) !== "table-file-damaged") wrong.push(`${at} ^ ${mask}: ${error}`);
      }
    }
  }
  expect(wrong).toEqual([]);
});

test.each(uses)("%s refuses a file that differs from its manifest", (_, written, use) => {
  const file = toReadable(written);
  const cut = [0, 11, 12, written.sizeBytes - 1].map((length) => toReadable({ ...written, bytes: written.bytes.subarray(0, length) }));
  for (const other of [...cut, { ...file, sizeBytes: file.sizeBytes + 1 }, { ...file, rowCount: file.rowCount + 1 }]) {
    expect(() => use(other)).toThrow(expect.objectContaining({ code: "table-file-damaged", retryable: false }));
  }
});

test.each(uses)("%s passes on a failure of the store", (_, written, use) => {
  const failure = Object.assign(new Error("unavailable"), { code: "store-unavailable" });
  const read = (): never => {
    throw failure;
  };
  expect(() => use({ ...toReadable(written), read })).toThrow(expect.objectContaining({ code: "store-unavailable" }));
});
