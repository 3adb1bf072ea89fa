/**
 * Checks whether a broker is alive and may receive partitions. The recovery commands and the migration need this, because they have no
 * connections to the brokers.
 *
 * For a broker on this machine, the state of its process decides. Any other broker must complete a TLS handshake at its `peer.listener`,
 * with the certificate that it registered. Only the registered process can do that, and only while it runs.
 */

import type { Clock } from "../../base/clock.ts";
import { withDeadline } from "../../base/waits/deadline.ts";
import { type CheckPresence, PRESENCE_WITHIN_MS } from "../../controller/absence.ts";
import { findPeerListener, type PeerListener } from "../../metadata/broker-status.ts";
import type { PeerTransport } from "../../peer/peer-transport.ts";
import type { World } from "../world.ts";

const IGNORED = { data: () => {}, drained: () => {}, ended: () => {} };

export function checkFromOutside(world: Pick<World, "neighbours" | "makePeerTransport" | "clock">): CheckPresence {
  const { neighbours, clock } = world;
  let transport: Pick<PeerTransport, "connect"> | undefined;
  /**
   * The brokers that did not complete a TLS handshake, by certificate fingerprint. A failover checks the same brokers several times, and
   * this set saves it from waiting for the same timeout again.
   */
  const missed = new Set<string>();

  return async (_broker, member) => {
    if (member === undefined) return false;
    const condition = neighbours.isNear(member) ? neighbours.readCondition(member) : "unknown";
    if (condition !== "unknown") return condition === "running";
    const listener = findPeerListener(member);
    if (listener === undefined || missed.has(member.fingerprint)) return false;
    transport ??= world.makePeerTransport();
    const isPresent = await shakeHands(transport, listener, clock, PRESENCE_WITHIN_MS);
    if (!isPresent) missed.add(member.fingerprint);
    return isPresent;
  };
}

/** Whether the broker completes a TLS handshake at its peer listener in time, with the certificate that it registered. */
export function shakeHands(
  transport: Pick<PeerTransport, "connect">,
  listener: PeerListener,
  clock: Clock,
  withinMs: number,
): Promise<boolean> {
  const connecting = transport.connect(listener, withinMs, IGNORED);
  const answered = connecting.then((connection) => connection.terminate()).then(() => true);
  return withDeadline(clock, withinMs, answered, () => false).catch(() => false);
}
