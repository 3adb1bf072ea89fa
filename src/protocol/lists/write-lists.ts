/**
 * Writes a message's lazy or long lists in steps. The message's codec skips those lists (`Writer.deferList`). The result has the same bytes
 * as if the codec had written everything at once.
 *
 * Each list is written in three stages:
 * 1. The bytes that follow the list are set aside.
 * 2. The entries are built and written one by one. An entry may defer lists of its own.
 * 3. The list's length is inserted before the entries, and the bytes that were set aside are appended.
 *
 * Whenever the writer holds 64 KiB, those bytes are moved into a separate output buffer (a piece).
 */
import { ELEMENTS_IN_STEP, MICROTASK, type Steps } from "../../base/work/steps.ts";
import { type DeferredList, Writer, type WrittenError } from "../writer.ts";
import { LazyList, type Made } from "./lazy-list.ts";

/**
 * The maximum number of array entries that one call of a codec writes synchronously, for a message or for one list entry. Arrays beyond
 * that limit are deferred, and written in later steps.
 */
export const ENTRIES_AT_ONCE = 2048;
const PIECE_BYTES = 64 * 1024;
/** The most entries of one list that may be begun but not yet written, for example while they wait for the bucket. */
export const MAX_PENDING_ENTRIES = 256;
/**
 * A response keeps references to at most this many of its list entries that have an error. Further errors are only counted by error code,
 * so that their entries can be garbage-collected.
 */
export const MAX_KEPT_ERRORS = 256;

export interface WrittenMessage {
  readonly pieces: Uint8Array[];
  readonly errors: readonly WrittenError[] | undefined;
}

interface PendingEntry {
  entry: object | undefined;
  /** Resolves when the entry is built, and is then set to undefined. If building fails, the rejected promise stays here. */
  making: Promise<void> | undefined;
}

interface OpenList {
  readonly deferred: DeferredList;
  /** The message and the list entries that enclose this list, from the outside in. */
  readonly within: readonly object[];
  /** The bytes that follow this list, up to the next deferred list of the same entry or to that entry's end. */
  readonly tail: Uint8Array;
  readonly pending: PendingEntry[];
  /** The keys of the entries that were begun since `pending` was last empty (`LazyList.keyOf`). */
  keys: Set<string> | undefined;
  /** An element that repeats one of `keys`. Its entry is begun when all pending ones are written. */
  repeated: IteratorResult<unknown> | undefined;
  /** The iterator over the list's remaining elements, or undefined once it is exhausted. */
  source: Iterator<unknown> | undefined;
  /**
   * Where the list's length will be inserted: the index of an output piece, and the byte position in it. The index is -1 until the list
   * begins.
   */
  lengthPiece: number;
  lengthAt: number;
  length: number;
}

/** Limits the memory of all large responses that are being encoded at the same time. */
export interface PieceGate {
  /**
   * Is called after each 64 KiB piece of an encoded response, with the size so far. If it returns a promise, encoding continues only
   * when that resolves.
   */
  enter(sizeBytes: number): Promise<void> | undefined;
  /** Called before the encoding waits for an entry that is a promise. */
  leave(): void;
}

/** Writes the deferred lists of `message`. `writer` holds the bytes that the codec has already written for it. */
export function writeLists(writer: Writer, message: object, version: number, gate?: PieceGate): Steps<WrittenMessage> {
  return new ListWriter(writer, version).write(message, gate);
}

/** Appends a message to the content of `writer`, and returns all bytes in one array. */
export function* writeInSteps<Message>(
  writer: Writer,
  write: (writer: Writer, message: Message, version: number) => void,
  message: Message,
  version: number,
): Steps<Uint8Array> {
  writer.entriesLeft = ENTRIES_AT_ONCE;
  write(writer, message, version);
  if (writer.deferred === undefined) return writer.toBytes();
  return Buffer.concat((yield* writeLists(writer, message as object, version)).pieces);
}

const lengthWriter = new Writer();

class ListWriter {
  readonly #writer: Writer;
  readonly #version: number;
  readonly #pieces: Uint8Array[] = [];
  /** The stack of open lists. The last one is being written. */
  readonly #lists: OpenList[] = [];
  #errors: WrittenError[] | undefined;
  /** The errors beyond MAX_KEPT_ERRORS, by code. */
  #counted: Map<number, WrittenError & { repeats: number }> | undefined;
  #elementsInStep = 0;

  constructor(writer: Writer, version: number) {
    this.#writer = writer;
    this.#version = version;
  }

