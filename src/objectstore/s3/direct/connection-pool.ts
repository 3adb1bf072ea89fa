/**
 * A pool of connections to one server. A request takes the most recently used connection, so that the extra connections of a burst stay
 * idle and expire.
 *
 * The pool is bounded, because the store limits its concurrent requests and an idle connection is closed after `IDLE_MS`.
 */
import type { Clock, TimerHandle } from "../../../base/clock.ts";
import type { JobKind, JobSteps } from "../../../base/jobs.ts";
import type { HttpAnswer } from "./answer-parser.ts";
import { type ConnectionOwner, HttpConnection, type HttpRequest, type Server } from "./http-connection.ts";

/**
 * How long an idle connection is kept. Amazon S3 closes an idle connection after about 20 s. A request that is sent at that moment has an
 * unknown outcome, so the pool closes the connection first.
 */
const IDLE_MS = 15_000;
const SWEEP_EVERY_MS = 5_000;
/**
 * If a request has had no response for this long, its connection may be dead. The connections that have been idle since before that request
 * began may then be dead too, so they are closed instead of reused.
 */
const SUSPECT_AFTER_MS = 500;

export class ConnectionPool implements JobSteps {
  readonly #server: Server;
  readonly #clock: Clock;
  /** The idle connections. The one that has been idle longest comes first. */
  readonly #idle: HttpConnection[] = [];
  /** The connections with a request in flight. The one with the oldest request comes first. */
  readonly #busy = new Set<HttpConnection>();
  /** A connection that is being opened in advance. No request waits for it. */
  #spare: HttpConnection | undefined;
  #sweep: TimerHandle | undefined;

  readonly #owner: ConnectionOwner = {
    onIdle: (connection) => {
      this.#forgetActive(connection);
      this.#idle.push(connection);
      this.#sweep ??= this.#clock.schedule(SWEEP_EVERY_MS, () => this.#sweepIdle());
    },
    onClosed: (connection) => {
      this.#forgetActive(connection);
      const index = this.#idle.indexOf(connection);
      if (index >= 0) this.#idle.splice(index, 1);
    },
  };

  constructor(server: Server, clock: Clock) {
    this.#server = server;
    this.#clock = clock;
  }

  /**
   * Sends a request on an idle or new connection. Rejects with NotConnected or the signal's reason. After any other error, the server may
   * have executed the request.
   */
  send(request: HttpRequest, signal: AbortSignal): Promise<HttpAnswer> {
    if (signal.aborted) return Promise.reject(signal.reason);
    const nowMs = this.#clock.monotonicMs();
    const oldest = this.#busy.values().next().value;
    const suspectMs = oldest !== undefined && nowMs - oldest.sinceMs >= SUSPECT_AFTER_MS ? oldest.sinceMs : Number.NEGATIVE_INFINITY;
    this.#closeIdleUpTo(Math.max(nowMs - IDLE_MS, suspectMs));
    const connection = this.#idle.pop() ?? this.#spare ?? new HttpConnection(this.#server, this.#clock, this.#owner);
    this.#forgetActive(connection);
    this.#busy.add(connection);
    return connection.send(request, signal);
  }

  /**
   * Opens a connection in advance, so that the next request waits for no handshake. It does nothing if an idle connection will stay open
   * for the next `forMs`.
   */
  keepSpare(forMs = 0): void {
    const newest = this.#idle.at(-1);
    if (newest !== undefined && this.#clock.monotonicMs() + forMs < newest.sinceMs + IDLE_MS) return;
    this.#spare ??= new HttpConnection(this.#server, this.#clock, this.#owner);
  }

  /** Closes all connections. In-flight requests fail. */
  close(): void {
    this.#sweep?.cancel();
    this.#sweep = undefined;
    for (const connection of [...this.#idle, ...this.#busy, this.#spare]) connection?.close();
  }

  #forgetActive(connection: HttpConnection): void {
    this.#busy.delete(connection);
    if (this.#spare === connection) this.#spare = undefined;
  }

  #sweepIdle(): void {
    this.#closeIdleUpTo(this.#clock.monotonicMs() - IDLE_MS);
    this.#sweep = this.#idle.length === 0 ? undefined : this.#clock.schedule(SWEEP_EVERY_MS, () => this.#sweepIdle());
  }

  #closeIdleUpTo(sinceMs: number): void {
    while (this.#idle.length > 0 && this.#idle[0]!.sinceMs <= sinceMs) this.#idle[0]!.close();
  }
}

/**
 * Runs a pool of S3 connections on the worker thread (the job thread), for large requests. TLS encryption then happens off the event loop,
 * and the caller's bytes are sent without a copy.
 */
export const CONNECTIONS_JOB: JobKind<Server, ConnectionPool, { readonly clock: Clock }> = {
  name: "connections",
  begin: (server, { clock }) => new ConnectionPool(server, clock),
};
