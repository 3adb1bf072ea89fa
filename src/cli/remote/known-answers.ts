/** Lets a command show partial results, with warnings, while a broker does not respond. */
import { Trouble } from "../../base/trouble.ts";
import type { OnMissing } from "../../client/admin/groups/partition-bounds.ts";
import type { BrokerSession } from "./broker-session.ts";

/**
 * Calls `read` with retries to get a complete result. If the retries run out, it calls `read` one last time with an `onMissing` callback,
 * which lets `read` skip what is unavailable. Each skipped part causes a warning and exit code 1. Rejects if the last call fails too.
 */
export async function readKnown<Found>(
  { client, warn }: Pick<BrokerSession, "client" | "warn">,
  read: (onMissing: OnMissing) => Promise<Found>,
): Promise<{ readonly found: Found; readonly exitCode: 0 | 1 }> {
  try {
    return { found: await client.retrying(() => read(undefined)), exitCode: 0 };
  } catch (error) {
    if (!(error instanceof Trouble) || !error.retryable) throw error;
  }
  const reasons = new Set<string>();
  const found = await read(({ message }) => reasons.add(message));
  for (const reason of reasons) warn(`not everything can be shown: ${reason}`);
  return { found, exitCode: reasons.size === 0 ? 0 : 1 };
}
