/** Calls for tests of the network, which carries any value under any kind. */
import { type PeerCall, type PeerCallKind, peerCall } from "../../../src/peer/peer-call.ts";

export function untyped(kind: PeerCallKind): PeerCall<unknown, unknown> {
  return peerCall(kind);
}
