/**
 * Keeps the public keys with which an OAuth issuer signs its tokens (JWKS, RFC 7517). They are read from
 * `sasl.oauthbearer.jwks.endpoint.url` when the broker starts, and then periodically.
 *
 * Invariants
 * - If a reload fails, the previous keys stay in use.
 * - At most one request to the issuer is in flight.
 * - Tokens with an unknown key cause at most one reload every `ASKED_FOR_MS`.
 * - An issuer that publishes an empty set has withdrawn its keys. The broker then has none, as before its first load.
 */

import { createLocalJWKSet, errors, type JSONWebKeySet, type JWTVerifyGetKey, type LocalJWKSet } from "jose";
import { longestPauseMs } from "../../base/backoff.ts";
import type { Clock } from "../../base/clock.ts";
import { type PeriodicTask, PeriodicTasks } from "../../base/periodic.ts";
import { isUntrustedCertificate } from "../../base/tls-options.ts";
import { messageOf, Trouble } from "../../base/trouble.ts";
import type { AskWeb } from "../../base/web.ts";
import type { OAuthConfig } from "../../config/security/oauth-settings.ts";
import type { Logger } from "../../telemetry/telemetry.ts";
import { loadTrustedOf, parseJaas } from "../jaas.ts";
import type { IssuerKeys } from "./exchange.ts";

/**
 * A token that is signed with an unknown key makes the broker reload the issuer's keys. This is the minimum interval between such reloads,
 * because any unauthenticated client can send such tokens.
 */
const ASKED_FOR_MS = 30_000;
/**
 * The minimum pause between two loads of the issuer's keys. Without it, a configured refresh or retry interval of 0 would cause a busy
 * loop.
 */
const LEAST_PAUSE_MS = 100;

export interface SigningKeysOptions {
  readonly listener: string;
  readonly config: OAuthConfig;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly askWeb: AskWeb;
  readonly onBug: (error: unknown) => void;
}

export class SigningKeys implements IssuerKeys {
  readonly #options: SigningKeysOptions;
  readonly #tasks: PeriodicTasks;
  readonly #refresh: PeriodicTask;
  #keys: LocalJWKSet | undefined;
  #loading: Promise<void> | undefined;
  /** The pause until the issuer's keys are loaded again. It is undefined until the first load has ended. */
  #pauseMs: number | undefined;
  #askedMs = Number.NEGATIVE_INFINITY;
  #failures = 0;
  /** When the last successful load began, by the wall clock. */
  #loadedAtMs = Number.NEGATIVE_INFINITY;

