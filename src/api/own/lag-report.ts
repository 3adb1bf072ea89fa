/**
 * Reports consumer lag and open transactions. Topics and groups that ACLs hide from the client are removed before anything is summed. ACL
 * denials are not logged.
 */

import { collectInSlices, filterInSlices } from "../../base/collections/in-slices.ts";
import { findGreatestLagMs, type WatchedGroup } from "../../group/lag/watched-group.ts";
import { type Grade, gradeGroupFinding, gradeHistoryFinding, gradeTransaction } from "../../protocol/lag/finding-grades.ts";
import {
  type FindingKind,
  type FindingsRequest,
  GROUP_LAG_CALL,
  type GroupLagFields,
  groupTransactions,
  LAG_FINDINGS_CALL,
  type LagFindings,
  type LagRequest,
  OLD_TRANSACTION_MS,
  OPEN_TRANSACTIONS_CALL,
  type PartitionLagFields,
  toFindingKind,
  weighTransaction,
} from "../../protocol/lag/lag-report.ts";
import type { OpenTransactionFields } from "../../protocol/open-transaction.ts";
import { TRANSACTION_OUTCOME_CALL, type TransactionOutcome, type TransactionPlace } from "../../protocol/transaction-abort.ts";
import { Silenced } from "../findings/silenced.ts";
import type { RequestContext } from "../handler.ts";
import { isAllowed, PERMISSIONS } from "../permissions.ts";
import type { ApiServices } from "../services.ts";
import { listHistoryFindings } from "./group-history.ts";
import { getVisibility, type OwnService, startReport } from "./own-service.ts";

type Services = Pick<ApiServices, "applications" | "authorizer" | "clock" | "config" | "groups" | "lag">;

/** The maximum number of diagnosed problems (findings) of each kind, such as stuck consumers, in one response. */
const FINDINGS_MAX = 50;

export const GROUP_LAG_SERVICE: OwnService<Services, LagRequest, { readonly groups: readonly GroupLagFields[] }> = {
  call: GROUP_LAG_CALL,
  permission: "per-resource",
  isBare: true,
  async answer(services, { groups, hasPartitions }, context) {
    const slices = startReport(services);
    const allowed = await filterInSlices(slices, groups, (groupId) => isAllowed(services, context, PERMISSIONS[60].group, groupId, true));
    const measured = await services.lag?.sampler.measure(allowed, hasPartitions);
    const isVisible = getVisibility(services, context);
    return (
      measured && { groups: await collectInSlices(slices, measured, (group) => describeGroup(services, group, isVisible, hasPartitions)) }
    );
  },
};

export const OPEN_TRANSACTIONS_SERVICE: OwnService<
  Services,
  { readonly topics: readonly string[] | null },
  { readonly transactions: readonly OpenTransactionFields[] }
> = {
  call: OPEN_TRANSACTIONS_CALL,
  permission: "per-resource",
  isBare: true,
  async answer(services, { topics }, context) {
    const [named, isVisible] = [topics && new Set(topics), getVisibility(services, context)];
    const open = await services.lag?.transactions.list((topic) => named?.has(topic) !== false && isVisible(topic));
    return open && { transactions: open.map((each) => hideProducer(services, context, each)) };
  },
};

export const TRANSACTION_OUTCOME_SERVICE: OwnService<Services, TransactionPlace, { readonly outcome: TransactionOutcome }> = {
  call: TRANSACTION_OUTCOME_CALL,
  permission: "per-resource",
  isBare: true,
  async answer(services, place, context) {
    const outcome = getVisibility(services, context)(place.topic) ? await services.lag?.transactions.findOutcome(place) : "not-owner";
    return outcome && { outcome };
  },
};

