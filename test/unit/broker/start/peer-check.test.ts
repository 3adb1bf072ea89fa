import { expect, test } from "bun:test";
import type { Clock } from "../../../../src/base/clock.ts";
import type { Transport } from "../../../../src/base/transport.ts";
import { respondsAt } from "../../../../src/broker/start/peer-check.ts";

const clock = { schedule: () => ({ cancel: () => {} }) } as unknown as Clock;

test("each attempt uses the address that the name has now, and keeps the name for SNI", async () => {
  const dialled: unknown[] = [];
  const connect: Transport["connect"] = async (host, _port, _events, tls) => {
    dialled.push({ host, serverName: tls?.serverName });
    throw new Error("connection refused");
  };
  const answers = [["10.0.0.1"], [], ["10.0.0.2"]];
  const asker = { clock, transport: { connect }, routes: { resolve: async () => answers.shift()! } };
  const peer = { clusterId: "c", nodeId: 1, listeners: [{ host: "weir-1", port: 9092, securityProtocol: "SASL_SSL" }] };
  while (answers.length > 0) expect(await respondsAt(peer, asker, 1_000)).toBe(false);
  expect(dialled).toEqual([
    { host: "10.0.0.1", serverName: "weir-1" },
    { host: "10.0.0.2", serverName: "weir-1" },
  ]);
});
