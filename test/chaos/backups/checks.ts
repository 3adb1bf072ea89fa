/** What a restored cluster must show. Each check answers its findings. Pure. `BackupLoad.java` describes the values. */

/** By `TOPIC-PARTITION`: offset -> value, in the order of the offsets. */
export type Logs = ReadonlyMap<string, ReadonlyMap<number, string>>;
export type Offsets = ReadonlyMap<string, number>;

export interface Content {
  readonly all: Logs;
  /** As `read_committed` sees it. */
  readonly committed: Logs;
}

export interface Restore extends Content {
  /** The original's ends in its bucket, and its groups' uploaded offsets, before the point was begun. */
  readonly before: { readonly ends: Offsets; readonly groups: Offsets };
  readonly groups: Offsets;
  /** The transactional ids whose transactions the point lists as possibly partial. */
  readonly listed: readonly (string | null)[];
}

export function listRecords(logs: Logs, topic = "") {
  return [...logs]
    .filter(([partition]) => partition.startsWith(topic))
    .flatMap(([partition, log]) => Array.from(log, ([offset, value]) => ({ partition, offset, value })));
}

/** Each partition is a prefix of the original's, and reaches at least as far as was uploaded. */
export function checkRecords({ all, committed, before }: Restore, original: Content): readonly string[] {
  const findings: string[] = [];
  for (const { partition, offset, value } of listRecords(all))
    if (original.all.get(partition)?.get(offset) !== value) findings.push(`the original lacks ${value} at ${partition}@${offset}`);
  for (const [partition, log] of original.all) {
    const end = Math.max(before.ends.get(partition) ?? 0, [...(all.get(partition)?.keys() ?? [])].at(-1) ?? 0);
    for (const [offset, value] of log)
      if (offset < end && all.get(partition)?.has(offset) !== true) findings.push(`${value} at ${partition}@${offset} is lost`);
  }
  for (const { partition, offset, value } of listRecords(committed))
    if (original.committed.get(partition)?.has(offset) !== true) findings.push(`${value} is committed, and not in the original`);
  return findings;
}

/** `partial`: those that the point lists and that do lack records. */
export function checkTransactions({ committed, before, listed }: Restore, original: Content, partitions: number) {
  const writerOf = (value: string): string => value.split("/")[0]!;
  const found = Map.groupBy(listRecords(committed, "transactions"), ({ value }) => value);
  const broken = new Set([...found].filter(([, records]) => records.length !== partitions).map(([value]) => value));
  const whole = found.size - broken.size;
  // If a writer's next record was uploaded, so was the commit marker before it.
  const previous = new Map<string, string>();
  for (const { partition, offset, value } of listRecords(original.committed, "transactions")) {
    if (offset >= (before.ends.get(partition) ?? 0)) continue;
    const key = `${partition} ${writerOf(value)}`;
    const earlier = previous.get(key);
    if (earlier !== undefined && !found.has(earlier)) broken.add(earlier);
    previous.set(key, value);
  }
  const unlisted = [...broken].filter((value) => !listed.includes(writerOf(value)));
  const findings = unlisted.map((value) => `the transaction ${value} has ${found.get(value)?.length ?? 0} of ${partitions} records`);
  return { whole, partial: broken.size - unlisted.length, findings };
}

export function checkGroups({ groups, before }: Restore): readonly string[] {
  return [...before.groups]
    .filter(([name, offset]) => (groups.get(name) ?? -1) < offset)
    .map(([name, offset]) => `the offset of ${name} is ${groups.get(name)}, and ${offset} was uploaded`);
}

/** Output, state and offsets of Streams agree: the counts have no hole and no repetition, and no input is skipped or counted twice. */
export function checkStreams(committed: Logs): readonly string[] {
  const outputs = listRecords(committed, "counts").map(({ value }) => value.split(":"));
  return [...Map.groupBy(outputs, ([partition]) => `plain-${partition}`)].flatMap(([partition, rows]) => {
    const findings = rows.flatMap(([, count], index) => (Number(count) === index + 1 ? [] : `Streams counts ${count} for ${index + 1}`));
    const counted = rows.map(([, , value]) => value);
    const inputs = [...(committed.get(partition)?.values() ?? [])];
    const [isInput, isCounted] = [new Set(inputs), new Set(counted)];
    if (isCounted.size < counted.length) findings.push("Streams has counted a record twice");
    // The point may have the output of an input that was not uploaded yet.
    const known = counted.filter((value) => isInput.has(value!));
    const skipped = inputs.find((value, index) => index < known.length && value !== known[index]);
    if (skipped !== undefined) findings.push(`Streams has skipped ${skipped}`);
    return findings.slice(0, 3).map((finding) => `${partition}: ${finding}`);
  });
}

/** Each group has continued at its restored offset, and has skipped nothing. `read`: as in `Applications`. */
export function checkContinued(read: ReadonlyMap<string, ReadonlySet<number>>, groups: Offsets, committed: Logs): readonly string[] {
  return [...read].flatMap(([name, offsets]) => {
    const [from, to] = [groups.get(name) ?? 0, Math.max(...offsets)];
    const due = [...(committed.get(name.split(" ")[1]!)?.keys() ?? [])].filter((offset) => offset >= from && offset <= to);
    const wrong = [...new Set(due).symmetricDifference(offsets)];
    return wrong.length === 0 ? [] : `${name} was at ${from}, and has skipped or wrongly read ${wrong.slice(0, 5).join(", ")}`;
  });
}
