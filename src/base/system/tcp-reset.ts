/**
 * Sets the socket option `TCP_LINGER2` (see tcp(7)), so that closing a connection ends with a TCP reset. The runtime has no API for that
 * option.
 */
import { dlopen, FFIType } from "bun:ffi";

const IPPROTO_TCP = 6;
const TCP_LINGER2 = 8;
const NO_WAIT = new Int32Array([-1]);

const openLibc = () =>
  dlopen("libc.so.6", { setsockopt: { args: [FFIType.i32, FFIType.i32, FFIType.i32, FFIType.ptr, FFIType.u32], returns: FFIType.i32 } });
let libc: ReturnType<typeof openLibc> | undefined;

/**
 * Makes the kernel send a TCP reset after this socket is closed, as soon as the peer has acknowledged all sent bytes. That works even if
 * this process has exited by then.
 */
export function resetWhenDelivered(descriptor: number): void {
  libc ??= openLibc();
  libc.symbols.setsockopt(descriptor, IPPROTO_TCP, TCP_LINGER2, NO_WAIT, NO_WAIT.byteLength);
}
