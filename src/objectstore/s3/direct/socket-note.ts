/**
 * Lets the event loop see the bytes of a request move, on whichever thread its connection is. The connection notes its socket in an array
 * of the request, and the event loop asks the kernel. Layout: the descriptor as int32, or 0; at 8, the socket's bytes until then as
 * float64.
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
