// Watches: src/api/fetch src/recovery test/conformance/support/gap-readers.ts
/** Every client library reads compacted, forked, restored and abandoned logs: both isolation levels, from the start, from a gap, by time. */
import { afterAll, describe, expect } from "bun:test";
import { GAP_LOGS, startOverGaps, timeOf, unpackEarlierGapLogs, writeGapLogs } from "../../conformance/support/gap-logs.ts";
import { type GapReader, gapReaders } from "../../conformance/support/gap-readers.ts";
import { TemporaryFolder } from "../../support/temporary.ts";
import { testIf } from "../../support/tools.ts";
import { hasWeir, type WeirProcess, weirMissing } from "../../support/weir-process.ts";

const LARGE = 1 << 20;

/** The reads, and the lines that a reader must print for them. */
function listReads({ showsAborted = false }: GapReader): ReadonlyMap<string, string> {
  const reads = new Map<string, string>();
  for (const { topic, committed, aborted = [], inGap, end } of GAP_LOGS) {
    for (const isolation of ["read_committed", "read_uncommitted"]) {
      const visible = isolation === "read_committed" && !showsAborted ? committed : [...committed, ...aborted].sort((a, b) => a - b);
      const starts = [
        ["offset", 0, LARGE],
        ["offset", 0, 1],
        ["offset", inGap, isolation === "read_committed" ? 1 : LARGE],
        ["time", inGap, LARGE],
      ] as const;
      for (const [kind, from, maxBytes] of starts) {
        const offsets = visible.filter((offset) => offset >= from);
        const read = [topic, isolation, kind, kind === "time" ? timeOf(from) : from, maxBytes, offsets.at(-1) ?? -1, end].join(",");
        reads.set(read, `${read}=${offsets.join(",")}`);
      }
    }
  }
  return reads;
}

describe.each([
  ["this release", writeGapLogs],
  ["df883b9", unpackEarlierGapLogs],
])("logs of %s", (_writer, fill) => {
  let folder: TemporaryFolder | undefined;
  let started: Promise<WeirProcess> | undefined;
  const start = async (): Promise<WeirProcess> => {
    folder = new TemporaryFolder("gaps");
    await fill(folder.path);
    return await startOverGaps(folder.path);
  };
  afterAll(async () => {
    using _folder = folder;
    await (await started)?.kill();
  });

  for (const reader of gapReaders) {
    const missing = hasWeir ? reader.missing : weirMissing;
    testIf(missing === undefined, missing ?? "")(
      `${reader.name} gets each record once`,
      async () => {
        started ??= start();
        const reads = listReads(reader);
        const lines = await reader.read([(await started).bootstrap, ...reads.keys()]);
        expect(lines.toSorted()).toEqual([...reads.values()].sort());
      },
      600_000,
    );
  }
});
