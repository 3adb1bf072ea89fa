/** Classifies an error by whether the object store caused it. A broker reports the result as the cause of its problems and warnings. */
import { Trouble } from "../../base/trouble.ts";

/**
 * Returns "store-full" if the error, or any error in its chain of causes, says that the object store is full. Returns "store" for other
 * errors of the object store, and otherwise undefined. The causes matter for a request that was only held back by a full store, for
 * example.
 */
export function findStoreCause(trouble: unknown): "store" | "store-full" | undefined {
  if (!(trouble instanceof Trouble)) return undefined;
  if (trouble.code === "store-full") return "store-full";
  return findStoreCause(trouble.cause) ?? (trouble.code.startsWith("store-") ? "store" : undefined);
}
