/**
 * What a broker remembers about one application. An application is all connections with the same user and client id. To bound the memory,
 * every list has a maximum length, and every text is truncated.
 *
 * Rates need no timer. Time is divided into periods of 30 s, and a rate is the mean of the previous period and the current one. When a
 * period is over, the next request or report closes it, and adds its rate to the application's history (`Trend`).
 */

import { BoundedMap } from "../../base/collections/bounded-map.ts";
import { sumSteps, TREND_STEP_MS, Trend } from "../../base/rates/trend.ts";
import { cutText as cutTo } from "../../base/text/cut-text.ts";
import {
  type ApplicationFields,
  type ClientErrorFields,
  type ClientHintFields,
  type ClientsRequest,
  type ClientTrendFields,
  MAX_NAME_CHARS,
} from "../../protocol/clients/clients-report.ts";
import type { ClientTopic } from "../../protocol/report-schemas.ts";
import type { Explanation } from "./explanation.ts";
import { Habits } from "./hints.ts";
import { MetadataRequests } from "./metadata-requests.ts";
import { UsedNames } from "./used-names.ts";
import type { WrittenRecords } from "./written-records.ts";

const PERIOD_MS = TREND_STEP_MS;
export const REMEMBERED_MS = 3_600_000;
/** How long a tuning hint (`hints.ts`) is still reported after the client last showed the behaviour that caused it. */
const HINT_MS = 300_000;
const MAX_ERRORS = 10;
const MAX_TOPICS = 50;
const MAX_VALUES = 5;
const MAX_TEXT_CHARS = 500;
/** The minimum interval at which the explanation of a repeated error is computed again. */
const EXPLAIN_EVERY_MS = 1_000;

export type ErrorKey = Pick<ClientErrorFields, "api" | "error" | "topic" | "group" | "transactionalId" | "isRoutine">;

interface RememberedError {
  readonly key: ErrorKey;
  explanation: Explanation;
  explainedMs: number;
  count: number;
  readonly firstMs: number;
  lastMs: number;
  /**
   * How often the error occurred in each recent period of 30 s. It is undefined for a routine error, one that clients handle themselves,
   * such as NOT_LEADER_OR_FOLLOWER.
   */
  readonly trend: Trend | undefined;
}

/** A counter, such as of bytes or requests. It has one value for the current 30 s period and one for the period before. */
class Amount {
  current = 0;
  previous = 0;

  endPeriod(keepsCurrent: boolean): void {
    this.previous = keepsCurrent ? this.current : 0;
    this.current = 0;
  }
}

/** A counter that also keeps its rate per second for each past 30 s period. */
class Total extends Amount {
  readonly perSecond = new Trend();
}

export class TopicUse {
  produced: Amount | undefined;
  fetched: Amount | undefined;
  written: WrittenRecords | undefined;
  lastMs = 0;
}

export const cutText = (text: string, maxChars = MAX_NAME_CHARS): string => cutTo(text, maxChars);

const NO_TOPICS: ReadonlyMap<string, TopicUse> = new Map();

const cutName = (name: string | null): string | null => name && cutText(name);

/**
 * The statistics and recent errors of one application, which is all connections with the same user and client id. All times in it come from
 * the monotonic clock.
 */
export class Application {
  readonly principal: string | null;
  readonly clientId: string | null;
  readonly software: string[] = [];
  readonly addresses: string[] = [];
  readonly listeners: string[] = [];
  readonly zones: string[] = [];
  readonly groups = new UsedNames();
  readonly transactionalIds = new UsedNames();
  /** The topics that were created automatically, because the application asked for their metadata. */
  readonly createdTopics = new UsedNames();
  readonly newProducers = new Trend();
  /** Whether the application has tried to consume, even without success. Looking up or joining a group counts as consuming. */
  hasConsumed = false;
  hasProduced = false;
  /**
   * Tracks the application's Metadata requests, to detect a client that reaches the bootstrap server but not the advertised addresses. It
   * becomes undefined with the first request that goes beyond bootstrapping, such as Produce or Fetch.
   */
  metadataRequests: MetadataRequests | undefined = new MetadataRequests();
  /** The time when the application last read or wrote a topic. */
  lastRecordsMs = Number.NEGATIVE_INFINITY;
  lastMs: number;
  habits = new Habits();
  readonly #firstMs: number;
  #connections = 0;
  readonly #pastConnections = new Trend();
  readonly #requests = new Total();
  readonly #producedBytes = new Total();
  readonly #fetchedBytes = new Total();
  readonly #throttledMs = new Total();
  #periodMs: number;
  #previousPeriodMs: number;
  /** The application is throttled until `untilMs`. The throttle time up to `countedMs` has already been added to `#throttledMs`. */
  #throttle: { countedMs: number; untilMs: number } | undefined;
  /** The application's use of each topic. The key is the topic's name or id, whichever the request has. */
  #topics: Map<string, TopicUse> | undefined;
  /** The distinct errors that the application has received, with the most recent one last. */
  #errors: RememberedError[] | undefined;
  #hints: Map<string, ClientHintFields & { readonly atMs: number }> | undefined;

