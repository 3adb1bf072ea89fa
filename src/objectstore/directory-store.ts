/**
 * An object store in a local directory, which is the default store. Each key is one file, and the parts of the key are folders.
 *
 * A create writes a temporary file and fsyncs it. Then link(2) gives the file its name, and fails if the name exists. Then the folder is
 * fsynced. So a name never shows half an object, the result "created" or "exists" is durable, and two processes on one machine can share
 * the directory. Opening the store removes the temporary files of dead processes.
 */
import { constants as fsConstants } from "node:fs";
import { type FileHandle, link, mkdir, open, readdir, rename, rmdir, stat, unlink } from "node:fs/promises";
import { dirname, join, resolve } from "node:path";
import { assert } from "../base/assert.ts";
import { allocateUnfilled } from "../base/buffer-pool.ts";
import type { Clock } from "../base/clock.ts";
import type { Random } from "../base/random.ts";
import { explainSandbox } from "../base/system/unit-sandbox.ts";
import { codeOf, Trouble } from "../base/trouble.ts";
import { listFiles } from "./directory-listing.ts";
import { writeNewFile } from "./file-writer.ts";
import { assertKey, assertListPrefix, MAX_LIST_PAGE } from "./keys.ts";
import type { ObjectTail } from "./object-store.ts";
import {
  type FolderPage,
  type GetOptions,
  type KeptObject,
  type ListPage,
  listFolderByKeys,
  type ObjectInfo,
  type ObjectStore,
  type PutResult,
} from "./object-store.ts";
import { describeError, type StoreTroubleCode, storeTrouble } from "./troubles.ts";

/** The folder for temporary files. It is never listed, because no part of a key begins with a dot. */
const TEMPORARY_FOLDER = ".tmp";
/**
 * Matches the names of Weir's temporary files: a process id, a nonce and a counter. Other programs may also use the `.tmp` folder, so files
 * with other names are never removed.
 */
const TEMPORARY_NAME = /^(\d+)-[0-9a-f]{12}-\d+$/;

export class DirectoryStore implements ObjectStore {
  readonly description: string;
  readonly clockSkewMs = undefined;
  readonly #clock: Clock;
  readonly #root: string;
  readonly #temporaryPrefix: string;
  #temporaryCount = 0;
  #removesFolders = false;

  private constructor(root: string, temporaryPrefix: string, clock: Clock) {
    this.#clock = clock;
    this.#root = root;
    this.#temporaryPrefix = temporaryPrefix;
    this.description = `file:${root}`;
  }

  /**
   * Opens the store, and creates `directory` if it is missing. Rejects with a Trouble. With `removesFolders`, a deletion also removes the
   * folders that it has emptied. A write to such a folder at the same moment may fail.
   */
  static async open(directory: string, random: Random, clock: Clock, { removesFolders = false } = {}): Promise<DirectoryStore> {
    const nonce = Buffer.from(random.fillBytes(new Uint8Array(6))).toString("hex");
    const temporaryFolder = join(directory, TEMPORARY_FOLDER);
    const store = new DirectoryStore(directory, join(temporaryFolder, `${process.pid}-${nonce}-`), clock);
    store.#removesFolders = removesFolders;
    try {
      await mkdir(temporaryFolder, { recursive: true });
      await removeTemporariesOfTheDead(temporaryFolder);
    } catch (error) {
      throw store.#trouble(error, "open", "");
    }
    return store;
  }

  /** Opens the store read-only, so nothing is created or removed. Rejects with a Trouble if `directory` does not exist. */
  static async openToRead(directory: string, clock: Clock): Promise<DirectoryStore> {
    const store = new DirectoryStore(directory, join(directory, TEMPORARY_FOLDER, `${process.pid}-`), clock);
    try {
      await readdir(directory);
    } catch (error) {
      throw store.#trouble(error, "open", "", isAbsent(error) ? "store-no-bucket" : undefined);
    }
    return store;
  }

