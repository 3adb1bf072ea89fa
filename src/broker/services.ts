/** The list of a broker's background services. `broker.ts` uses it to start the services, report their warnings, and close them. */
import type { Condition } from "../protocol/causes/conditions.ts";

/**
 * The stages of a broker's graceful shutdown (drain), in order. Each service names the stage at which it is closed.
 *
 * - "begun": The broker still leads its partitions and serves clients.
 * - "handed-over": Other brokers, if there are any, lead the partitions now. Some requests are still in progress.
 * - "answered": All requests are answered. The rest of the WAL is not uploaded yet.
 * - "uploaded": The WAL is closed. The broker has not left the cluster yet.
 * - "ended": The shutdown is complete, has failed, or has passed its deadline. In the last two cases, earlier stages may have been skipped.
 */
const STAGES = ["begun", "handed-over", "answered", "uploaded", "ended"] as const;
export type Stage = (typeof STAGES)[number];

export interface Service {
  /** Called once, when the broker begins to serve clients. */
  start?(): void;
  /** Returns the service's warnings, which /readyz reports without making the broker unready. */
  getWarnings?(): readonly Condition[];
  /** Called when a graceful shutdown begins, for a service that stops a part of its work before it is closed. */
  beginDrain?(): void;
  /** Stops the service. It may be called twice, because a broker can be fenced during its graceful shutdown. */
  close(): void;
}

export class Services {
  readonly #list: { readonly stage: Stage; readonly service: Service }[] = [];

  /**
   * Registers a service, to be closed at `stage` of a graceful shutdown, and returns it. Pass undefined for a service that this broker does
   * not have.
   */
  add<Added extends Service | undefined>(stage: Stage, service: Added): Added {
    if (service !== undefined) this.#list.push({ stage, service });
    return service;
  }

  start(): void {
    for (const { service } of this.#list) service.start?.();
  }

  getWarnings(): readonly Condition[] {
    return this.#list.flatMap(({ service }) => service.getWarnings?.() ?? []);
  }

  reach(reached: Stage): void {
    for (const { stage, service } of this.#list) {
      if (reached === "begun") service.beginDrain?.();
      if (reached === stage) service.close();
    }
  }

  /**
   * Closes the services after the broker was fenced. It skips the services that normally close at the shutdown stage "handed-over". They
   * may store their last state when they close, and a fenced broker must write nothing.
   */
  fenceOff(): void {
    for (const stage of STAGES) if (stage !== "handed-over") this.reach(stage);
  }
}
