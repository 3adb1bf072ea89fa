/**
 * Reads the facts for `weir cluster checklist`, and changes nothing. A fact whose request is denied, late or unsupported becomes an
 * `Unread` with the cause. The other facts are still read.
 */
import { Backup } from "../../backup/backup.ts";
import { samplePoint } from "../../backup/sample-point.ts";
import { readBackupTime } from "../../backup/save-point.ts";
import { keepTrouble, unlessTrouble } from "../../base/trouble.ts";
import { withDeadline } from "../../base/waits/deadline.ts";
import { findAcls } from "../../client/admin/acl-requests.ts";
import { askBrokersById } from "../../client/admin/ask-brokers.ts";
import { describeBrokers, unsupported } from "../../client/admin/brokers.ts";
import { describeConfigs } from "../../client/admin/configs.ts";
import { readAttention } from "../../client/admin/read-attention.ts";
import { askPart } from "../../client/bug-report/broker-parts.ts";
import { ReportRun } from "../../client/bug-report/report-run.ts";
import type { ClientConnection, Place } from "../../client/client-connection.ts";
import { expectSuccess } from "../../client/client-troubles.ts";
import type { KafkaClient } from "../../client/kafka-client.ts";
import { askBroker } from "../../client/own-calls.ts";
import { HIDDEN } from "../../config/sources/harmless-values.ts";
import { parseObjectStore } from "../../config/storage-urls.ts";
import { FORMAT_CALL } from "../../protocol/broker-report.ts";
import { ConfigResourceType } from "../../protocol/config-resource.ts";
import { describeClusterApi, newDescribeClusterRequest } from "../../protocol/messages/describe-cluster.ts";
import { OWN_ADDRESSES } from "../../protocol/own-tags.ts";
import { EVERY_USER, PatternType, Permission } from "../../security/acl.ts";
import { AclResource, Operation } from "../../security/authorizer.ts";
import type { BackupPlace, BackupSession } from "../offline/backup-session.ts";
import {
  ANONYMOUS,
  type BackupFacts,
  type BrokerFacts,
  type ClusterFacts,
  findClusterStore,
  findHealthGap,
  type Read,
  type Settings,
  Unread,
} from "./facts.ts";
import { findRelayFault } from "./relay-probe.ts";

const HEALTH_ATTEMPTS = 3;
const ANY_ALLOW = {
  resourceType: AclResource.ANY,
  patternType: PatternType.ANY,
  resourceName: null,
  host: null,
  operation: Operation.ANY,
  permission: Permission.ALLOW,
};

/** Rejects with a Trouble if no broker accepts the connection and the login. */
export async function readClusterFacts(client: KafkaClient, timeoutMs: number): Promise<ClusterFacts> {
  // The first connection is made with `client`, which retries after a failure. The clients that `run` creates do not retry.
  const { place } = await client.retrying(() => client.any());
  using run = new ReportRun(client.options, timeoutMs);
  const connect = (): KafkaClient => run.makeClient([place]);
  const publicFilters = [ANONYMOUS, EVERY_USER].map((principal) => ({ ...ANY_ALLOW, principal }));
  const cluster = collect(run, "cluster", describeCluster(connect()));
  const reports = collect(run, "brokers", describeBrokers(connect()));
  const [described, brokers, formatLevel, relayFaults, health, publicAcls] = await Promise.all([
    cluster,
    readBrokers(run, reports, cluster),
    collect(run, "format", readFormatLevel(connect())),
    collect(run, "relay ports", tryRelayPorts(client, reports, cluster)),
    collect(run, "health", readHealth(connect())),
    collect(run, "ACLs", findAcls(connect(), publicFilters)),
  ]);
  const clusterId = described instanceof Unread ? described : described.clusterId;
  return { clusterId, formatLevel, relayFaults, brokers, health, publicAcls };
}

