/** Tracks how long quotas throttle each user's record requests over HTTP at one broker. */
import type { Clock } from "../../../base/clock.ts";
import { tryReadUserName } from "../../../config/topics/tenant-names.ts";
import type { MapSource } from "../../../metadata/maps/metadata-map.ts";
import { findTenantOfMember } from "../../../metadata/maps/tenants.ts";
import { QUOTAS } from "../../../security/quota-entity.ts";
import { QuotaLimits } from "../../../security/quota-limits.ts";
import { CLIENT_ID } from "../../users/user-clients.ts";
import { ApiProblem } from "../problems.ts";

export function busy(what: string): ApiProblem {
  return new ApiProblem(503, "broker-busy", what, { remedy: "try again, or use another broker", headers: { "retry-after": "1" } });
}

export function throttled(waitMs: number): ApiProblem {
  const headers = { "retry-after": `${Math.ceil(waitMs / 1000)}` };
  return new ApiProblem(429, "quota-exceeded", `this user exceeded a quota, and is throttled for another ${Math.ceil(waitMs)} ms`, {
    headers,
  });
}

export class RecordLimits {
  readonly #clock: Clock;
  /**
   * For each principal, the time until which a quota throttles its HTTP requests. Kafka's usual throttling pauses the client's connection.
   * That would not slow an HTTP client, because a new HTTP connection gets new Kafka connections.
   */
  readonly #throttleEndsMs = new Map<string, number>();
  readonly #getQuotas = QUOTAS.derive((image) => new QuotaLimits(image));

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Returns whether a quota, or a rate of its tenant, applies to this principal's writes over HTTP. */
  limitsWrites(image: MapSource, principal: string): boolean {
    const { produced, requestTime } = this.#getQuotas(image);
    const user = tryReadUserName(principal) ?? principal;
    const { produceBytesPerSecond, requestPercentage } = findTenantOfMember(image, principal)?.limits ?? {};
    return (
      (produced.find(user, CLIENT_ID) ?? requestTime.find(user, CLIENT_ID) ?? produceBytesPerSecond ?? requestPercentage) !== undefined
    );
  }

  noteThrottle(principal: string, throttleMs: number): void {
    const nowMs = this.#clock.monotonicMs();
    for (const [each, endMs] of this.#throttleEndsMs) if (endMs <= nowMs) this.#throttleEndsMs.delete(each);
    this.#throttleEndsMs.set(principal, Math.max(nowMs + throttleMs, this.#throttleEndsMs.get(principal) ?? 0));
  }

  getThrottleMs(principal: string): number {
    return Math.max(0, (this.#throttleEndsMs.get(principal) ?? 0) - this.#clock.monotonicMs());
  }
}
