/** Lets `Faults.pieceRules` meet what arrives on the compressed streams of one broker. */
import type { ConnectionEvents, TransportConnection } from "../../../src/base/transport.ts";
import type { PeerNetwork } from "../../../src/peer/peer-network.ts";
import { CompressedConnection } from "../../../src/zones/compression/compressed-connection.ts";
import type { Faults } from "./faults.ts";

export function exposePieces(peers: PeerNetwork, faults: Faults): PeerNetwork {
  const expose = (events: ConnectionEvents): ConnectionEvents => {
    if (!(events instanceof CompressedConnection)) return events;
    return {
      data(chunk) {
        const [rule] = faults.pieceRules;
        const arriving = rule?.(chunk) ?? chunk;
        if (arriving !== "cut") return events.data(arriving);
        events.data(chunk.subarray(0, chunk.length >> 1));
        events.terminate();
        events.ended();
      },
      drained: () => events.drained(),
      ended: () => events.ended(),
    };
  };
  const [openStream, onStream] = [peers.openStream.bind(peers), peers.onStream.bind(peers)];
  peers.openStream = (nodeId, events) => openStream(nodeId, expose(events));
  peers.onStream = (handler, firstByte) =>
    onStream((nodeId, connection: TransportConnection) => expose(handler(nodeId, connection)), firstByte);
  return peers;
}
