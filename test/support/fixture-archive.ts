/** Reads the archives in `test/fixtures` without unpacking them. */

/** `patterns` choose the files. */
export async function readArchive(path: string, patterns?: readonly string[]): Promise<Map<string, Uint8Array>> {
  const files = await new Bun.Archive(await Bun.file(`${import.meta.dir}/../fixtures/${path}`).bytes()).files(patterns);
  return new Map(await Promise.all([...files].map(async ([name, file]) => [name.replace(/^\.\//, ""), await file.bytes()] as const)));
}

/** The cluster's bucket is the folder `store`, or a prefix in `buckets.json`. `ownPrefix` chooses another bucket there. */
export async function readBucket(fixture: string, ownPrefix?: string): Promise<(readonly [string, Uint8Array])[]> {
  // The WALs are sparse files, which are too large for the runtime to read.
  const files = await readArchive(`${fixture}/cluster.tar.gz`, ["buckets.json", "store/**", "./store/**"]);
  const encoded: Record<string, string> = JSON.parse(new TextDecoder().decode(files.get("buckets.json")) || "{}");
  for (const [key, text] of Object.entries(encoded)) files.set(key, Buffer.from(text, "base64"));
  const prefix = ownPrefix ?? (files.has("store/weir.cluster") ? "store/" : "cluster/");
  return [...files].flatMap(([key, bytes]) =>
    key.startsWith(prefix) && !key.includes("/.") ? [[key.slice(prefix.length), bytes] as const] : [],
  );
}
