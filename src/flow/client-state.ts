/**
 * Tracks all state that clients can make a broker keep in memory, such as producer ids, groups and connections. It knows how much there is
 * of each kind, its limit, and which application has the most.
 *
 * A kind either has a budget of bytes or items here (`state/state-budget.ts`), or is limited elsewhere and only reported here. The module
 * that keeps the state calls `identify` to find the application, asks the budget before the state grows, and tells the budget of each
 * change. Decision 0071 in docs/decisions has the reasons.
 */

import type { Clock } from "../base/clock.ts";
import { getStateNoun } from "../telemetry/state-nouns.ts";
import type { Logger, Metrics } from "../telemetry/telemetry.ts";
import { StateBudget } from "./state/state-budget.ts";
import { StateLimit } from "./state/state-limit.ts";
import { joinNames, MAX_OWNERS, type OwnerName, type StateClient, type StateOwner, StateOwners, toFamily } from "./state/state-owners.ts";

/** The kinds of client state that have a memory budget. Each maps to the advice that an application gets when it is rejected. */
const BUDGETED_KINDS = {
  producers: "Reuse one producer instead of creating one for each request",
  transactional_ids: "Reuse transactional ids instead of creating one for each transaction",
  groups: "Reuse group ids, and delete the groups that are no longer used",
  members: "Close the consumers that are no longer used",
  offsets: "Reuse group ids, and delete the groups that are no longer used",
  share_state: "Reuse share groups, and delete those that are no longer used",
} as const;

/**
 * The kinds of client state that are limited by their number, each with the advice for a rejected application. Such state ends with its
 * client's connection or session, so a failover adds none. It does not count towards the total memory limit.
 */
const COUNTED_KINDS = {
  connections: "Reuse clients, and close those that are no longer used",
  share_sessions: "Close the consumers that are no longer used",
  fetch_partitions: "Close the consumers that are no longer used",
} as const;

const OVERCOMMIT = "An operator can raise memory.overcommit.factor, at the risk that the broker runs out of memory";
/** How an operator raises the limit of each counted kind. The kinds with a memory budget all have OVERCOMMIT. */
const WAYS_BACK: Readonly<Record<CountedKind, string>> = {
  connections: "An operator can set another limit with max.connections",
  share_sessions: "An operator can raise group.share.max.share.sessions",
  fetch_partitions: OVERCOMMIT,
};

const KINDS = { ...BUDGETED_KINDS, ...COUNTED_KINDS };

type CountedKind = keyof typeof COUNTED_KINDS;
export type BudgetedKind = keyof typeof BUDGETED_KINDS;
export type ClientStateLimits = Readonly<Record<BudgetedKind | "total", number>>;

/** For this long after a logged rejection, reports name the rejected application. */
const REJECTED_MS = 300_000;
const LOG_INTERVAL_MS = 60_000;
/**
 * A report names the application that has the most of a kind of client state. It does so only if that application has at least this
 * fraction of the state, or was rejected. A smaller fraction proves little, because state that was loaded from a log has no known
 * application.
 */
const NAMED_SHARE = 1 / 4;
/** While a kind of state uses less than this share of its limit, and nothing was rejected, reports name no application for it. */
const SEARCHED_SHARE = 1 / 2;

export interface ClientStateOptions {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly metrics: Metrics;
  /** The memory limit in bytes for each kind of client state, and for their total. */
  readonly limits: ClientStateLimits;
}

/** A kind of client state that is only reported here. Another module limits it, or it has no limit. */
export interface ObservedKind {
  /**
   * Returns the current usage. `limitItems` or `limitBytes` is undefined if there is no such limit. `rejections` is the total since the
   * broker started.
   */
  read(): Pick<KindUsage, "items" | "bytes" | "limitItems" | "limitBytes" | "rejections">;
  /** Lists the applications that have this kind of client state, each with its number of items. An application may appear several times. */
  listOwners?(): Iterable<readonly [owner: OwnerName, items: number]>;
  /** Finds the topic that has the most, for a kind that belongs to partitions and not to applications. */
  findTopic?(): KindUsage["topic"];
}

export interface KindUsage {
  readonly kind: string;
  readonly items: number;
  readonly bytes?: number | undefined;
  readonly limitItems?: number | undefined;
  readonly limitBytes?: number | undefined;
  readonly rejections?: number | undefined;
  /**
   * The application that has the most of this kind of client state. If any applications were rejected in the last 5 minutes, only those are
   * considered.
   */
  readonly application?: (OwnerName & { readonly items: number; readonly isRejected: boolean }) | undefined;
  readonly topic?: { readonly name: string; readonly items: number } | undefined;
}

