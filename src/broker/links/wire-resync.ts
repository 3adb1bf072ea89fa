/** Constructs `weir link resync`. */
import type { LinkPorts } from "../../link/link-services.ts";
import { Resync } from "../../link/resync/resync-command.ts";
import { type ServingParts, toCommonOptions } from "../parts.ts";

export function wireResync(parts: ServingParts, ports: LinkPorts): void {
  const resync = new Resync({ ...toCommonOptions(parts), peers: parts.peers, sources: ports.sources });
  ports.duties.push(resync);
  ports.resync = (link, patterns) => resync.run(link, patterns);
}
