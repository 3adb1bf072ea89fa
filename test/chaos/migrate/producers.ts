/** An idempotent producer with its library's defaults, which sends numbered records to all partitions and can restart with another address. */
import { echoLibraries } from "../../conformance/support/echo-clients.ts";
import { LineProgram } from "../../support/line-program.ts";
import type { ServerKind } from "../cluster/brokers.ts";
import { waitUntil } from "../cluster/stage.ts";
import type { Placed } from "./check-records.ts";
import { nowMs, type Sides } from "./sides.ts";

export const LIBRARIES = ["java", "librdkafka", "franz-go"];
const VALUE_BYTES = 100;

export interface Acknowledgement extends Placed {
  readonly side: ServerKind;
  readonly topic: string;
  readonly sentMs: number;
  readonly atMs: number;
}

export const prepareEcho = (library: string): Promise<readonly string[]> => echoLibraries.find(({ name }) => name === library)!.prepare();

export class MovingProducer {
  readonly name: string;
  readonly acknowledgements: Acknowledgement[] = [];
  /** By record. */
  readonly sent = new Map<string, { readonly topic: string; readonly sentMs: number }>();
  readonly #sides: Sides;
  readonly #library: string;
  readonly #partitions: number;
  readonly #counts = new Map<string, number>();
  #program: LineProgram | undefined;
  #timer: Timer | undefined;
  #unanswered = 0;

  constructor(sides: Sides, library: string, partitions: number, name = library) {
    this.name = name;
    this.#sides = sides;
    this.#library = library;
    this.#partitions = partitions;
    sides.stack.defer(async () => {
      clearTimeout(this.#timer);
      await this.#program?.kill();
    });
  }

  countSent(topic: string): number {
    return this.#counts.get(topic) ?? 0;
  }

  async start(side: ServerKind): Promise<void> {
    const { clusters, findings, logs } = this.#sides;
    const command = [...(await prepareEcho(this.#library)), clusters[side].bootstrap, "-", `${this.#partitions}`, this.name, ""];
    const program = new LineProgram(command, (line) => {
      const [event, partition, value = "", offset] = line.split(" ");
      const record = value.split(".")[0]!;
      const place = { side, record, partition: Number(partition), offset: Number(offset) };
      this.#unanswered--;
      if (event === "acked") this.acknowledgements.push({ ...place, ...this.sent.get(record)!, atMs: nowMs() });
      else findings.push(`the producer ${this.name} at ${side}: ${line}`);
    });
    this.#program = program;
    logs.set(`producer-${this.name}-at-${side}`, () => program.errors);
  }

  /** Each topic has its own counter, so a topic's records must be answered before another topic is written. */
  send(topic: string): void {
    const record = `${this.name}-${this.countSent(topic)}`;
    this.#counts.set(topic, this.countSent(topic) + 1);
    this.sent.set(record, { topic, sentMs: nowMs() });
    this.#unanswered += this.#partitions;
    this.#program!.writeLine(`${record.padEnd(VALUE_BYTES, ".")} ${topic}`);
  }

  /** Once a first record is answered, it sends `rate` records a second, whatever the answers do. Each partition gets `burst` at a time. */
  async flow(topic: string, rate: number, burst = 1): Promise<void> {
    this.send(topic);
    await this.drain();
    let dueMs = nowMs();
    const step = (): void => {
      for (let count = 0; count < burst; count++) this.send(topic);
      dueMs += (1000 * burst * this.#partitions) / rate;
      this.#timer = setTimeout(step, Math.max(0, dueMs - nowMs()));
    };
    step();
  }

  /** Stops the flow, and waits for all answers. */
  async drain(): Promise<void> {
    clearTimeout(this.#timer);
    await waitUntil(`the producer ${this.name} has its answers`, async () => this.#unanswered === 0, { everyMs: 10 });
  }

  async stop(): Promise<void> {
    await this.drain();
    this.#program!.end();
    await this.#program!.exited;
  }
}
