/**
 * A disk with a volatile write cache, which QEMU reaches by the NBD protocol. A written sector stays in memory until a flush, or a write with
 * FUA, stores it in the file. A power cut stores a random half of the cached sectors, so writes are lost, torn and reordered.
 */
import { closeSync, constants, ftruncateSync, openSync, readSync, writeSync } from "node:fs";
import { createServer, type Server, type Socket } from "node:net";
import { SeededRandom } from "../../unit/support/seeded-random.ts";

const SECTOR_BYTES = 512;
/** A flush takes time, so that a cut can fall into it. */
const FLUSH_MS = 3;

const GREETING = Buffer.from("NBDMAGICIHAVEOPT\x00\x03", "latin1");
const OPTION_EXPORT_NAME = 1;
const OPTION_REPLY_MAGIC = 0x3e889045565a9n;
const OPTION_UNSUPPORTED = 0x80000001;
/** The bits are "has flags", "takes flushes" and "takes FUA". */
const EXPORT_FLAGS = 0b1101;
const REPLY_MAGIC = 0x67446698;
const COMMANDS = { read: 0, write: 1, disconnect: 2, flush: 3 } as const;
const FLAG_FUA = 1;

/** The content of a sector, with its position in bytes. */
type Sector = readonly [number, Buffer];
/** It yields the number of bytes that it needs next, and receives them. */
type Conversation = Generator<number, void, Buffer>;

export class VolatileDisk implements Disposable {
  readonly socketPath: string;
  readonly #file: number;
  readonly #sizeBytes: number;
  readonly #ignoresFlushes: boolean;
  readonly #server: Server;
  readonly #cache = new Map<number, Buffer>();
  readonly #random = new SeededRandom(1);
  #socket: Socket | undefined;

  constructor(path: string, sizeBytes: number, ignoresFlushes: boolean) {
    this.socketPath = `${path}.sock`;
    this.#file = openSync(path, constants.O_RDWR | constants.O_CREAT);
    ftruncateSync(this.#file, sizeBytes);
    this.#sizeBytes = sizeBytes;
    this.#ignoresFlushes = ignoresFlushes;
    this.#server = createServer((socket) => this.#accept(socket)).listen(this.socketPath);
  }

  /** From now on the disk answers nothing until QEMU connects again. Returns the number of sectors that were not flushed. */
  cut(): number {
    this.#socket = undefined;
    const cached = [...this.#cache];
    this.#store(cached.filter(() => this.#random.nextFloat() < 0.5));
    this.#cache.clear();
    return cached.length;
  }

  [Symbol.dispose](): void {
    this.#socket?.destroy();
    this.#socket = undefined;
    this.#server.close();
    closeSync(this.#file);
  }

  #accept(socket: Socket): void {
    this.#socket = socket;
    const conversation = this.#converse(socket);
    let next = conversation.next();
    socket.on("error", () => {});
    socket.on("readable", () => {
      while (next.done !== true) {
        const bytes: Buffer | null = socket.read(this.#socket === socket ? next.value : undefined);
        if (bytes === null) return;
        if (this.#socket === socket && bytes.length === next.value) next = conversation.next(bytes);
      }
      socket.end();
    });
  }

  *#converse(socket: Socket): Conversation {
    yield* this.#negotiate(socket);
    for (;;) {
      const request = yield 28;
      const command = request.readUInt16BE(6);
      const position = Number(request.readBigUInt64BE(16));
      const length = request.readUInt32BE(24);
      const reply = Buffer.alloc(16);
      reply.writeUInt32BE(REPLY_MAGIC, 0);
      request.copy(reply, 8, 8, 16);
      if (command === COMMANDS.disconnect) return;
      if (command === COMMANDS.read) socket.write(Buffer.concat([reply, this.#read(position, length)]));
      else if (command === COMMANDS.flush) this.#flush([...this.#cache], socket, reply);
      else if (command === COMMANDS.write) {
        const sectors = this.#write(position, yield length);
        if (request.readUInt16BE(4) & FLAG_FUA) this.#flush(sectors, socket, reply);
        else socket.write(reply);
      } else throw new Error(`QEMU sent the NBD command ${command}, which this disk does not offer`);
    }
  }

  *#negotiate(socket: Socket): Conversation {
    socket.write(GREETING);
    yield 4;
    for (;;) {
      const header = yield 16;
      const [option, length] = [header.readUInt32BE(8), header.readUInt32BE(12)];
      if (length > 0) yield length;
      if (option === OPTION_EXPORT_NAME) break;
      const refusal = Buffer.alloc(20);
      refusal.writeBigUInt64BE(OPTION_REPLY_MAGIC, 0);
      refusal.writeUInt32BE(option, 8);
      refusal.writeUInt32BE(OPTION_UNSUPPORTED, 12);
      socket.write(refusal);
    }
    const description = Buffer.alloc(10);
    description.writeBigUInt64BE(BigInt(this.#sizeBytes), 0);
    description.writeUInt16BE(EXPORT_FLAGS, 8);
    socket.write(description);
  }

  #read(position: number, length: number): Buffer {
    const bytes = Buffer.alloc(length);
    readSync(this.#file, bytes, 0, length, position);
    for (let at = 0; at < length && this.#cache.size > 0; at += SECTOR_BYTES) this.#cache.get(position + at)?.copy(bytes, at);
    return bytes;
  }

  #write(position: number, bytes: Buffer): Sector[] {
    const sectors: Sector[] = [];
    for (let at = 0; at < bytes.length; at += SECTOR_BYTES) sectors.push([position + at, bytes.subarray(at, at + SECTOR_BYTES)]);
    for (const [at, content] of sectors) this.#cache.set(at, content);
    return sectors;
  }

  /** A flush covers only what was written before it arrived. */
  #flush(sectors: readonly Sector[], socket: Socket, reply: Buffer): void {
    setTimeout(() => {
      if (this.#socket !== socket) return;
      if (!this.#ignoresFlushes) this.#store(sectors);
      socket.write(reply);
    }, FLUSH_MS);
  }

  #store(sectors: readonly Sector[]): void {
    for (const [position, content] of sectors) {
      writeSync(this.#file, content, 0, content.length, position);
      if (this.#cache.get(position) === content) this.#cache.delete(position);
    }
  }
}
