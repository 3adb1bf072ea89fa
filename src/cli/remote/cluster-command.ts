/** `weir cluster` and `weir cluster brokers`: what the brokers say about themselves. */
import { ignoreTrouble, Trouble } from "../../base/trouble.ts";
import { askBrokersById } from "../../client/admin/ask-brokers.ts";
import { type Attention, type Judgement, judgeFailures } from "../../client/admin/attention.ts";
import { unsupported } from "../../client/admin/brokers.ts";
import { addFailures, hasFailed, readClusterEvents } from "../../client/admin/cluster-events.ts";
import { groupByMachine } from "../../client/admin/machines.ts";
import { readAttention } from "../../client/admin/read-attention.ts";
import { type ClientConnection, formatPlace } from "../../client/client-connection.ts";
import { expectSuccess } from "../../client/client-troubles.ts";
import type { KafkaClient } from "../../client/kafka-client.ts";
import { askBroker } from "../../client/own-calls.ts";
import { findFormatObstacle } from "../../cluster/relay-obstacles.ts";
import { BROKERS_CALL, type BrokerReportFields, FORMAT_CALL, type RelayReport, UNKNOWN_BROKER } from "../../protocol/broker-report.ts";
import { type DescribeClusterResponse, describeClusterApi, newDescribeClusterRequest } from "../../protocol/messages/describe-cluster.ts";
import { OWN_ADDRESSES } from "../../protocol/own-tags.ts";
import { renderFields, renderJson, renderTable } from "../output.ts";
import { writeLine } from "../terminal.ts";
import type { BrokerSession } from "./broker-session.ts";
import { readFailingNote } from "./clients/client-notes.ts";
import { readFeatureLevels, renderFeatureLevels } from "./features-command.ts";
import { renderAttention } from "./render-attention.ts";
import { renderWalCells } from "./wal-cells.ts";

/**
 * Runs `weir cluster`. If the broker reports that it can reach neither the object store nor another broker, the command prints what that
 * broker knows, and then fails. Monitoring scripts rely on that exit code. `weir cluster brokers` behaves the same.
 */
export async function describeCluster(session: BrokerSession): Promise<void> {
  const { client, output, print } = session;
  const { cluster, connection } = await client.retrying(async () => {
    const connection = await client.any();
    const answer = await connection.request(
      describeClusterApi,
      newDescribeClusterRequest({ unknownTaggedFields: OWN_ADDRESSES.write(null) }),
    );
    expectSuccess(answer, "the cluster cannot be described");
    return { cluster: answer, connection };
  });
  const { versions } = connection;
  const levels = readFeatureLevels(versions);
  const brokers = cluster.brokers.map(({ brokerId, host, port, rack }) => ({
    id: brokerId,
    host,
    port,
    rack,
    isController: brokerId === cluster.controllerId,
  }));
  const reading = output === "json" ? [] : [readFailingNote(client), readFormatNote(connection)];
  const [judgement, ...notes] = await Promise.all([tryJudge(session), ...reading]);
  if (output === "json") {
    const { health = null, attention = null } = judgement ?? {};
    const features = levels.map(({ name, level, minVersion, maxVersion }) => ({ name, finalized: level, minVersion, maxVersion }));
    await print(
      renderJson({
        clusterId: cluster.clusterId,
        controllerId: cluster.controllerId,
        brokers,
        features,
        apis: versions.apiKeys.length,
        health,
        attention,
      }),
    );
    return connection.expectNotCutOff();
  }
  const about = renderFields([
    ["cluster", cluster.clusterId],
    ["controller", cluster.controllerId],
    ["brokers", brokers.length],
    ["apis", versions.apiKeys.length],
  ]);
  const brokerRows = brokers.map((each) => [each.id, each.host, each.port, each.rack, each.isController ? "yes" : "no"]);
  await print(`${about}\n${renderTable(["broker", "host", "port", "rack", "controller"], brokerRows)}\n${renderFeatureLevels(levels)}`);
  if (judgement !== undefined) await print(`\n${renderJudgement({ ...judgement, attention: [...judgement.attention, ...notes.flat()] })}`);
  connection.expectNotCutOff();
}

/**
 * Reads the cluster's health. Returns undefined if the server does not report it, as with Apache Kafka, or if the brokers cannot be asked
 * now. The command still succeeds.
 */
async function tryJudge({ client, warn }: BrokerSession): Promise<Judgement | undefined> {
  try {
    return (await readAttention(client, await askBrokersById(client, { isSurveyed: true }))).judgement;
  } catch (error) {
    if (!(error instanceof Trouble)) throw error;
    if (error.code !== "no-figures") warn(`the cluster's health cannot be read: ${error.message}`);
    return undefined;
  }
}

/** Returns a note if the cluster's format is too old for relays. An upgrade does not raise it, so that the operator can still go back. */
async function readFormatNote(connection: ClientConnection): Promise<readonly Attention[]> {
  const format = await askBroker(connection, FORMAT_CALL, null).catch(ignoreTrouble);
  const obstacle = format !== undefined && format.level < format.maxVersion ? findFormatObstacle(format.level) : undefined;
  if (obstacle === undefined) return [];
  const [message, remedy] = [obstacle.text, obstacle.remedy].map((text) => `${text[0]!.toUpperCase()}${text.slice(1)}.`);
  return [{ severity: "info", code: "format-old", message: message!, remedy: remedy!, broker: null }];
}

