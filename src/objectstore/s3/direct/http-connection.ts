/**
 * One HTTP/1.1 connection, which carries one request at a time.
 *
 * Invariants: once `send` has resolved or rejected, nothing reads the request's body or writes to its response buffer (`into`). A request
 * is never sent twice. An idle connection does not keep the process alive.
 */
import type { Socket } from "bun";
import { freeNow } from "../../../base/buffer-pool.ts";
import type { Clock, TimerHandle } from "../../../base/clock.ts";
import { toClientOptions } from "../../../base/tls-options.ts";
import { AnswerParser, BadAnswer, type HttpAnswer } from "./answer-parser.ts";
import { noteSocket } from "./socket-note.ts";

export interface Server {
  /** The server's host name or IP address. An IPv6 address has no brackets. */
  readonly hostname: string;
  readonly port: number;
  readonly isSecure: boolean;
  /** The trusted certificate authorities as PEM, or undefined for those that the runtime trusts. */
  readonly ca: string | undefined;
}

export interface HttpRequest {
  /** The request line and the headers, including the empty line that ends them. */
  readonly head: string;
  readonly body?: Uint8Array | undefined;
  readonly maxAnswerBytes: number;
  /** The buffer that receives the body of a successful response, if the body has exactly its length. */
  readonly into?: Uint8Array | undefined;
  /** The array in which the connection records its socket, so that the event loop can watch the transfer's progress (`socket-note.ts`). */
  readonly socket?: Uint8Array;
}

export interface ConnectionOwner {
  /**
   * Called when the connection is ready for a request: after its handshake, unless a request is already waiting, and after each response.
   */
  onIdle(connection: HttpConnection): void;
  /** Called once, when the connection is closed for any reason. */
  onClosed(connection: HttpConnection): void;
}

/** The connection failed before any byte of the request was sent. */
export class NotConnected extends Error {
  override readonly name = "NotConnected";
}

interface Exchange extends PromiseWithResolvers<HttpAnswer> {
  readonly parser: AnswerParser;
  readonly signal: AbortSignal;
  readonly isUpload: boolean;
  readonly note: Uint8Array | undefined;
}

/** The connect timeout, which includes the name lookup and the TLS handshake. A lost SYN is retransmitted after a second. */
const CONNECT_MS = 3_000;
/**
 * If the caller aborts an upload, the connection stays open this long to receive the response anyway. Typically the upload is the slower of
 * two hedged (duplicate) requests. Its response usually arrives a moment later, and waiting for it is cheaper than a new TLS handshake.
 */
const ABANDONED_MS = 1_000;
/**
 * Received chunks of at least this size are freed at once, so that the next chunk reuses the memory. If they were left to the garbage
 * collector, each chunk would need new memory.
 */
const FREED_CHUNK_BYTES = 16 * 1024;
/** A scratch buffer in which the headers and the body of a small request are joined, so that one system call sends both. */
const joined = Buffer.allocUnsafeSlow(64 * 1024);

export class HttpConnection {
  /** The monotonic time of the connection's last change: it was opened, got a request, or became idle. */
  sinceMs: number;
  readonly #clock: Clock;
  readonly #owner: ConnectionOwner;
  #socket: Socket<undefined> | undefined;
  #state: "connecting" | "open" | "closed" = "connecting";
  #timer: TimerHandle | undefined;
  #exchange: Exchange | undefined;
  #unsent: Uint8Array[] = [];

