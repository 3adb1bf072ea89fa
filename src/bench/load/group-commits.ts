/**
 * Commits the offsets of one reader to its consumer group, every five seconds. The reader does not join the group, like a consumer that
 * uses `assign()`.
 */
import { keepTrouble, Trouble } from "../../base/trouble.ts";
import { commitOffsets } from "../../client/admin/groups/committed-offsets.ts";
import { PatientClient } from "./patient-client.ts";
import type { TopicReader, TopicReaderOptions } from "./topic-reader.ts";

const COMMIT_EVERY_MS = 5_000;

type Options = Pick<TopicReaderOptions, "leaders" | "measurements" | "signal">;

export class GroupCommits {
  readonly #options: Options;
  readonly #reader: TopicReader;
  readonly #client: PatientClient;
  /** The time of the next offset commit, in milliseconds since the start of the run. It is infinite while a commit is in flight. */
  #commitMs = COMMIT_EVERY_MS;

  constructor(options: Options, reader: TopicReader) {
    this.#options = options;
    this.#reader = reader;
    this.#client = new PatientClient(options.leaders, options.signal, (trouble) => options.measurements.noteError(trouble));
  }

  /** Commits the initial offsets, which creates the consumer group before the load begins. Rejects with a Trouble. */
  prepare(): Promise<void> {
    return this.#commit();
  }

  tick(): void {
    if (this.#options.measurements.nowMs >= this.#commitMs) void this.#commitInBackground();
  }

  #commit(): Promise<void> {
    const [{ topic }, { group }] = [this.#options.leaders, this.#reader.check];
    const list = () => this.#reader.listPositions().map(({ partition, offset }) => ({ topic, partition, offset: BigInt(offset) }));
    return this.#client.call((client) =>
      commitOffsets(client, group, list(), `group ${group} was not committed`).catch((error: unknown) => {
        const { code, message } = keepTrouble(error);
        // The error is retried, because a group coordinator of Apache Kafka can learn of a new topic later than its leaders do.
        throw code === "unknown-topic-or-partition" ? new Trouble({ code, message, retryable: true }) : error;
      }),
    );
  }

  async #commitInBackground(): Promise<void> {
    const { measurements, signal } = this.#options;
    this.#commitMs = Number.POSITIVE_INFINITY;
    await this.#commit().catch((error: unknown) => signal.aborted || measurements.noteError(keepTrouble(error)));
    this.#commitMs = measurements.nowMs + COMMIT_EVERY_MS;
  }
}
