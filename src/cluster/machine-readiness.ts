/**
 * Finds out whether the other brokers on this machine (`brokers=N`) are ready too. A rolling restart stops a whole machine at a time, and
 * requests `/readyz?machine` from one of its brokers before it continues.
 */
import { keepTrouble } from "../base/trouble.ts";
import type { ClusterImage } from "../metadata/image.ts";
import { listNeighbours } from "../metadata/machines.ts";
import { peerCall } from "../peer/peer-call.ts";
import type { PeerNetwork } from "../peer/peer-network.ts";

/** The request that asks another broker why it fails its own check `/readyz?strict`. An empty reply means that it is ready. */
export const READINESS = peerCall<null, readonly string[]>("readiness");

export interface MachineReadinessOptions {
  readonly metadata: { readonly image: ClusterImage };
  readonly peers: Pick<PeerNetwork, "handle" | "request">;
  readonly nodeId: number;
  /** The number of brokers on this machine, from `machine.brokers`. */
  readonly brokerCount: number;
  readonly listOwnProblems: () => readonly string[];
}

/** The timeout for asking another broker whether it is ready. HTTP readiness probes commonly time out after a second. */
const ASK_WITHIN_MS = 800;

export class MachineReadiness {
  readonly #options: MachineReadinessOptions;

  constructor(options: MachineReadinessOptions) {
    this.#options = options;
    options.peers.handle(READINESS, async () => options.listOwnProblems());
  }

  /**
   * Lists why the other brokers on this machine are not ready. The list is empty if enough of them are ready, or if the machine is unknown.
   */
  async listProblems(): Promise<readonly string[]> {
    const { metadata, peers, nodeId, brokerCount } = this.#options;
    if (brokerCount === 1 || !metadata.image.getMember(nodeId)?.machineId) return [];
    const ask = async (id: number): Promise<readonly string[]> => {
      const problems = await peers.request(id, READINESS, null, ASK_WITHIN_MS).catch((error: unknown) => [keepTrouble(error).message]);
      return problems.map((problem) => `broker ${id}: ${problem}`);
    };
    const replies = await Promise.all(listNeighbours(metadata.image, nodeId).map((other) => ask(other.nodeId)));
    const missingCount = brokerCount - 1 - replies.filter((problems) => problems.length === 0).length;
    if (missingCount <= 0) return [];
    return [`other brokers of this machine are not ready: ${missingCount} of ${brokerCount - 1}`, ...replies.flat()];
  }
}