type Reports = Promise<Read<readonly BrokerFacts["report"][]>>;
type Description = Promise<Read<Awaited<ReturnType<typeof describeCluster>>>>;

async function readFormatLevel(client: KafkaClient): Promise<number> {
  const format = await askBroker(await client.any(), FORMAT_CALL, null);
  if (format === undefined) throw unsupported("report its format");
  return format.level;
}

/** Connects to the relays' ports of all zones, with the TLS settings of `client`. */
async function tryRelayPorts({ options }: KafkaClient, reporting: Reports, describing: Description): Promise<ClusterFacts["relayFaults"]> {
  const [reports, cluster] = await Promise.all([reporting, describing]);
  if (reports instanceof Unread) return reports;
  if (cluster instanceof Unread) return cluster;
  const tries = reports
    .filter(({ state }) => state === "serving")
    .flatMap(({ id: nodeId, relays = [] }) =>
      relays.flatMap(({ host, port }) =>
        host === null || port === null ? [] : findRelayFault({ clusterId: cluster.clusterId, nodeId }, { host, port }, options),
      ),
    );
  return (await Promise.all(tries)).filter((fault) => fault !== undefined);
}

/**
 * Awaits `work`, and turns its failure into an `Unread`. `part` names the fact, and must be unique in the run. `permission` is the ACL
 * operation on the cluster that the request needs.
 */
async function collect<Value>(run: ReportRun, part: string, work: Promise<Value>, permission?: string): Promise<Read<Value>> {
  return (await run.collect(part, work, permission)) ?? new Unread(run.missing.find((each) => each.part === part)?.cause ?? "no response");
}

async function describeCluster(client: KafkaClient) {
  const request = (version: number) =>
    newDescribeClusterRequest({ includeFencedBrokers: version >= 2, unknownTaggedFields: OWN_ADDRESSES.write(null) });
  const answer = await (await client.any()).request(describeClusterApi, request);
  expectSuccess(answer, "the cluster cannot be described");
  return answer;
}

/**
 * Reads the cluster's health, and tries again while it is incomplete. Each broker has 1.5 s to send its statistics. On a busy machine the
 * handshake and the login can take that long, but a later attempt reuses the open connection.
 */
async function readHealth(client: KafkaClient) {
  for (let attempt = 1; ; attempt++) {
    const { judgement, findings } = await readAttention(client, await askBrokersById(client, { isSurveyed: true }));
    if (findHealthGap(judgement) === undefined || attempt === HEALTH_ATTEMPTS) return { ...judgement, findings };
  }
}

/**
 * Reads the facts of every broker. The list comes from Weir's own broker reports, because DescribeCluster omits a broker that lacks the
 * listener of this connection.
 */
async function readBrokers(run: ReportRun, reporting: Reports, describing: Description): Promise<ClusterFacts["brokers"]> {
  const [reports, cluster] = await Promise.all([reporting, describing]);
  if (reports instanceof Unread) return reports;
  if (cluster instanceof Unread) return cluster;
  const members = reports.filter(({ state }) => state !== "left");
  if (members.length === 0) return new Unread("no broker is listed");
  const read = async (report: BrokerFacts["report"]): Promise<BrokerFacts> => {
    const place = cluster.brokers.find(({ brokerId }) => brokerId === report.id);
    return { report, ...(await readBroker(run, report.id, place && { host: place.host, port: place.port })) };
  };
  return Promise.all(members.map(read));
}

async function readBroker(run: ReportRun, id: number, place: Place | undefined): Promise<Omit<BrokerFacts, "report">> {
  const connection =
    place === undefined
      ? new Unread("it has no address on the listener that this command uses")
      : await collect(run, `broker ${id}`, run.makeClient([place]).any());
  if (connection instanceof Unread) return { settings: connection, startSettings: connection, metrics: connection };
  const settings = await collect(run, `settings ${id}`, readSettings(connection, id), "DESCRIBE_CONFIGS");
  const metrics = await collect(run, `metrics ${id}`, askPart(connection, "metrics"), "ALTER");
  const own = await collect(run, `process ${id}`, askPart(connection, "process"), "ALTER");
  return {
    settings,
    startSettings: own instanceof Unread ? own : new Map(own.settings.map(({ name, value }) => [name, value === HIDDEN ? null : value])),
    metrics: metrics instanceof Unread ? metrics : metrics.series,
  };
}

