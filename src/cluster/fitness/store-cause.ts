/** Says whether a trouble comes from the object store, for the problems and warnings of a broker. */
import { Trouble } from "../../base/trouble.ts";

/** A full store also counts as the cause of another trouble, such as that of a request which was held back. */
export function findStoreCause(trouble: unknown): "store" | "store-full" | undefined {
  if (!(trouble instanceof Trouble)) return undefined;
  if (trouble.code === "store-full") return "store-full";
  return findStoreCause(trouble.cause) ?? (trouble.code.startsWith("store-") ? "store" : undefined);
}