function renderJudgement({ health, attention }: Judgement): string {
  const verdict = health.status === "unknown" ? "The cluster's health is hidden without DESCRIBE on the cluster." : `${health.headline}.`;
  const isCalm = health.status === "healthy" && attention.length === 0;
  return `${verdict}${isCalm ? " Nothing needs your attention." : ""}\n${renderAttention(attention)}`;
}

export interface BrokersOptions {
  readonly wide: boolean;
  readonly byMachine: boolean;
}

const FIRST_COLUMNS = ["broker", "address", "rack", "partitions", "state"] as const;
/** These fit 120 columns. The note is last, so that a long one widens only its own line. */
const NARROW_COLUMNS = ["sides", "survives", "version", "note"] as const;
const WIDE_COLUMNS = ["wal", "since", "sides", "survives", "note", "version", "commit", "busy", "relays"] as const;

/**
 * Runs `weir cluster brokers`, which prints a row for each broker. For servers that report no WALs, such as Apache Kafka, the WAL columns
 * show dashes.
 */
export async function listBrokers({ client, output, print }: BrokerSession, { wide: isWide, byMachine }: BrokersOptions): Promise<void> {
  const { cluster, reported, reports, failures, connection } = await client.retrying(async () => {
    const connection = await client.any();
    const unknownTaggedFields = [...BROKERS_CALL.request.write(null), ...OWN_ADDRESSES.write(null)];
    const request = (version: number) => newDescribeClusterRequest({ includeFencedBrokers: version >= 2, unknownTaggedFields });
    const answer = await connection.request(describeClusterApi, request);
    expectSuccess(answer, "the cluster cannot be described");
    const reported = BROKERS_CALL.answer.read(answer);
    const history = reported && (await readClusterEvents(client, { limit: 0 }));
    const reports = reported ?? (await describeKafkaBrokers(client, answer));
    return { cluster: answer, reported, reports, failures: history?.failures ?? [], connection };
  });
  if (byMachine && reported === undefined) throw unsupported("say which brokers share a machine");
  const ordered = byMachine ? groupByMachine(reports).flat() : reports;
  const rows = addFailures(ordered, failures).map(({ sinceMs, wal, walId, ...report }) => {
    const place = cluster.brokers.find(({ brokerId }) => brokerId === report.id);
    return {
      ...report,
      hasFailed: hasFailed(report),
      host: place?.host ?? null,
      port: place?.port ?? null,
      wal: wal === "" ? null : wal,
      walId: walId === "" ? null : walId,
      since: sinceMs === null ? null : new Date(sinceMs).toISOString(),
    };
  });
  if (output === "json") await print(renderJson(rows));
  else {
    const lines = rows.map((row) => {
      const { host, port, busyShare } = row;
      return {
        machine: row.machine,
        broker: row.id,
        address: host === null || port === null ? null : formatPlace({ host, port }),
        rack: row.rack,
        partitions: row.partitions,
        state: row.hasFailed ? "failed" : row.state,
        wal: row.wal,
        since: row.since,
        ...renderWalCells(row, isWide),
        version: row.version,
        commit: row.commit,
        busy: busyShare === null ? null : `${Math.round(busyShare * 100)}%`,
        relays: renderRelays(row.relays),
      };
    });
    const columns = [...(byMachine ? (["machine"] as const) : []), ...FIRST_COLUMNS, ...(isWide ? WIDE_COLUMNS : NARROW_COLUMNS)];
    const cells = lines.map((line) => columns.map((column) => line[column]));
    await print(renderTable(columns, cells));
    const recent = judgeFailures(failures, reports);
    // The failures go to stderr, because scripts read every line of stdout as a broker.
    if (recent.length > 0) writeLine(2, `\nFailures of the last day:\n${renderAttention(recent)}`);
  }
  connection.expectNotCutOff();
}

/** Returns the addresses at which other zones reach a broker, such as "b=10.0.2.10:19100,c=10.0.3.10:19100". */
function renderRelays(relays: readonly RelayReport[] = []): string | null {
  return (
    relays.flatMap(({ zone, host, port }) => (host === null || port === null ? [] : `${zone}=${formatPlace({ host, port })}`)).join() ||
    null
  );
}

async function describeKafkaBrokers(client: KafkaClient, { brokers }: DescribeClusterResponse): Promise<readonly BrokerReportFields[]> {
  const leaders = (await client.owners(null)).flatMap(({ partitions }) => partitions.map(({ leaderId }) => leaderId));
  return brokers.map(({ brokerId: id, rack, isFenced }) => {
    const partitions = leaders.filter((leaderId) => leaderId === id).length;
    return { ...UNKNOWN_BROKER, id, rack, state: isFenced ? "fenced" : "serving", partitions };
  });
}
