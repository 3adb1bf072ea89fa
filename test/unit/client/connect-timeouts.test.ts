/** How the client tells a broker that hangs behind TLS from an address that nothing answers. */
import { expect, test } from "bun:test";
import { ConnectTimeout } from "../../../src/base/transport.ts";
import { ClientConnection, type ConnectionOptions } from "../../../src/client/client-connection.ts";
import { rewordForLink } from "../../../src/link/source/source-troubles.ts";
import { BunTransport } from "../../../src/server/bun-transport.ts";
import { HANDSHAKE_MS } from "../../../src/server/tls-sockets.ts";
import { ManualClock } from "../support/manual-clock.ts";
import { SeededRandom } from "../support/seeded-random.ts";

/** Resolves with the failure as a link's status has it. */
function connect(port: number, given: Pick<ConnectionOptions, "transport" | "clock" | "connectTimeoutMs">) {
  const options = { random: new SeededRandom(1), clientId: "test", softwareVersion: "1", requestTimeoutMs: 30_000 };
  return ClientConnection.open({ host: "127.0.0.1", port }, { ...options, ...given, tls: { verify: "host" } }).catch((trouble) =>
    rewordForLink(trouble, { nodeId: 1, fileName: "old.properties" }),
  );
}

test.each([HANDSHAKE_MS / 2, HANDSHAKE_MS * 2])("a broker that ignores the handshake is slow, with a timeout of %d ms", async (limitMs) => {
  const hello = Promise.withResolvers<void>();
  using server = Bun.listen({ hostname: "127.0.0.1", port: 0, socket: { data: () => hello.resolve() } });
  const clock = new ManualClock();
  const transport = new BunTransport(hello.reject, undefined, clock);
  const failure = connect(server.port, { transport, clock, connectTimeoutMs: limitMs });
  await hello.promise;
  await clock.advance(HANDSHAKE_MS);
  expect(await failure).toMatchObject({
    code: "source-slow",
    message: expect.stringContaining(`no response to the TLS handshake within ${Math.min(limitMs, HANDSHAKE_MS)} ms`),
  });
});

test.each([
  ["the client's", () => new Promise<never>(() => {})],
  ["the transport's", () => Promise.reject(new ConnectTimeout(5_000))],
])("an address that drops all packets is unreachable when %s timeout ends the attempt", async (_, attempt) => {
  const clock = new ManualClock();
  const failure = connect(9093, { transport: { connect: attempt }, clock, connectTimeoutMs: 5_000 });
  await clock.settle();
  await clock.advance(5_000);
  expect(await failure).toMatchObject({ code: "source-unreachable", message: expect.stringContaining("no connection within 5000 ms") });
});
