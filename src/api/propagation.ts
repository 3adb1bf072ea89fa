/**
 * Delays the response to a change of ACLs or credentials until the other brokers have applied it. A revocation waits for every running
 * broker. A grant waits only for a short time, so an unresponsive broker does not block it.
 */
import type { ApiServices } from "./services.ts";

type Services = Pick<ApiServices, "admin" | "clock" | "metadata">;

const PAUSE_MS = 50;
/**
 * The maximum time for which a request that grants access, such as creating a delegation token, waits until all brokers have applied the
 * change.
 */
const GRANT_WITHIN_MS = 2_000;

/**
 * Waits until every running broker has read the metadata log as far as this broker has. Resolves to false if that has not happened by the
 * monotonic time `endMs`.
 */
export async function awaitPropagation({ metadata, admin, clock }: Services, endMs: number): Promise<boolean> {
  const { slot: wanted } = metadata.image;
  if (metadata.image.brokers().length < 2) return true;
  for (;;) {
    const leftMs = endMs - clock.monotonicMs();
    if (leftMs <= 0) return false;
    const reports = await admin.describeBrokers(leftMs);
    const isBehind = reports.some(({ condition, slot }) => condition !== "stopped" && condition !== "left" && (slot ?? -1) < wanted);
    if (!isBehind) return true;
    await clock.sleep(PAUSE_MS);
  }
}

export async function awaitGrant(services: Services, endMs: number): Promise<void> {
  await awaitPropagation(services, Math.min(endMs, services.clock.monotonicMs() + GRANT_WITHIN_MS));
}
