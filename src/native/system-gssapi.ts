/**
 * Kerberos (GSSAPI) through MIT's library (`native/src/gssapi/`), which is loaded at the first call.
 *
 * Each blocking call runs on its own thread. The calls that authenticate incoming clients share one queue. Calls as a client have a
 * separate queue for each ticket source (a keytab or a ticket cache). So a KDC that hangs occupies one thread for each ticket source, and
 * blocks no login to this broker.
 *
 * Replay detection uses the library's own replay cache. By default its file exists only in memory, so no writable directory is needed.
 */
import { lookup, lookupService } from "node:dns/promises";
import { access, constants } from "node:fs/promises";
import { isIP } from "node:net";
import type { Clock } from "../base/clock.ts";
import type { Gssapi, GssContext, ServiceKey, TicketSource } from "../base/gssapi.ts";
import { codeOf, mayBeLate, messageOf, Trouble } from "../base/trouble.ts";
import { CallQueue } from "./call-queue.ts";
import { loadRawAddon } from "./load-addon.ts";
import { createMemoryFile } from "./load-library.ts";
import type { RawGssContext } from "./raw-addon.ts";

const SERVER_THREADS = 2;
const MAX_WAITING = 4096;
/** The maximum number of Kerberos ticket sources (keytabs or ticket caches) that may have a call in progress at the same time. */
const MAX_SOURCES = 64;
/** The timeout of a call. It is less than the time for which a broker waits for a login, so that the error names the real cause. */
const DEADLINE_MS = 8000;

let memoryReplayCache: string | undefined;

export class SystemGssapi implements Gssapi {
  readonly #clock: Clock;
  readonly #configPath: string | undefined;
  readonly #replayCache: string | undefined;
  readonly #serverQueue: CallQueue;
  readonly #clientQueues = new Map<string, CallQueue>();
  #loading: Promise<string> | undefined;
  #isConfigured = false;

  /**
   * `configPath` is the path of krb5.conf, and overrides KRB5_CONFIG for the whole process. `replayCache` names the replay cache in the
   * syntax of MIT Kerberos, such as `file2:PATH`.
   */
  constructor(clock: Clock, configPath: string | undefined, replayCache?: string) {
    this.#clock = clock;
    this.#configPath = configPath;
    this.#replayCache = replayCache;
    this.#serverQueue = this.#makeQueue(SERVER_THREADS);
  }