interface Holding {
  name: OwnerName;
  items: number;
  /** The amount by which applications are ranked: bytes if the kind of state has a memory budget, or else the number of items. */
  weight: number;
  isRejected: boolean;
}

interface Rejections {
  count: number;
  /** By application, when its rejection was last logged. */
  readonly lastMs: Map<StateOwner, number>;
}

export class ClientState {
  readonly budgets: Readonly<Record<BudgetedKind, StateBudget>>;
  readonly #options: ClientStateOptions;
  readonly #owners: StateOwners;
  readonly #all: readonly StateBudget[];
  readonly #total: StateLimit;
  readonly #counted = new Map<string, StateBudget>();
  readonly #rejections = new Map<string, Rejections>();
  readonly #observed = new Map<string, ObservedKind>();
  readonly #getHost = (owner: StateOwner): string => this.#owners.getHost(owner);

  constructor(options: ClientStateOptions) {
    this.#options = options;
    this.#total = new StateLimit(options.limits.total, this.#getHost);
    const open = (kind: BudgetedKind): StateBudget =>
      new StateBudget(options.limits[kind], {
        total: this.#total,
        getHost: this.#getHost,
        onRejected: (owner) => this.#noteRejected(kind, owner),
        explain: (owner) => this.#explain(kind, owner),
      });
    const kinds = Object.keys(BUDGETED_KINDS) as BudgetedKind[];
    this.budgets = Object.fromEntries(kinds.map((kind) => [kind, open(kind)])) as Record<BudgetedKind, StateBudget>;
    this.#all = Object.values(this.budgets);
    this.#owners = new StateOwners(
      options.clock,
      (owner) =>
        [...this.#all, ...this.#counted.values()].some(({ bytesByOwner }) => bytesByOwner[owner] !== 0) || this.#wasRejected(owner),
    );
    this.#declareMetrics(options.metrics);
  }

  /** Returns the application of a request. `client` is its connection. */
  identify(client: StateClient, clientId: string | null): StateOwner {
    return this.#owners.identify(client, clientId);
  }

  /**
   * Creates the budget for a kind of client state that is limited by its number, such as connections. `StateBudget` counts bytes, so each
   * item counts as one byte. If an operator has set an explicit limit, `tryGetSetLimit` returns it for the report, and the caller enforces
   * it.
   */
  count(kind: CountedKind, limitItems: number, tryGetSetLimit?: () => number | undefined): StateBudget {
    const budget = new StateBudget(limitItems, {
      // Sessions take a small part of the memory, so they can have a larger reserve.
      reserveShare: kind === "connections" ? undefined : 1 / 4,
      getHost: this.#getHost,
      onRejected: (owner) => this.#noteRejected(kind, owner),
      explain: (owner) => this.#explain(kind, owner),
    });
    this.#counted.set(kind, budget);
    this.observe(kind, {
      read: () => ({
        items: budget.items,
        limitItems: tryGetSetLimit?.() ?? limitItems,
        rejections: this.#rejections.get(kind)?.count ?? 0,
      }),
    });
    return budget;
  }

  observe(kind: string, source: ObservedKind): void {
    this.#observed.set(kind, source);
  }

  /** Returns the usage of each kind of client state. The kind `total` is the sum of the kinds with a memory budget. */
  report(): KindUsage[] {
    return this.#measure().map((usage) => ({ ...usage, application: this.#findApplication(usage), topic: this.#findTopic(usage) }));
  }

