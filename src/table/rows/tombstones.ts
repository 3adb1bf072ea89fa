/**
 * Recognizes a tombstone without parsing a schema. Besides a null value, that includes what Kafka Connect's JsonConverter may write for
 * one: the JSON text `null`, or `{"schema": ..., "payload": null}`.
 */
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
    // Kafka Connect's JsonConverter writes a tombstone that ends with `null` or `null}`. Either way, the second-to-last byte is "l".
    // Checking that byte first avoids parsing other values twice.
    if (bytes[valueEnd - 2] !== LETTER_L) return false;
    const cursor = this.#cursor;
    cursor.reset(bytes, valueStart, valueEnd);
    const schema = this.#connect.trySplit(cursor) ?? "null";
    return tryTakeNull(cursor) && peek(cursor) === END && (schema === "null" || isConnectSchema(schema));
  }
}
