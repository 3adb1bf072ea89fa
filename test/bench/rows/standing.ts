/** Rows of what a server costs before anybody uses it: idling, connections that say nothing, starting, and a topic of a thousand partitions. */
import { copyFileSync, existsSync, mkdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import { WeirProcess, weirExecutable } from "../../support/weir-process.ts";
import { numberIn } from "../load-program.ts";
import { readCpuSeconds, readResidentBytes } from "../process-usage.ts";
import { alternate, type BenchContext, type Comparison, loadOf, type Participant, type Row, serversNamed } from "../row.ts";
import { KafkaServer, weirOptions } from "../servers.ts";

const PARTITIONS = 1000;
const IDLE_CONNECTIONS = 5000;

type WeirName = "weir" | "weir-other";

const weirNames = ({ options }: BenchContext): readonly WeirName[] => (options.against === undefined ? ["weir"] : ["weir", "weir-other"]);
const besideOther = (figure: string): Comparison => ({ figure, kind: "ratio", to: "weir-other", target: { atMost: 1 } });

/** Fresh Weirs that nobody talks to. Those of all pairs idle at the same time. Kafka is the one that runs already. */
const idleRow: Row = {
  id: "idle",
  title: "idle",
  needsLoadProgram: false,
  figures: ["cpuPercentOfCore", "residentMebibytes", "storeRequestsPerMinute"],
  comparisons: ["cpuPercentOfCore", "residentMebibytes"].map(besideOther),
  bounds: [
    { figure: "cpuPercentOfCore", atMost: 0.5 },
    { figure: "residentMebibytes", atMost: 100 },
    { figure: "storeRequestsPerMinute", atMost: 1 },
  ],
  async measure(context, record) {
    const { pairs, idleSeconds } = context.options;
    const folder = join(context.folder, "idle");
    const idlers: { participant: Participant; pair: number; pid: number; weir?: WeirProcess }[] = [];
    try {
      await alternate(pairs, weirNames(context), async (participant, pair) => {
        const weir = await WeirProcess.start(freshOptions(context, join(folder, `${participant}-${pair}`), participant));
        idlers.push({ participant, pair, pid: weir.pid, weir });
      });
      for (const { pid } of serversNamed(context, ["kafka"])) idlers.push({ participant: "kafka", pair: 0, pid });
      // A scrape is work too, so it stays outside of the time that is charged.
      const readRequests = () => Promise.all(idlers.map(async ({ weir }) => (await weir?.readMetric("weir_store_requests_total")) ?? 0));
      const readUsage = () =>
        idlers.map(({ pid }) => ({ cpu: readCpuSeconds(pid), resident: readResidentBytes(pid), at: performance.now() }));
      // The start's own work, garbage collection and all, is over after some seconds.
      await Bun.sleep(Math.min(5000, idleSeconds * 1000));
      const [requestsBefore, usageBefore] = [await readRequests(), readUsage()];
      await Bun.sleep(idleSeconds * 1000);
      const [usageAfter, requestsAfter] = [readUsage(), await readRequests()];
      for (const [index, { participant, pair, weir }] of idlers.entries()) {
        const [before, after] = [usageBefore[index]!, usageAfter[index]!];
        const seconds = (after.at - before.at) / 1000;
        const figures = {
          cpuPercentOfCore: ((after.cpu - before.cpu) / seconds) * 100,
          residentMebibytes: after.resident / 2 ** 20,
          ...(weir === undefined ? {} : { storeRequestsPerMinute: ((requestsAfter[index]! - requestsBefore[index]!) / seconds) * 60 }),
        };
        record({ participant, pair, figures, raw: { seconds, before, after } });
      }
    } finally {
      for (const { weir } of idlers) await weir?.kill();
      rmSync(folder, { recursive: true, force: true });
    }
  },
};

/** Resident memory depends on how a file got into the page cache, so each executable runs from a copy of the same kind. */
function freshOptions(context: BenchContext, folder: string, name: WeirName = "weir") {
  mkdirSync(folder, { recursive: true });
  const executable = join(context.folder, `${name}-copy`);
  if (!existsSync(executable)) copyFileSync((name === "weir-other" ? context.options.against : undefined) ?? weirExecutable, executable);
  return { ...weirOptions(folder), executable };
}

const connectionsRow: Row = {
  id: "connections",
  title: `${IDLE_CONNECTIONS.toLocaleString("en")} idle connections`,
  needsLoadProgram: false,
  figures: ["kibibytesPerConnection"],
  comparisons: [],
  bounds: [{ figure: "kibibytesPerConnection", atMost: 10 }],
  async measure(context, record) {
    const folder = join(context.folder, "connections");
    const options = freshOptions(context, folder);
    // They come faster than a broker accepts them.
    const settings = { ...options.settings, "socket.listen.backlog.size": "4096" };
    const weir = await WeirProcess.start({ ...options, settings });
    const sockets: Awaited<ReturnType<typeof Bun.connect>>[] = [];
    try {
      const before = readResidentBytes(weir.pid);
      const connect = () => Bun.connect({ hostname: "127.0.0.1", port: weir.kafkaPort, socket: { data: () => {}, error: () => {} } });
      while (sockets.length < IDLE_CONNECTIONS) sockets.push(...(await Promise.all(Array.from({ length: 250 }, connect))));
      while (((await weir.readMetric("weir_connections")) ?? 0) < IDLE_CONNECTIONS) await Bun.sleep(10);
      const after = readResidentBytes(weir.pid);
      const figures = { kibibytesPerConnection: (after - before) / 1024 / IDLE_CONNECTIONS };
      record({ participant: "weir", pair: 0, figures, raw: { before, after } });
    } finally {
      for (const socket of sockets) socket.terminate();
      await weir.kill();
      rmSync(folder, { recursive: true, force: true });
    }
  },
};

const startRow: Row = {
  id: "start",
  title: "start to serving, empty folder",
  needsLoadProgram: false,
  figures: ["readyMs", "spawnToReadyzMs", "cpuSeconds"],
  comparisons: [{ figure: "readyMs", kind: "ratio", to: "kafka" }, ...["readyMs", "spawnToReadyzMs"].map(besideOther)],
  bounds: [{ figure: "readyMs", atMost: 300 }],
  async measure(context, record) {
    const wantsKafka = serversNamed(context, ["kafka"]).length > 0;
    await alternate(
      context.options.pairs,
      [...weirNames(context), ...(wantsKafka ? (["kafka"] as const) : [])],
      async (participant, pair) => {
        const folder = join(context.folder, `start-${participant}-${pair}`);
        if (participant !== "kafka") {
          const weir = await WeirProcess.start(freshOptions(context, folder, participant));
          const readyMs = Number(/ broker\.started .*\breadyMs=(\d+(?:\.\d+)?)/.exec(weir.log())?.[1] ?? Number.NaN);
          const figures = { readyMs, spawnToReadyzMs: weir.startMs, cpuSeconds: readCpuSeconds(weir.pid) };
          record({ participant, pair, figures, raw: figures });
          await weir.kill();
        } else {
          // Formatting its folder is not counted; what it logs as started is.
          const kafka = await KafkaServer.start("kafka", folder);
          const figures = { readyMs: kafka.startMs, cpuSeconds: readCpuSeconds(kafka.pid) };
          record({ participant, pair, figures, raw: figures });
          await kafka.stop();
        }
        rmSync(folder, { recursive: true, force: true });
      },
    );
  },
};

const partitionsRow: Row = {
  id: "partitions",
  title: "create a topic of 1,000 partitions",
  needsLoadProgram: true,
  figures: ["createMs", "allLedMs", "cpuSeconds"],
  comparisons: [
    { figure: "createMs", kind: "ratio", to: "kafka", target: { atMost: 1 } },
    { figure: "allLedMs", kind: "ratio", to: "kafka", target: { atMost: 1 } },
  ],
  async measure(context, record) {
    const load = loadOf(context);
    await alternate(context.options.pairs, serversNamed(context, ["weir", "kafka", "kafka-as-shipped"]), async (server, pair) => {
      const topic = context.newTopic();
      const { bootstrap } = server;
      const before = readCpuSeconds(server.pid);
      const answer = await load.command("create", { bootstrap, topic, partitions: PARTITIONS });
      const figures = {
        createMs: numberIn(answer, "createMs"),
        allLedMs: numberIn(answer, "allLedMs"),
        cpuSeconds: readCpuSeconds(server.pid) - before,
      };
      // Not deleted: a server that removes the files of one would be slow to make the next.
      record({ participant: server.name, pair, figures, raw: answer });
    });
  },
};

export const standingRows: readonly Row[] = [idleRow, connectionsRow, startRow, partitionsRow];
