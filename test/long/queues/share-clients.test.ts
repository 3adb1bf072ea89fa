/** The share consumers of Java, librdkafka and franz-go, in every mode that each has. */
import { expect, test } from "bun:test";
import { waitUntil } from "../../chaos/cluster/stage.ts";
import { type ShareLibrary, shareLibraries } from "../../conformance/support/share-clients.ts";
import { LineProgram } from "../../support/line-program.ts";
import { connectTo, createQueue, readStartOffsets } from "../../support/queues.ts";
import { produceValues } from "../../support/raw-client.ts";
import { TemporaryFolder } from "../../support/temporary.ts";
import { testIf } from "../../support/tools.ts";
import { hasWeir, WeirProcess, weirMissing } from "../../support/weir-process.ts";

const MAX_POLL_RECORDS = 10;
const BATCH_RECORDS = 25;
const DELIVERY_LIMIT = 3;
const SHORT_LOCK_MS = 3000;

interface Case {
  readonly name: string;
  readonly acquireMode: string;
  readonly ackMode: "implicit" | "explicit";
  /** One batch for each partition. */
  readonly batches: readonly (readonly string[])[];
  readonly settings: Readonly<Record<string, string>>;
}

function listCases({ acquireModes, canRenew }: ShareLibrary): Case[] {
  const fates = ["accept", "release", "accept", "reject", "accept", "accept", "poison"];
  const batches = [0, 1].map((partition) =>
    Array.from({ length: BATCH_RECORDS }, (_, at) => `${fates[at % fates.length]}-${partition}-${at}`),
  );
  const settings = { "share.delivery.count.limit": `${DELIVERY_LIMIT}` };
  const renewal = { batches: [["renew"]], settings: { "share.record.lock.duration.ms": `${SHORT_LOCK_MS}` } };
  return acquireModes.flatMap((acquireMode): Case[] => [
    { name: `${acquireMode}-implicit`, acquireMode, ackMode: "implicit", batches, settings },
    { name: `${acquireMode}-explicit`, acquireMode, ackMode: "explicit", batches, settings },
    ...(canRenew ? [{ name: `${acquireMode}-renew`, acquireMode, ackMode: "explicit" as const, ...renewal }] : []),
  ]);
}

/** `VALUE DELIVERY_COUNT` of each delivery. */
function expectDeliveries({ batches, ackMode }: Case): string[] {
  const timesOf = (value: string) => (value.startsWith("poison") ? DELIVERY_LIMIT : value.startsWith("release") ? 2 : 1);
  return batches
    .flat()
    .flatMap((value) => Array.from({ length: ackMode === "explicit" ? timesOf(value) : 1 }, (_, at) => `${value} ${at + 1}`));
}

async function consumeAll(bootstrap: string, library: ShareLibrary): Promise<void> {
  using connection = await connectTo(bootstrap);
  const cases = listCases(library).map((each) => ({ ...each, topic: each.name, group: each.name, partitions: each.batches.length }));
  for (const each of cases) {
    await createQueue(bootstrap, each, each.settings);
    for (const [partition, values] of each.batches.entries()) await produceValues(connection, each.topic, partition, values);
  }
  const lines: string[] = [];
  const linesOf = (prefix: string) => lines.filter((line) => line.startsWith(prefix)).map((line) => line.slice(prefix.length));
  const failures = () => lines.filter((line) => line.includes(" failed "));
  const args = [bootstrap, `${MAX_POLL_RECORDS}`, `${SHORT_LOCK_MS + 1000}`];
  const program = new LineProgram([...(await library.prepare()), ...args], (line) => lines.push(line));
  try {
    for (const { name, acquireMode, ackMode } of cases) program.writeLine(`${name} ${acquireMode} ${ackMode}`);
    for (const each of cases) {
      await waitUntil(`all records of ${each.name} have ended`, async () => {
        if (program.hasExited || failures().length > 0) return true;
        const starts = await readStartOffsets(connection, each);
        return each.batches.every((values, partition) => starts?.[partition] === values.length);
      });
    }
    program.end();
    expect(await program.exited, program.errors).toBe(0);
  } finally {
    await program.kill();
  }
  expect(failures()).toEqual([]);
  for (const each of cases) {
    expect(linesOf(`${each.name} got `).sort(), each.name).toEqual(expectDeliveries(each).sort());
    const largestPoll = Math.max(...linesOf(`${each.name} poll `).map(Number));
    if (each.batches.length === 1) continue;
    if (each.acquireMode === "record_limit") expect(largestPoll, each.name).toBe(MAX_POLL_RECORDS);
    else expect(largestPoll, each.name).toBeGreaterThanOrEqual(BATCH_RECORDS);
  }
}

for (const library of shareLibraries) {
  const whyNot = hasWeir ? library.missing : weirMissing;
  testIf(
    whyNot === undefined,
    whyNot ?? "",
    test.concurrent,
  )(`${library.name}: a share consumer gets a record again only after a release, and at most up to the delivery limit`, async () => {
    using folder = new TemporaryFolder("share-clients");
    const settings = {
      "group.share.min.record.lock.duration.ms": `${SHORT_LOCK_MS}`,
      "group.share.min.heartbeat.interval.ms": "200",
      "group.share.heartbeat.interval.ms": "200",
    };
    await using weir = await WeirProcess.start({ folder: folder.path, settings });
    await consumeAll(weir.bootstrap, library);
  });
}
