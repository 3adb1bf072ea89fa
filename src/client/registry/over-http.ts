/** The HTTP transport to any schema registry with Confluent's REST API. */
import { drawPauseMs } from "../../base/backoff.ts";
import type { Clock } from "../../base/clock.ts";
import type { Random } from "../../base/random.ts";
import { isUntrustedCertificate } from "../../base/tls-options.ts";
import type { ClientTls } from "../../base/transport.ts";
import { messageOf, Trouble } from "../../base/trouble.ts";
import type { SendHttp } from "../../base/web.ts";
import { REGISTRY_CONTENT_TYPE, type RegistryAnswer } from "../../protocol/registry-request.ts";
import type { AskRegistry } from "./registry-client.ts";

export interface HttpRegistry {
  /** Addresses of one registry. They have no credentials, query or trailing slash, so messages may show them. */
  readonly urls: readonly string[];
  /** Returns the authentication headers. */
  readonly readHeaders: () => Promise<Readonly<Record<string, string>>>;
  readonly tls: ClientTls | undefined;
}

export interface HttpWorld {
  readonly send: SendHttp;
  readonly clock: Pick<Clock, "sleep">;
  readonly random: Random;
  readonly requestTimeoutMs: number;
  readonly retries: number;
  readonly retryBackoffMs: number;
}

/** The maximum size of a response. An older registry returns all its subjects or schemas at once. */
const MAX_ANSWER_BYTES = 256 * 1024 ** 2;
const MAX_PAUSE_MS = 5_000;
const TOO_MANY_REQUESTS = 429;
/** The extra retries after status 429. A rate limit clears by itself, and a large import often hits it. */
const MORE_TRIES_WHEN_LIMITED = 10;

export function askOverHttp({ urls, readHeaders, tls }: HttpRegistry, world: HttpWorld): AskRegistry {
  const { send, clock, random, requestTimeoutMs: timeoutMs, retries, retryBackoffMs } = world;
  const backoff = { firstPauseMs: retryBackoffMs, maxPauseMs: MAX_PAUSE_MS, shares: [0.8, 1.2] } as const;
  let current = 0;
  return async ({ method, target, body }) => {
    const headers = {
      Accept: `${REGISTRY_CONTENT_TYPE}, application/json`,
      ...(body.length === 0 ? {} : { "Content-Type": REGISTRY_CONTENT_TYPE }),
      ...(await readHeaders()),
    };
    for (let tries = 1; ; tries++) {
      const used = current;
      const url = urls[used] ?? "";
      const request = { url: url + target, method, headers, body, tls, timeoutMs, maxAnswerBytes: MAX_ANSWER_BYTES };
      const result: RegistryAnswer | Trouble = await send(request).catch((error: unknown) => toTrouble(url, error));
      const isLimited = !(result instanceof Trouble) && result.status === TOO_MANY_REQUESTS;
      const isPassing = result instanceof Trouble ? result.retryable : result.status >= 500;
      // A DELETE is not retried after a failure, because deleting the latest version twice would delete two versions.
      const mayRetry = isLimited ? tries <= retries + MORE_TRIES_WHEN_LIMITED : isPassing && method !== "DELETE" && tries <= retries;
      if (isPassing) current = (used + 1) % urls.length;
      if (mayRetry) await clock.sleep(drawPauseMs(backoff, tries, random));
      else if (result instanceof Trouble) throw result;
      else return result;
    }
  };
}

function toTrouble(url: string, error: unknown): Trouble {
  const isUntrusted = isUntrustedCertificate(error);
  return new Trouble({
    code: "registry-unreachable",
    message: `${url}: ${messageOf(error).replace(/\.$/, "")}`,
    remedy: isUntrusted
      ? "set schema.registry.ssl.truststore.location in the client's properties to the authority that has signed its certificate"
      : "check the URL, and that the registry is running",
    retryable: !isUntrusted,
  });
}
