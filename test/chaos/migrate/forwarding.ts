/** What forwarding adds to an acknowledgement. Each library writes directly and through Weir at the same time, so both see the same noise. */
import { readMachineBusySeconds } from "../../bench/process-usage.ts";
import { compareRecords, findMisplaced, listDifferences } from "./check-records.ts";
import { type LoadOptions, TOPIC } from "./load.ts";
import { LIBRARIES, MovingProducer } from "./producers.ts";
import { formatPercentiles, nowMs, type Sides } from "./sides.ts";

/** The first ones also warm up the compilers. */
const WINDOWS = 5;

export async function measureForwarding(sides: Sides, { partitions, rate, burst, seconds }: LoadOptions): Promise<void> {
  await sides.run("kafka", `topic create ${TOPIC} --partitions ${partitions}`);
  await sides.createLink();
  const producers: MovingProducer[] = [];
  for (const library of LIBRARIES) {
    for (const side of ["kafka", "weir"] as const) {
      const producer = new MovingProducer(sides, library, partitions, `${library}-at-${side}`);
      producers.push(producer);
      await producer.start(side);
      await producer.flow(TOPIC, rate / (2 * LIBRARIES.length), burst);
    }
  }
  const windows: { fromMs: number; untilMs: number; busySeconds: number }[] = [];
  while (windows.length < WINDOWS) {
    const [fromMs, busyBefore] = [nowMs(), readMachineBusySeconds()];
    await Bun.sleep(seconds * 1000);
    windows.push({ fromMs, untilMs: nowMs(), busySeconds: readMachineBusySeconds() - busyBefore });
  }
  await Promise.all(producers.map((producer) => producer.stop()));

  const all = producers.flatMap(({ acknowledgements }) => acknowledgements);
  for (const { fromMs, untilMs, busySeconds } of windows) {
    const within = all.filter(({ sentMs }) => sentMs >= fromMs && sentMs < untilMs);
    const perSecond = (count: number): string => ((1000 * count) / (untilMs - fromMs)).toFixed(0);
    sides.say(`${perSecond(within.length)} records/s, the machine ${perSecond(100 * busySeconds)} % of one core`);
    for (const [side, title] of Object.entries({ kafka: "direct", weir: "forwarded" }))
      sides.say(`  ${title}: ${formatPercentiles(within.filter((each) => each.side === side).map(({ sentMs, atMs }) => atMs - sentMs))}`);
  }
  await sides.verify();
  const log = await sides.readLog("weir", TOPIC, partitions);
  const sent = new Map(producers.map((producer) => [producer.name, producer.countSent(TOPIC)]));
  const records = log.map((ofPartition) => ofPartition.values());
  sides.findings.push(...listDifferences("Weir's log", compareRecords(sent, records)));
  const wrong = findMisplaced(log, all);
  if (wrong.length > 0) sides.findings.push(`${wrong.length} acknowledgements name a wrong offset: ${JSON.stringify(wrong[0])}`);
}
