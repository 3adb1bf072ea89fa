/** Checks Avro's binary encoding without building values. A logical type is checked as its base type. */

import { passBytes, readInt } from "../columns/avro/avro-binary.ts";
import { BadRecord } from "../columns/buffers/column.ts";
import { Cursor } from "../columns/cursor.ts";
import { toNumber } from "../columns/longs.ts";
import { isUtf8Between, type ValueCheck } from "../value-check.ts";
import type { AvroSchema, AvroType, CollectionType, RecordType } from "./model.ts";
import { invalidValue, type Step } from "./value-path.ts";

/** The maximum nesting depth of a value. Avro has no limit, and a linked list is as deep as it is long. */
const MAX_NESTING = 1_000;
/**
 * The maximum number of array items that take no bytes, such as nulls, in one Avro value. A tiny record can declare millions of them, and a
 * consumer allocates memory for each one.
 */
const MAX_EMPTY_ITEMS = 1_000_000;
const ANY_KEY: Step = { key: "*" };
/** All Avro checks share this cursor. A cursor for each schema would keep that schema's last record batch in memory. */
const cursor = new Cursor();

type Skip = () => void;

export function makeAvroCheck({ root }: AvroSchema): ValueCheck {
  // If the whole schema is the type `bytes`, Kafka's Avro serializers write the payload without a length prefix. So any payload is valid.
  if (root.kind === "bytes") return () => {};
  const walk = new Walk(root);
  return (bytes, start, end) => walk.check(bytes, start, end);
}

class Walk {
  readonly #root: AvroType;
  readonly #skipRoot: Skip;
  readonly #records = new Map<RecordType, Skip>();
  /** The path to the current value. After a failure, its first `#depth` steps lead to the invalid value. */
  readonly #path: Step[] = [];
  #depth = 0;
  #emptyItems = 0;

  constructor(root: AvroType) {
    this.#root = root;
    this.#skipRoot = this.#compile(root);
  }

  check(bytes: Buffer, start: number, end: number): void {
    cursor.reset(bytes, start, end);
    this.#depth = 0;
    this.#emptyItems = 0;
    try {
      this.#skipRoot();
      if (cursor.at < end) throw new BadRecord("Bytes are left after the end of the value.");
    } catch (error) {
      throw error instanceof BadRecord ? invalidValue(this.#root, this.#path.slice(0, this.#depth), error.problem) : error;
    }
  }

  #compile(type: AvroType): Skip {
    switch (type.kind) {
      case "null":
        return () => {};
      case "boolean":
        return () => {
          if (cursor.bytes[cursor.advance(1)]! > 1) throw new BadRecord("A boolean must be the byte 0 or 1.");
        };
      case "int":
        return () => {
          const start = cursor.at;
          readInt(cursor);
          if (cursor.at - start > 5) throw new BadRecord("An int has more than 32 bits.");
        };
      case "long":
        return () => void cursor.readVarint();
      case "float":
      case "double":
      case "fixed": {
        const size = type.kind === "fixed" ? type.size : type.kind === "float" ? 4 : 8;
        return () => void cursor.advance(size);
      }
      case "bytes":
        return () => void passBytes(cursor);
      case "string":
        return skipString;
      case "enum":
        return () => {
          const index = readLong();
          if (index < 0 || index >= type.symbols.length) throw new BadRecord("The enum has no such symbol.");
        };
      case "union": {
        const branches = type.branches.map((branch) => this.#compile(branch));
        return () => {
          const skip = branches[readLong()];
          if (skip === undefined) throw new BadRecord("The union has no such branch.");
          skip();
        };
      }
      case "record":
        return this.#records.get(type) ?? this.#compileRecord(type);
      default:
        return this.#compileBlocks(type);
    }
  }

  #compileRecord(type: RecordType): Skip {
    const names = [...type.fields.keys()];
    const fields: Skip[] = [];
    const skip = (): void => {
      const depth = this.#descend();
      for (let index = 0; index < fields.length; index++) {
        this.#path[depth] = names[index]!;
        fields[index]!();
      }
      this.#depth = depth;
    };
    // The record is registered before its fields are compiled, because they may refer to it.
    this.#records.set(type, skip);
    for (const field of type.fields.values()) fields.push(this.#compile(field.type));
    return skip;
  }

  #compileBlocks({ kind, element }: CollectionType): Skip {
    const skipElement = this.#compile(element);
    const isMap = kind === "map";
    return () => {
      let index = 0;
      for (let count = readLong(); count !== 0; count = readLong()) {
        // Avro writes an array or a map in blocks. A negative item count is followed by the block's size in bytes. That size is verified
        // below, because consumers use it to skip the block.
        const blockEnd = count < 0 ? readLong() + cursor.at : undefined;
        const depth = this.#descend();
        for (let left = Math.abs(count); left > 0; left--) {
          const start = cursor.at;
          this.#path[depth] = isMap ? ANY_KEY : index++;
          if (isMap) skipString();
          skipElement();
          if (cursor.at === start && ++this.#emptyItems > MAX_EMPTY_ITEMS) {
            throw new BadRecord(`The value has more than ${MAX_EMPTY_ITEMS} empty items.`);
          }
        }
        this.#depth = depth;
        if (blockEnd !== undefined && blockEnd !== cursor.at) throw new BadRecord("A block has another size than it declares.");
      }
    };
  }

  /** Goes one level deeper, and returns the previous depth. */
  #descend(): number {
    if (this.#depth >= MAX_NESTING) throw new BadRecord(`The value is nested more than ${MAX_NESTING} levels deep.`);
    return this.#depth++;
  }
}

function skipString(): void {
  const start = passBytes(cursor);
  if (!isUtf8Between(cursor.bytes, start, cursor.at)) throw new BadRecord("A string is not valid UTF-8.");
}

/**
 * Reads an Avro long as a JavaScript number. Values beyond 2^53 are rounded, which is harmless because no valid count or index is that
 * large.
 */
function readLong(): number {
  const low = cursor.readZigzag();
  return cursor.high === low >> 31 ? low : toNumber(low, cursor.high);
}
