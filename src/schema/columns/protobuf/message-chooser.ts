/** Finds the Protobuf message type that a record names with its first bytes (`../../protobuf/records/message-indexes.ts`). */
import type { LinkedSchema } from "../../protobuf/link/link.ts";
import type { MessageType } from "../../protobuf/model.ts";
import { readMessageIndexes } from "../../protobuf/records/message-indexes.ts";
import { chooseMessage } from "../../protobuf/records/records.ts";
import type { Cursor } from "../cursor.ts";

/**
 * A Protobuf record begins with message indexes, which name its message type. Indexes up to this length in bytes are packed into one
 * integer, under which the type is cached.
 */
const MAX_SHORT_BYTES = 4;

export class MessageChooser {
  readonly #schema: LinkedSchema;
  /**
   * Maps a record's Protobuf message indexes, packed into an integer, to the message type. Indexes that clients interpret differently are
   * not cached.
   */
  readonly #known = new Map<number, MessageType>();

  constructor(schema: LinkedSchema) {
    this.#schema = schema;
  }

  /**
   * Reads the message indexes at the start of a Protobuf record, and returns the message type that they name. Throws a SchemaError if they
   * are invalid.
   */
  choose(cursor: Cursor): MessageType {
    const { bytes, at, end } = cursor;
    // The first byte is the number of message indexes as a zigzag varint, so it is twice that number.
    const length = at < end ? 1 + (bytes[at]! >> 1) : 1;
    let key = length <= Math.min(MAX_SHORT_BYTES, end - at) ? 0 : -1;
    for (let index = at; key >= 0 && index < at + length; index++) key = bytes[index]! < 0x80 ? 128 * key + bytes[index]! : -1;
    const known = this.#known.get(key);
    if (known !== undefined) {
      cursor.advance(length);
      return known;
    }
    const payload = bytes.subarray(at, end);
    const { messages, rest } = readMessageIndexes(this.#schema, payload);
    cursor.advance(payload.length - rest.length);
    if (messages.length > 1) return chooseMessage(this.#schema, payload).message;
    if (key >= 0) this.#known.set(key, messages[0]!);
    return messages[0]!;
  }
}
