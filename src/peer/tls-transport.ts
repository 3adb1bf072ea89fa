/**
 * Connections between brokers on the runtime's TLS sockets. Each process has its own self-signed certificate, and there is no certificate
 * authority. Each side checks only the SHA-256 of the other's whole certificate.
 *
 * These sockets were observed to behave as follows:
 * - A handshake has no time limit of its own.
 * - The accepting side sees a successful handshake, whatever the certificate. The connecting side sees a failure if the certificate is
 *   self-signed.
 * - After `end()`, the data of a rejected peer still arrives. After `terminate()` it does not.
 * - `Bun.connect` resolves before the handshake.
 */

import { createHash, X509Certificate } from "node:crypto";
import type { Socket } from "bun";
import type { Clock, TimerHandle } from "../base/clock.ts";
import { hostOf } from "../base/ip-address.ts";
import { listenOn } from "../base/listen-on.ts";
import { SocketConnection } from "../base/socket-connection.ts";
import type { ConnectionEvents, TransportConnection, TransportListener } from "../base/transport.ts";
import { codeOf, messageOf } from "../base/trouble.ts";
import type { Certificate } from "./certificate.ts";
import type { PeerPlace } from "./peer-network.ts";
import type { PeerAcceptEvents, PeerTransport } from "./peer-transport.ts";

const HANDSHAKE_MS = 5000;
/**
 * The maximum number of unfinished TLS handshakes on the listener for other brokers. At the limit, a new connection closes an old one. So
 * connections that never finish their handshake cannot lock a broker out.
 */
const HANDSHAKES_MAX = 256;

/** The error code that the connecting side receives for a completed handshake with a self-signed certificate. */
const SELF_SIGNED = "DEPTH_ZERO_SELF_SIGNED_CERT";

/** The state of an incoming connection from another broker. */
interface Accepted {
  timer: TimerHandle | undefined;
  events: ConnectionEvents | undefined;
}

export class TlsTransport implements PeerTransport {
  readonly fingerprint: string;
  private readonly certificate: { readonly cert: string; readonly key: string };
  private readonly clock: Clock;
  private readonly onBug: (error: unknown) => void;

  constructor(certificate: Certificate, clock: Clock, onBug: (error: unknown) => void) {
    this.certificate = { cert: certificate.certificatePem, key: certificate.keyPem };
    this.fingerprint = fingerprintOf(certificate.certificatePem);
    this.clock = clock;
    this.onBug = onBug;
  }

  listen(place: { readonly host: string; readonly port: number }, events: PeerAcceptEvents): TransportListener {
    const handshakes = new PendingHandshakes<Socket<Accepted>>(HANDSHAKES_MAX);
    const endHandshake = (socket: Socket<Accepted>): void => {
      socket.data.timer?.cancel();
      socket.data.timer = undefined;
      handshakes.delete(socket);
    };
    const refuse = (socket: Socket<Accepted>, reason: string): void => {
      const { remoteAddress } = new SocketConnection(socket);
      endHandshake(socket);
      socket.terminate();
      events.refused(remoteAddress, reason);
    };
    const listener = listenOn("peer.listener", place, (bound) =>
      Bun.listen<Accepted>({
        ...bound,
        data: { timer: undefined, events: undefined },
        tls: { ...this.certificate, requestCert: true, rejectUnauthorized: false },
        socket: {
          open: (socket) => {
            socket.data = { timer: undefined, events: undefined };
            const replaced = handshakes.add(socket, new SocketConnection(socket).remoteAddress);
            if (replaced !== undefined) refuse(replaced, "too many handshakes at once");
            socket.data.timer = this.clock.schedule(HANDSHAKE_MS, () => refuse(socket, `no TLS handshake within ${HANDSHAKE_MS} ms`));
          },
          handshake: (socket, isDone, error) =>
            this.guard(() => {
              if (socket.data.timer === undefined) return;
              // The other side has reset the connection during the handshake. That is not logged as a rejection here, because the other
              // side knows the reason.
              if (!isDone && codeOf(error) === "ECONNRESET") return endHandshake(socket);
              const fingerprint = isDone ? readPeer(socket) : undefined;
              if (fingerprint === undefined)
                return refuse(socket, isDone ? "it has no certificate" : `the TLS handshake failed: ${messageOf(error)}`);
              endHandshake(socket);
              socket.timeout(0);
              socket.setNoDelay(true);
              socket.data.events = events.accept(new SocketConnection(socket), fingerprint);
            }),
          data: (socket, chunk) => this.guard(() => socket.data.events?.data(chunk)),
          drain: (socket) => this.guard(() => socket.data.events?.drained()),
          close: (socket) => {
            endHandshake(socket);
            this.guard(() => socket.data.events?.ended());
          },
          // Network errors are ignored here, because the `close` handler runs after each. Without this handler, the runtime would print
          // them.
          error: () => {},
        },
      }),
    );
    return { port: listener.port, close: () => listener.stop() };
  }