  constructor(principal: string | null, clientId: string | null, nowMs: number) {
    this.principal = principal;
    this.clientId = clientId;
    this.lastMs = this.#firstMs = this.#periodMs = this.#previousPeriodMs = nowMs;
  }

  get connections(): number {
    return this.#connections;
  }

  get hasProblems(): boolean {
    return this.#hints !== undefined || this.#errors?.some(({ key }) => !key.isRoutine) === true;
  }

  get isWorking(): boolean {
    return this.metadataRequests === undefined;
  }

  get topics(): ReadonlyMap<string, TopicUse> {
    return this.#topics ?? NO_TOPICS;
  }

  /** Returns whether the application has used the topic, or has received an error for it. */
  hasTopic(name: string, topicId: string | undefined): boolean {
    const isUsed = this.#topics?.has(name) === true || (topicId !== undefined && this.#topics?.has(topicId) === true);
    return isUsed || this.#errors?.some(({ key }) => key.topic === name) === true;
  }

  /**
   * Adds `value` to `list`, which is the application's `software`, `addresses`, `listeners` or `zones`. A full list drops its oldest value.
   */
  remember(list: string[], value: string | undefined): void {
    if (value === undefined || list.includes(cutText(value))) return;
    if (list.push(cutText(value)) > MAX_VALUES) list.shift();
  }

  /** `change` is 1 for a connection that joins the application, and -1 for one that leaves it. */
  countConnection(change: 1 | -1, nowMs: number): void {
    this.#connections += change;
    this.#pastConnections.set(nowMs, this.#connections);
  }

  countRequest(nowMs: number): void {
    this.advance(nowMs);
    this.lastMs = nowMs;
    this.#requests.current++;
  }

  countRecords(topicKey: string, bytes: number, isProduced: boolean): TopicUse {
    this.#topics ??= new BoundedMap(MAX_TOPICS);
    let use = this.#topics.get(topicKey);
    if (use === undefined) {
      use = new TopicUse();
      this.#topics.set(topicKey, use);
    }
    use.lastMs = this.lastRecordsMs = this.lastMs;
    if (isProduced) {
      use.produced ??= new Amount();
      use.produced.current += bytes;
      this.#producedBytes.current += bytes;
    } else {
      use.fetched ??= new Amount();
      use.fetched.current += bytes;
      this.#fetchedBytes.current += bytes;
    }
    return use;
  }

  countThrottle(throttleMs: number, nowMs: number): void {
    this.advance(nowMs);
    this.#settleThrottle(nowMs);
    this.#throttle = { countedMs: nowMs, untilMs: Math.max(this.#throttle?.untilMs ?? 0, nowMs + throttleMs) };
    this.habits.isThrottled = true;
  }

