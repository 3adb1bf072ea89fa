/**
 * Limits the connections of each tenant on this broker. A connection counts once it has authenticated, because only then is its tenant
 * known.
 *
 * A tenant without a limit of its own is restricted only if the broker is at its connection limit and the tenant has more than half of all
 * connections. For example, with `max.connections=1000` a tenant can keep 999 connections, and its next one is closed. If another client
 * opens the 1000th, the tenant's longest-idle connection is closed. So other clients can always connect.
 */

import type { Tenant } from "../metadata/maps/tenants.ts";
import type { LoginRefusal } from "../security/sasl/exchange.ts";
import type { FullLimit } from "./accept-control.ts";
import type { TenantConnectionsPort } from "./server-shared.ts";

interface Counted {
  /**
   * The tenant that the user's name would belong to, such as `shop` for `User:shop.alice`. It is "" if the name has no such prefix. That
   * tenant need not exist.
   */
  readonly tenantName: string;
  readonly listenerName: string;
  readonly lastActiveMs: number;
}

export class TenantConnections<Connection extends Counted> implements TenantConnectionsPort<Connection> {
  readonly #findTenant: (name: string) => Tenant | undefined;
  readonly #findFull: (listener: string) => FullLimit | undefined;
  readonly #byTenant = new Map<string, Set<Connection>>();

  constructor(findFull: (listener: string) => FullLimit | undefined, findTenant: (name: string) => Tenant | undefined) {
    this.#findTenant = findTenant;
    this.#findFull = findFull;
  }

  findRefusal(tenantName: string, listener: string): LoginRefusal | undefined {
    const tenant = this.#findTenant(tenantName);
    if (tenant === undefined) return undefined;
    const { name, limits } = tenant;
    if ((this.#byTenant.get(name)?.size ?? 0) >= (limits.connections ?? Number.POSITIVE_INFINITY))
      return {
        reason: `the tenant ${name} has reached its limit of ${limits.connections} connections on this broker`,
        fault: "tenant-connections",
      };
    const full = this.#findFull(listener);
    return full !== undefined && this.#holdsMost(name, full, 1) ? describeCrowding(name) : undefined;
  }

  admit(connection: Connection): (LoginRefusal & { readonly closed: Connection }) | undefined {
    const { tenantName, listenerName } = connection;
    const refusal = this.findRefusal(tenantName, listenerName);
    if (refusal !== undefined) return { closed: connection, ...refusal };
    if (this.#findTenant(tenantName) !== undefined) this.#byTenant.getOrInsertComputed(tenantName, () => new Set()).add(connection);
    const full = this.#findFull(listenerName);
    const largest = full && this.#byTenant.keys().find((name) => this.#holdsMost(name, full, 0));
    if (full === undefined || largest === undefined) return undefined;
    const closed = this.#list(largest, full).reduce((idlest, each) => (each.lastActiveMs < idlest.lastActiveMs ? each : idlest));
    this.forget(closed);
    return { closed, ...describeCrowding(largest) };
  }

  forget(connection: Connection): void {
    const left = this.#byTenant.get(connection.tenantName);
    left?.delete(connection);
    if (left?.size === 0) this.#byTenant.delete(connection.tenantName);
  }

  #holdsMost(tenant: string, full: FullLimit, added: number): boolean {
    const isMost = (count: number): boolean => 2 * (count + added) > full.connections;
    return isMost(this.#byTenant.get(tenant)?.size ?? 0) && (full.listener === undefined || isMost(this.#list(tenant, full).length));
  }

  #list(tenant: string, { listener }: FullLimit): Connection[] {
    return [...(this.#byTenant.get(tenant) ?? [])].filter(({ listenerName }) => (listener ?? listenerName) === listenerName);
  }
}

function describeCrowding(tenant: string): LoginRefusal {
  return {
    reason: `the tenant ${tenant} has more than half of the connections of this broker, which is full`,
    fault: "tenant-connections",
  };
}