  async createOnce(key: string, bytes: Uint8Array): Promise<PutResult> {
    assertKey(key);
    const path = join(this.#root, key);
    const temporary = await this.#writeTemporary("createOnce", key, bytes);
    try {
      const outcome = await inFolderOf(path, async () => {
        try {
          await link(temporary, path);
          return "created" as const;
        } catch (error) {
          if (codeOf(error) === "EEXIST") return "exists" as const;
          throw error;
        }
      });
      return { outcome };
    } catch (error) {
      throw this.#trouble(error, "createOnce", key, error instanceof FolderSyncFailure ? "store-outcome-unknown" : undefined);
    } finally {
      await unlink(temporary).catch(() => {});
    }
  }

  async put(key: string, bytes: Uint8Array): Promise<void> {
    assertKey(key);
    const path = join(this.#root, key);
    const temporary = await this.#writeTemporary("put", key, bytes);
    try {
      await inFolderOf(path, () => rename(temporary, path));
    } catch (error) {
      await unlink(temporary).catch(() => {});
      throw this.#trouble(error, "put", key);
    }
  }

  async get(key: string, range?: { start: number; end: number }, options?: GetOptions): Promise<Uint8Array | undefined> {
    assertKey(key);
    assert(range === undefined || (range.start >= 0 && range.start < range.end), `empty range of ${key}`);
    return this.#withFile("get", key, async (file, sizeBytes) => {
      const start = range?.start ?? 0;
      const end = range?.end ?? sizeBytes;
      if (end > sizeBytes) {
        const detail = `asked for bytes [${start}, ${end}) of ${sizeBytes}`;
        throw storeTrouble("store-object-short", { store: this.description, operation: "get", key, detail });
      }
      const { into } = options ?? {};
      assert(into === undefined || into.length === end - start, `memory of the range's length for ${key}`);
      return readFully(file, start, into ?? allocateUnfilled(end - start));
    });
  }

