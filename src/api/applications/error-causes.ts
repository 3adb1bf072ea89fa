/**
 * Kafka's responses often have no room for the cause of an error, or Kafka leaves it out. A handler that knows the cause attaches it here
 * to the part of the response that has the error. It reaches the operator (`error-reasons.ts`), and never the client.
 */

const causes = new WeakMap<object, string>();

/** The cause must quote nothing from a record. */
export function attachCause(part: object, cause: string): void {
  causes.set(part, cause);
}

export function findCause(part: object): string | undefined {
  return causes.get(part);
}
