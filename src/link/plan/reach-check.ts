/**
 * Checks that each broker of this cluster can connect to each broker of a cluster link's source. Each broker uses its own copy of the
 * link's properties file.
 */

import { keepTrouble } from "../../base/trouble.ts";
import { peerCall } from "../../peer/peer-call.ts";
import type { PeerNetwork } from "../../peer/peer-network.ts";
import type { LinkProblem } from "../../protocol/links/link-reports.ts";
import type { SourceAddress } from "../link-ports.ts";
import { toProblem } from "../link-problems.ts";
import type { LinkSources } from "../source/link-sources.ts";
import type { Findings } from "./findings.ts";

export const REACH_CALL = peerCall<SourceAddress, Findings>("link-reach");

const REACH_WITHIN_MS = 12_000;

export interface ReachOptions {
  readonly nodeId: number;
  readonly peers: Pick<PeerNetwork, "request" | "handle">;
  readonly sources: Pick<LinkSources, "open" | "files">;
  listBrokers(): readonly number[];
}

export class ReachCheck {
  readonly #options: ReachOptions;

  constructor(options: ReachOptions) {
    this.#options = options;
    options.peers.handle(REACH_CALL, (_from, address) => this.#checkHere(address));
  }

  async check({ name, from, sourceClusterId }: SourceAddress): Promise<Findings> {
    const { nodeId: ownId, peers, listBrokers } = this.#options;
    const address = { name, from, ...(sourceClusterId === undefined ? {} : { sourceClusterId }) };
    const ask = async (nodeId: number): Promise<Findings> => {
      if (nodeId === ownId) return this.#checkHere(address);
      return peers.request(nodeId, REACH_CALL, address, REACH_WITHIN_MS).catch((error: unknown) => {
        const message = `it is not known whether broker ${nodeId} reaches the source: ${keepTrouble(error).message}`;
        return { warnings: [{ code: "reach-unknown", message }] };
      });
    };
    const all = await Promise.all(listBrokers().map(ask));
    return { warnings: all.flatMap(({ warnings = [] }) => warnings), obstacles: all.flatMap(({ obstacles = [] }) => obstacles) };
  }

  async #checkHere(address: SourceAddress): Promise<Findings> {
    const { nodeId, sources } = this.#options;
    const warnings: LinkProblem[] = [];
    try {
      const warning = address.from === null ? sources.files.read(address.name).warning : undefined;
      if (warning !== undefined)
        warnings.push({ code: "link-file-warning", message: `${address.name}.properties of broker ${nodeId}: ${warning}` });
      const source = sources.open(address);
      try {
        await Promise.all((await source.listBrokers()).map((each) => source.broker(each)));
      } finally {
        source.close();
      }
      return { warnings };
    } catch (error) {
      return { warnings, obstacles: [toProblem(error)] };
    }
  }
}
