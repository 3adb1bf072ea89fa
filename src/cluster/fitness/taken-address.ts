/**
 * Detects that all advertised addresses of this broker also belong to a broker that registered earlier. This broker is then cordoned as
 * `unreachable`, for as long as the other one responds. Brokers may share one address of several, such as a load balancer's or one on
 * loopback.
 */
import type { BrokerMetadata } from "../../controller/broker-metadata.ts";
import { hasMark } from "../../metadata/balance/marks.ts";
import { listServing } from "../../metadata/broker-status.ts";
import type { BrokerState } from "../../metadata/entities.ts";
import { isAnswering } from "../../peer/peer-network.ts";
import type { Logger } from "../../telemetry/telemetry.ts";
import type { Surroundings } from "./shedding.ts";

export interface TakenAddressOptions extends Surroundings {
  readonly metadata: Pick<BrokerMetadata, "image" | "brokerEpoch" | "mark" | "unmark">;
  readonly logger: Logger;
}

const LOOPBACK = /^(localhost|127\.[\d.]+|::1)$/i;
const MARK_WITHIN_MS = 5_000;
const REMEDY = "Give each broker its own address in advertised.listeners, and restart this one.";

export class TakenAddress {
  readonly #options: TakenAddressOptions;
  #isReported = false;

  constructor(options: TakenAddressOptions) {
    this.#options = options;
  }

  /**
   * Describes the conflict if a broker that registered earlier has all of this broker's advertised addresses. A broker that does not
   * respond is ignored, because this machine may have replaced it and inherited its address.
   */
  get problem(): string | undefined {
    const { metadata, peers, nodeId } = this.#options;
    const all = metadata.image.getBroker(nodeId)?.listeners ?? [];
    const remote = all.filter(({ host }) => !LOOPBACK.test(host));
    const own = remote.length > 0 ? remote : all;
    for (const other of listServing<BrokerState>(metadata.image)) {
      const isTaken = ({ host, port }: (typeof own)[number]): boolean =>
        other.listeners.some((its) => its.port === port && its.host.toLowerCase() === host.toLowerCase());
      if (own.length > 0 && own.every(isTaken) && other.brokerEpoch < metadata.brokerEpoch && isAnswering(peers.getState(other.nodeId)))
        return `its listener ${own[0]!.name} has the advertised address of broker ${other.nodeId}`;
    }
    return undefined;
  }

  /**
   * Cordons this broker while another broker has the same advertised addresses, and uncordons it afterwards. Rejects if the metadata change
   * fails. The next call then tries again.
   */
  async step(): Promise<void> {
    const { metadata, nodeId, logger } = this.#options;
    const [{ problem }, own] = [this, { nodeId, brokerEpoch: metadata.brokerEpoch }];
    if (problem === undefined) {
      if (this.#isReported) await metadata.unmark(own, "unreachable", MARK_WITHIN_MS);
    } else {
      if (!hasMark(metadata.image, own, "unreachable")) await metadata.mark(own, "unreachable", MARK_WITHIN_MS);
      if (!this.#isReported) logger.error("broker.unreachable", `clients cannot reach this broker: ${problem}`, { remedy: REMEDY });
    }
    this.#isReported = problem !== undefined;
  }
}
