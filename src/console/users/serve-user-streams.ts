/** Accepts the Kafka requests that other brokers forward for their HTTP users. Every broker does, whatever its HTTP settings are. */
import type { Clock } from "../../base/clock.ts";
import type { PeerNetwork } from "../../peer/peer-network.ts";
import { type AcceptHttpUser, USER_STREAM_BYTE } from "./http-user.ts";

export function serveUserStreams(peers: Pick<PeerNetwork, "onStream">, clock: Clock, accept: AcceptHttpUser): void {
  peers.onStream((_nodeId, connection) => {
    const { UserStream }: typeof import("./user-stream.ts") = require("./user-stream.ts");
    const stream = new UserStream(clock, accept);
    stream.attach(connection);
    return stream;
  }, USER_STREAM_BYTE);
}
