/**
 * One process that does nothing but talk to its peers, with the real world's sockets and certificate: `bun test/chaos/peer-program.ts NODE_ID`. It prints its place
 * as JSON, takes the places of all as a line of JSON, and prints `connected N` and `lost N`.
 */
import { createInterface } from "node:readline";
import { makeSystemWorld } from "../../src/broker/system-world.ts";
import { loadConfig } from "../../src/config/load-config.ts";
import type { Logger } from "../../src/telemetry/telemetry.ts";
import { untyped } from "../unit/peer/untyped-call.ts";

const nodeId = Number(process.argv[2]);
const { config } = loadConfig({
  environment: {},
  overrides: [`node.id=${nodeId}`, "listeners=PLAINTEXT://127.0.0.1:0", "http.listener="],
  inMemory: true,
  memoryLimitBytes: 1024 ** 3,
  hostName: "localhost",
});
const logger: Logger = {
  debug: () => {},
  info: (event, _message, fields) => console.log(event === "peer.connected" ? `connected ${fields?.peer}` : event),
  warn: (event) => console.log(event),
  error: (event) => console.log(event),
};
const fail = (error: unknown): never => {
  console.error(error);
  process.exit(70);
};
const peers = await makeSystemWorld(config, logger, fail).openPeers(config);
peers.handle(untyped("verify"), async (from, body) => ({ from, body }));
peers.onLost((lost) => console.log(`lost ${lost}`));
console.log(JSON.stringify({ nodeId, ...peers.local }));
for await (const line of createInterface({ input: process.stdin })) {
  const places = JSON.parse(line);
  peers.setPeers(places);
  for (const place of places) {
    if (place.nodeId === nodeId) continue;
    const answer = await peers.request(place.nodeId, untyped("verify"), "hello", 60_000);
    console.log(`answered ${JSON.stringify(answer)}`);
  }
}
// The listener would keep a process alive whose test has ended.
process.exit(0);
