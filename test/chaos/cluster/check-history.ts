/**
 * What a partition's history must show after any fault: no acknowledged record lost, none twice, none out of order, each where its acknowledgement
 * said, and nothing skipped by the consumer group. Pure; `load/history.go` says how runs come about.
 */

/** Records `counter`, `counter` + 1, ... lie at `offset`, `offset` + 1, ...; -1: nobody said where. */
export interface Run {
  readonly counter: number;
  readonly offset: number;
  readonly count: number;
}

export interface GroupHistory {
  /** In the order of their acknowledgements. */
  readonly acknowledged: readonly Run[] | null;
  /** What the producer gave up: it may be in the log or not. */
  readonly failed: readonly Run[] | null;
  /** What the consumer group read, without what it read again. */
  readonly group: readonly Run[] | null;
  /** The log's end. */
  readonly end: number;
}

export interface PartitionHistory extends GroupHistory {
  /** What a second group read, which uses the protocol of KIP-848. Absent if there was none. */
  readonly secondGroup?: readonly Run[] | null;
  /** What one reader found at the end. Retention may have deleted the beginning. */
  readonly log: readonly Run[] | null;
  /** The log's start after that reader had finished. Retention may have overtaken it. */
  readonly start: number;
}

/** What the run has configured. The broker is not asked for it. */
export interface Retention {
  /** `retention.bytes`: a partition keeps at least this much. */
  readonly bytes: number;
  /** No record takes more room in a log, with its share of the batch's header. */
  readonly largestRecordBytes: number;
}

/** Findings, empty when all is well. */
export function checkHistory(partition: number, history: PartitionHistory, retention: Retention): string[] {
  const { start, end } = history;
  const log = sinceOvertaken(history.log ?? [], start);
  const findings = [
    ...checkStart(history, retention),
    ...checkOffsets("the last reader", log, Math.min(log[0]?.offset ?? end, start), end),
    ...checkCounters("the last reader", log, history.failed ?? [], log[0]?.counter ?? 0),
    // A log without records has no first counter. The two checks above say whether it may be empty.
    ...(log[0] === undefined ? [] : checkAcknowledged("the last reader", log, history.acknowledged ?? [], log[0].counter)),
  ];
  const { secondGroup } = history;
  return [
    ...checkGroup(partition, history),
    ...(secondGroup === undefined ? [] : checkGroup(partition, { ...history, group: secondGroup }, "the KIP-848 group")),
    ...findings.map((finding) => `partition ${partition}: ${finding}`),
  ];
}

/** The consumer group follows from the beginning, so retention excuses nothing. */
export function checkGroup(partition: number, { group, failed, acknowledged, end }: GroupHistory, reader = "the consumer group"): string[] {
  const findings = [
    ...checkOffsets(reader, group ?? [], 0, end),
    ...checkCounters(reader, group ?? [], failed ?? [], 0),
    ...checkAcknowledged(reader, group ?? [], acknowledged ?? [], 0),
  ];
  return findings.map((finding) => `partition ${partition}: ${finding}`);
}

/** A group may read an offset again, and must get the same record then. */
export function checkReread(partition: number, read: readonly Run[], counter: number, offset: number): string[] {
  const run = read.find((each) => offset >= each.offset && offset < each.offset + each.count);
  const before = run === undefined ? "no record" : `record ${run.counter + offset - run.offset}`;
  return before === `record ${counter}` ? [] : [`partition ${partition}: offset ${offset} held ${before} and holds record ${counter} now`];
}

/** A broker that has lost the beginning of a log reports a higher start, and must not pass for that. */
function checkStart({ start, end }: PartitionHistory, { bytes, largestRecordBytes }: Retention): string[] {
  const highest = Math.max(0, end - Math.ceil(bytes / largestRecordBytes));
  return start > highest ? [`the log starts at ${start}, and retention allows no start above ${highest}`] : [];
}

/** What was read behind the last gap that lies wholly below the log's start. */
function sinceOvertaken(log: readonly Run[], start: number): readonly Run[] {
  const first = log.findLastIndex(({ offset }, index) => {
    const before = log[index - 1];
    return before === undefined || (before.offset + before.count < offset && offset <= start);
  });
  return log.slice(first);
}

/** What an exactly-once loop made of the records of a partition; its runs have no offsets. */
export interface CopyHistory {
  readonly acknowledged: readonly Run[] | null;
  readonly failed: readonly Run[] | null;
  readonly copy: readonly Run[] | null;
}