/**
 * Reads the settings of broker `id` with DescribeConfigs. If the connection leads to another broker, that broker rejects the request, so
 * its settings are never mistaken for those of broker `id`.
 */
async function readSettings(connection: ClientConnection, id: number): Promise<Settings> {
  const [answer] = await describeConfigs(connection, ConfigResourceType.BROKER, [String(id)]);
  expectSuccess(answer, "the settings cannot be read");
  return new Map(answer!.configs.map(({ name, value, isSensitive }) => [name, isSensitive ? null : (value ?? "")]));
}

/** Reads the newest backup point, and whether the backup shares the cluster's bucket. The session must be open on the backup at `url`. */
export async function readBackupFacts(
  { url, profile }: Pick<BackupPlace, "url" | "profile">,
  { world, place, openBackup, open, blame }: BackupSession,
  cluster: ClusterFacts,
  timeoutMs: number,
): Promise<BackupFacts> {
  const endMs = world.clock.monotonicMs() + timeoutMs;
  const late = (): Unread => new Unread(`${place.name} was not read within the --timeout of ${timeoutMs / 1_000} s`);
  const inTime = <Value>(work: Promise<Value>): Promise<Read<Value>> =>
    withDeadline(world.clock, Math.max(0, endMs - world.clock.monotonicMs()), work, late).catch(
      (error: unknown) => new Unread(blame(keepTrouble(error)).message.replace(/^object\.store /, "")),
    );
  const findPoint = async () => {
    const backup = await unlessTrouble(Backup.open(await openBackup(true), world), "backup-missing");
    const numbers = (await backup?.listNumbers()) ?? [];
    const point = await backup?.readNewest(numbers);
    return backup && point && { backup, point, hasDamagedSuccessor: point.number !== numbers.at(-1) };
  };
  const readNewest = async (): Promise<BackupFacts["newest"]> => {
    const found = await inTime(findPoint());
    if (found === undefined || found instanceof Unread) return found ?? null;
    const { backup, point, hasDamagedSuccessor } = found;
    const ageMs = readBackupTime(backup, world) - point.timeMs;
    const facts = { number: point.number, ageMs, clusterId: backup.clusterId, bucketNames: point.source.bucket?.names };
    return { ...facts, objects: point.objects, hasDamagedSuccessor, sample: await inTime(samplePoint(backup, point, world)) };
  };
  // The backup's bucket is searched for keys with the cluster's id. A listing is used, because the backup's credentials may not be allowed
  // to read objects outside the backup's prefix.
  const lookForCluster = async (): Promise<Read<boolean>> => {
    const [{ clusterId }, store] = [cluster, findClusterStore(cluster)];
    if (store instanceof Unread) return store;
    if (place.keptIn !== "region" || store.keptIn === "directory" || store.keptIn === "memory") return false;
    if (clusterId instanceof Unread) return clusterId;
    const prefix = store.name.split("/").slice(3).join("/");
    const beside = url.trim().replace(/^([^/]*\/\/[^/?]+)[^?]*/, (_, bucket) => `${bucket}/${prefix}`);
    const bucket = await open(parseObjectStore(beside, "the command line", "URL"), { isReadOnly: true, s3Access: { profile } });
    return (await bucket.list(`${clusterId}/meta/`)).objects.length > 0;
  };
  const [newest, hasCluster] = await Promise.all([readNewest(), inTime(lookForCluster())]);
  return { place, hasCluster, newest };
}
