/**
 * Calls `use` with the browser's localStorage. Returns undefined if the browser blocks it. The user's choices then last only until the next
 * reload.
 */
export function tryStorage<T>(use: (storage: Storage) => T): T | undefined {
  try {
    return use(localStorage);
  } catch {
    return undefined;
  }
}
