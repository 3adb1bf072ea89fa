/** The steps of docs/migration.md under load. Producers and members restart one by one, in the order that the seed gives. */
import { seededRandom } from "../../support/corpus.ts";
import { Load, type LoadOptions } from "./load.ts";
import { formatSeconds, nowMs, type Sides } from "./sides.ts";

export async function moveByLink(sides: Sides, options: LoadOptions): Promise<void> {
  const load = new Load(sides, options);
  const rest = () => Bun.sleep(options.seconds * 100);
  const printPause = async (during: string, step: () => Promise<void>): Promise<void> => {
    const fromMs = nowMs();
    await step();
    await rest();
    const acknowledged = await load.listAcknowledgements(fromMs, nowMs());
    const pauseMs = acknowledged.reduce((longest, { sentMs, atMs }) => Math.max(longest, atMs - sentMs), 0);
    sides.say(`longest wait for an acknowledgement during ${during}: ${formatSeconds(pauseMs)}`);
  };

  await load.start();
  await load.measure("before the link");
  await sides.createLink();
  await load.follow();
  await sides.verify();
  await load.measure("producers at Kafka");

  for (const move of shuffle(listMoves(sides, load), seededRandom(options.seed))) {
    await move();
    await rest();
  }
  await load.awaitMembers("weir");
  await load.measure("producers at Weir, forwarded");

  await printPause("the promotion", () => sides.promote("--all"));
  await sides.verify();
  await printPause("the deletion of the link", () => sides.deleteLink());
  await load.measure("producers at Weir, promoted");
  await load.stop("weir");
  await load.judge();
}

function listMoves(sides: Sides, load: Load): (() => Promise<void>)[] {
  const producers = load.producers.map((producer) => async () => {
    sides.say(`the producer ${producer.name} moves`);
    await producer.stop();
    await load.startProducer(producer, "weir");
  });
  const members = load.groups.flatMap((group) => {
    let atKafka = group.kinds.length;
    return group.kinds.map((kind) => async () => {
      sides.say(`${kind.client} of the group ${group.name} moves`);
      if (group.findFirstReadMs("weir") !== undefined) sides.findings.push(`the group ${group.name} reads in both clusters`);
      await group.stop(kind);
      group.start(kind, "weir");
      if (--atKafka === 0) await load.awaitMoved(group);
    });
  });
  return [...producers, ...members];
}

function shuffle<Item>(items: readonly Item[], random: () => number): Item[] {
  const ranked = items.map((item) => ({ item, rank: random() }));
  return ranked.sort((a, b) => a.rank - b.rank).map(({ item }) => item);
}