  connect(place: Omit<PeerPlace, "nodeId">, deadlineMs: number, events: ConnectionEvents): Promise<TransportConnection> {
    return new Promise((resolve, reject) => {
      let isSettled = false;
      let socket: Socket<undefined> | undefined;
      const settle = (): boolean => {
        timer.cancel();
        const isFirst = !isSettled;
        isSettled = true;
        return isFirst;
      };
      const fail = (reason: string): void => {
        if (!settle()) return;
        socket?.terminate();
        reject(new Error(reason));
      };
      const timer = this.clock.schedule(deadlineMs, () => fail(`no connection within ${deadlineMs} ms`));
      Bun.connect<undefined>({
        hostname: place.host,
        port: place.port,
        data: undefined,
        tls: { ...this.certificate, rejectUnauthorized: false },
        socket: {
          open: (opened) => {
            socket = opened;
            if (isSettled) opened.terminate();
          },
          handshake: (opened, isTrusted, error) => {
            if (!isTrusted && codeOf(error) !== SELF_SIGNED) return fail(`the TLS handshake failed: ${messageOf(error)}`);
            if (readPeer(opened) !== place.fingerprint)
              return fail("another process listens there: its certificate is not the registered one");
            if (!settle()) return;
            opened.timeout(0);
            opened.setNoDelay(true);
            resolve(new SocketConnection(opened));
          },
          data: (_, chunk) => this.guard(() => events.data(chunk)),
          drain: () => this.guard(() => events.drained()),
          close: () => {
            fail("the connection was closed during the TLS handshake");
            this.guard(() => events.ended());
          },
          error: () => {},
        },
      }).catch((error: unknown) => fail(messageOf(error)));
    });
  }

  /** Runs an event handler, and reports anything that it throws as a bug. */
  private guard(handler: () => void): void {
    try {
      handler();
    } catch (error) {
      this.onBug(error);
    }
  }
}

function readPeer(socket: Socket<never> | Socket<Accepted> | Socket<undefined>): string | undefined {
  const certificate = (socket as Socket<unknown>).getPeerX509Certificate() as { readonly raw: Uint8Array } | undefined;
  return certificate === undefined ? undefined : fingerprintOf(certificate.raw);
}

/** Returns the SHA-256 by which the metadata log identifies a certificate (PEM or DER), as 64 hexadecimal digits in lower case. */
function fingerprintOf(certificate: string | Uint8Array): string {
  const der = typeof certificate === "string" ? new X509Certificate(certificate).raw : certificate;
  return createHash("sha256").update(der).digest("hex");
}

/**
 * Limits the number of unfinished TLS handshakes on the listener for other brokers. At the limit, it picks the host with the most
 * handshakes, and closes that host's oldest connection.
 */
export class PendingHandshakes<Connection> {
  readonly #limit: number;
  /** The pending connections with their hosts, oldest first. */
  readonly #hosts = new Map<Connection, string>();

  constructor(limit: number) {
    this.#limit = limit;
  }

  /** Adds a connection whose handshake has begun. If that exceeds the limit, it returns the connection that must be closed to make room. */
  add(connection: Connection, remoteAddress: string): Connection | undefined {
    this.#hosts.set(connection, hostOf(remoteAddress));
    if (this.#hosts.size <= this.#limit) return undefined;
    const byHost = Map.groupBy(this.#hosts, ([, host]) => host);
    const [oldest] = byHost.values().reduce((most, each) => (each.length > most.length ? each : most))[0]!;
    this.#hosts.delete(oldest);
    return oldest;
  }

  delete(connection: Connection): void {
    this.#hosts.delete(connection);
  }
}
