/**
 * Serves HTTPS with the same TLS listener code as the Kafka listeners. That code provides the client's certificate, times out slow
 * handshakes, and reloads certificates. Bun's own HTTP server can do none of that. Each decrypted connection is handed to the HTTP parser
 * of `node:http`, which accepts any stream as a connection.
 */

import { once } from "node:events";
import { createServer, type IncomingMessage, type ServerResponse } from "node:http";
import { Duplex } from "node:stream";
import type { Clock, TimerHandle } from "../base/clock.ts";
import type { ConnectionEvents, TlsSettings, Transport, TransportConnection } from "../base/transport.ts";
import { HTTP_LISTENER_SETTINGS } from "../config/security/http-listeners.ts";
import { type HttpPlace, type HttpServer, IDLE_MS, type ServeHttp } from "./http-listener.ts";

/**
 * The connection limits of each listener. The registry's are higher, because every application keeps a connection to it, and they may all
 * start at once.
 */
const LIMITS = { http: { backlog: 128, maxConnections: 1000 }, registry: { backlog: 1024, maxConnections: 10_000 } } as const;

export interface HttpWorld {
  readonly transport: Pick<Transport, "listen">;
  readonly clock: Clock;
}

/** Wraps a TLS connection as a Node.js duplex stream, so that the HTTP parser of `node:http` can use it. */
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
    // An error ends the connection, and needs no further handling.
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
    if (sent > 0) this.#restartIdle();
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

/** Opens an HTTPS listener that passes each request to `serve`. If the port cannot be opened, it throws the error of `Transport.listen`. */
export function serveHttps(
  { name = "http", host, port, tls }: HttpPlace & { readonly tls: TlsSettings },
  { transport, clock }: HttpWorld,
  serve: ServeHttp,
): HttpServer {
  const { backlog, maxConnections } = LIMITS[name];
  const open = new Set<SocketStream>();
  const parser = createServer((request, response) => {
    respond(request, response, serve).catch(() => response.destroy());
  });
  const listener = transport.listen(
    { host, port, tls, backlog, setting: HTTP_LISTENER_SETTINGS[name] },
    {
      accept(connection) {
        const stream = new SocketStream(connection, clock);
        if (open.size >= maxConnections) {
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

async function respond(request: IncomingMessage, response: ServerResponse, serve: ServeHttp): Promise<void> {
  const socket = request.socket as unknown as SocketStream;
  const gone = new AbortController();
  const abort = (): void => gone.abort();
  socket.once("close", abort);
  try {
    const answered = await serve(toRequest(request, gone.signal), { remote: socket.remoteAddress, peerSubject: socket.peerSubject });
    await send(answered, response, gone.signal);
  } finally {
    socket.off("close", abort);
    // Any unread part of the request body, as after a rejection, is read and discarded. Otherwise it would block the next request on this
    // connection.
    request.removeAllListeners("data").resume();
  }
}

function toRequest(request: IncomingMessage, signal: AbortSignal): Request {
  const { method = "GET", url = "/", rawHeaders } = request;
  const headers = new Headers();
  for (let at = 0; at < rawHeaders.length; at += 2) headers.append(rawHeaders[at]!, rawHeaders[at + 1]!);
  const hasBody = method !== "GET" && method !== "HEAD" && (headers.has("content-length") || headers.has("transfer-encoding"));
  // The URL gets "localhost" as a placeholder. Code that needs the real host reads the Host header.
  const whole = url.startsWith("/") ? `https://localhost${url}` : url;
  return new Request(whole, { method, headers, signal, body: hasBody ? streamBody(request, signal) : null });
}

function streamBody(request: IncomingMessage, gone: AbortSignal): ReadableStream<Uint8Array> {
  let isOver = false;
  return new ReadableStream({
    start(controller) {
      const end = (finish: () => void): void => {
        if (!isOver) finish();
        isOver = true;
      };
      request.on("data", (chunk: Uint8Array) => {
        if (isOver) return;
        request.pause();
        controller.enqueue(chunk);
      });
      request.once("end", () => end(() => controller.close()));
      request.on("error", (error) => end(() => controller.error(error)));
      gone.addEventListener("abort", () => end(() => controller.error(gone.reason)));
    },
    pull: () => void request.resume(),
    cancel() {
      isOver = true;
    },
  });
}

async function send({ status, headers, body }: Response, response: ServerResponse, gone: AbortSignal): Promise<void> {
  const reader = body?.getReader();
  const stop = (): void => void reader?.cancel().catch(() => {});
  gone.addEventListener("abort", stop);
  try {
    gone.throwIfAborted();
    // A streaming produce request gets a stream of delivery reports. Send them without buffering, because the producer may wait for one
    // record's report before it sends the next record.
    const isReports = response.req.method === "POST" && headers.get("x-accel-buffering") === "no";
    const isLive = isReports || headers.get("content-type")?.startsWith("text/event-stream") === true;
    const next = async (): Promise<Uint8Array | undefined> => (await reader?.read())?.value;
    // Two chunks are read ahead, so that a response of one chunk gets a Content-Length, as it does from Bun's own server.
    const ahead = isLive || reader === undefined ? [] : [await next(), await next()];
    const isWhole = ahead.length > 0 && ahead[1] === undefined;
    response.writeHead(status, { ...Object.fromEntries(headers), ...(isWhole && { "content-length": ahead[0]?.length ?? 0 }) });
    if (isLive) response.flushHeaders();
    while (response.req.method !== "HEAD") {
      const chunk = ahead.shift() ?? (await next());
      if (chunk === undefined) break;
      if (!response.write(chunk)) await once(response, "drain", { signal: gone });
    }
    response.end();
  } finally {
    stop();
  }
}
