/**
 * Lists the files below a directory as object keys, in byte order like S3. A folder sorts as its name plus "/": "a-b" comes before "a/c"
 * because "-" is less than "/". Names that begin with a dot are skipped. Nothing is cached, so each call reads each folder that it visits
 * once.
 */
import { readdir, stat } from "node:fs/promises";
import { join } from "node:path";
import { codeOf } from "../base/trouble.ts";
import { compareKeys } from "./keys.ts";
import type { ObjectInfo } from "./object-store.ts";

/** Returns at most `limit` keys that begin with `prefix` and sort after `after`. */
export async function listFiles(root: string, prefix: string, after: string | undefined, limit: number): Promise<ObjectInfo[]> {
  const found: ObjectInfo[] = [];
  const slash = prefix.lastIndexOf("/");
  await walk(root, slash === -1 ? "" : prefix.slice(0, slash + 1), { prefix, after, limit, found });
  return found;
}

interface Walk {
  readonly prefix: string;
  readonly after: string | undefined;
  readonly limit: number;
  readonly found: ObjectInfo[];
}

async function walk(root: string, folderKey: string, request: Walk): Promise<void> {
  for (const name of await sortedNames(join(root, folderKey))) {
    if (request.found.length === request.limit) return;
    const key = folderKey + name;
    if (name.endsWith("/")) {
      if (!mayHold(key, request)) continue;
      await walk(root, key, request).catch((error: unknown) => {
        // A listing of the whole store skips unreadable folders. The root directory may be shared with other programs, or be the root of a
        // volume, where only the superuser can read `lost+found`.
        if (request.prefix !== "" || codeOf(error) !== "EACCES") throw error;
      });
    } else if (key.startsWith(request.prefix) && (request.after === undefined || key > request.after)) {
      const info = await stat(join(root, key)).catch((error: unknown) => (isGone(error) ? undefined : Promise.reject(error)));
      if (info !== undefined) request.found.push({ key, sizeBytes: info.size, lastModifiedMs: Math.floor(info.mtimeMs) });
    }
  }
}

/** Returns whether the folder `key`, which ends with "/", can contain a key that begins with `prefix` and sorts after `after`. */
function mayHold(key: string, { prefix, after }: Walk): boolean {
  if (!key.startsWith(prefix) && !prefix.startsWith(key)) return false;
  return after === undefined || after < key || after.startsWith(key);
}

async function sortedNames(folder: string): Promise<string[]> {
  try {
    const entries = await readdir(folder, { withFileTypes: true });
    const names = entries.filter(({ name }) => !name.startsWith(".")).map((entry) => (entry.isDirectory() ? `${entry.name}/` : entry.name));
    return names.sort(compareKeys);
  } catch (error) {
    if (isGone(error)) return [];
    throw error;
  }
}

function isGone(error: unknown): boolean {
  return error instanceof Error && "code" in error && (error.code === "ENOENT" || error.code === "ENOTDIR");
}
