/**
 * The last section of ../README.md, which a full run writes: how the responses may differ, and how much was compared.
 *
 * How a run compares:
 * - Requests are valid and invalid. Batches are complete or damaged in forty ways. Names, ids, epochs, sequences and versions are right or wrong.
 * - Ids that a server chooses are compared by what they refer to.
 * - If a difference leaves the two logs with different content, the rest of that sequence is not compared.
 * - The assignments of assignor `range` are compared exactly, those of `uniform` by their properties. Kafka computes them within the heartbeat
 *   for this test (`group.consumer.assignment.interval.ms=0`, `group.consumer.assignor.offload.enable=false`).
 * - Members without topics that join a group whose other members have some are not compared. Kafka 4.4 assigns partitions to them that no member reads.
 */
import { allowed, partings, readings } from "./allowed.ts";

export interface Counts {
  readonly seeds: number;
  readonly compared: number;
  /** Compared requests by API and version. */
  readonly apis: Readonly<Record<string, Readonly<Record<string, number>>>>;
  /** Kinds of divergence. */
  readonly diverged: number;
}

const HEADING = "## Responses, field by field";
const number = new Intl.NumberFormat("en-US");

/** "4-18"; "0-6, 99" where versions in between were never sent. */
export function describeVersions(counts: Readonly<Record<string, number>>): string {
  const ranges: [number, number][] = [];
  for (const version of Object.keys(counts)
    .map(Number)
    .toSorted((a, b) => a - b)) {
    const last = ranges.at(-1);
    if (last !== undefined && last[1] + 1 === version) last[1] = version;
    else ranges.push([version, version]);
  }
  return ranges.map(([low, high]) => (low === high ? `${low}` : `${low}-${high}`)).join(", ");
}

/** Replaces the summary at the end of `page`, or adds one. The sections before it are kept. */
export function replaceSummary(page: string, counts: Counts): string {
  return `${page.split(HEADING)[0]}${summarize(counts)}`;
}

export function summarize(counts: Counts): string {
  const differences = [...allowed, ...partings, ...readings];
  const rows = differences.flatMap(({ shown, reason }) => (shown === "noticeable" ? [`- ${reason}`] : []));
  const versions = Object.values(counts.apis).flatMap((each) => Object.values(each));
  return `${HEADING}

*\`test/conformance/kafka/differential.ts\` generates the rest of this page.*

Both servers received ${number.format(counts.compared)} random requests of ${Object.keys(counts.apis).length} APIs in ${versions.length} versions, without those of share groups and streams groups.
${counts.diverged === 0 ? "The responses differed only as follows." : `There were ${counts.diverged} kinds of differences beyond the following.`}

${rows.join("\n")}

In the repository, \`test/conformance/kafka/differential/allowed.ts\` also has the rare differences, and the values that each server chooses, such as ids.
`;
}
