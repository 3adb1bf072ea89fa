/**
 * Wraps an object store, and rejects writes and deletions while `distrust` is set, which means that the bucket has failed a safety check.
 * Callers then wait as in an outage of the store. Reads continue.
 */
import type { Trouble } from "../base/trouble.ts";
import type { ObjectStore } from "./object-store.ts";
import { type SendCall, type StoreCall, StoreDecorator } from "./store-decorator.ts";
import { storeTrouble } from "./troubles.ts";

const CHANGES: readonly StoreCall["operation"][] = ["createOnce", "put", "delete"];

export class GuardedStore extends StoreDecorator {
  /** The reason why writes are blocked, or undefined if all requests are allowed. */
  distrust: Trouble | undefined;

  /** The wrapped store, whose writes are never blocked. The checks that decide whether writes may resume use it. */
  get unguarded(): ObjectStore {
    return this.inner;
  }

  protected override pass<Answer>({ operation, key }: StoreCall, send: SendCall<Answer>): Promise<Answer> {
    if (this.distrust === undefined || !CHANGES.includes(operation)) return send();
    return Promise.reject(storeTrouble("store-distrusted", { store: this.description, operation, key, detail: this.distrust.message }));
  }
}
