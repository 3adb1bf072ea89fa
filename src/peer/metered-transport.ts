/**
 * Counts the network traffic between brokers, on the connections that this process opens. Accepted connections are not counted, because the
 * broker that opened them counts both directions.
 */
import type { ConnectionMeter, TransportConnection } from "../base/transport.ts";
import type { PeerTransport } from "./peer-transport.ts";

/** A function that returns the traffic counter for a connection to another broker, or undefined if that connection is not counted. */
export type MeterPeer = (connection: TransportConnection, nodeId: number) => ConnectionMeter | undefined;

export function meterTransport(transport: PeerTransport, meterPeer: MeterPeer): PeerTransport {
  return {
    fingerprint: transport.fingerprint,
    listen: (place, events) => transport.listen(place, events),
    async connect(place, deadlineMs, events) {
      let meter: ConnectionMeter | undefined;
      let hasEnded = false;
      const connection = await transport.connect(place, deadlineMs, {
        data(chunk) {
          meter?.noteReceived(chunk.length);
          events.data(chunk);
        },
        drained: () => events.drained(),
        ended() {
          hasEnded = true;
          meter?.ended();
          events.ended();
        },
      });
      if (!hasEnded && place.nodeId !== undefined) meter = meterPeer(connection, place.nodeId);
      return meter === undefined ? connection : meterWrites(connection, meter);
    },
  };
}

function meterWrites(connection: TransportConnection, meter: ConnectionMeter): TransportConnection {
  return {
    remoteAddress: connection.remoteAddress,
    write(bytes) {
      const takenBytes = connection.write(bytes);
      if (takenBytes > 0) meter.noteSent(takenBytes);
      return takenBytes;
    },
    pause: () => connection.pause(),
    resume: () => connection.resume(),
    recycle: (chunk) => connection.recycle?.(chunk),
    readMovement: () => connection.readMovement?.(),
    close: () => connection.close(),
    terminate: () => connection.terminate(),
  };
}
