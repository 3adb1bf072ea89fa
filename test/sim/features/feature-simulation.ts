/**
 * One seed with a random set of features. An operator gives random commands among faults, each to one topic. So the topics of a group
 * are soon in different stages of a link, and features meet in every order.
 *
 *   bun test/sim/features/feature-simulation.ts SEED [MINUTES] [FEATURE,FEATURE]
 */
import { SeededRandom } from "../../unit/support/seeded-random.ts";
import { pickWeighted } from "../faults/nemesis.ts";
import { type LinkResult, summarizeRegions } from "../links/link-simulation.ts";
import type { SimOptions } from "../simulation.ts";
import { checkTopic } from "./checks.ts";
import { COMMANDS, type Command, makeTopic } from "./commands.ts";
import { type Feature, Stage } from "./stage.ts";
import { createTenants } from "./tenants.ts";
import type { TopicModel } from "./topic-model.ts";

const NEW_TOPIC_PERCENT = 8;
const CALM_PERCENT = 25;

function giveCommand(stage: Stage, topic: TopicModel): void {
  const commands: Readonly<Record<string, Command>> = COMMANDS;
  const weights = Object.entries(commands).map(([name, { weight, needs, isPossible }]) => {
    const isAllowed = (needs === undefined || stage.features.has(needs)) && (isPossible?.(topic) ?? true);
    return [name, isAllowed ? weight : 0];
  });
  const name: string = pickWeighted(stage.random, Object.fromEntries(weights))!;
  topic.home.scheduler.remember(`COMMAND: ${name} of ${topic.name}, which is at home in ${topic.home.name}, and ${topic.away} elsewhere`);
  commands[name]!.run(stage, topic);
  stage.history.tally(name);
}

function run(stage: Stage, forMs: number): void {
  const { random, history, regions } = stage;
  const { east, west } = regions;
  east.scheduler.remember(`FEATURES: ${[...stage.features]}`);
  const hasTenants = stage.features.has("tenants");
  if (hasTenants) createTenants(stage);
  if (stage.features.has("links"))
    for (const region of [east, west]) region.linkFrom(stage.getOther(region), { topics: ["t?", "*.t?"], forwards: true });
  const topics = stage.topicNames.slice(0, hasTenants ? 2 : 1).map((name) => makeTopic(stage, name));
  for (let count = 0; history.nowMs < forMs && history.findings.length === 0; count++) {
    if (count % 10 === 0) stage.setFaults(!random.chance(CALM_PERCENT));
    const name = stage.topicNames[topics.length];
    if (name !== undefined && random.chance(NEW_TOPIC_PERCENT)) topics.push(makeTopic(stage, name));
    giveCommand(stage, random.pick(topics));
    east.run(random.nextInt(1_500));
  }
  if (history.findings.length > 0) return;
  stage.setFaults(false);
  for (const { brokers } of [east, west]) brokers.restart("last restart");
  for (const topic of topics) checkTopic(stage, topic);
}

/** By default the seed chooses the features. */
export function runFeatureSimulation({ seed, minutes = 2 }: SimOptions, features?: Feature[]): LinkResult {
  const stage = new Stage(seed, new SeededRandom(seed), features);
  return summarizeRegions(seed, stage.regions, () => run(stage, minutes * 60_000));
}

if (import.meta.main) {
  const [seed, minutes = "2", features] = Bun.argv.slice(2);
  const options = { seed: Number(seed), minutes: Number(minutes) };
  const { findings, recent, tallies, operations } = runFeatureSimulation(options, features?.split(",") as Feature[] | undefined);
  if (findings.length > 0) console.log(recent.filter((line) => !line.endsWith("(done)")).join("\n"));
  console.log(JSON.stringify({ operations, ...Object.fromEntries(tallies), findings }));
  process.exit(findings.length === 0 ? 0 : 1);
}
