/**
 * A client of Kafka Connect's REST API. It sends requests only to the configured workers, and follows no redirect.
 * Its errors never repeat a response, because Connect's messages can quote a connector's settings.
 */
import { z } from "@hono/zod-openapi";
import type { Clock } from "../../../base/clock.ts";
import { isUntrustedCertificate } from "../../../base/tls-options.ts";
import { messageOf, Trouble } from "../../../base/trouble.ts";
import { describeLongAnswer, type SendHttp } from "../../../base/web.ts";
import type { ConnectSettings } from "../../../config/security/connect-settings.ts";
import { loadTrusted } from "../../../security/certificates.ts";

const WORKER_TIMEOUT_MS = 5000;
/** If a Kafka Connect worker fails, the request is tried at the next worker, but only within this time after the first attempt began. */
const FAILOVER_MS = 9000;
/** The maximum size of a response, which is parsed on the broker's event loop. */
const MAX_RESPONSE_MIB = 16;
const MAX_RESPONSE_BYTES = MAX_RESPONSE_MIB * 1024 ** 2;
const CHECK_WORKERS = "check the workers and console.connect.urls";

const Instance = z.object({ state: z.string(), worker_id: z.string().nullish(), trace: z.string().nullish() });
export type Instance = z.infer<typeof Instance>;

const Expanded = z.object({
  status: z.object({ type: z.string().nullish(), connector: Instance, tasks: z.array(Instance.extend({ id: z.int().min(0) })) }),
  info: z.object({ config: z.record(z.string(), z.string().nullable()) }),
});

/**
 * A connector as Kafka Connect describes it. Its settings may contain secrets, so only `connector-views.ts`, which hides them, may turn it
 * into an HTTP response.
 */
export type RawConnector = z.infer<typeof Expanded> & { readonly name: string };

/** The failure of a request to one Kafka Connect worker. `isUnsent` is true if the worker has certainly not received the request. */
export class WorkerTrouble extends Trouble {
  readonly isUnsent: boolean;

  constructor(url: string, fault: string, { code = "connect-unavailable", remedy = CHECK_WORKERS, isUnsent = false } = {}) {
    super({ code, message: `the Kafka Connect worker at ${url} ${fault}`, remedy, retryable: true });
    this.isUnsent = isUnsent;
  }
}

/**
 * The client of a Kafka Connect cluster. If a worker fails, it tries the next one. Its methods reject with a Trouble (a typed error) whose
 * code begins with "connect".
 */
export class ConnectClient {
  readonly #settings: ConnectSettings;
  readonly #world: { readonly sendHttp: SendHttp; readonly clock: Clock };
  /** The index of the worker that is tried first. */
  #preferred = 0;
  #reading: Promise<readonly RawConnector[]> | undefined;

  constructor(settings: ConnectSettings, world: { readonly sendHttp: SendHttp; readonly clock: Clock }) {
    this.#settings = settings;
    this.#world = world;
  }

