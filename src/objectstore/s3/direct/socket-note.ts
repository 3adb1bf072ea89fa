/**
 * Lets the event loop watch the progress of a request whose connection may be on another thread. The connection records its socket in a
 * small array that belongs to the request. The event loop then asks the kernel how many bytes that socket has transferred.
 *
 * At offset 0, the array has the file descriptor as int32, or 0 if there is none yet. At offset 8, it has the number of bytes that the
 * socket had transferred before this request, as float64.
 */

import { descriptorOf } from "../../../base/socket-connection.ts";
import { readTcpMovement } from "../../../base/system/tcp-counts.ts";
import type { Movement } from "../../../base/waits/progress.ts";

export const SOCKET_NOTE_BYTES = 16;
const BYTES_AT = 8;

export function noteSocket(note: Uint8Array, socket: object): void {
  const [view, descriptor] = [new DataView(note.buffer, note.byteOffset), descriptorOf(socket)];
  view.setFloat64(BYTES_AT, readTcpMovement(descriptor)?.bytes ?? 0, true);
  view.setInt32(0, descriptor, true);
}

export function readNotedSocket(note: Uint8Array): Movement | undefined {
  const view = new DataView(note.buffer, note.byteOffset);
  const movement = readTcpMovement(view.getInt32(0, true) || -1);
  return movement && { ...movement, bytes: movement.bytes - view.getFloat64(BYTES_AT, true) };
}
