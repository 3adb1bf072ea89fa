/** Sends the datagrams of sd_notify(3) to systemd. The runtime has no Unix datagram sockets, so the C library sends them. */
import { dlopen, FFIType } from "bun:ffi";

const AF_UNIX = 1;
const SOCK_DGRAM = 2;
const SOCK_CLOEXEC = 0o2000000;
const MSG_DONTWAIT = 0x40;
const MSG_NOSIGNAL = 0x4000;
/** struct sockaddr_un has the family in two bytes, and then the path. */
const FAMILY_BYTES = 2;

/**
 * Returns a function that sends one message to systemd, never waits, and returns false if the message was not delivered. `name` is the
 * value of NOTIFY_SOCKET: a path, or an abstract name after "@".
 */
export function openNotifySocket(name: string): (message: string) => boolean {
  const { symbols: libc } = dlopen("libc.so.6", {
    socket: { args: [FFIType.i32, FFIType.i32, FFIType.i32], returns: FFIType.i32 },
    sendto: { args: [FFIType.i32, FFIType.ptr, FFIType.u64, FFIType.i32, FFIType.ptr, FFIType.u32], returns: FFIType.i64 },
  });
  const address = Buffer.concat([Buffer.alloc(FAMILY_BYTES), Buffer.from(name.replace(/^@/, "\0"))]);
  address.writeUInt16LE(AF_UNIX);
  // The socket is opened once and kept, so a broker that has run out of file descriptors still reports to systemd's watchdog. It is not
  // connected, and each message names the address, because systemd may recreate its socket.
  const descriptor = libc.socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
  return (message) => {
    const bytes = Buffer.from(message);
    return Number(libc.sendto(descriptor, bytes, bytes.length, MSG_DONTWAIT | MSG_NOSIGNAL, address, address.length)) === bytes.length;
  };
}
