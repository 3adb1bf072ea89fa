/** The receiving end of NOTIFY_SOCKET. */
import { dlopen, FFIType } from "bun:ffi";

const AF_UNIX = 1;
const NONBLOCKING_DATAGRAMS = 2 | 0o4000 | 0o2000000;

const { symbols: libc } = dlopen("libc.so.6", {
  socket: { args: [FFIType.i32, FFIType.i32, FFIType.i32], returns: FFIType.i32 },
  bind: { args: [FFIType.i32, FFIType.ptr, FFIType.u32], returns: FFIType.i32 },
  read: { args: [FFIType.i32, FFIType.ptr, FFIType.u64], returns: FFIType.i32 },
  close: { args: [FFIType.i32], returns: FFIType.i32 },
});

export class NotifyReceiver implements Disposable {
  readonly #descriptor = libc.socket(AF_UNIX, NONBLOCKING_DATAGRAMS, 0);
  readonly #messages: string[] = [];

  constructor(name: string) {
    const address = Buffer.from(`\u0001\0${name.replace(/^@/, "\0")}`);
    if (libc.bind(this.#descriptor, address, address.length) !== 0) throw new Error(`${name} cannot be bound`);
  }

  /** All messages so far. */
  read(): readonly string[] {
    const buffer = Buffer.alloc(4_096);
    for (;;) {
      const length = libc.read(this.#descriptor, buffer, buffer.length);
      if (length < 0) return this.#messages;
      this.#messages.push(buffer.toString("utf8", 0, length));
    }
  }

  [Symbol.dispose](): void {
    libc.close(this.#descriptor);
  }
}