  #findTopic({ kind, items, limitItems = Number.POSITIVE_INFINITY }: KindUsage): KindUsage["topic"] {
    return items < limitItems * SEARCHED_SHARE ? undefined : this.#observed.get(kind)?.findTopic?.();
  }

  /**
   * Returns whether a limit on client state has rejected this application in the last `REJECTED_MS`. If so, its numeric id `owner` must not
   * be reused yet, or reports would attribute the rejection to another application.
   */
  #wasRejected(owner: StateOwner): boolean {
    const sinceMs = this.#options.clock.monotonicMs() - REJECTED_MS;
    return this.#rejections.values().some(({ lastMs }) => (lastMs.get(owner) ?? sinceMs) > sinceMs);
  }

  #measure(): KindUsage[] {
    const budgeted = Object.entries(this.budgets).map(([kind, { items, bytes, limitBytes }]) => {
      return { kind, items, bytes, limitBytes, rejections: this.#rejections.get(kind)?.count ?? 0 };
    });
    const items = budgeted.reduce((sum, usage) => sum + usage.items, 0);
    const total = { kind: "total", items, bytes: this.#total.bytes, limitBytes: this.#options.limits.total };
    return [...budgeted, total, ...Array.from(this.#observed, ([kind, source]) => ({ kind, ...source.read() }))];
  }

  *#listHoldings(kind: string): Iterable<Holding> {
    for (const [name, items] of this.#observed.get(kind)?.listOwners?.() ?? []) yield { name, items, weight: items, isRejected: false };
    const nowMs = this.#options.clock.monotonicMs();
    const rejectedMs = this.#rejections.get(kind)?.lastMs;
    for (const [budgeted, { itemsByOwner, bytesByOwner }] of [...Object.entries(this.budgets), ...this.#counted]) {
      if (kind === "total" ? this.#counted.has(budgeted) : kind !== budgeted) continue;
      for (let owner = 0; owner < MAX_OWNERS; owner++) {
        const isRejected = nowMs - (rejectedMs?.get(owner) ?? Number.NEGATIVE_INFINITY) < REJECTED_MS;
        const name = isRejected || bytesByOwner[owner]! > 0 ? this.#owners.tryGetName(owner) : undefined;
        if (name !== undefined) yield { name, items: itemsByOwner[owner]!, weight: bytesByOwner[owner]!, isRejected };
      }
    }
  }

  #findApplication(usage: KindUsage): KindUsage["application"] {
    const { kind, items, bytes = items, limitItems, limitBytes = limitItems ?? 0, rejections = 0 } = usage;
    // While usage is low, do not search for the application that has the most of this state. The search costs milliseconds, and the console
    // asks every few seconds.
    if (bytes < limitBytes * SEARCHED_SHARE && rejections === 0) return undefined;
    const families = new Map<string, Holding>();
    for (const holding of this.#listHoldings(kind)) {
      const family = families.getOrInsert(toFamily(holding.name), { ...holding, items: 0, weight: 0 });
      family.name = joinNames(family.name, holding.name);
      family.items += holding.items;
      family.weight += holding.weight;
      family.isRejected ||= holding.isRejected;
    }
    const [most] = [...families.values()].sort((a, b) => Number(b.isRejected) - Number(a.isRejected) || b.weight - a.weight);
    if (most === undefined || (!most.isRejected && most.weight < bytes * NAMED_SHARE)) return undefined;
    return { ...most.name, items: most.items, isRejected: most.isRejected };
  }

  #noteRejected(kind: BudgetedKind | CountedKind, owner: StateOwner): void {
    const nowMs = this.#options.clock.monotonicMs();
    const rejections = this.#rejections.getOrInsertComputed(kind, () => ({ count: 0, lastMs: new Map() }));
    rejections.count++;
    // Each application gets its own line. Otherwise the careless one would hide all others that wait.
    if (nowMs - (rejections.lastMs.get(owner) ?? Number.NEGATIVE_INFINITY) < LOG_INTERVAL_MS) return;
    rejections.lastMs.set(owner, nowMs);
    const { principal, clientId, host } = this.#owners.tryGetName(owner) ?? {};
    const fields = { kind, principal, client: clientId, host, rejections: rejections.count };
    this.#options.logger.warn("client-state.rejected", this.#explain(kind, owner), fields);
  }

  #explain(kind: BudgetedKind | CountedKind, owner: StateOwner): string {
    const [noun, remedy] = [getStateNoun(kind), KINDS[kind]];
    const counted = this.#counted.get(kind);
    const count = (counted ?? this.budgets[kind as BudgetedKind]).itemsByOwner[owner];
    const added = count === 0 ? "" : `, and this application has added ${count} of them`;
    if (counted !== undefined)
      return `The broker has reached its limit of ${counted.limitBytes} ${noun}${added}. ${remedy}. ${WAYS_BACK[kind as CountedKind]}.`;
    return `The broker's memory for ${noun} is full${added}. ${remedy}, or give the broker more memory. ${OVERCOMMIT}.`;
  }

  #declareMetrics(metrics: Metrics): void {
    const declare = (name: string, help: string, field: Exclude<keyof KindUsage, "kind" | "application" | "topic">): void =>
      metrics.observedSeries(name, help, ["kind"], () =>
        this.#measure().flatMap(({ kind, [field]: value }) => (value === undefined ? [] : [{ labels: { kind }, value }])),
      );
    metrics.observedGauge(
      "weir_producer_entries",
      "Producers that the open partitions remember. A producer counts once in each.",
      () => this.budgets.producers.items,
    );
    declare(
      "weir_application_state_items",
      "What clients make this broker keep, such as producer entries, groups and connections.",
      "items",
    );
    declare("weir_application_state_bytes", "The estimated memory of that state.", "bytes");
    declare("weir_application_state_limit_items", "The limit of a kind of state that is limited by its number.", "limitItems");
    declare("weir_application_state_limit_bytes", "The limit of a kind of state that is limited by its memory.", "limitBytes");
    declare("weir_application_state_rejections_total", "How often new state was rejected at its limit.", "rejections");
  }
}
