/** The few calls of the C library that the runtime does not offer. Linux only, as Weir is. */
import { dlopen, FFIType, ptr } from "bun:ffi";

const { symbols } = dlopen("libc.so.6", {
  fcntl: { args: [FFIType.i32, FFIType.i32, FFIType.i32], returns: FFIType.i32 },
  dup3: { args: [FFIType.i32, FFIType.i32, FFIType.i32], returns: FFIType.i32 },
  close: { args: [FFIType.i32], returns: FFIType.i32 },
  setsockopt: { args: [FFIType.i32, FFIType.i32, FFIType.i32, FFIType.ptr, FFIType.u32], returns: FFIType.i32 },
  listen: { args: [FFIType.i32, FFIType.i32], returns: FFIType.i32 },
  socket: { args: [FFIType.i32, FFIType.i32, FFIType.i32], returns: FFIType.i32 },
  bind: { args: [FFIType.i32, FFIType.ptr, FFIType.u32], returns: FFIType.i32 },
  shutdown: { args: [FFIType.i32, FFIType.i32], returns: FFIType.i32 },
  recv: { args: [FFIType.i32, FFIType.ptr, FFIType.u64, FFIType.i32], returns: FFIType.i64_fast },
  prctl: { args: [FFIType.i32, FFIType.u64, FFIType.u64, FFIType.u64, FFIType.u64], returns: FFIType.i32 },
  getppid: { args: [], returns: FFIType.i32 },
});

const F_DUPFD_CLOEXEC = 1030;

/** Duplicates a socket's file descriptor. No child process inherits the duplicate. Returns -1 on failure. */
export const duplicateDescriptor = (descriptor: number): number => symbols.fcntl(descriptor, F_DUPFD_CLOEXEC, 0);

const O_CLOEXEC = 0o2000000;

/** Makes the file descriptor `descriptor` refer to the same socket as `source`, atomically (dup3). Returns whether that succeeded. */
export const replaceDescriptor = (descriptor: number, source: number): boolean => symbols.dup3(source, descriptor, O_CLOEXEC) >= 0;

export const closeDescriptor = (descriptor: number): void => void symbols.close(descriptor);

/** Sets the backlog by calling listen(2) on a socket that is already listening. */
export const setBacklog = (descriptor: number, backlog: number): boolean => symbols.listen(descriptor, backlog) === 0;

const AF_UNIX = 1;
const SOCK_STREAM = 1;
const O_NONBLOCK = 0o4000;
const SHUT_RD = 0;

/**
 * Opens a dummy listening socket that refuses every connection, so that accept(2) on it always fails with EAGAIN. Returns its file
 * descriptor, or -1 on failure. It is a Unix socket with an automatic name in the abstract namespace (unix(7)), and it is shut down before
 * it listens.
 */
export function openEmptyListener(): number {
  const descriptor = symbols.socket(AF_UNIX, SOCK_STREAM | O_NONBLOCK | O_CLOEXEC, 0);
  if (descriptor < 0) return -1;
  const address = Uint16Array.of(AF_UNIX);
  const isBound = symbols.bind(descriptor, ptr(address), address.byteLength) === 0;
  if (isBound && symbols.shutdown(descriptor, SHUT_RD) === 0 && setBacklog(descriptor, 0)) return descriptor;
  closeDescriptor(descriptor);
  return -1;
}

const IPPROTO_TCP = 6;
const TCP_DEFER_ACCEPT = 9;

/**
 * Sets TCP_DEFER_ACCEPT on a listening socket. The kernel then lets a new connection be accepted only when its first bytes have arrived, or
 * after about `seconds`.
 */
export function deferAccepting(descriptor: number, seconds: number): boolean {
  const value = Int32Array.of(seconds);
  return symbols.setsockopt(descriptor, IPPROTO_TCP, TCP_DEFER_ACCEPT, ptr(value), value.byteLength) === 0;
}

const MSG_PEEK = 0x2;
const MSG_DONTWAIT = 0x40;
const peeked = Buffer.alloc(4);

/** Returns a socket's first four unread bytes as a signed big-endian number, and leaves them unread. Undefined if fewer have arrived. */
export function tryPeekStart(descriptor: number): number | undefined {
  const count = Number(symbols.recv(descriptor, ptr(peeked), peeked.length, MSG_PEEK | MSG_DONTWAIT));
  return count === peeked.length ? peeked.readInt32BE() : undefined;
}

const PR_SET_PDEATHSIG = 1;
const SIGKILL = 9;

/**
 * Makes the kernel kill this process when `parentId` ends in any way. Returns false if the parent has already ended, or if the call fails.
 */
export const dieWithParent = (parentId: number): boolean =>
  symbols.prctl(PR_SET_PDEATHSIG, SIGKILL, 0, 0, 0) === 0 && symbols.getppid() === parentId;
