/** On real sockets, so that the kernel's counts are read. */
import { expect, test } from "bun:test";
import { SystemClock } from "../../../src/base/system/system-clock.ts";
import type { TransportConnection } from "../../../src/base/transport.ts";
import { makeCertificate } from "../../../src/peer/certificate.ts";
import { meterTransport } from "../../../src/peer/metered-transport.ts";
import { TlsTransport } from "../../../src/peer/tls-transport.ts";

const makeTransport = (): TlsTransport =>
  new TlsTransport(makeCertificate(), new SystemClock(), (error) => {
    throw error;
  });

test("the side that connects meters both directions, and the kernel's counts include TLS", async () => {
  const noted = { nodeIds: [] as number[], sentBytes: 0, receivedBytes: 0, ends: 0 };
  let socket: TransportConnection | undefined;
  const meter = (transport: TlsTransport) =>
    meterTransport(transport, (connection, nodeId) => {
      socket = connection;
      noted.nodeIds.push(nodeId);
      return {
        noteSent(bytes) {
          noted.sentBytes += bytes;
        },
        noteReceived(bytes) {
          noted.receivedBytes += bytes;
        },
        ended: () => void noted.ends++,
      };
    });
  const [server, client] = [meter(makeTransport()), meter(makeTransport())];
  const listener = server.listen(
    { host: "127.0.0.1", port: 0 },
    {
      accept: (connection) => ({ data: () => void connection.write(new Uint8Array(7)), drained: () => {}, ended: () => {} }),
      refused: () => {},
    },
  );
  using _ = { [Symbol.dispose]: () => listener.close() };
  let answered = Promise.withResolvers<void>();
  const ended = Promise.withResolvers<void>();
  const place = { host: "127.0.0.1", port: listener.port, fingerprint: server.fingerprint, nodeId: 2 };
  const connection = await client.connect(place, 10_000, { data: () => answered.resolve(), drained: () => {}, ended: ended.resolve });
  const exchange = async () => {
    answered = Promise.withResolvers<void>();
    connection.write(new Uint8Array(1000));
    await answered.promise;
    return socket?.readTcpCounts?.() ?? expect.unreachable("the kernel has no counts");
  };
  const [before, after] = [await exchange(), await exchange()];
  const tlsRecordBytes = 22;
  // On a busy machine the kernel may send a segment again.
  expect(after.sentBytes - before.sentBytes).toBeGreaterThanOrEqual(1000 + tlsRecordBytes);
  expect(after.receivedBytes - before.receivedBytes).toBe(7 + tlsRecordBytes);
  expect(after.sentSegments - before.sentSegments).toBeWithin(1, 10);
  expect(after.receivedSegments - before.receivedSegments).toBeWithin(1, 10);
  expect(after.segmentBytes).toBeWithin(1000, 65_536);
  connection.terminate();
  await ended.promise;
  expect(noted).toEqual({ nodeIds: [2], sentBytes: 2000, receivedBytes: 14, ends: 1 });
  expect(socket?.readTcpCounts?.()).toBeUndefined();
});