export const LAG_FINDINGS_SERVICE: OwnService<Services, FindingsRequest, LagFindings> = {
  call: LAG_FINDINGS_CALL,
  permission: "per-resource",
  isBare: true,
  async answer(services, { group, topic }, context) {
    if (services.lag === undefined) return undefined;
    const mayDescribe = getVisibility(services, context);
    const isWanted = (name: string | undefined): boolean => (topic ?? name) === name && (name === undefined || mayDescribe(name));
    const omitted: Partial<Record<FindingKind, number>> = {};
    const silenced = new Silenced(services);
    const cut = <Item>(kind: FindingKind, items: readonly Item[], grade: (item: Item) => Grade): Item[] => {
      if (items.length > FINDINGS_MAX) omitted[kind] = (omitted[kind] ?? 0) + items.length - FINDINGS_MAX;
      const rank = (item: Item): number => Number(grade(item).severity === "info");
      return items.toSorted((left, right) => rank(left) - rank(right)).slice(0, FINDINGS_MAX);
    };
    const visible = services.lag.sampler
      .listFindings()
      .filter((each) => (group ?? each.group) === each.group && isWanted("topic" in each ? each.topic : undefined))
      .filter((each) => !silenced.hasGroupFinding(each) && isAllowed(services, context, PERMISSIONS[60].group, each.group, true));
    const groups = [...Map.groupBy(visible, ({ kind }) => kind)].flatMap(([kind, ofKind]) => cut(kind, ofKind, gradeGroupFinding));
    // Problems from a group's rebalance history belong to no single topic. With a topic filter, include them anyway for the groups that
    // have another problem in that topic. They are needed to pick the more informative of two findings about one group.
    const named = new Set(group === undefined ? visible.map((each) => each.group) : [group]);
    const ofHistory = listHistoryFindings(services, context).filter(
      (each) => ((group ?? topic) === undefined || named.has(each.group)) && !silenced.hasHistoryFinding(each),
    );
    const history = [...Map.groupBy(ofHistory, toFindingKind)].flatMap(([kind, all]) => cut(kind, all, gradeHistoryFinding));
    const old = group === undefined ? await services.lag.transactions.list(isWanted, OLD_TRANSACTION_MS) : [];
    old.sort((left, right) => right.ageMs - left.ageMs);
    const worst = groupTransactions(old).map((parts) => parts.reduce((a, b) => (weighTransaction(b) > weighTransaction(a) ? b : a)));
    const reported = worst.filter((each) => !silenced.hasTransaction(each));
    const transactions = cut("transaction", reported, gradeTransaction).map((each) => hideProducer(services, context, each));
    return { groups, history, transactions, omitted, isFiltered: true };
  },
};

/**
 * Removes those details of an open transaction that the client's ACLs do not let it see. It sees the transactional id only if it may call
 * DescribeTransactions for it. It sees the producer id if it may call either DescribeTransactions or DescribeProducers.
 */
function hideProducer(services: Services, context: RequestContext, open: OpenTransactionFields): OpenTransactionFields {
  const { transactionalId, topic } = open;
  if (transactionalId !== null && isAllowed(services, context, PERMISSIONS[65].transaction, transactionalId, true)) return open;
  const producer = isAllowed(services, context, PERMISSIONS[61].topic, topic, true) ? open.producer : null;
  return { ...open, producer, transactionalId: null, coordinator: null, timesOutInMs: null, startTimestampMs: undefined };
}

function describeGroup(
  { clock }: Services,
  { groupId, topics }: WatchedGroup,
  isVisible: (topic: string) => boolean,
  hasPartitions: boolean,
): GroupLagFields {
  const [nowMs, wallMs] = [clock.monotonicMs(), clock.wallMs()];
  const partitions = [...topics]
    .filter(([topic]) => isVisible(topic))
    .flatMap(([topic, { positions }]) =>
      positions.map((position): PartitionLagFields => {
        const [[, partition], gaps] = [position.partition.place, position.partition.gaps];
        const { offset, committedAtMs = null, next = null, stuckSinceMs = nowMs } = position;
        const [lagMs, deleted] = [position.getLagMs(wallMs) ?? null, position.lostRecords];
        return {
          topic,
          partition,
          offset,
          committedAtMs,
          lagMs,
          next,
          stuckMs: Math.round(nowMs - stuckSinceMs),
          deleted,
          ...(gaps && { gaps }),
        };
      }),
    );
  const committedAtMs = partitions.reduce((latest, each) => Math.max(latest, each.committedAtMs ?? -1), -1);
  return {
    group: groupId,
    lagMs: findGreatestLagMs(partitions.map(({ lagMs }) => lagMs ?? undefined)) ?? null,
    committedAtMs: committedAtMs < 0 ? null : committedAtMs,
    partitions: hasPartitions ? partitions : [],
  };
}