  *write(message: object, gate: PieceGate | undefined): Steps<WrittenMessage> {
    this.#takeOver([message]);
    let sizeBytes = 0;
    while (this.#lists.length > 0) {
      const wait = this.#advance(this.#lists[this.#lists.length - 1]!);
      if (wait !== undefined && wait !== MICROTASK) gate?.leave();
      if (wait !== undefined) yield wait;
      if (this.#writer.sizeBytes >= PIECE_BYTES) {
        sizeBytes += this.#writer.sizeBytes;
        this.#pieces.push(this.#writer.cutFrom(0));
        yield gate?.enter(sizeBytes);
      } else if (this.#elementsInStep >= ELEMENTS_IN_STEP) {
        this.#elementsInStep = 0;
        yield;
      }
    }
    this.#pieces.push(this.#writer.cutFrom(0));
    if (this.#counted !== undefined) this.#errors?.push(...this.#counted.values());
    return { pieces: this.#pieces, errors: this.#errors };
  }

  /**
   * Does one step of writing a deferred list. It writes an entry, starts building one, or ends the list. Returns a promise if the caller
   * must wait before the next step.
   */
  #advance(list: OpenList): Promise<unknown> | undefined {
    if (list.lengthPiece < 0) this.#begin(list);
    const { pending, source } = list;
    if (pending.length > 0 && pending[0]!.making === undefined) this.#writeEntry(list, pending.shift()!.entry);
    else if (source !== undefined && pending.length < (list.repeated === undefined ? MAX_PENDING_ENTRIES : 1))
      return this.#makeNext(list, source);
    else if (pending.length > 0) return pending[0]!.making;
    else this.#end(list);
    return undefined;
  }

  #makeNext(list: OpenList, source: Iterator<unknown>): Promise<unknown> | undefined {
    const next = list.repeated ?? source.next();
    list.repeated = undefined;
    if (next.done === true) {
      list.source = undefined;
      return undefined;
    }
    const { entries } = list.deferred;
    if (entries instanceof LazyList && entries.keyOf !== undefined && !tryAddKey(list, entries.keyOf(next.value as never))) {
      list.repeated = next;
      return undefined;
    }
    const made = (entries instanceof LazyList ? entries.make(next.value as never) : next.value) as Made<object>;
    if (made instanceof Promise) {
      this.#elementsInStep++;
      return list.pending.push(watch(made)) > 1 ? MICROTASK : undefined;
    }
    if (list.pending.length > 0) list.pending.push({ entry: made, making: undefined });
    else this.#writeEntry(list, made);
    return undefined;
  }

  #writeEntry(list: OpenList, entry: object | undefined): void {
    this.#elementsInStep++;
    if (entry === undefined) return;
    const writer = this.#writer;
    writer.entriesLeft = ENTRIES_AT_ONCE;
    list.deferred.write(writer, entry as never, this.#version);
    list.length++;
    this.#elementsInStep += ENTRIES_AT_ONCE - writer.entriesLeft;
    if (writer.deferred !== undefined || writer.errors !== undefined) this.#takeOver([...list.within, entry]);
  }

  /**
   * Collects what the codec has left in the writer after writing a struct, which is the last element of `within`. It notes the struct's
   * error codes, and pushes its deferred lists onto the stack of open lists.
   */
  #takeOver(within: readonly object[]): void {
    const writer = this.#writer;
    if (writer.errors !== undefined) for (const error of writer.errors) this.#noteError(error, within);
    for (let deferred = writer.deferred?.pop(); deferred !== undefined; deferred = writer.deferred?.pop()) {
      const { entries, holder, at } = deferred;
      this.#lists.push({
        deferred,
        within: holder === within.at(-1) ? within : [...within, holder],
        tail: writer.cutFrom(at),
        pending: [],
        keys: undefined,
        repeated: undefined,
        source: (entries instanceof LazyList ? entries.source : entries)[Symbol.iterator](),
        lengthPiece: -1,
        lengthAt: 0,
        length: 0,
      });
    }
    writer.errors = undefined;
    writer.deferred = undefined;
  }

  #noteError({ code, part }: WrittenError, within: readonly object[]): void {
    this.#errors ??= [];
    if (this.#errors.length < MAX_KEPT_ERRORS) this.#errors.push({ code, part, within });
    else {
      this.#counted ??= new Map();
      const first = this.#counted.get(code);
      if (first === undefined) this.#counted.set(code, { code, part, within, repeats: 0 });
      else first.repeats++;
    }
  }

  #begin(list: OpenList): void {
    list.lengthPiece = this.#pieces.length;
    list.lengthAt = this.#writer.sizeBytes;
  }

  /**
   * Completes a deferred list by inserting its length before its entries. No placeholder can be reserved for the length, because the size
   * of a varint depends on its value. The insertion does not shift the length positions of the other open lists, because those come
   * earlier.
   */
  #end({ deferred, lengthPiece, lengthAt, length, tail }: OpenList): void {
    this.#lists.pop();
    lengthWriter.writeListLength(length, deferred.isCompact);
    const bytes = lengthWriter.cutFrom(0);
    const piece = this.#pieces[lengthPiece];
    if (piece === undefined) this.#writer.insert(lengthAt, bytes);
    else this.#pieces.splice(lengthPiece, 1, piece.subarray(0, lengthAt), bytes, piece.subarray(lengthAt));
    this.#writer.writeRaw(tail);
  }
}

function tryAddKey(list: OpenList, key: string): boolean {
  if (list.keys === undefined || list.pending.length === 0) list.keys = new Set();
  return !list.keys.has(key) && list.keys.add(key).size > 0;
}

function watch(made: Promise<object | undefined>): PendingEntry {
  const pending: PendingEntry = { entry: undefined, making: undefined };
  pending.making = made.then((entry) => {
    pending.entry = entry;
    pending.making = undefined;
  });
  // This handler avoids an unhandled rejection. The failure is thrown when the entry is the next to be written.
  pending.making.catch(() => {});
  return pending;
}
