import { expect, test } from "bun:test";
import { readAbandonedMs } from "../../../../src/base/system/tcp-counts.ts";

/** A client sends `text` and closes. Returns the readings at the server while it is connected, and after it has closed. */
async function readAroundClose(text: string): Promise<(number | undefined)[]> {
  const [arrived, ended] = [Promise.withResolvers<number | undefined>(), Promise.withResolvers<number | undefined>()];
  const read = (socket: object) => readAbandonedMs((socket as { readonly fd: number }).fd);
  using server = Bun.listen({
    hostname: "127.0.0.1",
    port: 0,
    allowHalfOpen: true,
    socket: {
      open: (socket) => (text === "" ? arrived.resolve(read(socket)) : undefined),
      data: (socket) => arrived.resolve(read(socket)),
      end: (socket) => ended.resolve(read(socket)),
    },
  });
  using client = await Bun.connect({ hostname: "127.0.0.1", port: server.port, socket: { data() {} } });
  client.write(text);
  const before = await arrived.promise;
  client.end();
  return [before, await ended.promise];
}

test("a connection is abandoned once its client has sent data and closed it", async () => {
  expect(await readAroundClose("hello")).toEqual([undefined, expect.any(Number)]);
});

test("a client that closes without a byte, as a health check does, has abandoned nothing", async () => {
  expect(await readAroundClose("")).toEqual([undefined, undefined]);
});

test("a closed socket has no reading", () => {
  expect(readAbandonedMs(-1)).toBeUndefined();
});
