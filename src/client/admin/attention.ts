/** Derives a cluster's health, and the problems that need an operator, for the console's Overview and `weir cluster`. It does no IO. */

import type { BrokerReportFields } from "../../protocol/broker-report.ts";
import type { ConditionCause } from "../../protocol/causes/conditions.ts";
import type { BrokerFailure } from "../../protocol/report-schemas.ts";
import type { VitalFields } from "../../protocol/stats-report.ts";
import type { Attention, NamedApplication } from "./result-schemas.ts";
import { judgeClientState } from "./state-attention.ts";
import { DEGRADATION_OUTLOOKS, judgeRecovered, judgeWaiting, partitionsHave, SIDE_OUTLOOKS } from "./wal-attention.ts";

export type { Attention, NamedApplication };

export interface Judgement {
  readonly health: {
    readonly status: "healthy" | "degraded" | "unhealthy" | "unknown";
    /**
     * A summary sentence without its full stop. If only an application or an Iceberg table has a problem, it says that the brokers are
     * healthy.
     */
    readonly headline: string;
    readonly reasons: string[];
  };
  /** The problems and notes for the operator, the most severe first. */
  readonly attention: Attention[];
}

const FULL_WAL_SHARE = 0.8;
const NAMED_RESTORES = 5;
const FALLBACK_CAUSES = new Set<ConditionCause | undefined>(["side-fallback", "side-too-large"]);
const SEVERITIES = ["error", "warning", "info"] as const;
const DOCTOR = "Run weir doctor on its machine. It receives partitions again when the object store has worked there for a while.";
const FIND_CAUSE = "Look for the cause in its log and on its machine.";
const STORE_REMEDIES: Readonly<Partial<Record<ConditionCause, string>>> = {
  store: "Check the object store, or run weir doctor on the broker's machine. The broker keeps trying.",
  "store-full": 'Raise the quota of the bucket, or free space in it. See "A full bucket" in docs/failures.md.',
};
const FAULTS = [
  ["unwritable", "warning", "it could not write to the object store while others could", DOCTOR],
  ["unreadable", "warning", "it could not read segment objects while others could", DOCTOR],
  ["unproven", "info", "clients may not reach it at its advertised address yet", undefined],
  ["unreachable", "warning", "clients cannot reach it", "Check its advertised addresses, firewall and certificate."],
  ["keyless", "warning", "it has no keys for OAUTHBEARER", "Check the identity provider, or run weir doctor on the broker's machine."],
] as const;

export interface ClusterFacts {
  readonly offlinePartitions: number;
  /** The names of the topics whose restore is not finished. */
  readonly restoring?: readonly string[];
  readonly missing: readonly { readonly id: number; readonly reason: string }[];
  /**
   * The problems that were found with consumer groups, transactions and Iceberg tables. Unlike `cluster`, they are available to a user
   * without any permission on the cluster resource.
   */
  readonly findings?: readonly Attention[];
  /** What the brokers report about themselves. Undefined if the user lacks DESCRIBE on the cluster. */
  readonly cluster:
    | {
        readonly brokers: readonly BrokerReportFields[];
        readonly failures?: readonly BrokerFailure[];
        readonly vitals: ReadonlyMap<
          number,
          Pick<
            VitalFields,
            "clientState" | "isReady" | "conditions" | "recovered" | "failing" | "rejecting" | "walUsedBytes" | "walCapacityBytes"
          >
        >;
      }
    | undefined;
}

type Note = (severity: Attention["severity"], code: string, message: string, remedy?: string) => void;

const bySeverity = (left: Attention, right: Attention): number => SEVERITIES.indexOf(left.severity) - SEVERITIES.indexOf(right.severity);

