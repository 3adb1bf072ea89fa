/**
 * Keeps token clients away from a broker that has no signing keys for OAUTHBEARER, because it has started during an outage of the identity
 * provider. Such a broker compares itself with the others every second:
 *
 * | Another broker has the keys | Other logins work here | This broker                                                         |
 * |-----------------------------|------------------------|---------------------------------------------------------------------|
 * | yes                         | any                    | is not ready, has the mark `keyless`, and hands its partitions over |
 * | no                          | no                     | is not ready, and keeps its partitions                              |
 * | no                          | yes                    | is ready, keeps its partitions, and fails `/readyz?strict`          |
 *
 * In the last case all brokers would otherwise be unready, and a load balancer would have none for the clients with passwords.
 * A broker that has its keys sends no request for this.
 */
import type { Clock } from "../../base/clock.ts";
import { PeriodicTasks } from "../../base/periodic.ts";
import { ignoreTrouble } from "../../base/trouble.ts";
import type { BrokerMetadata } from "../../controller/broker-metadata.ts";
import { getOwnRegistration, hasMark, isLeaving, isProvenFaulty } from "../../metadata/balance/marks.ts";
import { listServing } from "../../metadata/broker-status.ts";
import type { BrokerState } from "../../metadata/entities.ts";
import { peerCall } from "../../peer/peer-call.ts";
import type { PeerNetwork } from "../../peer/peer-network.ts";
import type { IssuerKeys } from "../../security/sasl/exchange.ts";

/** The request that asks another broker for which of its listeners it has no signing keys. */
export const MISSING_KEYS = peerCall<null, readonly string[]>("missing-keys");

export interface MissingKeysOptions {
  readonly metadata: Pick<BrokerMetadata, "image" | "brokerEpoch" | "mark" | "unmark">;
  readonly peers: Pick<PeerNetwork, "request" | "handle">;
  readonly nodeId: number;
  /** One entry for each listener with OAUTHBEARER. */
  readonly issuerKeys: readonly IssuerKeys[];
  /** The listeners with the SASL mechanisms that they offer. A listener without SASL has none. */
  readonly listeners: readonly { readonly name: string; readonly mechanisms: readonly string[] }[];
  readonly clock: Clock;
  readonly onBug: (error: unknown) => void;
}

const EVERY_MS = 1_000;
const ASK_WITHIN_MS = 2_000;
const MARK_WITHIN_MS = 5_000;
/** A broker that is silent for this long counts as one without keys. Just after a start, no other broker is connected yet. */
const SILENCE_MS = 10_000;

export class MissingKeys {
  readonly #options: MissingKeysOptions;
  readonly #tasks: PeriodicTasks;
  /** Whether another broker has keys that this one lacks. It is undefined until the others have been asked. */
  #isBehind: boolean | undefined;
  #silentSinceMs: number | undefined;

  constructor(options: MissingKeysOptions) {
    this.#options = options;
    this.#tasks = new PeriodicTasks(options);
    options.peers.handle(MISSING_KEYS, async () => this.#listMissing().map(({ listener }) => listener));
  }

  start(): void {
    if (this.#options.issuerKeys.length > 0) this.#tasks.nowAndEvery(EVERY_MS, async () => void (await this.#step().catch(ignoreTrouble)));
  }

  close(): void {
    this.#tasks.close();
  }

  /** The reason why the balancer should move no partitions to this broker, or undefined if there is none. */
  get doubt(): string | undefined {
    return this.#isBehind !== false && this.#listMissing().length > 0 ? "it has no keys for OAUTHBEARER" : undefined;
  }

  get shouldShed(): boolean {
    return this.#isBehind === true && this.#listMissing().length > 0;
  }

  /** Describes the missing keys for /readyz. Returns undefined if none are missing. */
  describe(): { readonly text: string; readonly isReady: boolean } | undefined {
    const missing = this.#listMissing().map(({ listener }) => listener);
    if (missing.length === 0) return undefined;
    const servesOthers = this.#options.listeners.some(
      ({ name, mechanisms }) => !missing.includes(name) || mechanisms.some((mechanism) => mechanism !== "OAUTHBEARER"),
    );
    const text = `the broker cannot check tokens, because it has no keys for listener ${missing.join(" and ")}: see oauth.keys-failed in the log`;
    return { text, isReady: servesOthers && this.#isBehind === false };
  }

  #listMissing(): readonly IssuerKeys[] {
    return this.#options.issuerKeys.filter(({ isMissing }) => isMissing);
  }

  async #step(): Promise<void> {
    const { metadata } = this.#options;
    await this.#compare();
    const own = getOwnRegistration(this.#options);
    if (this.#tasks.isClosed || hasMark(metadata.image, own, "keyless") === this.shouldShed) return;
    if (this.shouldShed) await metadata.mark(own, "keyless", MARK_WITHIN_MS);
    else await metadata.unmark(own, "keyless", MARK_WITHIN_MS);
  }

  async #compare(): Promise<void> {
    // The first attempt to read the keys usually ends within milliseconds. So an ordinary start sets no mark.
    await Promise.all(this.#listMissing().map((keys) => (keys.hasFailed ? undefined : keys.load())));
    if (this.#listMissing().length === 0) {
      this.#isBehind = undefined;
      return;
    }
    const isBehind = await this.#askOthers();
    // When an outage ends for all, one broker is the first to get the keys. The others try at once, and so keep their partitions.
    if (isBehind === true && this.#isBehind === false) await Promise.all(this.#listMissing().map((keys) => keys.load()));
    this.#isBehind = isBehind ?? this.#isBehind;
  }

  /**
   * Returns whether a healthy broker has all keys that this one has, and more. Two brokers that each lack the keys of another listener
   * would otherwise hand partitions back and forth. Returns undefined while a broker that may have the keys is silent.
   */
  async #askOthers(): Promise<boolean | undefined> {
    const { metadata, nodeId, clock } = this.#options;
    const { image } = metadata;
    const others = listServing<BrokerState>(image).filter(
      (other) => other.nodeId !== nodeId && !isProvenFaulty(image, other) && !isLeaving(image, other),
    );
    const replies = await Promise.all(others.map((other) => this.#ask(other.nodeId)));
    const own = new Set(this.#listMissing().map(({ listener }) => listener));
    if (replies.some((its) => its !== undefined && its.length < own.size && its.every((name) => own.has(name)))) return true;
    const nowMs = clock.monotonicMs();
    this.#silentSinceMs = replies.includes(undefined) ? (this.#silentSinceMs ?? nowMs) : undefined;
    return this.#silentSinceMs !== undefined && nowMs < this.#silentSinceMs + SILENCE_MS ? undefined : false;
  }

  /** Returns the listeners for which another broker has no keys, or undefined if it does not respond. */
  #ask(nodeId: number): Promise<readonly string[] | undefined> {
    return this.#options.peers.request(nodeId, MISSING_KEYS, null, ASK_WITHIN_MS).catch(ignoreTrouble);
  }
}
