/** How a sandboxed child process reads from and writes to its parent. All calls block. */
import { readSync, writeSync } from "node:fs";
import { LENGTH_BYTES } from "./child-frames.ts";

/** Returns a frame without its length prefix. The process exits when its parent has closed the pipe. */
export function readFrame(): Buffer {
  return readExactly(readExactly(LENGTH_BYTES).readUInt32LE());
}

function readExactly(length: number): Buffer {
  const bytes = Buffer.allocUnsafe(length);
  for (let at = 0; at < length;) {
    const count = readSync(0, bytes, at, length - at, null);
    if (count === 0) process.exit(0);
    at += count;
  }
  return bytes;
}

export function writeToParent(bytes: Uint8Array): void {
  for (let at = 0; at < bytes.length;) at += writeSync(1, bytes, at);
}
