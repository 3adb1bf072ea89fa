/** Constructs what a broker does for links. */
import { LinkSources } from "../../link/source/link-sources.ts";
import type { ServingParts } from "../parts.ts";

export function wireLinks({ world }: ServingParts) {
  const sources = new LinkSources(world);
  return { sources };
}
