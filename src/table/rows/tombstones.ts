/** Recognizes a tombstone without parsing a schema. Connect's JsonConverter may write one as JSON's null, bare or as its payload. */
import { Cursor } from "../../schema/columns/cursor.ts";
import { ConnectRecords, isConnectSchema } from "../../schema/columns/json/connect-json.ts";
import { END, peek, tryTakeNull } from "../../schema/columns/json/json-text.ts";
import type { RecordView } from "./row-builder.ts";

const LETTER_L = 0x6c;

export class Tombstones {
  readonly #cursor = new Cursor();
  readonly #connect = new ConnectRecords();

  has({ bytes, valueStart, valueEnd }: RecordView): boolean {
    if (valueStart < 0) return true;
    // The converter ends with `null` or `null}`. Other values are not parsed twice.
    if (bytes[valueEnd - 2] !== LETTER_L) return false;
    const cursor = this.#cursor;
    cursor.reset(bytes, valueStart, valueEnd);
    const schema = this.#connect.trySplit(cursor) ?? "null";
    return tryTakeNull(cursor) && peek(cursor) === END && (schema === "null" || isConnectSchema(schema));
  }
}
