/** The load of `rolling`, moved with the settings and the cut-over of docs/migration.md#mirrormaker. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { startConnect } from "../../conformance/kafka/applications/mirror-maker.ts";
import { readSection } from "../../support/manual.ts";
import { waitUntil } from "../cluster/stage.ts";
import { Load, type LoadOptions, TOPIC } from "./load.ts";
import type { Sides } from "./sides.ts";

/** With the full compiler, as its script starts it. */
const JVM_OPTIONS = ["-Xmx512m", "-XX:+UseG1GC"];
const STOP_MS = 60_000;

function writeSettings({ clusters, folder }: Sides): string {
  const page = readSection("migration.md", "## MirrorMaker")
    .replaceAll("kafka-host:9092", clusters.kafka.bootstrap)
    .replaceAll("weir-host:9092", clusters.weir.bootstrap);
  const [settings, withFewBrokers] = Array.from(page.matchAll(/^```properties\n(.*?)^```$/gms), ([, text]) => text);
  const file = join(folder, "mm2.properties");
  writeFileSync(file, `${settings}${clusters.kafka.brokers.length < 3 ? withFewBrokers : ""}`);
  return file;
}

export async function moveByMirrorMaker(sides: Sides, options: LoadOptions): Promise<void> {
  const load = new Load(sides, options);
  const everyHalfSecond = { everyMs: 500 };
  await load.start();
  await load.measure("before MirrorMaker");
  const lines: string[] = [];
  const mirrorMaker = startConnect("mirror.MirrorMaker", writeSettings(sides), (line) => lines.push(line), JVM_OPTIONS);
  sides.stack.defer(() => mirrorMaker.kill());
  sides.logs.set("mirror-maker", () => lines.join("\n"));
  await waitUntil("Weir has the topic", () => sides.run("weir", `topic describe ${TOPIC}`).then(() => true), everyHalfSecond);
  await load.follow();
  await load.measure("while MirrorMaker warms up", { MirrorMaker: [mirrorMaker.pid] });
  await load.measure("producers at Kafka", { MirrorMaker: [mirrorMaker.pid] });

  await load.stop("kafka");
  sides.say("the applications have stopped");
  await load.awaitFollowed();
  sides.say("everything is copied");
  for (const { name } of load.groups) {
    const hasNoLag = async (): Promise<boolean> => {
      const { partitions }: { partitions: { lag: number | null }[] } = JSON.parse(
        await sides.run("weir", `group describe ${name} --output json`),
      );
      return partitions.filter(({ lag }) => lag === 0).length === options.partitions;
    };
    await waitUntil(`the group ${name} has no lag at Weir`, hasNoLag, { ...everyHalfSecond, limitMs: 30_000 }).catch((error: unknown) =>
      sides.say(`${error}`),
    );
  }
  sides.say("MirrorMaker is stopped");
  await mirrorMaker.stop(STOP_MS);
  sides.say("the applications start at Weir");
  for (const group of load.groups) for (const kind of group.kinds) group.start(kind, "weir");
  await Promise.all([
    ...load.producers.map((producer) => load.startProducer(producer, "weir")),
    ...load.groups.map((group) => load.awaitMoved(group)),
  ]);
  await load.awaitMembers("weir");
  await load.stop("weir");
  await load.judge(true);
}
