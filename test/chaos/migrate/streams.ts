/**
 * An exactly-once Kafka Streams application moves while its input flows. Its store is in memory, so it restores all state from the copied
 * changelog. Afterwards it continues at Kafka from where it stopped there, with the same inputs. That is the run that never moved.
 */
import { join } from "node:path";
import { StreamsCountChecker } from "../../conformance/kafka/applications/streams-check.ts";
import { buildStreams, startStreams } from "../../conformance/kafka/applications/streams-program.ts";
import { groupPartitions, threads } from "../../conformance/kafka/applications/streams-run.ts";
import type { LineProgram } from "../../support/line-program.ts";
import type { ServerKind } from "../cluster/brokers.ts";
import { waitUntil } from "../cluster/stage.ts";
import { formatSeconds, nowMs, type Sides } from "./sides.ts";

export interface StreamsMove {
  /** Inputs a second. */
  readonly rate: number;
  /** Of each stage. */
  readonly seconds: number;
  /** The application's `group.protocol`. */
  readonly protocol: string;
}

const INPUT_PARTITIONS = 6;
const KEYS = 1000;
const STEP_MS = 100;
const CLOSE_MS = 30_000;

function startProgram(sides: Sides, verb: string, side: ServerKind, args: readonly unknown[], sink: (line: string) => void): LineProgram {
  const program = startStreams("StreamsCount", [verb, sides.clusters[side].bootstrap, ...args.map(String)], sink);
  sides.stack.defer(() => program.kill());
  sides.logs.set(`streams-${verb}-at-${side}`, () => program.errors);
  return program;
}

/** Writes the inputs from `first` on. */
class Input {
  count: number;
  readonly #program: LineProgram;
  #produced = -1;
  #timer: Timer | undefined;

  constructor(sides: Sides, side: ServerKind, first: number) {
    this.count = first;
    this.#program = startProgram(sides, "produce", side, [INPUT_PARTITIONS, first], (line) => {
      this.#produced = Number(line.split(" ")[1]);
    });
    sides.stack.defer(() => clearInterval(this.#timer));
  }

  add(count: number): void {
    this.count += count;
    this.#program.writeLine(`${this.count}`);
  }

  flow(rate: number): this {
    this.#timer = setInterval(() => this.add(Math.ceil((rate * STEP_MS) / 1000)), STEP_MS);
    return this;
  }

  /** Answers the number of all inputs. */
  async drain(): Promise<number> {
    clearInterval(this.#timer);
    this.add(0);
    await waitUntil("the inputs are written", async () => this.#produced === this.count);
    return this.count;
  }
}

/** Follows the committed results. */
class Output {
  readonly checker = new StreamsCountChecker();
  /** By key: its partition, count and sum. */
  readonly totals = new Map<string, string>();
  longestPauseMs = 0;
  #lastMs: number | undefined;

  constructor(sides: Sides, side: ServerKind) {
    startProgram(sides, "read", side, [groupPartitions, "follow"], (line) => {
      const [, partition, , key = "", count, sum] = line.split(" ");
      this.checker.take(line);
      this.totals.set(key, `${partition} ${count} ${sum}`);
      this.longestPauseMs = Math.max(this.longestPauseMs, nowMs() - (this.#lastMs ?? nowMs()));
      this.#lastMs = nowMs();
    });
  }

  async reach(count: number): Promise<void> {
    await waitUntil(`${count} inputs are counted`, async () => this.checker.count >= count);
  }
}

export async function moveStreams(sides: Sides, { rate, seconds, protocol }: StreamsMove): Promise<void> {
  const { findings, say } = sides;
  const rest = () => Bun.sleep(seconds * 1000);
  const startApplication = (side: ServerKind): LineProgram => {
    const args = [threads, join(sides.folder, `state-${side}`), KEYS, groupPartitions, protocol, side];
    return startProgram(sides, "run", side, args, (line) => {
      if (line.startsWith("replaced")) findings.push(`a thread of the application at ${side} has died: ${line}`);
      else say(`the application at ${side}: ${line}`);
    });
  };
  await buildStreams("StreamsCount");
  await sides.run("kafka", `topic create in --partitions ${INPUT_PARTITIONS}`);
  await sides.run("kafka", `topic create out --partitions ${groupPartitions}`);
  const atKafka = startApplication("kafka");
  const oldInput = new Input(sides, "kafka", 0).flow(rate);
  await waitUntil("the application has its changelog", async () => (await sides.run("kafka", "topic list")).includes("changelog"), {
    everyMs: 1000,
  });
  await rest();
  await sides.createLink();
  const moved = new Output(sides, "weir");
  await moved.reach(oldInput.count);
  await sides.verify();

  moved.longestPauseMs = 0;
  say("the application stops at Kafka");
  await atKafka.stop(CLOSE_MS);
  await sides.promote("--topic out --topic count-*");
  const atWeir = startApplication("weir");
  await moved.reach(oldInput.count);
  say(`longest pause of the results: ${formatSeconds(moved.longestPauseMs)}`);

  const input = new Input(sides, "weir", await oldInput.drain()).flow(rate);
  await rest();
  // The run at Kafka must know which inputs it lacks.
  const forwarded = await input.drain();
  await sides.promote("--all");
  input.flow(rate);
  await sides.verify();
  await sides.deleteLink();
  await rest();
  const records = await input.drain();
  await moved.reach(records);
  await atWeir.stop(CLOSE_MS);

  const stayed = new Output(sides, "kafka");
  startApplication("kafka");
  new Input(sides, "kafka", forwarded).add(records - forwarded);
  await stayed.reach(records);
  for (const [name, { checker }] of Object.entries({ moved, stayed }))
    findings.push(...checker.finish(records, KEYS).map((finding) => `the run that ${name}: ${finding}`));
  const differing = [...stayed.totals].filter(([key, total]) => moved.totals.get(key) !== total).length;
  if (differing > 0) findings.push(`${differing} keys have other results than in the run that stayed`);
  say(`${records} inputs: ${differing} of ${stayed.totals.size} keys have other results than in the run that stayed`);
}
