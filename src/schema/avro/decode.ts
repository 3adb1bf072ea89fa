/**
 * Decodes Avro's binary encoding to JSON text. Some values take no bytes, such as null, so the size of the input alone does not bound the
 * work. But each value adds to the output, so the decoder limits the output in proportion to the size of the input.
 */
import { isUtf8 } from "node:buffer";
import { MAX_DECODED_BYTES } from "../limits.ts";
import { showDouble, showFloat } from "../numbers.ts";
import { BadValue, BinaryReader } from "./binary.ts";
import { tryGetBytesNotation, tryGetTimeNotation } from "./logical-types.ts";
import { type AvroType, type Branch, type CollectionType, getBranchName, type RecordType, type UnionType } from "./model.ts";
import { getLayout, getShownKind } from "./unions.ts";
import { checkDepth, invalidValue, type Step } from "./value-path.ts";

const FREE_OUTPUT_BYTES = 64 * 1024;
/**
 * The maximum number of JSON bytes for each byte of Avro input. One input byte can stand for a field name and an enum symbol, each of the
 * maximum length.
 */
const OUTPUT_PER_INPUT_BYTE = 1024;

export function decodeRecord(root: AvroType, payload: Uint8Array): string {
  const decoder = new Decoder(payload);
  try {
    return decoder.readRoot(root);
  } catch (error) {
    throw error instanceof BadValue ? invalidValue(root, decoder.path, error.problem) : error;
  }
}

/** Decodes one value inside a record. `bytes` begins with the value, and may continue after it. */
export function decodePart(type: AvroType, bytes: Uint8Array): { readonly text: string; readonly sizeBytes: number } {
  const decoder = new Decoder(bytes);
  try {
    return decoder.readPart(type);
  } catch (error) {
    throw error instanceof BadValue ? invalidValue(type, decoder.path, error.problem) : error;
  }
}

class Decoder {
  /** The path to the current value. After a failure it leads to the invalid value. */
  readonly path: Step[] = [];
  readonly #input: BinaryReader;
  readonly #maxOutputBytes: number;
  #outputBytes = 0;
  /**
   * If the last decoded Avro record or map had exactly one member, this is that member's key. In JSON, such an object could be mistaken for
   * one that names a union branch, as in {"string": "a"}.
   */
  #onlyKey: string | undefined;

  constructor(payload: Uint8Array) {
    this.#input = new BinaryReader(payload);
    this.#maxOutputBytes = Math.min(MAX_DECODED_BYTES, FREE_OUTPUT_BYTES + OUTPUT_PER_INPUT_BYTE * payload.length);
  }

  readRoot(root: AvroType): string {
    // If the whole schema is the type `bytes`, Kafka's Avro serializers write the payload without a length prefix.
    if (root.kind === "bytes") return this.#emit(this.#showBytes(root, this.#input.readFixed(this.#input.bytesLeft)));
    const text = this.#read(root);
    const { bytesLeft } = this.#input;
    if (bytesLeft > 0) throw new BadValue(`${bytesLeft === 1 ? "1 byte is" : `${bytesLeft} bytes are`} left after the end of the value.`);
    return text;
  }

  readPart(type: AvroType): { readonly text: string; readonly sizeBytes: number } {
    const { bytesLeft } = this.#input;
    return { text: this.#read(type), sizeBytes: bytesLeft - this.#input.bytesLeft };
  }

  #read(type: AvroType): string {
    switch (type.kind) {
      case "union":
        return this.#readUnion(type);
      case "record":
        return this.#readRecord(type);
      case "array":
        return this.#readArray(type);
      case "map":
        return this.#readMap(type);
      default:
        return this.#emit(this.#readScalar(type));
    }
  }

  #readScalar(type: Branch): string {
    const input = this.#input;
    switch (type.kind) {
      case "boolean": {
        const byte = input.readByte();
        if (byte > 1) throw new BadValue(`A boolean must be the byte 0 or 1, but found ${byte}.`);
        return String(byte === 1);
      }
      case "int":
      case "long": {
        const value = type.kind === "int" ? input.readInt() : input.readLong();
        const time = tryGetTimeNotation(type)?.tryShow(BigInt(value));
        return time === undefined ? String(value) : `"${time}"`;
      }
      case "float":
        return showFloat(input.readFloat());
      case "double":
        return showDouble(input.readDouble());
      case "string":
        return JSON.stringify(this.#readString());
      case "bytes":
        return this.#showBytes(type, input.readBytes());
      case "fixed":
        return this.#showBytes(type, input.readFixed(type.size));
      case "enum":
        return `"${this.#pick(type.symbols, "enum has no symbol")}"`;
      default:
        return "null";
    }
  }