/** A copy must hold each record of its input once and in order. */
export function checkCopy(partition: number, { acknowledged, failed, copy }: CopyHistory): string[] {
  const input = (acknowledged ?? []).map((run) => ({ ...run, offset: -1 }));
  const findings = [
    ...checkCounters("the reader of the copy", copy ?? [], failed ?? [], 0),
    ...checkAcknowledged("the reader of the copy", copy ?? [], input, 0),
  ];
  return findings.map((finding) => `copied partition ${partition}: ${finding}`);
}

interface ProducerIdentity {
  readonly id: number;
  readonly epoch: number;
}

/** An idempotent producer has changed its epoch or its id. The place is that of its first record after the change. */
export interface EpochRise {
  readonly from: ProducerIdentity;
  readonly to: ProducerIdentity;
  readonly topic: string;
  readonly partition: number;
  readonly offset: number;
  /** The client had given up a record before. */
  readonly hasGivenUp: boolean;
}

/**
 * After a rise, a producer sends its batches with an unknown outcome again as new ones. So a rise is a finding after any fault, even if no
 * record was stored twice. The only excuse is a client that has given up a batch. It must raise its epoch, because its next batch would
 * reuse that sequence. That does not excuse a record that is stored twice.
 */
export function checkEpochRises(rises: readonly EpochRise[]): string[] {
  return rises
    .filter(({ hasGivenUp }) => !hasGivenUp)
    .map(({ from, to, topic, partition, offset }) => {
      const change = to.id === from.id ? `raised its epoch to ${to.epoch}` : `changed its id to ${to.id}`;
      return `producer ${from.id} ${change}, at offset ${offset} of ${topic}-${partition}`;
    });
}

function checkOffsets(reader: string, read: readonly Run[], from: number, end: number): string[] {
  const findings: string[] = [];
  let next = from;
  for (const run of read) {
    if (run.offset > next) findings.push(`${reader} skipped offsets ${next} to ${run.offset - 1}`);
    if (run.offset < next) findings.push(`${reader} got offset ${run.offset} after ${next - 1}`);
    next = run.offset + run.count;
  }
  if (next !== end) findings.push(`${reader} ended at ${next}, the log at ${end}`);
  return findings;
}

/** A producer's records must lie in the order of their counters, each once. Only what failed may be missing. */
function checkCounters(reader: string, read: readonly Run[], failed: readonly Run[], from: number): string[] {
  const findings: string[] = [];
  let next = from;
  for (const run of read) {
    if (run.counter < next)
      findings.push(`${reader} got record ${run.counter} again or out of order at offset ${run.offset}, after ${next - 1}`);
    for (const gap of subtract({ from: next, to: run.counter }, failed)) {
      findings.push(`${reader} did not get records ${gap.from} to ${gap.to - 1}, which lie before offset ${run.offset}`);
    }
    next = run.counter + run.count;
  }
  return findings;
}

function checkAcknowledged(reader: string, read: readonly Run[], acknowledged: readonly Run[], from: number): string[] {
  const findings: string[] = [];
  for (const batch of acknowledged) {
    const end = batch.counter + batch.count;
    for (const gap of subtract({ from: Math.max(from, batch.counter), to: end }, read)) {
      findings.push(`acknowledged records ${gap.from} to ${gap.to - 1} are lost to ${reader}`);
    }
    for (const run of read) {
      const first = Math.max(run.counter, batch.counter);
      if (batch.offset < 0 || first >= Math.min(run.counter + run.count, end)) continue;
      const promised = batch.offset + first - batch.counter;
      const found = run.offset + first - run.counter;
      if (promised !== found) findings.push(`record ${first} was acknowledged at offset ${promised}, ${reader} got it at ${found}`);
    }
  }
  return findings;
}

interface Range {
  readonly from: number;
  readonly to: number;
}

/** The parts of a range of counters that no run covers. */
function subtract(range: Range, runs: readonly Run[]): Range[] {
  const gaps: Range[] = [];
  let next = range.from;
  for (const run of [...runs].sort((a, b) => a.counter - b.counter)) {
    if (next >= range.to) break;
    if (run.counter + run.count <= next) continue;
    if (run.counter > next) gaps.push({ from: next, to: Math.min(run.counter, range.to) });
    next = run.counter + run.count;
  }
  if (next < range.to) gaps.push({ from: next, to: range.to });
  return gaps;
}
