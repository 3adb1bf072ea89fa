/** Access to the browser's localStorage. A browser that blocks it throws, and a choice then lasts until the next reload. */
export function tryStorage<T>(use: (storage: Storage) => T): T | undefined {
  try {
    return use(localStorage);
  } catch {
    return undefined;
  }
}
