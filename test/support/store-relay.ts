/** A TCP relay on loopback before an S3 server. It begins an outage at a request that the test names, and that request is not passed on. */
import { connect, createServer, type Server, type Socket } from "node:net";
import { getFreePorts } from "./ports.ts";

/** "refuse": nothing listens, as when the server was killed. "hang": connections are accepted and never answered. */
export type OutageKind = "refuse" | "hang";

export class StoreRelay implements Disposable {
  readonly #port = getFreePorts(1)[0]!;
  readonly #upstream: URL;
  readonly #sockets = new Set<Socket>();
  #server: Server;
  #outage: OutageKind | undefined;
  #trigger: { readonly request: RegExp; readonly kind: OutageKind; readonly begun: () => void } | undefined;

  constructor(upstream: string) {
    this.#upstream = new URL(upstream);
    this.#server = this.#listen();
  }

  get endpoint(): string {
    return `http://127.0.0.1:${this.#port}`;
  }

  /** Resolves when the outage has begun. `request` is matched against the request line. */
  failAt(request: RegExp, kind: OutageKind): Promise<void> {
    return new Promise((begun) => {
      this.#trigger = { request, kind, begun };
    });
  }

  /** Connections that hang are reset. */
  recover(): void {
    for (const socket of this.#sockets) socket.destroy();
    if (this.#outage === "refuse") this.#server = this.#listen();
    this.#outage = undefined;
  }

  [Symbol.dispose](): void {
    this.#server.close();
    for (const socket of this.#sockets) socket.destroy();
  }

  #listen(): Server {
    return createServer((client) => {
      const server = connect(Number(this.#upstream.port), this.#upstream.hostname);
      for (const socket of [client, server]) {
        this.#sockets.add(socket);
        socket.on("error", () => {});
        socket.on("close", () => {
          this.#sockets.delete(socket);
          if (socket === client) server.destroy();
          else if (this.#outage !== "hang") client.end();
        });
      }
      client.on("data", (chunk: Buffer) => {
        this.#look(chunk.toString("latin1", 0, 500).split("\r\n")[0] ?? "");
        if (this.#outage === undefined) server.write(chunk);
      });
      server.on("data", (chunk) => client.write(chunk));
    }).listen(this.#port, "127.0.0.1");
  }

  #look(requestLine: string): void {
    const trigger = this.#trigger;
    if (trigger === undefined || !trigger.request.test(requestLine)) return;
    this.#trigger = undefined;
    this.#outage = trigger.kind;
    if (trigger.kind === "refuse") this[Symbol.dispose]();
    trigger.begun();
  }
}