export function judgeCluster({ offlinePartitions, restoring = [], missing, findings = [], cluster }: ClusterFacts): Judgement {
  const attention: Attention[] = [];
  const noteOf =
    (broker: number | null): Note =>
    (severity, code, message, remedy) =>
      attention.push({ severity, code, message, remedy: remedy ?? null, broker });
  if (offlinePartitions > 0) {
    const remedy = cluster === undefined ? "`weir cluster` shows the cause to a user with DESCRIBE on the cluster." : undefined;
    noteOf(null)("error", "partitions-offline", `${partitionsHave(offlinePartitions)} no leader.`, remedy);
  }
  // Unavailable WALs, whose partitions are offline until they are recovered, are listed right after the offline partitions that they
  // explain. The order matters, because the console's Overview page shows only the first items.
  attention.push(...(cluster?.brokers ?? []).flatMap(judgeWaiting));
  attention.push(...judgeRestoring(restoring));
  // Broker failures come next, because a lost broker is often the cause of the other warnings.
  attention.push(...judgeFailures(cluster?.failures ?? [], cluster?.brokers ?? []));
  if (cluster !== undefined) judgeBrokers(cluster, missing, noteOf);
  for (const [id, { recovered }] of cluster?.vitals ?? []) attention.push(...judgeRecovered(id, recovered));
  const areBrokersWell = attention.every(({ severity }) => severity === "info");
  // Findings about Iceberg tables count for the cluster's health, because the brokers write those tables.
  const own = [...attention, ...findings.filter(isAboutTable)].filter(({ severity }) => severity !== "info").sort(bySeverity);
  attention.push(...findings);
  attention.sort(bySeverity);
  const reasons = own.map(({ message }) => message);
  const status = own[0]?.severity === "error" ? "unhealthy" : own.length > 0 ? "degraded" : "healthy";
  if (cluster === undefined)
    return { attention, health: { status: "unknown", headline: "The cluster's health is hidden from you", reasons } };
  const isPartial = status === "healthy" && attention.some(({ code }) => code === "figures-partial");
  const verdict = isPartial ? "The brokers that have responded are healthy" : `The cluster is ${status}`;
  const headline = areBrokersWell && !isPartial && findings.some(({ severity }) => severity !== "info") ? nameSufferers(findings) : verdict;
  return { attention, health: { status, headline, reasons } };
}

/** Reports unfinished topic restores. They are only warnings, because brokers cannot tell a running restore from an interrupted one. */
function judgeRestoring(topics: readonly string[]): Attention[] {
  const remedy = "If `weir restore --topic` still runs, wait for it. Otherwise repeat that command, or delete the topic.";
  return topics.slice(0, NAMED_RESTORES).map((topic, at) => {
    const others =
      at === NAMED_RESTORES - 1 && topics.length > NAMED_RESTORES ? ` In all, ${topics.length} restores are not finished.` : "";
    const message = `Topic ${topic} takes no reads or writes, because its restore from a backup is not finished.${others}`;
    return { severity: "warning", code: "topic-restoring", message, remedy, broker: null, topic };
  });
}

const isAboutTable = ({ code }: Attention): boolean => code.startsWith("table");

function nameSufferers(findings: readonly Attention[]): string {
  const areTables = findings.every((each) => each.severity === "info" || isAboutTable(each));
  return `The brokers are healthy, but ${areTables ? "a table" : "an application"} needs attention`;
}

function judgeBrokers(
  cluster: NonNullable<ClusterFacts["cluster"]>,
  missing: ClusterFacts["missing"],
  noteOf: (broker: number | null) => Note,
): void {
  for (const broker of cluster.brokers) {
    const note = noteOf(broker.id);
    const vitals = cluster.vitals.get(broker.id);
    // A degraded WAL can be reported twice: in the cluster's list of brokers, and in the affected broker's own warnings. In that case only
    // the broker's warning is shown, because it gives the reason.
    const isWarnedOf = vitals?.conditions.warnings.some(({ cause }) => FALLBACK_CAUSES.has(cause));
    judgeBroker(isWarnedOf ? { ...broker, degraded: null } : broker, note);
    judgeVitals(broker.id, vitals, note);
    const reason = broker.state === "serving" ? missing.find(({ id }) => id === broker.id)?.reason : undefined;
    if (reason !== undefined) note("info", "figures-partial", `The stats lack broker ${broker.id}: ${reason}.`);
  }
}

/**
 * Reports the broker failures of the last day, the newest first. A failure is a warning if its broker is neither back nor replaced, and
 * otherwise a note.
 */
export function judgeFailures(failures: readonly BrokerFailure[], brokers: readonly BrokerReportFields[]): Attention[] {
  const recent = failures.filter(({ isRecent }) => isRecent).sort((left, right) => right.atMs - left.atMs);
  const listed = recent.map(({ broker, status, message, atMs }): Attention => {
    const facts = { message, broker, atMs };
    if (status !== "lost") return { severity: "info", code: "broker-failed", ...facts, remedy: FIND_CAUSE };
    // `weir cluster forget` is suggested only if the broker has left the cluster. Until then, partitions still depend on its registration,
    // and the command would fail.
    const mayForget = (brokers.find(({ id }) => id === broker)?.state ?? "left") === "left";
    const forget = mayForget ? ` If you no longer need it, run: weir cluster forget ${broker}` : "";
    return {
      severity: "warning",
      code: "broker-lost",
      ...facts,
      remedy: `${FIND_CAUSE} Start it again, or start another broker.${forget}`,
    };
  });
  return listed.sort(bySeverity);
}