  /**
   * Reads all connectors with their status and settings. Concurrent calls share one request. Connect serves this list even during a
   * rebalance, unlike its routes for a single connector.
   */
  readConnectors(): Promise<readonly RawConnector[]> {
    this.#reading ??= this.#atAnyWorker(true, async (url) => {
      const connectors = tryParseConnectors(await this.#send(url, "GET", "/connectors?expand=status&expand=info"));
      if (connectors !== undefined) return connectors;
      throw new WorkerTrouble(url, "has not sent a list of connectors", {
        remedy: "check that console.connect.urls names the REST API of Kafka Connect 2.3 or later",
      });
    }).finally(() => {
      this.#reading = undefined;
    });
    return this.#reading;
  }

  /** Sends a request to /connectors/NAME/ACTION. If a worker may have received it, it is not sent again to another worker. */
  async change(name: string, method: "PUT" | "POST", action: string): Promise<void> {
    // A URL drops a path segment that is empty, "." or "..", so the request would reach another route.
    if (/^\.{0,2}$/.test(name)) {
      const message = "Kafka Connect's REST API cannot address a connector with this name";
      throw new Trouble({ code: "connect-rejected", message, remedy: "create it under another name", retryable: false });
    }
    await this.#atAnyWorker(false, (url) => this.#send(url, method, `/connectors/${encodeURIComponent(name)}/${action}`));
  }

  async #atAnyWorker<Result>(mayRetry: boolean, request: (url: string) => Promise<Result>): Promise<Result> {
    const { urls } = this.#settings;
    const [first, deadlineMs] = [this.#preferred, this.#world.clock.monotonicMs() + FAILOVER_MS];
    // The error to throw if all attempts fail. The error of a worker that was reached takes priority over that of an unreachable one.
    let reported: WorkerTrouble | undefined;
    for (let tried = 1; ; tried++) {
      try {
        return await request(urls[(first + tried - 1) % urls.length]!);
      } catch (error) {
        if (!(error instanceof WorkerTrouble)) throw error;
        this.#preferred = (first + tried) % urls.length;
        if (reported?.isUnsent !== false) reported = error;
        if (tried === urls.length || !(mayRetry || error.isUnsent) || this.#world.clock.monotonicMs() > deadlineMs) throw reported;
      }
    }
  }

  async #send(url: string, method: string, path: string): Promise<Uint8Array> {
    const { authorization } = this.#settings;
    const request = {
      url: url + path,
      method,
      headers: { accept: "application/json", "content-type": "application/json", ...(authorization && { authorization }) },
      body: new Uint8Array(),
      tls: { ca: this.#readTrusted(), verify: "host" },
      timeoutMs: WORKER_TIMEOUT_MS,
      maxAnswerBytes: MAX_RESPONSE_BYTES,
    } as const;
    const { status, body } = await this.#world.sendHttp(request).catch((error: unknown) => Promise.reject(explainFailure(url, error)));
    if (status >= 200 && status < 300) return body;
    throw explainStatus(url, status, method !== "GET");
  }

  /** The trust store is read for each request, so that a renewed file needs no restart. */
  #readTrusted(): string | undefined {
    try {
      return loadTrusted(this.#settings);
    } catch (error) {
      const remedy = "check console.connect.truststore.location and console.connect.truststore.password";
      const message = messageOf(error).replaceAll("ssl.truststore.", "console.connect.truststore.");
      throw new Trouble({ code: "connect-unavailable", message, remedy, retryable: true });
    }
  }
}

function tryParseConnectors(body: Uint8Array): readonly RawConnector[] | undefined {
  try {
    const parsed: unknown = JSON.parse(new TextDecoder().decode(body));
    if (typeof parsed !== "object" || parsed === null || Array.isArray(parsed)) return undefined;
    return Object.entries(parsed).map(([name, each]) => ({ name, ...Expanded.parse(each) }));
  } catch {
    // The parse error is dropped, because its message quotes Kafka Connect's response, which may contain secrets.
    return undefined;
  }
}

function explainFailure(url: string, error: unknown): WorkerTrouble {
  const { name, code = "" } = error as { name?: string; code?: string };
  if (isUntrustedCertificate(error)) {
    const remedy = "put its certificate authority into console.connect.truststore.location";
    return new WorkerTrouble(url, "has a certificate that is not trusted", { remedy, isUnsent: true });
  }
  if (name === "TimeoutError") return new WorkerTrouble(url, `has not responded within ${WORKER_TIMEOUT_MS / 1000} s`);
  if (messageOf(error) === describeLongAnswer(MAX_RESPONSE_BYTES))
    return new WorkerTrouble(url, `has sent more than ${MAX_RESPONSE_MIB} MiB`, { remedy: "use Connect's REST API for such a cluster" });
  const isUnsent = /Refused|FailedToOpenSocket|ENOTFOUND|EAI_AGAIN|UNREACH|CERT/i.test(code);
  return new WorkerTrouble(url, `${isUnsent ? "cannot be reached" : "has sent no valid response"} (${code || name})`, { isUnsent });
}

function explainStatus(url: string, status: number, isChange: boolean): Trouble {
  if (status === 401 || status === 403) {
    const remedy = "check console.connect.username and console.connect.password";
    return new WorkerTrouble(url, `has rejected the broker's credentials (status ${status})`, { remedy });
  }
  if (status === 409) return new WorkerTrouble(url, "is rebalancing", { code: "connect-rebalancing", remedy: "try again in a moment" });
  if (status < 400)
    return new WorkerTrouble(url, `has sent a redirect (status ${status})`, { remedy: "put the final address into console.connect.urls" });
  if (!isChange || status >= 500)
    return new WorkerTrouble(url, `has responded with status ${status}`, { remedy: "see its log, and check console.connect.urls" });
  if (status === 404)
    return new Trouble({ code: "connector-not-found", message: "Kafka Connect has no such connector or task", retryable: false });
  const message = `Kafka Connect has rejected the request (status ${status})`;
  const remedy = `see the log of the worker at ${url}. Its web server may reject a name with % or /`;
  return new Trouble({ code: "connect-rejected", message, remedy, retryable: false });
}
