/** Lets a command show partial results, with warnings, while a broker does not respond. */
import { Trouble } from "../../base/trouble.ts";
import type { OnMissing } from "../../client/admin/groups/partition-bounds.ts";
import type { BrokerSession } from "./broker-session.ts";

export interface KnownAnswer<Found> {
  readonly found: Found;
  /** 1 when something is missing. */
  readonly exitCode: 0 | 1;
}

/** Asks for everything, with retries. If that fails, asks once more for what can be had, and warns of the rest. Rejects with a Trouble when there is nothing. */
export async function readKnown<Found>(
  { client, warn }: Pick<BrokerSession, "client" | "warn">,
  read: (onMissing: OnMissing) => Promise<Found>,
): Promise<KnownAnswer<Found>> {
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
