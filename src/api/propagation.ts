/** A right or a login that was taken away is answered when it is gone on every broker. One that was given is answered when it is there on all that reply. */
import type { ApiServices } from "./services.ts";

const PAUSE_MS = 50;
/** How long what was given waits for a broker that may be dead. */
const GIVEN_WITHIN_MS = 2_000;

/** Whether every broker that runs has read the metadata log up to here in time. */
export async function isEverywhere({ metadata, admin, clock }: ApiServices, endMs: number): Promise<boolean> {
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

export async function awaitGiven(services: ApiServices, endMs: number): Promise<void> {
  await isEverywhere(services, Math.min(endMs, services.clock.monotonicMs() + GIVEN_WITHIN_MS));
}
