/** `TCP_LINGER2` (tcp(7)), which the runtime does not offer. */
import { dlopen, FFIType } from "bun:ffi";

const IPPROTO_TCP = 6;
const TCP_LINGER2 = 8;
const NO_WAIT = new Int32Array([-1]);

const openLibc = () =>
  dlopen("libc.so.6", { setsockopt: { args: [FFIType.i32, FFIType.i32, FFIType.i32, FFIType.ptr, FFIType.u32], returns: FFIType.i32 } });
let libc: ReturnType<typeof openLibc> | undefined;

/** After the socket's close, the kernel sends a reset once the peer has acknowledged every byte. This process may have ended by then. */
export function resetWhenDelivered(descriptor: number): void {
  libc ??= openLibc();
  libc.symbols.setsockopt(descriptor, IPPROTO_TCP, TCP_LINGER2, NO_WAIT, NO_WAIT.byteLength);
}
