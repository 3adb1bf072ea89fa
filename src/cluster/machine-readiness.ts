/**
 * Finds out whether the other brokers on this machine (`brokers=N`) are ready too. A rolling restart stops a whole machine at a time, and
 * requests `/readyz?machine` from one of its brokers before it continues. It also reports the neighbours that are down.
 */
import { keepTrouble } from "../base/trouble.ts";
import type { DownNeighbours } from "../machine/down-brokers.ts";
import type { ClusterImage } from "../metadata/image.ts";
import { listNeighbours } from "../metadata/machines.ts";
import { peerCall } from "../peer/peer-call.ts";
import type { PeerNetwork } from "../peer/peer-network.ts";
import type { Metrics } from "../telemetry/telemetry.ts";

/** The request that asks another broker why it fails its own check `/readyz?strict`. An empty reply means that it is ready. */
export const READINESS = peerCall<null, readonly string[]>("readiness");

export interface MachineReadinessOptions {
  readonly metadata: { readonly image: ClusterImage };
  readonly peers: Pick<PeerNetwork, "handle" | "request">;
  readonly metrics: Pick<Metrics, "observedGauge">;
  readonly nodeId: number;
  /** The number of brokers on this machine, from `machine.brokers`. */
  readonly brokerCount: number;
  readonly listOwnProblems: () => readonly string[];
  /** It is undefined if this broker has no supervisor. */
  readonly readDownNeighbours?: (() => DownNeighbours) | undefined;
}

/** The timeout for asking another broker whether it is ready. HTTP readiness probes commonly time out after a second. */
const ASK_WITHIN_MS = 800;

export class MachineReadiness {
  readonly #options: MachineReadinessOptions;

  constructor(options: MachineReadinessOptions) {
    this.#options = options;
    options.peers.handle(READINESS, async () => options.listOwnProblems());
    options.metrics.observedGauge(
      "weir_machine_brokers_down",
      "Brokers of this machine (`brokers=N`) that have failed and do not serve yet, or have been starting for a minute. Only the machine's first serving broker counts them.",
      () => this.readWarnings().length,
    );
  }

  /** Returns a warning for each neighbour that is down. The list is empty if another broker of this machine reports them. */
  readWarnings(): readonly string[] {
    const down = this.#options.readDownNeighbours?.();
    return down?.isReporter === true ? down.texts : [];
  }

  /**
   * Lists why the other brokers on this machine are not ready. The list is empty if enough of them are ready, and none is down.
   */
  async listProblems(): Promise<readonly string[]> {
    const { metadata, peers, nodeId, brokerCount } = this.#options;
    const down = this.#options.readDownNeighbours?.().texts ?? [];
    if (brokerCount === 1 || !metadata.image.getMember(nodeId)?.machineId) return down;
    const ask = async (id: number): Promise<readonly string[]> => {
      const problems = await peers.request(id, READINESS, null, ASK_WITHIN_MS).catch((error: unknown) => [keepTrouble(error).message]);
      return problems.map((problem) => `broker ${id}: ${problem}`);
    };
    const replies = await Promise.all(listNeighbours(metadata.image, nodeId).map((other) => ask(other.nodeId)));
    const missingCount = brokerCount - 1 - replies.filter((problems) => problems.length === 0).length;
    // Brokers of other containers on this host count as neighbours too, and can hide a missing one. The supervisor's list is exact.
    if (missingCount <= 0) return down;
    return [`other brokers of this machine are not ready: ${missingCount} of ${brokerCount - 1}`, ...down, ...replies.flat()];
  }
}
