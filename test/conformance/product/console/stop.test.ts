/** What the open requests of the HTTP API get when their broker stops. */
import { expect } from "bun:test";
import { once } from "node:events";
import { connect } from "node:net";
import { HttpRecords, valuesOf } from "../../../support/http-records.ts";
import { askUntil, LocalBrokers } from "../../../support/local-brokers.ts";
import { testIf } from "../../../support/tools.ts";
import { hasWeir, weirMissing } from "../../../support/weir-process.ts";

/** Resolves when the broker has the head. `answer` is all that arrives until the connection ends. */
async function begin(port: number, line: string, bodyBytes: number) {
  const socket = connect(port, "127.0.0.1").on("error", () => {});
  let text = "";
  socket.on("data", (chunk) => {
    text += chunk;
  });
  const answer = new Promise<string>((resolve) => socket.on("close", () => resolve(text)));
  socket.write(`${line} HTTP/1.1\r\nHost: 127.0.0.1:${port}\r\nExpect: 100-continue\r\nContent-Length: ${bodyBytes}\r\n\r\n`);
  await once(socket, "data");
  return { socket, answer };
}

testIf(hasWeir, weirMissing)(
  "a stop finishes an open write at another broker, and answers a long poll",
  async () => {
    await using cluster = await LocalBrokers.start([1, 2]);
    for (const name of ["orders", "quiet"]) await cluster.post(1, "/topics", { name, partitions: 1 });
    const weir = cluster.get(1);
    const poll = await begin(weir.httpPort, "GET /api/v1/topics/quiet/records?waitMs=30000", 0);
    const write = await begin(weir.httpPort, "POST /api/v1/topics/orders/records", 4);
    const stopped = weir.stop();
    await askUntil(
      async () => (await new HttpRecords(weir).read("quiet")).code,
      (code) => code === "broker-stopping",
    );
    const refused = await fetch(`${cluster.originOf(1)}/registry/subjects`);
    expect(await refused.json()).toEqual({ error_code: 503, message: expect.stringContaining("no more requests") });
    write.socket.write("late");
    expect(await write.answer).toContain('"status":"stored"');
    expect(await poll.answer).toContain("broker-stopping");
    expect(await stopped).toBe(0);
    expect(valuesOf(await new HttpRecords(cluster.get(2)).read("orders"))).toEqual(["late"]);
  },
  300_000,
);

testIf(hasWeir, weirMissing)(
  "a broker whose WAL holds records of a deleted topic leaves without an error, and comes back",
  async () => {
    await using cluster = await LocalBrokers.start([1, 2]);
    const http = new HttpRecords(cluster.get(2));
    await cluster.post(2, "/topics", { name: "gone", partitions: 4 });
    const records = [0, 1, 2, 3].map((partition) => ({ partition, value: "x" }));
    expect((await http.postLines("gone", records)).status).toBe(200);
    expect((await http.fetch("/topics/gone", {}, { method: "DELETE" })).ok).toBe(true);
    expect(await cluster.get(2).stop()).toBe(0);
    await cluster.add(2);
    expect(await cluster.get(2).stop()).toBe(0);
  },
  300_000,
);
