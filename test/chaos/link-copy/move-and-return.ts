/** The rest of a migration, after the applications at the source have ended: forwarding, a group's move, promotion and the way back. */
import { contentOf, readTopic } from "./readers.ts";
import { expectEqual, LINK, type Side, type Sides, say, until } from "./sides.ts";
import { TOPICS } from "./topics.ts";

const GROUP = "billing";
const RECORDS = 50;

async function readGroup({ view }: Side): Promise<readonly number[]> {
  const { offsets } = await view.readGroupOffsets(GROUP);
  return offsets.toSorted((left, right) => left.partition - right.partition).map(({ offset }) => offset);
}

/** Writes to partition 0 of every topic at Weir, and commits its end of "plain" there. */
async function work({ weir }: Sides, name: string): Promise<readonly string[]> {
  const lines = Array.from({ length: RECORDS }, (_, index) => `${name}-${index}:${name}`);
  for (const topic of TOPICS) await weir.run(`produce ${topic} --partition 0 --key-separator : --compression gzip`, lines.join("\n"));
  const offsets = [{ topic: "plain", partition: 0, offset: (await weir.view.readBounds("plain"))[0]!.end }];
  await until("the group commits at Weir", () => weir.view.writeGroupOffsets(GROUP, { isShare: false, offsets }).then(() => true));
  return lines;
}

async function expectAtSource(sides: Sides, what: string, lines: readonly string[]): Promise<void> {
  const { kafka, weir } = sides;
  for (const topic of TOPICS) {
    const [source, copy] = [(await readTopic(kafka, topic))[0]!.slice(-RECORDS), (await readTopic(weir, topic))[0]!.slice(-RECORDS)];
    expectEqual(sides, `${what} records of ${topic}`, source.map(contentOf), lines);
    expectEqual(sides, `offsets of the ${what} records of ${topic}`, copy, source);
  }
  expectEqual(sides, `the group's offsets after the ${what} records`, await readGroup(kafka), await readGroup(weir));
  say(`${what} records and the group's offsets are compared`);
}

export async function moveAndReturn(sides: Sides): Promise<void> {
  const { kafka, weir } = sides;
  const copied = await readGroup(weir);
  expectEqual(sides, "the group's copied offsets", copied, await readGroup(kafka));
  expectEqual(sides, "the group has read every partition", copied.filter((offset) => offset > 0).length, 3);
  const forwarded = await work(sides, "forwarded");
  await weir.run(`link return ${LINK} --group ${GROUP}`);
  await expectAtSource(sides, "forwarded", forwarded);
  await until("the topics can be promoted", () => weir.run(`link promote ${LINK} --all --dry-run`).then(() => true));
  await weir.run(`link promote ${LINK} --all`);
  const returned = await work(sides, "returned");
  // The second run must write nothing.
  for (let run = 0; run < 2; run++) await weir.run(`link return ${LINK} --all`);
  await expectAtSource(sides, "returned", returned);
}
