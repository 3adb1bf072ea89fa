/** Creates an object with a conditional PUT, or reads the existing one if another writer was first. */
import { Trouble } from "../base/trouble.ts";
import type { ObjectStore } from "./object-store.ts";

const ATTEMPTS = 10;

/** Creates the object unless it exists. Resolves with `bytes`, or with the existing object's bytes. Rejects with a store Trouble. */
export async function createOrRead(store: ObjectStore, key: string, bytes: Uint8Array): Promise<Uint8Array> {
  for (let attempt = 1; ; attempt++) {
    try {
      const stored = (await store.createOnce(key, bytes)).outcome === "created" ? bytes : await store.get(key);
      if (stored !== undefined) return stored;
    } catch (error) {
      if (!(error instanceof Trouble) || !error.retryable || attempt >= ATTEMPTS) throw error;
    }
  }
}
