/**
 * Holds back a large Kafka response until the HTTP request has the memory for it. Its size is known only from its first bytes. Meanwhile
 * the connection is not read, so the broker treats it like any slow client.
 */
import type { ConnectionEvents, TransportConnection } from "../../base/transport.ts";

const PREFIX_BYTES = 4;

/** Is called with the size of each response. If it returns a promise, the response waits. If that rejects, the connection ends. */
export type AdmitResponse = (sizeBytes: number) => Promise<void> | undefined;

/** `open` opens the connection with the events that it is given, which lead through the gate to `events`. */
export function gateResponses(
  events: ConnectionEvents,
  admit: AdmitResponse,
  open: (events: ConnectionEvents) => TransportConnection,
): TransportConnection {
  let [prefixBytes, sizeBytes, leftBytes, hasEnded] = [0, 0, 0, false];

  /** Passes `chunk` on, whose bytes before `from` have been examined. Returns false if the connection is paused instead. */
  function pass(chunk: Uint8Array, from: number): boolean {
    for (let at = from; at < chunk.length;) {
      const skipped = Math.min(leftBytes, chunk.length - at);
      leftBytes -= skipped;
      at += skipped;
      if (at === chunk.length) break;
      sizeBytes = 256 * sizeBytes + chunk[at++]!;
      if (++prefixBytes < PREFIX_BYTES) continue;
      [leftBytes, prefixBytes, sizeBytes] = [sizeBytes, 0, 0];
      const admitted = admit(leftBytes);
      if (admitted === undefined) continue;
      connection.pause();
      admitted.then(
        () => !hasEnded && pass(chunk, at) && connection.resume(),
        () => connection.terminate(),
      );
      return false;
    }
    events.data(chunk);
    return true;
  }

  const connection = open({
    data: (chunk) => void pass(chunk, 0),
    drained: () => events.drained(),
    ended() {
      hasEnded = true;
      events.ended();
    },
  });
  return connection;
}
