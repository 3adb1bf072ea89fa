/**
 * The errors of the Kafka protocol's reader and writer. A `DecodeError` is the sender's fault, and closes the connection. An `EncodeError`
 * is Weir's fault, and means that a message cannot be expressed in the requested version. In that case Kafka's Java code throws
 * UnsupportedVersionException or NullPointerException.
 */
export class DecodeError extends Error {
  override readonly name = "DecodeError";
}

export class EncodeError extends Error {
  override readonly name = "EncodeError";
}

/** A request, or its response, needs more memory than one request may have (`api/work-memory.ts`). It closes the connection. */
export class TooLargeError extends Error {
  override readonly name = "TooLargeError";

  constructor(limitBytes: number) {
    super(`it needs more than ${limitBytes} bytes of memory for its items or its response`);
  }
}

/** Returns `value`, and throws if it is null. Generated codecs call it for a field that is not nullable in the version that is written. */
export function requireNonNull<T>(value: T | null, field: string): T {
  if (value === null) throw new EncodeError(`${field} is null in a version that does not allow it`);
  return value;
}

/**
 * Creates the error for a field that has a non-default value, but does not exist in the version being written. Generated codecs throw it,
 * unless Kafka's definition marks the field as `ignorable`.
 */
export function unsupportedField(field: string, version: number): EncodeError {
  return new EncodeError(`${field} has a non-default value, which version ${version} does not support`);
}
