/** The storage settings and credentials that the built-in Iceberg catalog gives to readers. They are never the broker's credentials. */
import type { Clock } from "../../base/clock.ts";
import { BoundedMap } from "../../base/collections/bounded-map.ts";
import { keepTrouble } from "../../base/trouble.ts";
import type { StorageAccess, VendedCredentials, VendRequest } from "../../objectstore/kinds/store-kind.ts";

export interface ReaderAccessOptions {
  readonly clock: Clock;
  /** The storage settings of `table.store`. */
  readonly access: StorageAccess;
  /** Obtains temporary credentials for one reader and one table's folder. If it is undefined, readers must use their own credentials. */
  readonly vend: ((request: Omit<VendRequest, "role">) => Promise<VendedCredentials>) | undefined;
}

/** The cached storage credentials of one reader for one table. Times are by the monotonic clock. */
interface Held {
  readonly access: Promise<StorageAccess>;
  renewAtMs: number;
  /** Until this time, the credentials may still be handed out if their renewal fails. */
  usableUntilMs: number;
}

const MAX_VENDED = 2_000;
/** How long before their expiry credentials are renewed. Iceberg's Java library asks for new ones five minutes before the expiry. */
export const RENEW_BEFORE_MS = 600_000;
const USABLE_BEFORE_MS = 60_000;
/** The backoff after a failed request for credentials, so that readers cannot flood the service that issues them with failing requests. */
export const RETRY_AFTER_MS = 5_000;

export class ReaderAccess {
  readonly #options: ReaderAccessOptions;
  /**
   * The cached credentials, by table folder and principal. Each principal has its own, so that the store's audit log shows who has read.
   */
  readonly #held = new BoundedMap<string, Held>(MAX_VENDED);

  constructor(options: ReaderAccessOptions) {
    this.#options = options;
  }

  async vend(folder: string, principal: string): Promise<StorageAccess> {
    const { clock, access, vend } = this.#options;
    if (vend === undefined) return access;
    const key = `${folder}/${principal}`;
    const askedMs = clock.monotonicMs();
    const before = this.#held.get(key);
    if (before !== undefined && askedMs < before.renewAtMs) return before.access;
    const held: Held = {
      renewAtMs: Number.POSITIVE_INFINITY,
      usableUntilMs: before?.usableUntilMs ?? askedMs,
      access: vend({ folder, principal }).then(
        ({ access: lent, lifetimeMs }) => {
          held.renewAtMs = askedMs + Math.max(lifetimeMs - RENEW_BEFORE_MS, lifetimeMs / 2, RETRY_AFTER_MS);
          held.usableUntilMs = askedMs + lifetimeMs - USABLE_BEFORE_MS;
          return { ...access, ...lent };
        },
        (error: unknown) => {
          const nowMs = clock.monotonicMs();
          held.renewAtMs = nowMs + RETRY_AFTER_MS;
          const trouble = keepTrouble(error);
          if (before === undefined || nowMs >= held.usableUntilMs) throw trouble;
          return before.access;
        },
      ),
    };
    this.#held.set(key, held);
    return held.access;
  }
}
