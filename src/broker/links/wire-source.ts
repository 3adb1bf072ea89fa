/** Constructs the way to the sources of links. */
import { LinkSources } from "../../link/source/link-sources.ts";
import type { ServingParts } from "../parts.ts";

export function wireSources({ world, config, metadata }: ServingParts): LinkSources {
  return new LinkSources({ ...world, nodeId: config.nodeId, directory: config.get("link.dir"), ownClusterId: metadata.image.clusterId });
}