  findDefaultRealm(): Promise<string> {
    this.#loading ??= this.#load().catch((error: unknown) => {
      this.#loading = undefined;
      throw error;
    });
    return this.#loading;
  }

  async accept({ principal, keytab }: ServiceKey): Promise<GssContext> {
    await this.findDefaultRealm();
    const store = ["rcache", this.#replayCache ?? getMemoryReplayCache(), ...(keytab === undefined ? [] : ["keytab", `FILE:${keytab}`])];
    return open(() => this.#serverQueue, principal, undefined, store);
  }

  async nameService(service: string, host: string): Promise<string> {
    const defaultRealm = await this.findDefaultRealm();
    return runIn(this.#getClientQueue(`host ${host}`), async () => {
      const name = await findHostName(host.toLowerCase().replace(/\.$/, ""));
      return `${service}/${name}@${(await loadRawAddon().findKerberosRealm(name)) || defaultRealm}`;
    });
  }

  async initiate(source: TicketSource, servicePrincipal: string): Promise<GssContext> {
    await this.findDefaultRealm();
    const cache = nameCache(source);
    const store = cache === undefined ? [] : ["ccache", cache];
    if (source.kind === "keytab" && source.keytab !== undefined) store.push("client_keytab", `FILE:${source.keytab}`);
    return open(() => this.#getClientQueue(`cache ${cache}`), source.principal, servicePrincipal, store);
  }

  async forgetTickets(source: TicketSource): Promise<void> {
    const cache = nameCache(source);
    if (source.kind !== "keytab" || cache === undefined) return;
    await runIn(this.#getClientQueue(`cache ${cache}`), () => loadRawAddon().destroyTicketCache(cache));
  }

  async #load(): Promise<string> {
    const [addon, path] = [loadRawAddon(), this.#configPath];
    if (path !== undefined && !this.#isConfigured) {
      // The configured krb5.conf is checked here, because the Kerberos library would silently ignore a missing file.
      await access(path, constants.R_OK).catch((error: unknown) => {
        throw mayBeLate(unavailable(`${path} cannot be read: ${codeOf(error)}`, "correct -Djava.security.krb5.conf, or remove it"));
      });
      addon.setKerberosConfig(path);
      this.#isConfigured = true;
    }
    const findRealm = (): Promise<string> =>
      addon.findKerberosRealm(undefined).catch((error: unknown) => {
        const text = messageOf(error);
        if (!text.includes(".so"))
          throw unavailable(`krb5.conf cannot be used: ${text}`, "correct /etc/krb5.conf, or the file of KRB5_CONFIG");
        const remedy =
          "install MIT Kerberos 1.18 or later: the package libgssapi-krb5-2 (Debian, Ubuntu) or krb5-libs (Red Hat, Amazon Linux)";
        throw unavailable(`Kerberos needs a library that cannot be loaded: ${text}`, remedy);
      });
    return this.#serverQueue.run(findRealm);
  }

  /**
   * Returns the queue for the Kerberos calls of one ticket source, such as a keytab. It runs one call at a time, because two concurrent
   * calls that fill the same ticket cache would erase each other's tickets.
   */
  #getClientQueue(key: string): CallQueue {
    for (const [other, { isIdle }] of this.#clientQueues) if (isIdle) this.#clientQueues.delete(other);
    const queue = this.#clientQueues.get(key) ?? this.#makeQueue(1);
    if (!this.#clientQueues.has(key) && this.#clientQueues.size >= MAX_SOURCES) throw makeQueueError("full");
    this.#clientQueues.set(key, queue);
    return queue;
  }

  #makeQueue(maxRunning: number): CallQueue {
    return new CallQueue({ clock: this.#clock, maxRunning, maxWaiting: MAX_WAITING, deadlineMs: DEADLINE_MS, makeError: makeQueueError });
  }
}

async function open(
  getQueue: () => CallQueue,
  principal: string | undefined,
  target: string | undefined,
  store: string[],
): Promise<GssContext> {
  const raw: RawGssContext = new (loadRawAddon().RawGssContext)();
  try {
    await runIn(getQueue(), () => raw.open(principal, target, store));
  } catch (error) {
    raw.close();
    throw error;
  }
  return {
    step: async (token) => runIn(getQueue(), () => raw.step(token)),
    wrap: (message) => translate(() => raw.wrap(message)),
    unwrap: (token) => translate(() => raw.unwrap(token)),
    close: () => raw.close(),
  };
}

function getMemoryReplayCache(): string {
  memoryReplayCache ??= translate(() => `file2:/proc/self/fd/${createMemoryFile("weir-replay-cache")}`);
  return memoryReplayCache;
}

function nameCache(source: TicketSource): string | undefined {
  return source.kind === "cache" ? source.cache : `MEMORY:${JSON.stringify([source.principal, source.keytab])}`;
}

/**
 * Returns the host name for a Kerberos service principal, as Java does. An IP address is resolved to its name, and a short name to the
 * fully qualified one. A DNS alias is not followed.
 */
async function findHostName(host: string): Promise<string> {
  const isAddress = isIP(host) !== 0;
  if (!isAddress && (host.includes(".") || host === "localhost")) return host;
  try {
    const name = (await lookupService(isAddress ? host : (await lookup(host)).address, 0)).hostname.toLowerCase();
    return isAddress || name.startsWith(`${host}.`) ? name : host;
  } catch {
    return host;
  }
}

function runIn<Value>(queue: CallQueue, call: () => Promise<Value>): Promise<Value> {
  return queue.run(call).catch(throwFailure);
}

function translate<Value>(call: () => Value): Value {
  try {
    return call();
  } catch (error) {
    return throwFailure(error);
  }
}

function throwFailure(error: unknown): never {
  throw error instanceof Trouble ? error : new Trouble({ code: "kerberos-failed", message: messageOf(error), retryable: false });
}

function makeQueueError(cause: "full" | "late"): Trouble {
  return cause === "full"
    ? new Trouble({ code: "kerberos-busy", message: "too many Kerberos authentications are waiting", retryable: true })
    : new Trouble({ code: "kerberos-timeout", message: `no response within ${DEADLINE_MS} ms`, retryable: true });
}

function unavailable(message: string, remedy: string): Trouble {
  return new Trouble({ code: "kerberos-unavailable", message, remedy, retryable: false, exitCode: 2 });
}
