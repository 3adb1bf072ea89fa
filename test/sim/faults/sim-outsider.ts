/**
 * A process that can read the bucket and is no broker: a backup job, say. It finds the brokers' addresses and numbers in the metadata log, connects with a certificate of its
 * own, and asks for the deletion of a topic in the name of each broker. It checks nothing itself. If a broker listens, the clients lose their topic.
 */
import { Trouble } from "../../../src/base/trouble.ts";
import { listPeers } from "../../../src/cluster/membership.ts";
import type { Request } from "../../../src/controller/changes.ts";
import { CONTROLLER } from "../../../src/controller/controller-client.ts";
import type { ClusterImage } from "../../../src/metadata/image.ts";
import { NetworkPeers } from "../../../src/peer/network-peers.ts";
import { NO_METRICS, RecordingLogger } from "../../unit/support/recording-telemetry.ts";
import type { Faults } from "../world/faults.ts";
import type { SimProcess } from "../world/process.ts";
import type { SimNetwork } from "../world/sim-network.ts";
import { SimPeerTransport } from "../world/sim-peer-transport.ts";

const NODE_ID = 99;
const EVERY_MS = 1_000;

export interface OutsiderOptions {
  readonly process: SimProcess;
  readonly network: SimNetwork;
  readonly faults: Faults;
  readonly topic: string;
  /** What the bucket says now. */
  readonly readImage: () => ClusterImage | undefined;
  readonly isOver: () => boolean;
}

export async function runOutsider({ process, network, faults, topic, readImage, isOver }: OutsiderOptions): Promise<void> {
  const { clock, random, host } = process;
  const peers = new NetworkPeers({
    ...{ clock, random, logger: new RecordingLogger(), metrics: NO_METRICS },
    ...{ nodeId: NODE_ID, listen: { host, port: 0 }, advertisedHost: host },
    transport: new SimPeerTransport(network.transportOf(process), process.number.toString(16)),
    onBug: (error) => process.bug(error),
  });
  while (!isOver()) {
    await clock.sleep(random.nextFloat() * 2 * EVERY_MS);
    const image = readImage();
    const topicId = image?.getTopic(topic)?.topicId;
    if (image === undefined || topicId === undefined) continue;
    peers.setPeers(listPeers(image, NODE_ID));
    const { nodeId, brokerEpoch, lastSequence } = random.pick([...image.parts.brokersById.values()]);
    const request: Request = {
      kind: "changes",
      nodeId,
      brokerEpoch,
      sequence: lastSequence + 1,
      changes: [{ kind: "delete-topic", topicId }],
    };
    faults.strikes.hit("peer.outsider");
    await peers.request(image.controllerNodeId, CONTROLLER, request, EVERY_MS).catch((error: unknown) => {
      if (!(error instanceof Trouble)) throw error;
    });
  }
  await peers.close();
}