function judgeBroker({ id, state, takeover, degraded, degradation, survives, marks }: BrokerReportFields, note: Note): void {
  if (state === "silent") note("error", "broker-silent", `Broker ${id} does not respond.`, "Check its machine and its log.");
  if (state === "draining") note("info", "broker-leaving", `Broker ${id} is handing over its partitions before it stops.`);
  if (takeover?.phase === "suspected") note("warning", "takeover", `Broker ${id} is suspected to have failed.`);
  if (takeover?.phase === "evacuating") note("warning", "takeover", `Broker ${id} is being taken over (attempt ${takeover.attempt}).`);
  if (degraded)
    note("warning", "wal-degraded", `The WAL of broker ${id} is degraded: ${degraded}.`, degradation && DEGRADATION_OUTLOOKS[degradation]);
  if (survives === "nothing" && state !== "stopped" && state !== "left") {
    const loss = "With --memory, any stop loses all topics and records. Otherwise a crash loses the records that are not uploaded yet.";
    note("info", "wal-volatile", `The WAL of broker ${id} is in memory.`, loss);
  }
  if (marks.includes("slow")) note("warning", "broker-slow", `Broker ${id} commits much more slowly than the others.`, "Check its volume.");
  if (marks.includes("notice")) note("warning", "broker-notice", `The cloud has announced that the machine of broker ${id} may end.`);
  for (const [mark, severity, fault, remedy] of FAULTS)
    if (marks.includes(mark)) note(severity, `broker-${mark}`, `Broker ${id} receives no partitions: ${fault}.`, remedy);
  if (marks.includes("operator")) note("info", "broker-kept-empty", `Broker ${id} is kept empty.`, "Stop it, or undrain it.");
}

function judgeVitals(id: number, vitals: ReturnType<NonNullable<ClusterFacts["cluster"]>["vitals"]["get"]>, note: Note): void {
  if (vitals === undefined) return;
  for (const { text, cause } of vitals.conditions.problems) {
    // Every problem that makes /readyz?strict fail is reported with the code "broker-unready", even if the broker still serves clients.
    // Scripts match that code.
    const state = vitals.isReady ? "serves clients, but has a problem" : "is not ready";
    note("error", "broker-unready", `Broker ${id} ${state}: ${text.replace(/\.$/, "")}.`, cause && STORE_REMEDIES[cause]);
  }
  if (vitals.failing !== undefined) {
    const { count, topic, partition, offset, code, reason, remedy } = vitals.failing;
    const fault = offset === null ? "takes no reads or writes" : `cannot be read at offset ${offset}`;
    const others = count === 1 ? "" : ` In all, ${count} of its partitions fail.`;
    const message = `Partition ${topic}-${partition} of broker ${id} ${fault}: ${reason}.${others}`;
    const audit = code === "partition-frozen" ? "" : " weir audit lists missing objects.";
    note("error", "partitions-failing", message, `${remedy ?? FIND_CAUSE}${audit}`);
  }
  if (vitals.rejecting !== undefined) {
    const { count, topic, partition, reason } = vitals.rejecting;
    const why = reason?.replace(/\.$/, "") ?? "NOT_ENOUGH_REPLICAS";
    const others = count === 1 ? "" : ` In all, ${count} of its partitions do.`;
    const remedy =
      "Check what these writes depend on: the schema registry, the coordinator of their transaction, or the source of the topic's link. Producers retry meanwhile.";
    note(
      "error",
      "partitions-rejecting",
      `Partition ${topic}-${partition} of broker ${id} keeps rejecting writes: ${why}.${others}`,
      remedy,
    );
  }
  for (const { text, cause } of vitals.conditions.warnings)
    note("warning", "broker-warning", `Broker ${id} warns: ${text}.`, cause && SIDE_OUTLOOKS[cause]);
  for (const { severity, message, remedy } of judgeClientState(id, vitals.clientState))
    note(severity, "client-state-full", message, remedy);
  const share = vitals.walUsedBytes / vitals.walCapacityBytes;
  if (share < FULL_WAL_SHARE) return;
  const remedy = "Uploads do not keep up. Check the object store, or use a larger WAL.";
  note("warning", "wal-filling", `The WAL of broker ${id} is ${Math.round(share * 100)} % full.`, remedy);
}
