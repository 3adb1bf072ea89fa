/** What all clients of an ordinary day share: a process that can be restarted, a meter, and Java's time-outs and retries. */
import type { ApiDefinition } from "../../../src/protocol/api-definition.ts";
import type { ScriptedHosts } from "../machines/scripted-hosts.ts";
import { ignoreLoss } from "../workloads/consumer-groups/consumer-requests.ts";
import { SimConnection } from "../workloads/sim-client.ts";
import { type HostAndPort, nameOf, SimRoutes, type Target } from "../workloads/sim-routes.ts";
import type { SimProcess } from "../world/process.ts";
import { Meter } from "./meter.ts";

export const REQUEST_TIMEOUT_MS = 30_000;
const RETRY_BACKOFF_MS = 100;
/** Java retries after these error codes. An application would see any other. */
const RETRIABLE: ReadonlySet<number> = new Set([3, 5, 6, 7, 14, 15, 16, 19, 20, 51, 56, 74, 75, 78, 88]);

export interface Site extends Pick<ScriptedHosts, "scheduler" | "network" | "history" | "brokers"> {
  /** A broker that a client can ask for Metadata. */
  pickBootstrap(process: SimProcess): HostAndPort;
}

/** What a client waits for at the broker that leads or coordinates `target`. */
export interface Use {
  readonly target: Target;
  /** `wal`: a commit of the WAL. The others are where its records may lie. `device` includes the bucket. */
  readonly part: "wal" | "memory" | "device" | "bucket";
  /** The address that it talks to. With a relay this is not the owner's. */
  readonly through: string | undefined;
}

export abstract class Client {
  readonly name: string;
  readonly meter = new Meter();
  /** Its application offers so many times the usual load. */
  burst = 1;
  process!: SimProcess;
  protected readonly site: Site;
  readonly #zone: string | undefined;
  #routes!: SimRoutes;

  /** With a zone, it may be sent to a relay. */
  constructor(site: Site, name: string, zone: string | undefined) {
    this.site = site;
    this.name = name;
    this.#zone = zone;
  }

  abstract listUses(): readonly Use[];

  protected abstract run(): Promise<void>;

  start(): void {
    const { site } = this;
    const process = site.brokers.makeProcess(this.name, "client");
    const naming = this.#zone === undefined ? undefined : ({ zone: this.#zone, by: "client-id" } as const);
    this.process = process;
    this.#routes = new SimRoutes(process, site.network, () => site.pickBootstrap(process), naming);
    process.post(0, "client.start", () => void this.run().catch((error: unknown) => process.bug(error)));
  }

  stop(): void {
    this.process.kill("the application ends");
  }

  protected makeChannel(target: Target): Channel {
    return new Channel(this.site, this.process, this.#routes, target);
  }

  /** Calls `offer` every `everyMs` on average. The intervals vary by a quarter, so that no client keeps step with a broker's timer. */
  protected repeat(everyMs: number, offer: () => void): void {
    const { clock, random } = this.process;
    const next = (): void => {
      clock.schedule((everyMs * (0.75 + random.nextFloat() / 2)) / this.burst, () => {
        offer();
        next();
      });
    };
    next();
  }
}

/** The connection to whoever leads or coordinates one target. */
export class Channel {
  readonly target: Target;
  /** The last host that it has connected to, which may be a relay's. */
  host: string | undefined;
  readonly #site: Site;
  readonly #process: SimProcess;
  readonly #routes: SimRoutes;
  #connection: SimConnection | undefined;
  #throttledUntilMs = 0;

  constructor(site: Site, process: SimProcess, routes: SimRoutes, target: Target) {
    this.#site = site;
    this.#process = process;
    this.#routes = routes;
    this.target = target;
  }

  /** Resolves when a request may be sent. One caller at a time. */
  async open(): Promise<SimConnection> {
    const { clock, scheduler } = this.#process;
    while (scheduler.nowMs < this.#throttledUntilMs) await clock.sleep(this.#throttledUntilMs - scheduler.nowMs);
    while (this.#connection?.isOpen !== true) {
      if (this.host !== undefined) await clock.sleep(RETRY_BACKOFF_MS);
      const place = await this.#routes.find(this.target);
      this.host = place.host;
      this.#connection =
        (await SimConnection.open(this.#process, this.#site.network, place, REQUEST_TIMEOUT_MS).catch(ignoreLoss)) || undefined;
      if (this.#connection !== undefined) this.#routes.adopt(this.#connection);
    }
    return this.#connection;
  }

  /** Obeys a response. False: the request must be sent again. */
  accept(connection: SimConnection, what: string, errorCode: number, throttleTimeMs: number): boolean {
    const { history, scheduler } = this.#site;
    this.#throttledUntilMs = Math.max(this.#throttledUntilMs, scheduler.nowMs + throttleTimeMs);
    if (errorCode === 0) return true;
    scheduler.remember(`${this.#process.name} receives error ${errorCode} for ${what} from ${connection.host}`);
    if (!RETRIABLE.has(errorCode))
      history.find("client-error", `${this.#process.name} receives error ${errorCode} for ${what} of ${nameOf(this.target)}`);
    connection.close();
    return false;
  }

  /** Repeats the request until it succeeds. */
  async ask<Request, Response extends { readonly throttleTimeMs: number }>(
    api: ApiDefinition<Request, Response>,
    version: number,
    request: Request,
    getErrorCode: (response: Response) => number,
  ): Promise<Response> {
    for (;;) {
      const connection = await this.open();
      const response = await connection.request(api, version, request).catch(ignoreLoss);
      if (response !== false && this.accept(connection, api.name, getErrorCode(response), response.throttleTimeMs)) return response;
    }
  }
}

/** Lets one task sleep until another has news for it. */
export class Bell {
  #wake: (() => void) | undefined;

  wait(): Promise<void> {
    return new Promise((resolve) => {
      this.#wake = resolve;
    });
  }

  ring(): void {
    this.#wake?.();
    this.#wake = undefined;
  }
}
