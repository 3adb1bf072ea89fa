/** MirrorMaker 2 from Kafka to Weir. Its topics have the prefix "old.", so they can lie beside the link's. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { startConnect } from "../../conformance/kafka/applications/mirror-maker.ts";
import type { LineProgram } from "../../support/line-program.ts";
import { contentOf, offsetOf, readTopic } from "./readers.ts";
import { type Sides, say, until } from "./sides.ts";

export interface MirrorOptions {
  readonly folder: string;
  readonly from: string;
  readonly to: string;
  readonly topics: readonly string[];
  readonly settings?: readonly string[];
  readonly jvmOptions?: string[];
}

/** It copies only records, and Kafka may have a single broker. */
export function startMirror({ folder, from, to, topics, settings = [], jvmOptions }: MirrorOptions): LineProgram {
  const file = join(folder, "mm2.properties");
  const lines = [
    ...["clusters = old, new", `old.bootstrap.servers = ${from}`, `new.bootstrap.servers = ${to}`],
    ...["old->new.enabled = true", `old->new.topics = ${topics}`, "old.consumer.isolation.level = read_committed"],
    ...["emit.heartbeats", "emit.checkpoints", "sync.topic.acls", "refresh.groups"].map((task) => `${task}.enabled = false`),
    ...["offset-syncs.topic.location = target", "new.offset.storage.partitions = 1", "new.status.storage.partitions = 1"],
    ...settings,
  ];
  writeFileSync(file, lines.join("\n"));
  return startConnect("mirror.MirrorMaker", file, () => {}, jvmOptions);
}

/** Prints how MirrorMaker's copy compares with the source. Nothing of it is a finding. */
export async function reportMirror({ kafka, weir }: Sides, topics: readonly string[]): Promise<void> {
  for (const topic of topics) {
    const source = await readTopic(kafka, topic);
    let copy: string[][] = [];
    await until("MirrorMaker has the last records", async () => {
      copy = await readTopic(weir, `old.${topic}`);
      return source.every((records, index) => records.length === 0 || copy[index]!.map(contentOf).includes(contentOf(records.at(-1)!)));
    }).catch((error: Error) => say(error.message));
    const offsets = new Map(copy.flat().map((record) => [contentOf(record), offsetOf(record)]));
    const records = source.flat();
    const equal = records.filter((record) => offsets.get(contentOf(record)) === offsetOf(record)).length;
    const missing = records.filter((record) => !offsets.has(contentOf(record))).length;
    const repeated = copy.flat().length - offsets.size;
    say(`MirrorMaker, ${topic}: ${equal} of ${records.length} records at their offsets, ${missing} missing, ${repeated} repeated`);
  }
}
