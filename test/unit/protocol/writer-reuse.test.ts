import { expect, test } from "bun:test";
import { Writer } from "../../../src/protocol/writer.ts";

function write(writer: Writer, length: number, records: Uint8Array | null): Writer {
  writer.reserveFrameLength();
  writer.writeRaw(new Uint8Array(length).fill(length));
  writer.writeRecords(records);
  writer.writeInt16(length);
  return writer;
}

test("the copies of a writer that is used again equal the outputs of new writers", () => {
  const reused = new Writer();
  const cases = [0, 100, 200, 5000, 3].flatMap((length) => [null, new Uint8Array(5000).fill(9)].map((records) => ({ length, records })));
  const copies = cases.map(({ length, records }) => {
    reused.clear();
    return write(reused, length, records).finishCopy();
  });
  const flatten = ({ pieces, sizeBytes }: ReturnType<Writer["finish"]>) => [sizeBytes, pieces.map((piece) => [...(piece as Uint8Array)])];
  expect(copies.map(flatten)).toEqual(cases.map(({ length, records }) => flatten(write(new Writer(), length, records).finish())));
});