  async getTail(key: string, lengthBytes: number): Promise<ObjectTail | undefined> {
    assertKey(key);
    return this.#withFile("getTail", key, async (file, sizeBytes) => {
      const length = Math.min(lengthBytes, sizeBytes);
      return { bytes: await readFully(file, sizeBytes - length, new Uint8Array(length)), sizeBytes };
    });
  }

  async head(key: string): Promise<ObjectInfo | undefined> {
    assertKey(key);
    try {
      const info = await stat(join(this.#root, key));
      return info.isFile() ? { key, sizeBytes: info.size, lastModifiedMs: Math.floor(info.mtimeMs) } : undefined;
    } catch (error) {
      if (isAbsent(error)) return undefined;
      throw this.#trouble(error, "head", key);
    }
  }

  async list(prefix: string, after?: string): Promise<ListPage> {
    assertListPrefix(prefix);
    try {
      const objects = await listFiles(this.#root, prefix, after, MAX_LIST_PAGE + 1);
      if (objects.length <= MAX_LIST_PAGE) return { objects, next: undefined };
      objects.pop();
      return { objects, next: objects.at(-1)!.key };
    } catch (error) {
      throw this.#trouble(error, "list", prefix);
    }
  }

  listFolder(folder: string, token?: string): Promise<FolderPage> {
    return listFolderByKeys(this, folder, token);
  }

  async delete(keys: readonly string[]): Promise<readonly KeptObject[]> {
    const kept: KeptObject[] = [];
    for (const key of keys) {
      assertKey(key);
      try {
        await unlink(join(this.#root, key));
      } catch (error) {
        if (!isAbsent(error)) kept.push({ key, trouble: this.#trouble(error, "delete", key) });
      }
    }
    if (this.#removesFolders) for (const folder of new Set(keys.map(dirname))) await this.#removeIfEmpty(folder);
    return kept;
  }

  async close(): Promise<void> {}

  async #removeIfEmpty(folder: string): Promise<void> {
    try {
      for (let level = folder; level !== "."; level = dirname(level)) await rmdir(join(this.#root, level));
    } catch {
      // The error is ignored: the folder is not empty, or no longer exists.
    }
  }

  async #writeTemporary(operation: string, key: string, bytes: Uint8Array): Promise<string> {
    const path = `${this.#temporaryPrefix}${this.#temporaryCount++}`;
    try {
      await writeNewFile(path, bytes, this.#clock).catch(async (error: unknown) => {
        // A cleanup program may have removed the empty temporary folder, so it is created again. This is not done if the store's root is
        // empty, because the root may be the mount point of a volume that is not mounted.
        if (!isAbsent(error) || (await readdir(this.#root)).length === 0) throw error;
        await mkdir(join(this.#root, TEMPORARY_FOLDER), { recursive: true });
        await writeNewFile(path, bytes, this.#clock);
      });
      return path;
    } catch (error) {
      await unlink(path).catch(() => {});
      throw this.#trouble(error, operation, key);
    }
  }

  async #withFile<T>(operation: string, key: string, use: (file: FileHandle, sizeBytes: number) => Promise<T>): Promise<T | undefined> {
    let file: FileHandle | undefined;
    try {
      file = await open(join(this.#root, key), fsConstants.O_RDONLY);
      const info = await file.stat();
      return info.isFile() ? await use(file, info.size) : undefined;
    } catch (error) {
      if (isAbsent(error)) return undefined;
      throw this.#trouble(error, operation, key);
    } finally {
      await file?.close();
    }
  }

  #trouble(error: unknown, operation: string, key: string, code?: StoreTroubleCode): Trouble {
    if (error instanceof Trouble) return error;
    const ofOwner = codeOf(error) === "EACCES" ? OWNER_REMEDY : undefined;
    const remedy = explainSandbox(codeOf(error), resolve(this.#root)) ?? ofOwner;
    const context = { store: this.description, operation, key, detail: describeError(error), remedy, cause: error };
    return storeTrouble(code ?? codeOfErrno(codeOf(error) ?? ""), context);
  }
}

/** The fsync of a folder has failed. The new file may already be visible under its name, so the outcome of a create is unknown. */
class FolderSyncFailure extends Error {
  override readonly name = "FolderSyncFailure";
}

/** Runs `change`, making the folder of `path` when it is missing, and fsyncs the folder after it. */
async function inFolderOf<T>(path: string, change: () => Promise<T>): Promise<T> {
  const folder = join(path, "..");
  let result: T;
  try {
    result = await change();
  } catch (error) {
    if (codeOf(error) !== "ENOENT") throw error;
    await makeFolder(folder);
    result = await change();
  }
  await syncFolder(folder);
  return result;
}

async function syncFolder(folder: string): Promise<void> {
  try {
    const handle = await open(folder, fsConstants.O_RDONLY | fsConstants.O_DIRECTORY);
    try {
      await handle.sync();
    } finally {
      await handle.close();
    }
  } catch (error) {
    throw new FolderSyncFailure(`fsync of folder ${folder} failed: ${describeError(error)}`, { cause: error });
  }
}

/** Creates a folder and its missing parents, like `mkdir -p`. The parent of each new folder is fsynced, so the folders survive a crash. */
async function makeFolder(folder: string): Promise<void> {
  const firstMade = await mkdir(folder, { recursive: true });
  if (firstMade === undefined) return;
  for (let level = folder; level.length >= firstMade.length; level = join(level, "..")) await syncFolder(join(level, ".."));
}

/** Fills `bytes` from the file, beginning at the position `start`. Throws if the file is too short. */
async function readFully(file: FileHandle, start: number, bytes: Uint8Array): Promise<Uint8Array> {
  const { length } = bytes;
  for (let done = 0; done < length;) {
    const { bytesRead } = await file.read(bytes, done, length - done, start + done);
    if (bytesRead === 0) throw new Error(`file ended at ${start + done} of ${start + length}`);
    done += bytesRead;
  }
  return bytes;
}

async function removeTemporariesOfTheDead(folder: string): Promise<void> {
  for (const name of await readdir(folder)) {
    const pid = TEMPORARY_NAME.exec(name)?.[1];
    if (pid === undefined || Number(pid) === process.pid || (await exists(`/proc/${pid}`))) continue;
    await unlink(join(folder, name)).catch(() => {});
  }
}

function exists(path: string): Promise<boolean> {
  return stat(path).then(
    () => true,
    () => false,
  );
}

/**
 * Returns whether the error means that the object does not exist. With ENOTDIR a part of the key is a file, and with EISDIR the key is a
 * folder.
 */
function isAbsent(error: unknown): boolean {
  return ["ENOENT", "ENOTDIR", "EISDIR"].includes(codeOf(error) ?? "");
}

const OWNER_REMEDY =
  "Let this user read and write the folder and everything in it. If root has run a command on it, `chown -R` gives it back.";

function codeOfErrno(errno: string): StoreTroubleCode {
  if (errno === "EACCES" || errno === "EPERM" || errno === "EROFS") return "store-access-denied";
  if (errno === "ENOSPC" || errno === "EDQUOT") return "store-full";
  if (errno === "ENOENT" || errno === "ENOTDIR") return "store-no-bucket";
  return "store-unavailable";
}
