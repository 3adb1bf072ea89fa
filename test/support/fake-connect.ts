/** A stand-in for the REST API of a Kafka Connect worker, on loopback. `nightly/console/connect.test.ts` has the real one. */
import type { Identity } from "./certificates.ts";

export class FakeConnect {
  readonly url: string;
  /** Each as "METHOD PATH". */
  readonly requests: string[] = [];
  /** While it is set, it replaces every response. */
  respond: (() => Response | Promise<Response>) | undefined;
  readonly #connectors = new Map<string, object>();
  readonly #server: Bun.Server<undefined>;

  constructor({ tls, authorization }: { tls?: Identity; authorization?: string } = {}) {
    this.#server = Bun.serve({
      hostname: "127.0.0.1",
      port: 0,
      ...(tls && { tls }),
      fetch: ({ method, url, headers }) => {
        const { pathname, search } = new URL(url);
        this.requests.push(`${method} ${pathname}${search}`);
        if (authorization !== undefined && headers.get("authorization") !== authorization) return new Response(null, { status: 401 });
        if (this.respond !== undefined) return this.respond();
        if (method === "GET") return Response.json(Object.fromEntries(this.#connectors));
        return new Response(null, { status: this.#connectors.has(decodeURIComponent(pathname.split("/")[2] ?? "")) ? 202 : 404 });
      },
    });
    this.url = this.#server.url.origin;
  }

  /** A sink with one task. With a trace, that task has failed. */
  add(name: string, config: Readonly<Record<string, string>> = {}, trace?: string): void {
    const connector = { state: "RUNNING", worker_id: "connect-1:8083" };
    const task = { ...connector, id: 0, ...(trace && { state: "FAILED", trace }) };
    this.#connectors.set(name, { status: { name, type: "sink", connector, tasks: [task] }, info: { name, config: { name, ...config } } });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#server.stop(true);
  }
}
