/** One run of `weir bench`, from the check of its permissions to the removal of its topic. */
import { keepTrouble, nonRetryable, type Trouble } from "../base/trouble.ts";
import { KafkaClient } from "../client/kafka-client.ts";
import type { BenchLoad, BenchWorld } from "./bench-options.ts";
import type { BenchResult } from "./bench-result.ts";
import { BenchRun, type RunListener } from "./bench-run.ts";
import { completeLoad, createBenchTopic, expectRecordsFit, nameRun, removeNames } from "./bench-topic.ts";
import { Leaders } from "./load/leaders.ts";
import { PatientClient } from "./load/patient-client.ts";
import { type BenchNames, checkPermissions } from "./permissions.ts";

/**
 * The timeout for preparing a bench run, such as checking permissions and creating the topic. It is long because a new cluster creates its
 * internal topics on first use.
 */
const PREPARATION_MS = 60_000;
/**
 * How long the run tries to reach a broker after the bootstrap server has responded. A broker that is still unreachable then probably
 * advertises a wrong address.
 */
const UNREACHABLE_MS = 10_000;
const REMOVAL_MS = 60_000;

export interface BenchListener extends RunListener {
  /** Called when all clients are connected. The load begins when the returned promise resolves. */
  onBegin(names: BenchNames, load: BenchLoad): Promise<void>;
  /** Called when the records have been verified, before the topic is deleted. It may amend the result, and resolves with the final one. */
  onEnd(result: BenchResult): Promise<BenchResult>;
  /** Called if the run's topic or one of its consumer groups could not be deleted. */
  onLeftOver(names: BenchNames, trouble: Trouble): void;
}

export class Bench {
  readonly #world: BenchWorld;
  readonly #load: BenchLoad;
  readonly #listener: BenchListener;
  readonly #preparing = new AbortController();
  #run: BenchRun | undefined;
  /** The names of the run's topic and consumer groups. They are set only while the topic may exist, and so must be deleted at the end. */
  #names: BenchNames | undefined;
  #isCreating = false;
  #isLoading = false;
  #stopCount = 0;

  constructor(world: BenchWorld, load: BenchLoad, listener: BenchListener) {
    this.#world = world;
    this.#load = load;
    this.#listener = listener;
  }

  /** Rejects with a `Trouble` error if the load could not begin. Later failures are in the result. */
  async run(): Promise<BenchResult> {
    const { client: options } = this.#world;
    const client = new KafkaClient({ ...options, signal: this.#preparing.signal });
    const metadata = await client.retrying(() => client.metadata([])).finally(() => client.close());
    const load = completeLoad(this.#load, metadata.brokers.length);
    const names = nameRun(Buffer.from(options.random.fillBytes(new Uint8Array(4))).toString("hex"), load);
    const leaders = new Leaders(options, names.topic, load.partitions);
    leaders.take(metadata);
    const deadline = options.clock.schedule(PREPARATION_MS, () => this.#preparing.abort());
    const giveUpMs = options.clock.monotonicMs() + UNREACHABLE_MS;
    const patient = new PatientClient(leaders, this.#preparing.signal, ({ code }) => {
      if (code === "broker-unreachable" && !this.#isCreating && options.clock.monotonicMs() >= giveUpMs) this.#preparing.abort();
    });
    try {
      expectRecordsFit(load);
      const { mayReadSettings } = await patient.call((each) => checkPermissions(each, names));
      if (this.#stopCount > 0) throw interrupted("before the load began");
      const created = await this.#create(patient, names, load);
      expectRecordsFit(created);
      return await this.#runLoad(created, names, leaders, mayReadSettings);
    } catch (error) {
      throw this.#stopCount > 0 ? interrupted("before the load began") : error;
    } finally {
      deadline.cancel();
      this.#preparing.abort();
      this.#run?.close();
      if (this.#names !== undefined) await this.#remove(names, leaders);
      leaders.close();
    }
  }

  /**
   * Handles an interrupt. The first call stops the producers, and the second also stops the verification of the records. The topic is
   * removed in any case.
   */
  stop(): void {
    // The first interrupt does not abort a CreateTopics request in flight. Otherwise the cleanup's DeleteTopics could arrive before it, and
    // the topic would be left behind.
    if (!this.#isCreating || this.#stopCount > 0) this.#preparing.abort();
    if (this.#stopCount++ === 0 && this.#isLoading) this.#run?.interrupt();
    else this.#run?.fail(interrupted("before all records were read"));
  }

  /** Tells the listener which topic and consumer groups are left behind, because the process is about to exit without removing them. */
  abandon(): void {
    if (this.#names !== undefined) this.#listener.onLeftOver(this.#names, interrupted("before they were removed"));
  }

  async #create(patient: PatientClient, names: BenchNames, load: BenchLoad): Promise<BenchLoad> {
    let tries = 0;
    this.#names = names;
    this.#isCreating = true;
    try {
      return await patient.call((client) => {
        tries++;
        return createBenchTopic(client, names.topic, load);
      });
    } catch (error) {
      if (tries === 1 && !keepTrouble(error).retryable) this.#names = undefined;
      throw error;
    } finally {
      this.#isCreating = false;
    }
  }

  async #runLoad(load: BenchLoad, names: BenchNames, leaders: Leaders, mayReadSettings: boolean): Promise<BenchResult> {
    this.#run = new BenchRun(this.#world, load, names, leaders, mayReadSettings);
    leaders.onDeleted = () => this.#run?.fail(nonRetryable("topic-deleted", `the topic ${names.topic} was deleted during the run`));
    if (this.#stopCount === 0) await this.#run.prepare();
    if (this.#stopCount === 0) await this.#listener.onBegin(names, load);
    if (this.#stopCount > 0) throw interrupted("before the load began");
    this.#preparing.abort();
    this.#isLoading = true;
    return await this.#listener.onEnd(await this.#run.run(this.#listener));
  }

  async #remove(names: BenchNames, leaders: Leaders): Promise<void> {
    const ending = new AbortController();
    const deadline = this.#world.client.clock.schedule(REMOVAL_MS, () => ending.abort());
    const [trouble] = await removeNames(new PatientClient(leaders, ending.signal, () => {}), names);
    this.#names = undefined;
    if (trouble !== undefined) this.#listener.onLeftOver(names, trouble);
    deadline.cancel();
    ending.abort();
  }
}

const interrupted = (when: string): Trouble => nonRetryable("interrupted", `the run was interrupted ${when}`);