  constructor(options: SigningKeysOptions) {
    this.#options = options;
    this.#tasks = new PeriodicTasks(options);
    this.#refresh = this.#tasks.every(
      () => this.#pauseMs,
      () => this.load(),
    );
  }

  get listener(): string {
    return this.#options.listener;
  }

  get isMissing(): boolean {
    return this.#keys === undefined;
  }

  get hasFailed(): boolean {
    return this.#failures > 0;
  }

  /** Returns whether the issuer may have published a key until `wallMs` that this broker has not read. */
  mayLackKeyOf(wallMs: number): boolean {
    return this.hasFailed || wallMs > this.#loadedAtMs;
  }

  /** Reads the issuer's signing keys now, and schedules the next reload. Resolves when this attempt has ended, even if it has failed. */
  load(): Promise<void> {
    this.#loading ??= this.#load().finally(() => {
      this.#loading = undefined;
    });
    return this.#loading;
  }

  close(): void {
    this.#tasks.close();
  }

  /**
   * Returns the issuer's key for verifying a token, and reloads the keys if none matches. Rejects with Trouble "oauth-keys-unavailable" if
   * no keys could be read yet, or with an error of the library jose if there is no such key.
   */
  readonly find: JWTVerifyGetKey = async (header, token) => {
    if (this.#keys === undefined) await this.#loading;
    try {
      return await this.#getKeys()(header, token);
    } catch (error) {
      if (!(error instanceof errors.JWKSNoMatchingKey) || !(await this.lookForNewKeys())) throw error;
      return this.#getKeys()(header, token);
    }
  };

  /** Reloads the keys because none fits a token. Returns false if a token has caused a reload too recently. */
  async lookForNewKeys(): Promise<boolean> {
    if (this.#loading === undefined) {
      const nowMs = this.#options.clock.monotonicMs();
      if (nowMs - this.#askedMs < ASKED_FOR_MS) return false;
      this.#askedMs = nowMs;
    }
    await this.load();
    return true;
  }

  #getKeys(): LocalJWKSet {
    if (this.#keys !== undefined) return this.#keys;
    const message = "the issuer's keys could not be read yet";
    throw new Trouble({ code: "oauth-keys-unavailable", message, retryable: true });
  }

  async #load(): Promise<void> {
    const { listener, config, clock, logger, askWeb } = this.#options;
    const { refreshMs, retryMs, maxRetryMs } = config;
    try {
      const beganAtMs = clock.wallMs();
      const keys = await readKeySet(config, askWeb);
      this.#keys = keys.jwks().keys.length === 0 ? undefined : keys;
      if (this.#keys === undefined) throw new Error("the issuer publishes no keys");
      this.#loadedAtMs = beganAtMs;
      if (this.#failures > 0) logger.info("oauth.keys-loaded", "the JWKS signing keys for OAUTHBEARER were loaded", { listener });
      this.#failures = 0;
    } catch (error) {
      this.#failures++;
      const consequence = this.#keys === undefined ? "clients with tokens must wait until then" : "the keys read before stay in use";
      const message = `the keys for OAUTHBEARER cannot be read (sasl.oauthbearer.jwks.endpoint.url), and the broker tries again; ${consequence}`;
      const remedy = error instanceof Trouble ? { remedy: error.remedy } : {};
      if (this.#failures === 1) logger.error("oauth.keys-failed", message, { listener, error: messageOf(error), ...remedy });
    }
    const pauseMs = this.#failures === 0 ? refreshMs : longestPauseMs({ firstPauseMs: retryMs, maxPauseMs: maxRetryMs }, this.#failures);
    this.#pauseMs = Math.max(pauseMs, LEAST_PAUSE_MS);
    this.#refresh.reschedule();
  }
}

/**
 * Reduces the `key_ops` of each key to "verify". Some issuers list all uses of the key pair, and WebCrypto rejects a public key that has
 * other uses.
 */
function keepVerifying(set: JSONWebKeySet): JSONWebKeySet {
  for (const key of Array.isArray(set?.keys) ? set.keys : []) {
    if (Array.isArray(key?.key_ops) && key.key_ops.includes("verify")) key.key_ops = ["verify"];
  }
  return set;
}

/**
 * Fetches an OAuth issuer's signing keys from its JWKS URL. The trust store for that HTTPS request is read each time, so that a renewed
 * file takes effect. Rejects with a Trouble or an Error.
 */
export async function readKeySet({ keysUrl, jaas }: Pick<OAuthConfig, "keysUrl" | "jaas">, askWeb: AskWeb): Promise<LocalJWKSet> {
  const ca = loadTrustedOf(parseJaas(jaas)?.options);
  try {
    return createLocalJWKSet(keepVerifying(JSON.parse(await askWeb({ url: keysUrl, ca }))));
  } catch (error) {
    if (!isUntrustedCertificate(error)) throw error;
    throw new Trouble({
      code: "oauth-keys-unavailable",
      message: `no trusted authority has signed the certificate of the JWKS server: ${messageOf(error)}`,
      remedy:
        "name its authority with the option ssl.truststore.location of listener.name.NAME.oauthbearer.sasl.jaas.config. " +
        "Without that option, NODE_EXTRA_CA_CERTS counts",
      retryable: true,
      cause: error,
    });
  }
}
