/** The rows of the checklist about the brokers themselves: their number, zones, health, releases, storage and limits. */
import { groupByMachine, nameBrokers } from "../../client/admin/machines.ts";
import type { BrokerReportFields } from "../../protocol/broker-report.ts";
import { type Check, failed, ok, unknown, warning } from "../doctor/doctor-rows.ts";
import { counted } from "../output.ts";
import { type ClusterFacts, findHealthGap, findSamples, findStore, pickSettings, Unread } from "./facts.ts";
import { type BrokerRule, describeByBroker, type Fault, ifRead, judgeEachBroker, unread } from "./rows.ts";

/** The minimum number of machines with brokers. After the loss of one of three, each WAL still has its replica in another zone. */
export const LEAST_BROKERS = 3;
/**
 * The lowest limit of open files that passes the check. A thousand applications open about 6,000 connections, so the usual defaults of
 * 1,024 and 4,096 are too low.
 */
export const LEAST_OPEN_FILES = 16_384;

export function checkBrokers(facts: ClusterFacts): readonly Check[] {
  const { brokers } = facts;
  const ofReports = (check: string, judge: typeof checkCount): Check =>
    brokers instanceof Unread
      ? unread(check, brokers)
      : judge(
          check,
          brokers.map(({ report }) => report),
        );
  return [
    ofReports("brokers", checkCount),
    ofReports("zones", checkZones),
    checkHealth("health", facts),
    ofReports("release", checkRelease),
    ...[WAL, BUCKET, BUCKET_TLS, OPEN_FILES].map((rule) => judgeEachBroker(facts, rule)),
  ];
}

const isServing = ({ state }: BrokerReportFields): boolean => state === "serving";

function checkCount(check: string, reports: readonly BrokerReportFields[]): Check {
  const serving = reports.filter(isServing);
  const [count, machines] = [serving.length, groupByMachine(serving)];
  const where = machines.length < count ? ` on ${counted(machines.length, "machine")}` : "";
  const detail = count === 1 ? "1 broker serves" : `${count} brokers serve${where}`;
  if (machines.length < LEAST_BROKERS) return failed(check, detail, `run brokers on at least ${LEAST_BROKERS} machines`);
  // If the brokers do not report their machine ids, only different zones prove that they run on different machines.
  const hasZones = new Set(serving.flatMap(({ rack }) => rack || [])).size >= LEAST_BROKERS;
  const isKnown = hasZones || machines.filter(([first]) => first!.machineId).length >= LEAST_BROKERS;
  return isKnown ? ok(check, detail) : unknown(check, `${detail}, and may share machines`, null);
}

function checkZones(check: string, reports: readonly BrokerReportFields[]): Check {
  const lacking = reports.filter(({ rack }) => !rack).map(({ id }) => ({ id, text: "broker.rack is not set" }));
  if (lacking.length > 0) return failed(check, describeByBroker(lacking), "set broker.rack to the machine's zone");
  const split = groupByMachine(reports.filter(isServing)).find((brokers) => brokers.some(({ rack }) => rack !== brokers[0]!.rack));
  if (split !== undefined) {
    const detail = `${nameBrokers(split.map(({ id }) => id))} share a machine, and differ in broker.rack`;
    return failed(check, detail, "set broker.rack to the machine's zone");
  }
  const zones = [...new Set(reports.filter(isServing).map(({ rack }) => rack))].sort();
  const detail = `brokers serve in ${counted(zones.length, "zone")}: ${zones.join(", ")}`;
  return zones.length >= LEAST_BROKERS ? ok(check, detail) : failed(check, detail, `run brokers in ${LEAST_BROKERS} zones`);
}

/**
 * Checks the cluster's health. A finding about a client application is only a warning, because a cluster with many applications always has
 * one.
 */