  #readString(): string {
    const bytes = this.#input.readBytes();
    this.#checkRoom(bytes.length);
    if (!isUtf8(bytes)) throw new BadValue("A string is not valid UTF-8.");
    return bytes.toString("utf8");
  }

  #showBytes(type: Branch, bytes: Buffer): string {
    const notation = tryGetBytesNotation(type);
    const shown = notation?.tryShow(bytes);
    if (shown !== undefined) return shown;
    this.#checkRoom(bytes.reduce((length, byte) => length + (byte >= 0x7f ? 6 : 1), 0));
    const text = JSON.stringify(bytes.toString("latin1")).replace(/[\x7f-\xff]/g, (char) => `\\u00${char.charCodeAt(0).toString(16)}`);
    // A decimal that cannot be shown as a number is shown as bytes, wrapped as in {"bytes": "..."}. Without that wrapper, the encoder would
    // read the bytes as the digits of a number.
    return notation === undefined ? text : `{"${getBranchName(type)}":${text}}`;
  }

  #pick<Item>(items: readonly Item[], lack: string): Item {
    const index = this.#input.readLong();
    const item = items[Number(index)];
    if (item === undefined) throw new BadValue(`The ${lack} with the index ${index}.`);
    return item;
  }

  #readUnion(union: UnionType): string {
    const branch = this.#pick(union.branches, "union has no branch");
    const text = this.#read(branch);
    const { byKind, byName } = getLayout(union);
    const kind = getShownKind(branch);
    let isClear = byKind.get(kind)!.length === 1;
    if (branch.kind === "record" || branch.kind === "map") {
      if (this.#onlyKey !== undefined && byName.has(this.#onlyKey)) isClear = false;
    } else if (kind === "number" || kind === "string") {
      if (text.startsWith("{")) return text;
      const isUnusual = text.startsWith('"') !== (kind === "string");
      if (isUnusual && union.branches.length > (byName.has("null") ? 2 : 1)) isClear = false;
    }
    return isClear ? text : this.#emit(`{"${getBranchName(branch)}":`) + text + this.#emit("}");
  }

  #readRecord({ fields }: RecordType): string {
    checkDepth(this.path);
    let text = this.#emit("{");
    let separator = "";
    for (const { name, type } of fields.values()) {
      text += this.#emit(`${separator}"${name}":`) + this.#readAt(name, type);
      separator = ",";
    }
    this.#onlyKey = fields.size === 1 ? fields.keys().next().value : undefined;
    return text + this.#emit("}");
  }

  #readArray({ element }: CollectionType): string {
    const items: string[] = [];
    this.#readBlocks(() => items.push(this.#readAt(items.length, element)));
    return `[${items.join(",")}]`;
  }

  /** Decodes an Avro map to a JSON object. If a key occurs twice, its last value wins, as in Avro's libraries. */
  #readMap({ element }: CollectionType): string {
    const entries = new Map<string, string>();
    this.#readBlocks(() => {
      const key = this.#readString();
      entries.set(key, this.#emit(`${JSON.stringify(key)}:`) + this.#readAt({ key }, element));
    });
    this.#onlyKey = entries.size === 1 ? entries.keys().next().value : undefined;
    return `{${[...entries.values()].join(",")}}`;
  }

  /** Reads the blocks of an array or a map, and counts the brackets and commas as output. */
  #readBlocks(readItem: () => void): void {
    checkDepth(this.path);
    this.#emit("[]");
    let separator = "";
    for (let count = Number(this.#input.readLong()); count !== 0; count = Number(this.#input.readLong())) {
      // A negative count is followed by the size of the block in bytes.
      if (count < 0) this.#input.readLong();
      this.#checkRoom(Math.abs(count));
      for (let left = Math.abs(count); left > 0; left--) {
        this.#emit(separator);
        separator = ",";
        readItem();
      }
    }
  }

  #readAt(step: Step, type: AvroType): string {
    this.path.push(step);
    const text = this.#read(type);
    this.path.pop();
    return text;
  }

  /** Counts text against the output limit. Each part of the output passes through here once. */
  #emit(text: string): string {
    this.#outputBytes += Buffer.byteLength(text);
    this.#checkRoom(0);
    return text;
  }

  #checkRoom(bytes: number): void {
    if (this.#outputBytes + bytes <= this.#maxOutputBytes) return;
    throw new BadValue(`The JSON would have more than ${this.#maxOutputBytes} bytes, which is the limit for a record of this size.`);
  }
}
