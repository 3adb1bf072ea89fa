/**
 * Prints how many entities of each kind the cluster's metadata has, as one line of JSON. It reads the bucket as `weir audit` does.
 *
 *   bun count-entities.ts OBJECT_STORE
 */
import { withBucket } from "../../../src/cli/offline/bucket-session.ts";
import { ENTITY } from "../../../src/metadata/entities.ts";
import { ImageLoader } from "../../../src/metadata/log/image-loader.ts";
import { decodeChunk, encodeChunks } from "../../../src/metadata/log/snapshot-format.ts";
import { OwnResourceType } from "../../../src/metadata/own-resources.ts";

const names = new Map<number, string>(Object.entries(ENTITY).map(([name, { kind }]) => [kind, name]));
const resourceNames = new Map<number, string>(Object.entries(OwnResourceType).map(([name, type]) => [type, name]));
const counts: Record<string, number> = {};

await withBucket({ configFile: undefined, inMemory: false, overrides: [`object.store=${process.argv[2]}`] }, async ({ cluster, world }) => {
  // It is here only to read past the body of each entity.
  const loader = new ImageLoader(cluster.clusterId);
  for (const chunk of encodeChunks(cluster.log.image, world.crc32c)) {
    if (chunk === undefined) continue;
    decodeChunk(chunk, "the image", world.crc32c, (kind, reader) => {
      loader.add(kind, reader);
      if (kind === ENTITY.config.kind) return;
      const name = names.get(kind) ?? `kind ${kind}`;
      counts[name] = (counts[name] ?? 0) + 1;
    });
  }
  for (const [type, resources] of cluster.log.image.parts.configs) counts[`config ${resourceNames.get(type) ?? type}`] = resources.size;
});
console.log(JSON.stringify(counts));
process.exit(0);