function checkHealth(check: string, { health: judgement }: ClusterFacts): Check {
  if (judgement instanceof Unread) return unread(check, judgement);
  const { health, attention, findings } = judgement;
  if (health.status === "unknown") return unknown(check, "it needs DESCRIBE on the cluster", null);
  const problems = attention.filter(({ severity }) => severity !== "info");
  const [own, remedy] = [problems.find((each) => !findings.includes(each)), "follow the remedies of `weir cluster`"];
  if (own !== undefined) return failed(check, `${health.headline}. ${own.message}`, remedy);
  const gap = findHealthGap(judgement);
  if (gap !== undefined) return unknown(check, gap, "repeat the command");
  return problems[0] === undefined
    ? ok(check, "the cluster is healthy")
    : warning(check, `${health.headline}. ${problems[0].message}`, remedy);
}

function checkRelease(check: string, reports: readonly BrokerReportFields[]): Check {
  const known = reports.flatMap(({ id, version, commit }) => (version && commit ? [{ id, text: `${version} (${commit})` }] : []));
  if (new Set(known.map(({ text }) => text)).size > 1) return failed(check, describeByBroker(known), "finish the rolling upgrade");
  const silent = reports.filter(({ version, commit }) => !version || !commit).map(({ id }) => ({ id, text: "its release is not known" }));
  return silent.length > 0 ? unknown(check, describeByBroker(silent), null) : ok(check, `all brokers run ${known[0]?.text}`);
}

const WAL: BrokerRule = {
  check: "wal",
  passed: "each WAL survives the loss of a zone",
  remedy: "use a WAL with auto: on a disk, or with s3: (docs/wal.md#choose-a-wal); `weir cluster` has the remedy for a degraded one",
  findFault: ({ report }) => findWalFault(report),
};

function findWalFault({ survives, caveat, degraded, needsMemory }: BrokerReportFields): Fault {
  if (survives === undefined || survives === null) return new Unread("it does not report what its WAL survives");
  if (degraded) return `the WAL is degraded, because ${degraded}`;
  if (survives === "nothing") return "the WAL is in memory";
  if (needsMemory && caveat) return caveat;
  // A broker reports a caveat if it is not sure which failures its WAL survives. For example, it cannot tell a regional disk from a local
  // one. The verdict is then "unknown".
  if (caveat) return new Unread(`its WAL survives "${survives.replace("-", " ")}", with a caveat: ${caveat}`);
  if (survives === "zone" || survives === "all-machines") return undefined;
  return `the WAL does not survive the loss of its ${survives === "process" ? "machine" : "zone"}`;
}

const BUCKET: BrokerRule = {
  check: "bucket",
  passed: "object.store is a bucket",
  remedy: "set object.store to a general purpose bucket; a backup and `weir restore --from` move the data there",
  findFault: (broker) =>
    ifRead(findStore(broker), ({ keptIn }) =>
      keptIn === "region" ? undefined : `object.store is in ${{ memory: "memory", directory: "a folder", zone: "one zone" }[keptIn]}`,
    ),
};

const BUCKET_SETTINGS = ["object.store", "wal", "zone.buckets", "table.store"] as const;

const BUCKET_TLS: BrokerRule = {
  check: "bucket tls",
  passed: "no bucket's URL has an http:// endpoint",
  remedy: "use an https:// endpoint, unless the network protects the records",
  verdict: "warning",
  findFault: (broker) =>
    ifRead(pickSettings(broker, ...BUCKET_SETTINGS), (values) => {
      const plain = BUCKET_SETTINGS.find((_, index) => /[?&]endpoint=http(?::|%3A)/i.test(values[index]!));
      return plain && `${plain} has an http:// endpoint`;
    }),
};

const OPEN_FILES: BrokerRule = {
  check: "open files",
  passed: `each broker may open at least ${LEAST_OPEN_FILES} files`,
  remedy: "raise the hard limit, with LimitNOFILE= under systemd or --ulimit nofile= under Docker",
  findFault: (broker) =>
    ifRead(findSamples(broker, "process_max_fds"), ([limit = 0]) => (limit >= LEAST_OPEN_FILES ? undefined : `the limit is ${limit}`)),
};
