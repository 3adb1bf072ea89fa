/**
 * HTTP over the same TLS listeners as Kafka's: they know the client's certificate, give up slow handshakes, and take a new certificate without closing the port. The
 * runtime's own HTTP server can do none of it. Its parser takes any stream as a connection.
 */

import { createServer, type IncomingMessage, type ServerResponse } from "node:http";
import { Duplex } from "node:stream";
import type { Clock, TimerHandle } from "../base/clock.ts";
import type { ConnectionEvents, TlsSettings, Transport, TransportConnection } from "../base/transport.ts";
import type { HttpCaller } from "./http-authenticator.ts";
import type { HttpServer } from "./http-listener.ts";

const BACKLOG = 128;
const MAX_CONNECTIONS = 1000;
/** Longer than the usual pause between two scrapes. */
const IDLE_MS = 90_000;

export interface HttpWorld {
  readonly transport: Pick<Transport, "listen">;
  readonly clock: Clock;
}

export type Answer = (request: Pick<Request, "method" | "url">, caller: HttpCaller) => Promise<Response>;

/** A connection as the parser takes it. */
class SocketStream extends Duplex implements ConnectionEvents {
  readonly #connection: TransportConnection;
  #rest: { readonly bytes: Uint8Array; readonly done: () => void } | undefined;
  #hasEnded = false;
  readonly #clock: Clock;
  #idle: TimerHandle | undefined;

  constructor(connection: TransportConnection, clock: Clock) {
    super({ allowHalfOpen: false });
    this.#connection = connection;
    this.#clock = clock;
    this.#restartIdle();
    // What goes wrong ends the connection, and concerns nobody else.
    this.on("error", () => {});
  }

  get remoteAddress(): string {
    return this.#connection.remoteAddress;
  }

  get peerSubject(): string | undefined {
    return this.#connection.peerSubject;
  }

  #restartIdle(): void {
    this.#idle?.cancel();
    this.#idle = this.#clock.schedule(IDLE_MS, () => this.destroy());
  }

  data(chunk: Uint8Array): void {
    this.#restartIdle();
    if (!this.push(chunk)) this.#connection.pause();
  }

  drained(): void {
    const rest = this.#rest;
    this.#rest = undefined;
    if (rest !== undefined) this.#send(rest.bytes, rest.done);
  }

  ended(): void {
    this.#hasEnded = true;
    this.destroy();
  }

  override _read(): void {
    if (!this.#hasEnded) this.#connection.resume();
  }

  override _write(chunk: Uint8Array, _: BufferEncoding, done: () => void): void {
    this.#send(chunk, done);
  }

  #send(bytes: Uint8Array, done: () => void): void {
    const sent = this.#connection.write(bytes);
    if (sent === bytes.length) done();
    else this.#rest = { bytes: bytes.subarray(sent), done };
  }

  override _final(done: () => void): void {
    this.#hasEnded = true;
    this.#connection.close();
    done();
  }

  override _destroy(error: Error | null, done: (error: Error | null) => void): void {
    this.#idle?.cancel();
    if (!this.#hasEnded) this.#connection.terminate();
    this.#hasEnded = true;
    done(error);
  }
}

/** Throws the Troubles of `Transport.listen`. */
export function serveHttps(
  { host, port, tls }: { readonly host: string; readonly port: number; readonly tls: TlsSettings },
  { transport, clock }: HttpWorld,
  answer: Answer,
): HttpServer {
  const open = new Set<SocketStream>();
  const parser = createServer((request, response) => {
    respond(request, response, answer).catch(() => response.destroy());
  });
  const listener = transport.listen(
    { host, port, tls, backlog: BACKLOG, setting: "http.listener" },
    {
      accept(connection) {
        const stream = new SocketStream(connection, clock);
        if (open.size >= MAX_CONNECTIONS) {
          connection.terminate();
          return stream;
        }
        open.add(stream);
        stream.once("close", () => open.delete(stream));
        parser.emit("connection", stream);
        return stream;
      },
      paused: () => {},
      resumed: () => {},
    },
  );
  return {
    host,
    port: listener.port,
    renewTls: (renewed) => listener.renewTls?.(renewed),
    close: async () => {
      listener.close();
      for (const stream of open) stream.destroy();
    },
  };
}

async function respond(request: IncomingMessage, response: ServerResponse, answer: Answer): Promise<void> {
  const { remoteAddress, peerSubject } = request.socket as unknown as SocketStream;
  const { authorization } = request.headers;
  const caller = { remote: remoteAddress, authorization, peerSubject, isNamed: (authorization ?? peerSubject) !== undefined };
  const answered = await answer({ method: request.method ?? "", url: request.url ?? "/" }, caller);
  const body = Buffer.from(await answered.arrayBuffer());
  response.writeHead(answered.status, { ...Object.fromEntries(answered.headers), "content-length": body.length });
  response.end(request.method === "HEAD" ? undefined : body);
}
