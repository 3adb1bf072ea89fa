/** How far the log of a partition is compacted, by what each broker says. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import type { WeirProcess } from "./weir-process.ts";

/** `folder`: the peer's. Its file has lines "topic partition offset" (OffsetCheckpointFile). */
export function readKafkaCompactedEnd(folder: string, topic: string, partition = 0): number {
  const text = readFileSync(join(folder, "data", "cleaner-offset-checkpoint"), "latin1");
  return Number(new RegExp(`^${topic} ${partition} (\\d+)$`, "m").exec(text)?.[1] ?? 0);
}

/** The fields of each finished run, as logged. */
export function listWeirRuns(weir: WeirProcess, topic: string, partition = 0): Readonly<Record<string, number>>[] {
  const lines = weir.log().matchAll(new RegExp(` compaction\\.done .* topic=${topic} partition=${partition} (.*)`, "g"));
  return [...lines].map(([, fields = ""]) =>
    Object.fromEntries([...fields.matchAll(/(\w+)=(\d+)/g)].map(([, name, value]) => [name, Number(value)])),
  );
}

export function readWeirCompactedEnd(weir: WeirProcess, topic: string, partition = 0): number {
  return listWeirRuns(weir, topic, partition).at(-1)?.endOffset ?? 0;
}
