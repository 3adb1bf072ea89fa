/**
 * Presents one folder of an object store as a store of its own. Every key gets the prefix `folder/`, and listings never leave the folder.
 */
import { assertKey } from "./keys.ts";
import type {
  FolderPage,
  GetOptions,
  KeptObject,
  ListOptions,
  ListPage,
  ObjectInfo,
  ObjectStore,
  ObjectTail,
  PutResult,
  StoreCallOptions,
  TailOptions,
} from "./object-store.ts";
import { StoreDecorator } from "./store-decorator.ts";

export class ScopedStore extends StoreDecorator {
  readonly #prefix: string;

  constructor(inner: ObjectStore, folder: string) {
    assertKey(folder);
    super(inner);
    this.#prefix = `${folder}/`;
  }

  override createOnce(key: string, bytes: Uint8Array, options?: StoreCallOptions): Promise<PutResult> {
    return this.inner.createOnce(this.#prefix + key, bytes, options);
  }

  override put(key: string, bytes: Uint8Array, options?: StoreCallOptions): Promise<void> {
    return this.inner.put(this.#prefix + key, bytes, options);
  }

  override get(key: string, range?: { start: number; end: number }, options?: GetOptions): Promise<Uint8Array | undefined> {
    return this.inner.get(this.#prefix + key, range, options);
  }

  override getTail(key: string, lengthBytes: number, options?: TailOptions): Promise<ObjectTail | undefined> {
    return this.inner.getTail(this.#prefix + key, lengthBytes, options);
  }

  override async head(key: string, options?: StoreCallOptions): Promise<ObjectInfo | undefined> {
    const info = await this.inner.head(this.#prefix + key, options);
    return info === undefined ? undefined : { ...info, key };
  }

  override async list(prefix: string, after?: string, options?: ListOptions): Promise<ListPage> {
    const page = await this.inner.list(this.#prefix + prefix, after === undefined ? undefined : this.#prefix + after, options);
    const objects = page.objects.map((object) => ({ ...object, key: this.#unscope(object.key) }));
    return { ...page, objects, next: page.next === undefined ? undefined : this.#unscope(page.next) };
  }

  override async listFolder(folder: string, token?: string, options?: StoreCallOptions): Promise<FolderPage> {
    const page = await this.inner.listFolder(this.#prefix + folder, token, options);
    return { ...page, objects: page.objects.map((object) => ({ ...object, key: this.#unscope(object.key) })) };
  }

  override async delete(keys: readonly string[], options?: StoreCallOptions): Promise<readonly KeptObject[]> {
    const kept = await this.inner.delete(
      keys.map((key) => this.#prefix + key),
      options,
    );
    return kept.map(({ key, trouble }) => ({ key: this.#unscope(key), trouble }));
  }

  /** Does nothing. The wrapped store stays open, because its owner closes it. */
  override async close(): Promise<void> {}

  #unscope(key: string): string {
    return key.slice(this.#prefix.length);
  }
}

/** Calls `use` with a store that is scoped to `folder`, and closes the store `opened` afterwards. */
export async function withFolder<Result>(
  opened: ObjectStore,
  folder: string,
  use: (store: ObjectStore) => Promise<Result>,
): Promise<Result> {
  try {
    return await use(new ScopedStore(opened, folder));
  } finally {
    await opened.close();
  }
}