  /**
   * Records an error that the application has received. Returns the explanation if `explain` was called, which happens at most once a
   * second for the same error. Otherwise it returns undefined.
   * If the list of errors is full, a routine error, such as NOT_LEADER_OR_FOLLOWER, never evicts a recent error that needs attention.
   */
  noteError(given: ErrorKey, count: number, nowMs: number, explain: () => Explanation): Explanation | undefined {
    const key = { ...given, topic: cutName(given.topic), group: cutName(given.group), transactionalId: cutName(given.transactionalId) };
    this.lastMs = Math.max(this.lastMs, nowMs);
    this.#errors ??= [];
    const errors = this.#errors;
    const index = errors.findIndex((each) => isSameError(each.key, key));
    if (index < 0 && errors.length >= MAX_ERRORS) {
      const spare = errors.findIndex((each) => each.key.isRoutine || nowMs - each.lastMs > REMEMBERED_MS);
      if (spare < 0 && key.isRoutine) return undefined;
      errors.splice(Math.max(0, spare), 1);
    }
    const known = index < 0 ? undefined : errors.splice(index, 1)[0];
    const isDue = known === undefined || nowMs - known.explainedMs >= EXPLAIN_EVERY_MS;
    const explanation = isDue ? cutExplanation(explain()) : known.explanation;
    const explainedMs = isDue ? nowMs : known.explainedMs;
    const { firstMs = nowMs, trend = key.isRoutine ? undefined : new Trend() } = known ?? {};
    trend?.add(nowMs, count);
    errors.push({ key, explanation, explainedMs, count: (known?.count ?? 0) + count, firstMs, lastMs: nowMs, trend });
    return isDue ? explanation : undefined;
  }

