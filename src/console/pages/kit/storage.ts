/** What the browser remembers. One that blocks storage throws, and a choice then lasts until the next reload. */
export function tryStorage<T>(use: (storage: Storage) => T): T | undefined {
  try {
    return use(localStorage);
  } catch {
    return undefined;
  }
}
