/**
 * Finds the quota that applies to a client. It indexes the stored quotas, and follows Kafka's order of precedence (DefaultQuotaCallback).
 */
import { canonicalAddressOrLocalhost } from "../base/ip-address.ts";
import type { MapSource } from "../metadata/maps/metadata-map.ts";
import { QuotaKey, readQuotas } from "./quota-entity.ts";

/** The user or the client id of a quota entity: a name, null for the default entity, or undefined if the entity does not have this part. */
type Part = string | null | undefined;

export interface ClientLimit {
  /** The quota per second: bytes, percent of request time, or partition mutations. */
  readonly rate: number;
  /** Which clients share this quota: those with this user and this client id. Undefined stands for all users, or all client ids. */
  readonly user: string | undefined;
  readonly clientId: string | undefined;
}

class ClientLimits {
  readonly #rates = new Map<Part, Map<Part, number>>();

  get isEmpty(): boolean {
    return this.#rates.size === 0;
  }

  set(user: Part, clientId: Part, rate: number): void {
    const ofUser = this.#rates.get(user) ?? new Map<Part, number>();
    this.#rates.set(user, ofUser.set(clientId, rate));
  }

  /** Finds the quota that applies. The user takes precedence over the client id, and a name over its default. */
  find(user: string, clientId: string): ClientLimit | undefined {
    for (const userPart of [user, null, undefined]) {
      const ofUser = this.#rates.get(userPart);
      if (ofUser === undefined) continue;
      for (const clientPart of [clientId, null, undefined]) {
        const rate = ofUser.get(clientPart);
        if (rate === undefined) continue;
        return { rate, user: userPart === undefined ? undefined : user, clientId: clientPart === undefined ? undefined : clientId };
      }
    }
    return undefined;
  }
}

export class QuotaLimits {
  readonly produced = new ClientLimits();
  readonly fetched = new ClientLimits();
  readonly requestTime = new ClientLimits();
  readonly mutations = new ClientLimits();
  readonly #connections = new Map<string | null, number>();

  constructor(image: MapSource) {
    const ofClients = [
      [this.produced, QuotaKey.PRODUCER_BYTE_RATE],
      [this.fetched, QuotaKey.CONSUMER_BYTE_RATE],
      [this.requestTime, QuotaKey.REQUEST_PERCENTAGE],
      [this.mutations, QuotaKey.CONTROLLER_MUTATION_RATE],
    ] as const;
    for (const { entity, values } of readQuotas(image)) {
      const address = entity.get("ip");
      const connections = values.get(QuotaKey.CONNECTION_CREATION_RATE);
      if (address !== undefined && connections !== undefined) {
        const key = address === null ? null : (canonicalAddressOrLocalhost(address) ?? address);
        // An IP address can be written in several ways, and a quota may be stored for each spelling. The lowest one applies, so that all
        // brokers choose the same.
        this.#connections.set(key, Math.min(connections, this.#connections.get(key) ?? connections));
      }
      for (const [limits, key] of ofClients) {
        const rate = values.get(key);
        if (rate !== undefined) limits.set(entity.get("user"), entity.get("client-id"), rate);
      }
    }
  }

  /** Returns the quota of new connections per second from an address, or undefined if there is none. */
  findConnectionRate(address: string): number | undefined {
    return this.#connections.size === 0 ? undefined : (this.#connections.get(address) ?? this.#connections.get(null));
  }
}
