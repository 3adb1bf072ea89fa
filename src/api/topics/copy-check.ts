/**
 * Makes sure that a topic is still a cluster link's copy, before a write to it gets POLICY_VIOLATION. Producers do not retry that error, and
 * another broker may just have promoted the topic or failed it over.
 */
import { withDeadline } from "../../base/waits/deadline.ts";
import type { ApiServices } from "../services.ts";

/** The longest wait for the metadata log. It is several polls long, and short because the connection's later requests wait too. */
const READ_LIMIT_MS = 1_500;

/**
 * Catches up with the metadata log. Resolves with false if it could not be read in time, and the write must then get a retriable error.
 * Returns undefined if this is the only broker, whose metadata is always current.
 */
export function readBeforeRefusal({ metadata, clock }: Pick<ApiServices, "clock" | "metadata">): Promise<boolean> | undefined {
  const reading = metadata.readOn();
  return reading && withDeadline(clock, READ_LIMIT_MS, reading, () => false);
}
