import { expect, test } from "bun:test";
import { readTcpMovement } from "../../../../src/base/system/tcp-counts.ts";
import { Progress } from "../../../../src/base/waits/progress.ts";

test("bytes that wait for a process which does not read are no queue in the network", async () => {
  using server = Bun.listen({ hostname: "127.0.0.1", port: 0, socket: { open: (socket) => socket.pause(), data() {} } });
  using socket = await Bun.connect({ hostname: "127.0.0.1", port: server.port, socket: { data() {} } });
  const read = () => readTcpMovement((socket as unknown as { readonly fd: number }).fd);
  const progress = new Progress({ monotonicMs: () => 0 });
  progress.watch(read);
  const isHeldUp = (): boolean => progress.isSending(Number.POSITIVE_INFINITY) && !progress.isQueued(Number.POSITIVE_INFINITY);
  const chunk = new Uint8Array(1024 * 1024);
  // Both kernels take bytes until their buffers are full.
  while (socket.write(chunk) > 0 || !isHeldUp()) await Bun.sleep(1);
  expect(read()).toMatchObject({ isSending: true, waitsForReceiver: true });
});
