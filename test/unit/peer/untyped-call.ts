import { type PeerCall, type PeerCallKind, peerCall } from "../../../src/peer/peer-call.ts";

/** For tests of the network, which carries any value under any kind. */
export function untyped(kind: PeerCallKind): PeerCall<unknown, unknown> {
  return peerCall(kind);
}