  constructor({ hostname, port, isSecure, ca }: Server, clock: Clock, owner: ConnectionOwner) {
    this.#clock = clock;
    this.#owner = owner;
    this.sinceMs = clock.monotonicMs();
    this.#timer = clock.schedule(CONNECT_MS, () => this.close(new Error(`no connection within ${CONNECT_MS} ms`)));
    const onHandshake = (_: unknown, isDone: boolean, error: Error | null): void => {
      if (isDone && !error) this.#noteOpen();
      else this.close(error ?? new Error("the TLS handshake failed"));
    };
    const connect = async (): Promise<unknown> =>
      Bun.connect<undefined>({
        hostname,
        port,
        data: undefined,
        ...(isSecure ? { tls: toClientOptions(hostname, { ca, verify: "host" }) } : {}),
        socket: {
          open: (socket) => {
            this.#socket = socket;
            if (this.#state === "closed") socket.terminate();
            else if (!isSecure) this.#noteOpen();
          },
          ...(isSecure ? { handshake: onHandshake } : {}),
          data: (_, chunk) => this.#read(chunk),
          drain: () => this.#flush(),
          end: () => this.#noteEnd(),
          close: () => this.#noteEnd(),
          error: () => this.close(),
        },
      });
    connect().catch((error: unknown) => this.close(error));
  }

  /** Rejects with NotConnected or the signal's reason. After any other error, the server may have executed the request. */
  send({ head, body, maxAnswerBytes, into, socket: note }: HttpRequest, signal: AbortSignal): Promise<HttpAnswer> {
    const { promise, resolve, reject } = Promise.withResolvers<HttpAnswer>();
    this.#exchange = {
      promise,
      resolve,
      reject,
      parser: new AnswerParser(maxAnswerBytes, into),
      signal,
      isUpload: body !== undefined,
      note,
    };
    if (this.#state === "open") this.#noteSocket();
    this.sinceMs = this.#clock.monotonicMs();
    signal.addEventListener("abort", this.#onAbort);
    const length = head.length + (body?.length ?? 0);
    if (this.#state === "open" && length <= joined.length) {
      joined.write(head, "latin1");
      if (body !== undefined) joined.set(body, head.length);
      const taken = Math.max(0, this.#socket!.write(joined, 0, length));
      if (taken < length) this.#unsent = [new Uint8Array(joined.subarray(taken, length))];
    } else {
      this.#unsent = body === undefined || body.length === 0 ? [Buffer.from(head, "latin1")] : [Buffer.from(head, "latin1"), body];
      this.#flush();
    }
    if (this.#state === "open") this.#socket!.ref();
    return promise;
  }

  /** Closes the connection, and drops the bytes that the kernel has not sent yet. An in-flight request fails with `cause`. */
  close(cause: unknown = new Error("the connection was closed before the response was complete")): void {
    if (this.#state === "closed") return;
    const error = this.#state === "connecting" ? new NotConnected("no connection to the store", { cause }) : cause;
    this.#state = "closed";
    this.#unsent = [];
    const exchange = this.#takeExchange();
    this.#socket?.terminate();
    this.#owner.onClosed(this);
    exchange?.reject(error);
  }

  readonly #onAbort = (): void => {
    const exchange = this.#exchange!;
    exchange.reject(exchange.signal.reason);
    if (!exchange.isUpload || this.#unsent.length > 0) this.close();
    else {
      this.#socket?.unref();
      this.#timer = this.#clock.schedule(ABANDONED_MS, () => this.close());
    }
  };

  #takeExchange(): Exchange | undefined {
    const exchange = this.#exchange;
    this.#exchange = undefined;
    this.#timer?.cancel();
    this.#timer = undefined;
    exchange?.signal.removeEventListener("abort", this.#onAbort);
    return exchange;
  }

  #noteOpen(): void {
    if (this.#state !== "connecting") return;
    this.#state = "open";
    this.#timer?.cancel();
    this.#socket!.timeout(0);
    this.#socket!.setNoDelay(true);
    if (this.#exchange === undefined) this.#becomeIdle();
    else {
      this.#noteSocket();
      this.#flush();
    }
  }

  #noteSocket(): void {
    const note = this.#exchange?.note;
    if (note !== undefined) noteSocket(note, this.#socket!);
  }

  #becomeIdle(): void {
    this.sinceMs = this.#clock.monotonicMs();
    this.#socket!.unref();
    this.#owner.onIdle(this);
  }

  #flush(): void {
    while (this.#state === "open" && this.#unsent.length > 0) {
      const bytes = this.#unsent[0]!;
      const taken = Math.max(0, this.#socket!.write(bytes));
      if (this.#state !== "open") return;
      if (taken < bytes.length) {
        this.#unsent[0] = bytes.subarray(taken);
        return;
      }
      this.#unsent.shift();
    }
  }

  #read(chunk: Buffer): void {
    // Bytes that arrive without a request end the connection. Some servers send a 408 before they close an idle connection.
    if (this.#exchange === undefined || this.#state !== "open") {
      this.close();
      return;
    }
    let answer: HttpAnswer | undefined;
    try {
      answer = this.#exchange.parser.push(chunk);
    } catch (error) {
      this.close(error);
    }
    if (chunk.length >= FREED_CHUNK_BYTES) freeNow(chunk);
    if (answer === undefined) return;
    if (answer.status < 300 && this.#unsent.length > 0) {
      this.close(new BadAnswer("the response reports a success before the request was sent in full"));
      return;
    }
    this.#takeExchange()?.resolve(answer);
    if (answer.isReusable && this.#unsent.length === 0) this.#becomeIdle();
    else this.close();
  }

  #noteEnd(): void {
    if (this.#state === "closed") return;
    const answer = this.#exchange?.parser.end();
    if (answer !== undefined) this.#takeExchange()?.resolve(answer);
    this.close();
  }
}
