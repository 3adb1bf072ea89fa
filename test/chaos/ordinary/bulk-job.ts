/** The step of the ordinary cluster that times a quiet producer with and without relays, while a bulk job in its zone takes parcels. */
import { join } from "node:path";
import { python } from "../../support/installed-tools.ts";
import { LineProgram } from "../../support/line-program.ts";
import { sumSamples } from "../../support/metric-samples.ts";
import { ZONES } from "../hosts/hosts.ts";
import { findNodeId, type OrdinaryCluster, OWN_LOGIN } from "./cluster.ts";
import { watchCores } from "./load-steps.ts";

const PRODUCER = join(import.meta.dir, "..", "python", "timed_producer.py");
/** With ten times the usual fee, 1 MB/s stands for 10 MB/s. */
const DEAR_NETWORK = { "zone.price": "0.2" };
const TOPICS = { bulk: "weir.zone.parcels=true", quiet: "weir.zone.parcels=false" };
/** A client that names a zone without brokers gets the brokers' own addresses. */
const CLIENT_IDS = { relayed: "client.id=quiet", direct: "client.id=quiet,zone=elsewhere" };
const ROUNDS = 5;

/** The fast topic pauses, and the slow ones get a third of their records, so that the cores have room. */
export async function meetBulkJob(cluster: OrdinaryCluster): Promise<void> {
  const { hosts, clients, options, findings } = cluster;
  await clients.tell("pace", 1 / 3, 0);
  await cluster.restartAll({ ...cluster.timers, ...DEAR_NETWORK });
  await cluster.waitWhole();
  await cluster.waitRoutes();
  const [relay, owner] = ZONES.map((zone) => hosts.present.find((host) => host.zone === zone)!);
  for (const [topic, config] of Object.entries(TOPICS)) {
    await cluster.weir("topic", "create", topic, "--partitions", "1", "--config", config);
    await cluster.weir("cluster", "move", `${topic}:0`, "--to", `${findNodeId(owner!)}`);
  }
  const machine = hosts.clientsIn(ZONES[0]);
  const command = (...words: string[]): string[] => [python, PRODUCER, ...words, `bootstrap.servers=${cluster.bootstrap}`, ...OWN_LOGIN];
  const readParcelBytes = async (): Promise<number> =>
    sumSamples((await relay!.get("/metrics")).text, "weir_relay_bytes_total", { api: "Produce", way: "parcel" });
  const bulk = new LineProgram([...machine.wrapper, ...command("bulk", "bulk", "1")], () => {});
  try {
    await cluster.waitUntil("the bulk job takes parcels", async () => (await readParcelBytes()) > 5e6);
    const [waits, readBusyPercent, before] = [{ relayed: [] as number[], direct: [] as number[] }, watchCores(), await readParcelBytes()];
    for (let round = 0; round < ROUNDS; round++) {
      for (const way of ["relayed", "direct"] as const) {
        const { exitCode, stdout, stderr } = await machine.run(command("quiet", "quiet", "5", CLIENT_IDS[way]));
        if (exitCode !== 0) findings.push(`the quiet producer has failed: ${stderr}`);
        waits[way].push(Number(stdout));
      }
    }
    const show = (all: number[]): string => `${all.toSorted((left, right) => left - right)[ROUNDS >> 1]!.toFixed(2)} ms`;
    const beside = `beside ${Math.round(((await readParcelBytes()) - before) / 1e6)} MB in parcels`;
    const busy = `the cores were ${readBusyPercent()} % busy`;
    options.say(`bulk: ${beside}, the p50 is ${show(waits.relayed)} with relays and ${show(waits.direct)} without; ${busy}`);
  } finally {
    bulk.end();
  }
}
