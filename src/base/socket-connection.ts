/** `TransportConnection` on a socket of the runtime, with or without TLS. */

import type { Socket } from "bun";
import { freeIfLarge } from "./buffer-pool.ts";
import { formatRemote } from "./ip-address.ts";
import { readPeerState, readTcpCounts, readTcpMovement } from "./system/tcp-counts.ts";
import { resetWhenDelivered } from "./system/tcp-reset.ts";
import type { PeerState, TcpCounts, TcpMovement, TransportConnection } from "./transport.ts";

/** The socket methods that inbound and outbound connections have in common. */
type AnySocket = Pick<Socket, "write" | "pause" | "resume" | "shutdown" | "end" | "terminate" | "remoteAddress" | "remotePort">;

export class SocketConnection implements TransportConnection {
  readonly remoteAddress: string;
  private readonly socket: AnySocket;

  constructor(socket: AnySocket) {
    this.socket = socket;
    // `remoteAddress` can be undefined despite its declared type. That happens if the client has reset the connection before it was
    // accepted.
    const host = (socket.remoteAddress as string | undefined) ?? "gone";
    this.remoteAddress = formatRemote(host, socket.remotePort);
  }

  write(bytes: Uint8Array): number {
    return Math.max(0, this.socket.write(bytes));
  }

  pause(): void {
    this.socket.pause();
  }

  resume(): void {
    this.socket.resume();
  }

  recycle(chunk: Uint8Array): void {
    freeIfLarge(chunk);
  }

  /**
   * Closes the connection after the accepted bytes are sent. `shutdown` must come before `end`. After `end` alone, a TLS socket would stay
   * open until the peer closes it too, whatever is called afterwards.
   */
  close(): void {
    this.socket.shutdown();
    this.socket.end();
  }

  closeAndReset(): void {
    resetWhenDelivered(descriptorOf(this.socket));
    this.close();
  }

  halfClose(): void {
    this.socket.shutdown();
    this.socket.resume();
  }

  terminate(): void {
    this.socket.terminate();
  }

  readTcpCounts(): TcpCounts | undefined {
    return readTcpCounts(descriptorOf(this.socket));
  }

  readMovement(): TcpMovement | undefined {
    return readTcpMovement(descriptorOf(this.socket));
  }

  readPeer(): PeerState | undefined {
    return readPeerState(descriptorOf(this.socket));
  }
}

/** Returns the file descriptor. The runtime's sockets and listeners have it, but its type declarations omit it. */
export function descriptorOf(socket: object): number {
  const { fd } = socket as { readonly fd?: number };
  return fd ?? -1;
}
