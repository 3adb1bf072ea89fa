/**
 * Warns when the running brokers of a cluster have different authorizer settings. ACLs are stored for the whole cluster, but each broker
 * has its own setting for enforcing them. A broker without an authorizer lets any client make changes that affect the whole cluster.
 *
 * A difference does not fail the readiness check. It is normal during a rolling restart, which would otherwise never finish.
 */

import type { Clock } from "../base/clock.ts";
import { PeriodicTasks } from "../base/periodic.ts";
import type { Config } from "../config/config.ts";
import { type AuthorizerSettings, readAuthorizerSettings } from "../config/security/authorizer-settings.ts";
import type { Logger, Metrics } from "../telemetry/telemetry.ts";

const CHECK_INTERVAL_MS = 10_000;
const ASK_WITHIN_MS = 2_000;

const MODES = {
  open: "has no authorizer",
  "log-only": "only logs what ACLs would deny",
  acls: "obeys ACLs",
  "acls-or-everybody": "enforces ACLs, and allows everybody to use resources without one",
} as const;
/** The authorizer mode as brokers report it to each other. */
export type AuthorizerMode = keyof typeof MODES;

export function readAuthorizerMode(config: Pick<Config, "get" | "getBoolean">): AuthorizerMode {
  const settings: AuthorizerSettings | undefined = readAuthorizerSettings(config);
  if (settings === undefined) return "open";
  if (settings.isLogOnly) return "log-only";
  return settings.isAllowedWithoutAcl ? "acls-or-everybody" : "acls";
}

export interface AccessWatchOptions {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly metrics: Metrics;
  readonly onBug: (error: unknown) => void;
  /** Returns the authorizer modes by node id, including this broker's. Brokers that do not respond are missing. */
  readonly askAuthorizerModes: (deadlineMs: number) => Promise<ReadonlyMap<number, string>>;
}

export class AccessWatch {
  readonly #options: AccessWatchOptions;
  readonly #tasks: PeriodicTasks;
  #difference: string | undefined;

  constructor(options: AccessWatchOptions) {
    this.#options = options;
    this.#tasks = new PeriodicTasks(options);
    options.metrics.observedGauge(
      "weir_authorizer_differs",
      "1 while running brokers of the cluster differ in whether and how they check ACLs.",
      () => Number(this.#difference !== undefined),
    );
  }

  /** Describes how the brokers differ, such as "broker 1 obeys ACLs; broker 2 has no authorizer". It is undefined while all are alike. */
  get difference(): string | undefined {
    return this.#difference;
  }

  start(): void {
    this.#tasks.nowAndEvery(CHECK_INTERVAL_MS, () => this.#check());
  }

  close(): void {
    this.#tasks.close();
  }

  async #check(): Promise<void> {
    const { askAuthorizerModes, logger } = this.#options;
    const modes = await askAuthorizerModes(ASK_WITHIN_MS);
    if (this.#tasks.isClosed) return;
    const before = this.#difference;
    this.#difference = describeDifference(modes);
    if (this.#difference === before) return;
    if (this.#difference === undefined) logger.info("authorizer.agrees", "all running brokers have the same authorizer settings again");
    else
      logger.warn("authorizer.differs", `the brokers of the cluster differ in how they authorize clients: ${this.#difference}`, {
        remedy: "give all brokers the same authorizer.class.name, authorizer.log.only and allow.everyone.if.no.acl.found",
      });
  }
}

function describeDifference(modes: ReadonlyMap<number, string>): string | undefined {
  const known = [...modes].sort(([left], [right]) => left - right);
  const byMode = [...Map.groupBy(known, ([, mode]) => mode)];
  if (byMode.length < 2) return undefined;
  return byMode
    .map(([mode, same]) => {
      const text = MODES[mode as AuthorizerMode] ?? `says ${JSON.stringify(mode)}`;
      return same.map(([nodeId]) => `broker ${nodeId} ${text}`).join(", ");
    })
    .join("; ");
}
