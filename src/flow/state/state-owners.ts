/**
 * Gives a small number to each client application for which this broker keeps state. Each piece of state stores the number of its
 * application, so that its deletion lowers that application's usage.
 *
 * An application is a principal, a host and a client id without its variable parts. So `producer-17` and `producer-18` are one application.
 * The table is bounded, and names that do not fit share an entry:
 *
 *   a principal has 100 names on one host     its further names there share one entry
 *   the table has 1,000 entries               further hosts of one name share one entry
 *   the table has 2,000 entries               all further applications share one entry
 */

import type { Clock } from "../../base/clock.ts";
import { cutText } from "../../base/text/cut-text.ts";

/** The number of an application, below `MAX_OWNERS`. It means nothing to another process, so it must not be stored. */
export type StateOwner = number;
/** Stands for the unknown application behind state that was loaded from a log. Its state is never rejected, and reports never name it. */
export const UNKNOWN_OWNER: StateOwner = 0;
const FURTHER_OWNERS: StateOwner = 1;
export const MAX_OWNERS = 2_000;
const MAX_NAMES_OF_HOST = 100;
const MAX_NAME_CHARS = 200;
/**
 * An application without state keeps its number for this long after its last request, because a waiting request may still use the number.
 */
const IDLE_MS = 60_000;
const SWEEP_INTERVAL_MS = 1_000;
const ANY = "*";

/** A client's connection. Pass the same object for all requests of one connection. */
export interface StateClient {
  readonly principal: string;
  readonly host: string;
}

/** The name of an application: principal, host and client id. `*` stands for a part that varies. */
export interface OwnerName extends StateClient {
  readonly clientId: string;
}

interface Entry extends OwnerName {
  readonly owner: StateOwner;
  readonly key: string;
  clientId: string;
  usedMs: number;
}

const UUID = /[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}/gi;

/** Replaces counters and random parts: `web-7d9f8c-producer12` becomes `web-*-producer*`. Short words such as `s3` stay. */
function toPattern(clientId: string): string {
  return clientId.replace(UUID, ANY).replace(/[a-z0-9]+/gi, (word) => {
    if (!/\d/.test(word) || (word.length < 5 && /\D/.test(word))) return word;
    return `${/^([a-z]{4,})\d+$/i.exec(word)?.[1] ?? ""}${ANY}`;
  });
}

const toKey = (...parts: string[]): string => JSON.stringify(parts);

/** Returns a key that identifies an application regardless of its host, and of the counters and random parts in its client id. */
export function toFamily({ principal, clientId }: OwnerName): string {
  return toKey(principal, toPattern(clientId));
}

/**
 * Builds the application name of a client: its principal, host and client id. The application gets no number. This is for the small kinds
 * of client state, which store the name instead of a number.
 */
export function toOwnerName({ principal, host }: StateClient, clientId: string | null): OwnerName {
  return { principal, host, clientId: cutText(clientId ?? "", MAX_NAME_CHARS) };
}

/** Merges two names of the same application into one, with `*` for the parts in which they differ. */
export function joinNames(left: OwnerName, right: OwnerName): OwnerName {
  const clientId = left.clientId === right.clientId ? left.clientId : toPattern(left.clientId);
  return { principal: left.principal, clientId, host: left.host === right.host ? left.host : ANY };
}

export class StateOwners {
  readonly #clock: Clock;
  readonly #hasState: (owner: StateOwner) => boolean;
  readonly #byKey = new Map<string, Entry>();
  readonly #byOwner: (Entry | undefined)[] = [undefined];
  readonly #free: StateOwner[] = [];
  readonly #nameCounts = new Map<string, number>();
  readonly #latest = new WeakMap<StateClient, { readonly clientId: string | null; readonly principal: string; readonly entry: Entry }>();
  #sweptMs = Number.NEGATIVE_INFINITY;

  constructor(clock: Clock, hasState: (owner: StateOwner) => boolean) {
    this.#clock = clock;
    this.#hasState = hasState;
    this.#byOwner.push({ owner: FURTHER_OWNERS, key: "", principal: ANY, clientId: ANY, host: ANY, usedMs: 0 });
  }

  /**
   * Returns the number of the application that sends a request. It allocates nothing if the connection has asked before with the same
   * client id.
   */
  identify(client: StateClient, clientId: string | null): StateOwner {
    const nowMs = this.#clock.monotonicMs();
    const latest = this.#latest.get(client);
    const isSame = latest?.clientId === clientId && latest.principal === client.principal;
    const isListed = isSame && this.#byOwner[latest.entry.owner] === latest.entry;
    const entry = isListed ? latest.entry : this.#find(client, cutText(clientId ?? "", MAX_NAME_CHARS), nowMs);
    if (!isListed) this.#latest.set(client, { clientId, principal: client.principal, entry });
    entry.usedMs = nowMs;
    return entry.owner;
  }

  getHost(owner: StateOwner): string {
    return this.#byOwner[owner]?.host ?? ANY;
  }

  tryGetName(owner: StateOwner): OwnerName | undefined {
    const entry = this.#byOwner[owner];
    return entry && { principal: entry.principal, clientId: entry.clientId, host: entry.host };
  }

  #find(client: StateClient, clientId: string, nowMs: number): Entry {
    const [principal, host, pattern] = [cutText(client.principal, MAX_NAME_CHARS), client.host, toPattern(clientId)];
    let entry = this.#byKey.get(toKey(principal, pattern, host));
    if (entry === undefined) {
      this.#sweep(nowMs);
      if ((this.#nameCounts.get(toKey(principal, host)) ?? 0) >= MAX_NAMES_OF_HOST) return this.#open(principal, ANY, ANY, host);
      entry = this.#open(principal, pattern, clientId, this.#byKey.size < MAX_OWNERS / 2 ? host : ANY);
    }
    if (entry.clientId !== clientId && entry.owner !== FURTHER_OWNERS) entry.clientId = pattern;
    return entry;
  }

  #open(principal: string, pattern: string, clientId: string, host: string): Entry {
    const key = toKey(principal, pattern, host);
    const known = this.#byKey.get(key);
    if (known !== undefined) return known;
    const owner = this.#free.pop() ?? this.#byOwner.length;
    if (owner >= MAX_OWNERS) return this.#byOwner[FURTHER_OWNERS]!;
    const entry = { owner, key, principal, clientId, host, usedMs: 0 };
    this.#byKey.set(key, entry);
    this.#byOwner[owner] = entry;
    this.#countName(entry, 1);
    return entry;
  }

  #countName({ principal, host }: Entry, change: number): void {
    const key = toKey(principal, host);
    const count = (this.#nameCounts.get(key) ?? 0) + change;
    if (count === 0) this.#nameCounts.delete(key);
    else this.#nameCounts.set(key, count);
  }

  #sweep(nowMs: number): void {
    if (nowMs - this.#sweptMs < SWEEP_INTERVAL_MS) return;
    this.#sweptMs = nowMs;
    for (const entry of this.#byKey.values()) {
      if (nowMs - entry.usedMs < IDLE_MS || this.#hasState(entry.owner)) continue;
      this.#byKey.delete(entry.key);
      this.#byOwner[entry.owner] = undefined;
      this.#free.push(entry.owner);
      this.#countName(entry, -1);
    }
  }
}
