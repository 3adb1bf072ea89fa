/** Checks Avro's binary encoding without building values. A logical type is checked as its base type. */
import { isUtf8Between, type ValueCheck } from "../value-check.ts";
import { BadValue } from "./binary.ts";
import type { AvroSchema, AvroType, CollectionType, RecordType } from "./model.ts";
import { invalidValue, type Step } from "./value-path.ts";

/** Avro has no limit, and a linked list is as deep as it is long. */
const MAX_NESTING = 1_000;
/** The limit for one value. Such items take no bytes, but a consumer allocates each. */
const MAX_EMPTY_ITEMS = 1_000_000;
const ANY_KEY: Step = { key: "*" };
const NO_BYTES = Buffer.alloc(0);

type Skip = () => void;

export function makeAvroCheck({ root }: AvroSchema): ValueCheck {
  // Serializers write a value of the type bytes as it is, without a length.
  if (root.kind === "bytes") return () => {};
  const walk = new Walk(root);
  return (bytes, start, end) => walk.check(bytes, start, end);
}

class Walk {
  readonly #root: AvroType;
  readonly #skipRoot: Skip;
  readonly #records = new Map<RecordType, Skip>();
  /** After a failure, its first `#depth` steps lead to the value. */
  readonly #path: Step[] = [];
  #depth = 0;
  #emptyItems = 0;
  #bytes: Buffer = NO_BYTES;
  #at = 0;
  #end = 0;

  constructor(root: AvroType) {
    this.#root = root;
    this.#skipRoot = this.#compile(root);
  }

  check(bytes: Buffer, start: number, end: number): void {
    this.#bytes = bytes;
    this.#at = start;
    this.#end = end;
    this.#depth = 0;
    this.#emptyItems = 0;
    try {
      this.#skipRoot();
      if (this.#at < end) throw new BadValue("Bytes are left after the end of the value.");
    } catch (error) {
      throw error instanceof BadValue ? invalidValue(this.#root, this.#path.slice(0, this.#depth), error.problem) : error;
    } finally {
      this.#bytes = NO_BYTES;
    }
  }

  #compile(type: AvroType): Skip {
    switch (type.kind) {
      case "null":
        return () => {};
      case "boolean":
        return () => {
          if (this.#bytes[this.#advance(1)]! > 1) throw new BadValue("A boolean must be the byte 0 or 1.");
        };
      case "int":
        return () => {
          const start = this.#at;
          const value = this.#readLong();
          if ((value | 0) !== value || this.#at - start > 5) throw new BadValue("An int has more than 32 bits.");
        };
      case "long":
        return () => void this.#readLong();
      case "float":
      case "double":
      case "fixed": {
        const size = type.kind === "fixed" ? type.size : type.kind === "float" ? 4 : 8;
        return () => void this.#advance(size);
      }
      case "bytes":
        return () => void this.#advance(this.#readLong());
      case "string":
        return () => this.#skipString();
      case "enum":
        return () => {
          const index = this.#readLong();
          if (index < 0 || index >= type.symbols.length) throw new BadValue("The enum has no such symbol.");
        };
      case "union": {
        const branches = type.branches.map((branch) => this.#compile(branch));
        return () => {
          const skip = branches[this.#readLong()];
          if (skip === undefined) throw new BadValue("The union has no such branch.");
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
    // Before its fields, which may refer to it.
    this.#records.set(type, skip);
    for (const field of type.fields.values()) fields.push(this.#compile(field.type));
    return skip;
  }

  #compileBlocks({ kind, element }: CollectionType): Skip {
    const skipElement = this.#compile(element);
    const isMap = kind === "map";
    return () => {
      let index = 0;
      for (let count = this.#readLong(); count !== 0; count = this.#readLong()) {
        // A negative count is followed by the size of the block. Readers that skip the field rely on it.
        const blockEnd = count < 0 ? this.#readLong() + this.#at : undefined;
        const depth = this.#descend();
        for (let left = Math.abs(count); left > 0; left--) {
          const start = this.#at;
          this.#path[depth] = isMap ? ANY_KEY : index++;
          if (isMap) this.#skipString();
          skipElement();
          if (this.#at === start && ++this.#emptyItems > MAX_EMPTY_ITEMS) {
            throw new BadValue(`The value has more than ${MAX_EMPTY_ITEMS} empty items.`);
          }
        }
        this.#depth = depth;
        if (blockEnd !== undefined && blockEnd !== this.#at) throw new BadValue("A block has another size than it declares.");
      }
    };
  }

  /** Returns the depth before. */
  #descend(): number {
    if (this.#depth >= MAX_NESTING) throw new BadValue(`The value is nested more than ${MAX_NESTING} levels deep.`);
    return this.#depth++;
  }

  #skipString(): void {
    const start = this.#advance(this.#readLong());
    if (!isUtf8Between(this.#bytes, start, this.#at)) throw new BadValue("A string is not valid UTF-8.");
  }

  /** Rounded beyond 2^53, where no length or index is valid. */
  #readLong(): number {
    let byte = this.#bytes[this.#advance(1)]!;
    const isNegative = (byte & 1) === 1;
    let magnitude = (byte & 0x7f) >> 1;
    for (let weight = 64; byte >= 0x80; weight *= 128) {
      byte = this.#bytes[this.#advance(1)]!;
      if (weight === 2 ** 62 && byte > 1) throw new BadValue("An integer has more than 64 bits.");
      magnitude += (byte & 0x7f) * weight;
    }
    return isNegative ? -magnitude - 1 : magnitude;
  }

  /** Returns the position before. */
  #advance(size: number): number {
    const start = this.#at;
    if (size < 0) throw new BadValue("A length is negative.");
    if (size > this.#end - start) throw new BadValue("The value ends too early.");
    this.#at = start + size;
    return start;
  }
}
