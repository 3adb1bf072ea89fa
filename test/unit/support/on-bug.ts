/** The `onBug` of tests. It throws the error again, so that the test fails. */
export function onBug(error: unknown): never {
  throw error;
}
