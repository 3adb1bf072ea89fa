/**
 * Makes the object keys of one writer, and knows which of them are unsettled: neither committed nor written off. The lowest of these is
 * the writer's settled count (`metadata/tables/settled-counts.ts`), which travels to the controller with the changes that settle later keys.
 */
import type { Clock } from "../base/clock.ts";
import { type PeriodicTask, PeriodicTasks } from "../base/periodic.ts";
import type { Random } from "../base/random.ts";
import { ignoreTrouble } from "../base/trouble.ts";
import { parseWriterKey } from "../metadata/log/keys.ts";
import type { MetadataLog } from "../metadata/log/metadata-log.ts";
import { getSettledCount, type Writer } from "../metadata/tables/settled-counts.ts";
import { type MakeObjectKey, makeObjectKeys } from "../storage/upload/object-keys.ts";
import type { BrokerChannel } from "./broker-channel.ts";
import type { Change, ChangeOutcome } from "./changes.ts";

export interface KeyLedgerDependencies {
  readonly log: Pick<MetadataLog, "image" | "onImage">;
  readonly channel: Pick<BrokerChannel, "submit">;
  readonly writer: Writer;
  readonly clock: Clock;
  readonly random: Random;
  readonly onBug: (error: unknown) => void;
}

/** A change that commits an object or writes it off. */
export type ObjectChange = Extract<Change, { readonly objectKey: string; readonly kind: Exclude<Change["kind"], "page-in"> }>;

/** The count travels with other changes at most so often. */
const REPORT_EVERY_MS = 5_000;
/** Without other changes it takes a request of its own after this time. */
const REPORT_ALONE_AFTER_MS = 30_000;

export class KeyLedger {
  readonly #deps: KeyLedgerDependencies;
  readonly #makeKey: MakeObjectKey;
  readonly #tasks: PeriodicTasks;
  readonly #loneReports: PeriodicTask;
  /** Keys without their suffixes, by count, in rising order. */
  readonly #unsettled = new Map<number, string>();
  #nextCount = 1;
  #reportedMs = Number.NEGATIVE_INFINITY;

  constructor(dependencies: KeyLedgerDependencies) {
    const { writer, random, log } = dependencies;
    this.#deps = dependencies;
    this.#makeKey = makeObjectKeys(writer.brokerEpoch, writer.walId, random);
    this.#tasks = new PeriodicTasks(dependencies);
    // One key waits for the next change. Otherwise each upload of a quiet cluster would cost a second slot.
    this.#loneReports = this.#tasks.every(
      () => (this.#countUnreported() > 1 ? REPORT_ALONE_AFTER_MS : undefined),
      () => this.#report(),
    );
    // The format may have been raised.
    log.onImage(() => this.#loneReports.wake());
  }

  /** The caller may add suffixes. */
  make(): string {
    const key = this.#makeKey();
    this.#unsettled.set(this.#nextCount++, key);
    return key;
  }

  /** Rejects like `BrokerChannel.submit`. */
  async submit(change: ObjectChange): Promise<ChangeOutcome> {
    const { channel, clock, log, onBug } = this.#deps;
    const answer = channel.submit(change);
    if (clock.monotonicMs() - this.#reportedMs >= REPORT_EVERY_MS) this.#report().catch(onBug);
    const outcome = await answer;
    if (outcome.kind !== "refused" || log.image.getObject(change.objectKey) !== undefined) this.#settle(change.objectKey);
    return outcome;
  }

  close(): void {
    this.#tasks.close();
  }

  get #settledCount(): number {
    return this.#unsettled.keys().next().value ?? this.#nextCount;
  }

  /** 0 below the format that has counts. The first key has the count 1. */
  #countUnreported(): number {
    const stored = getSettledCount(this.#deps.log.image, this.#deps.writer);
    return stored === undefined ? 0 : this.#settledCount - Math.max(1, stored);
  }

  #settle(key: string): void {
    const count = parseWriterKey(key)?.count ?? 0;
    const made = this.#unsettled.get(count);
    if (made !== undefined && key.startsWith(made)) this.#unsettled.delete(count);
    this.#loneReports.reschedule();
  }

  async #report(): Promise<void> {
    if (this.#countUnreported() <= 0) return;
    this.#reportedMs = this.#deps.clock.monotonicMs();
    await this.#deps.channel.submit({ kind: "settle", count: this.#settledCount }).catch(ignoreTrouble);
  }
}