  /** Starts a new 30 s period for measuring the application's rates, if the current period is over. */
  advance(nowMs: number): void {
    if (nowMs - this.#periodMs >= PERIOD_MS) this.#endPeriod(nowMs);
  }

  /**
   * Builds the application's entry in the report of clients. `toWallMs` converts a monotonic time to wall-clock time. `findTopicName` takes
   * a topic's name or id, and returns undefined if the topic does not exist.
   */
  report(
    nowMs: number,
    toWallMs: (atMs: number) => number,
    findTopicName: (key: string) => string | undefined,
    trends?: ClientsRequest["trends"],
  ): ApplicationFields {
    this.advance(nowMs);
    this.#settleThrottle(nowMs);
    this.#collectHints(nowMs);
    const spanMs = Math.max(1_000, nowMs - this.#previousPeriodMs);
    const toRate = ({ current, previous }: Amount): number => (1000 * (current + previous)) / spanMs;
    const topics = new Map<string, ClientTopic>();
    for (const [key, use] of this.#topics ?? []) {
      const name = nowMs - use.lastMs > REMEMBERED_MS ? undefined : findTopicName(key);
      if (name === undefined) continue;
      // The same topic may be recorded under two keys, because a client may produce by topic name and fetch by topic id. Both are added up.
      const same = topics.get(name);
      const add = (rate: number | null = null, amount?: Amount): number | null =>
        amount === undefined ? rate : (rate ?? 0) + toRate(amount);
      const lastMs = Math.max(same?.lastMs ?? 0, toWallMs(use.lastMs));
      topics.set(name, {
        name,
        producedBytes: add(same?.producedBytes, use.produced),
        fetchedBytes: add(same?.fetchedBytes, use.fetched),
        lastMs,
      });
    }
    const errors = (this.#errors ?? []).filter(({ lastMs }) => nowMs - lastMs <= REMEMBERED_MS).toReversed();
    return {
      principal: this.principal,
      clientId: this.clientId,
      software: [...this.software],
      addresses: [...this.addresses],
      listeners: [...this.listeners],
      zones: [...this.zones],
      connections: this.connections,
      firstMs: toWallMs(this.#firstMs),
      lastMs: toWallMs(this.lastMs),
      rates: { producedBytes: toRate(this.#producedBytes), fetchedBytes: toRate(this.#fetchedBytes), requests: toRate(this.#requests) },
      throttledShare: Math.min(1, toRate(this.#throttledMs) / 1000),
      topics: [...topics.values()],
      errors: errors.map(({ key, explanation: { reason, remedy, consumerRemedy, unexplainedEpoch }, count, firstMs, lastMs, trend }) => ({
        ...key,
        reason,
        remedy: (this.hasConsumed && !this.hasProduced ? consumerRemedy : undefined) ?? remedy ?? null,
        ...(unexplainedEpoch !== undefined && { unexplainedEpoch }),
        ...(wasCreatedSince(key, findTopicName) && { reason: `${key.topic} did not exist yet`, remedy: null, isRoutine: true }),
        count,
        firstMs: toWallMs(firstMs),
        lastMs: toWallMs(lastMs),
        ...(trends !== undefined && trend !== undefined && { steps: trend.list(nowMs) }),
      })),
      hints: Array.from(this.#hints?.values() ?? [], ({ name, text }) => ({ name, text })),
      ...(this.metadataRequests !== undefined && { givenAddresses: this.metadataRequests.givenAddresses }),
      groups: this.groups.listSince(nowMs - REMEMBERED_MS),
      transactionalIds: this.transactionalIds.listSince(nowMs - REMEMBERED_MS),
      newProducers: sumSteps(this.newProducers.list(nowMs)),
      createdTopics: this.createdTopics.listSince(nowMs - REMEMBERED_MS).filter((name) => findTopicName(name) === name),
      ...(trends === "all" && { steps: this.#listSteps(nowMs, toRate) }),
    };
  }

  /**
   * Lists the history of the application's rates and counts, with one value for each 30 s period. The last period is not over yet, so its
   * value is the present rate.
   */
  #listSteps(nowMs: number, toRate: (amount: Amount) => number): ClientTrendFields {
    const listRates = (total: Total): number[] => [...total.perSecond.list(this.#periodMs).slice(0, -1), toRate(total)];
    return {
      connections: this.#pastConnections.list(nowMs),
      newProducers: this.newProducers.list(nowMs),
      producedBytes: listRates(this.#producedBytes),
      fetchedBytes: listRates(this.#fetchedBytes),
      requests: listRates(this.#requests),
      throttledShare: listRates(this.#throttledMs).map((ms) => Math.min(1, ms / 1000)),
    };
  }

  /**
   * Closes the current 30 s period of the rate counters, and starts the next. If the application was idle for a whole period after the
   * closed one, the counters of the previous period are set to 0.
   */
  #endPeriod(nowMs: number): void {
    const isRecent = nowMs - this.#periodMs < 2 * PERIOD_MS;
    const beginsMs = isRecent ? this.#periodMs + PERIOD_MS : nowMs - PERIOD_MS;
    this.#settleThrottle(beginsMs);
    this.#collectHints(this.lastMs);
    this.habits = new Habits();
    for (const total of [this.#requests, this.#producedBytes, this.#fetchedBytes, this.#throttledMs]) {
      total.perSecond.add(this.#periodMs, (1000 * total.current) / PERIOD_MS);
      total.endPeriod(isRecent);
    }
    for (const { produced, fetched } of this.#topics?.values() ?? []) {
      produced?.endPeriod(isRecent);
      fetched?.endPeriod(isRecent);
    }
    this.#previousPeriodMs = isRecent ? this.#periodMs : beginsMs;
    this.#periodMs = isRecent ? beginsMs : nowMs;
  }

  #settleThrottle(nowMs: number): void {
    const throttle = this.#throttle;
    if (throttle === undefined || nowMs <= throttle.countedMs) return;
    this.#throttledMs.current += Math.max(0, Math.min(nowMs, throttle.untilMs) - throttle.countedMs);
    throttle.countedMs = nowMs;
  }

  #collectHints(nowMs: number): void {
    for (const hint of this.habits.listHints()) {
      this.#hints ??= new Map();
      this.#hints.set(hint.name, { ...hint, atMs: this.lastMs });
    }
    for (const [name, { atMs }] of this.#hints ?? []) if (nowMs - atMs > HINT_MS) this.#hints?.delete(name);
    if (this.#hints?.size === 0) this.#hints = undefined;
  }
}

/**
 * Returns whether this error is a Metadata response about an unknown topic, and the topic exists now. Such an error is routine, because
 * Kafka Streams and Kafka Connect ask for a topic before they create it.
 */
function wasCreatedSince({ api, error, topic }: ErrorKey, findTopicName: (key: string) => string | undefined): boolean {
  return api === "Metadata" && error === "UNKNOWN_TOPIC_OR_PARTITION" && topic !== null && findTopicName(topic) === topic;
}

function isSameError(left: ErrorKey, right: ErrorKey): boolean {
  const isSameResource = left.topic === right.topic && left.group === right.group && left.transactionalId === right.transactionalId;
  return left.api === right.api && left.error === right.error && left.isRoutine === right.isRoutine && isSameResource;
}

function cutExplanation({ reason, remedy, consumerRemedy, unexplainedEpoch }: Explanation): Explanation {
  const cut = (text: string): string => cutText(text, MAX_TEXT_CHARS);
  return { reason: cut(reason), remedy: remedy && cut(remedy), consumerRemedy: consumerRemedy && cut(consumerRemedy), unexplainedEpoch };
}
