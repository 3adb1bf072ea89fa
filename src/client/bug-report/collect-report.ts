/**
 * Collects the content of `weir cluster report`, with the same requests as the other commands. A part that fails or times out is null, and
 * `missing` has the cause. The report fails only if no broker responds at all.
 */
import { Trouble, unlessTrouble } from "../../base/trouble.ts";
import { EVENTS_MAX, FORMAT_CALL } from "../../protocol/broker-report.ts";
import { CLIENTS_CALL } from "../../protocol/clients/clients-report.ts";
import { describeClusterApi, newDescribeClusterRequest } from "../../protocol/messages/describe-cluster.ts";
import { OWN_ADDRESSES } from "../../protocol/own-tags.ts";
import { askBrokersById } from "../admin/ask-brokers.ts";
import { describeBalance, describeBrokers, unsupported } from "../admin/brokers.ts";
import { readClusterEvents } from "../admin/cluster-events.ts";
import { readAttention } from "../admin/read-attention.ts";
import { listTables } from "../admin/tables.ts";
import { askTenants } from "../admin/tenants/tenants.ts";
import { expectSuccess } from "../client-troubles.ts";
import type { KafkaClient } from "../kafka-client.ts";
import { askLinks } from "../links/ask-links.ts";
import { askBroker } from "../own-calls.ts";
import { boundPart } from "./bound-part.ts";
import { askPart, type BrokerPlace, collectBroker } from "./broker-parts.ts";
import { showApplication, showBroker, showFinding, showLink, showTable } from "./harmless-state.ts";
import { type MissingPart, ReportRun } from "./report-run.ts";
import { collectGroups, collectTopics } from "./topic-parts.ts";

export interface CollectedReport {
  readonly missing: readonly MissingPart[];
  readonly leftOut: readonly string[];
  readonly parts: Readonly<Record<string, unknown>>;
}

/** Rejects with a `Trouble` error if no broker accepts the connection and the login. */
export async function collectReport({ options }: KafkaClient, timeoutMs: number): Promise<CollectedReport> {
  using run = new ReportRun(options, timeoutMs);
  const first = run.makeClient();
  const { place } = await first.any();
  const cluster = await run.collect("cluster", describeCluster(first));
  const places = cluster?.brokers ?? [];
  const client = (): KafkaClient => run.makeClient([place, ...options.bootstrap]);
  const ofCluster = {
    health: run.collect("health", readHealth(client())),
    brokerStates: run.collect("states of brokers", readBrokerStates(client())),
    events: run.collect("events", readEvents(client())),
    balance: run.collect("balance", readBalance(client())),
    topics: collectTopics(run, client()),
    groups: collectGroups(run, client()),
    links: run.collect("links", readLinks(client())),
    tables: run.collect("tables", readTables(client())),
    tenants: run.collect("tenants", askTenants(client(), { verb: "list" })),
    applications: collectApplications(run, places),
  };
  const ofBrokers = places.map(async (broker) => ({ broker, own: await collectBroker(run, broker) }));
  const connectors = collectConnectors(run, ofBrokers);
  const parts: Record<string, unknown> = { cluster };
  for (const [name, part] of Object.entries({ ...ofCluster, connectors })) parts[name] = boundPart(name, await part, run.leftOut);
  const brokers = (await Promise.all(ofBrokers)).map(({ broker: { id }, own }) => [id, boundPart(`brokers.${id}`, own, run.leftOut)]);
  const [states, topics] = [await ofCluster.brokerStates, await ofCluster.topics];
  const hiddenCount = (states ?? []).reduce((sum, { partitions = 0 }) => sum + partitions, 0) - (topics?.partitionCount ?? Number.NaN);
  if (hiddenCount > 0) run.noteMissing("some topics", "topic-authorization-failed", "they are new, or need DESCRIBE on each topic");
  const missing = run.missing.toSorted((left, right) => left.part.localeCompare(right.part, "en", { numeric: true }));
  return { missing, leftOut: run.leftOut, parts: { ...parts, brokers: Object.fromEntries(brokers) } };
}

async function describeCluster(client: KafkaClient) {
  const connection = await client.any();
  const request = (version: number) =>
    newDescribeClusterRequest({ includeFencedBrokers: version >= 2, unknownTaggedFields: OWN_ADDRESSES.write(null) });
  const answer = await connection.request(describeClusterApi, request);
  expectSuccess(answer, "the cluster cannot be described");
  return {
    clusterId: answer.clusterId,
    controllerId: answer.controllerId,
    format: (await askBroker(connection, FORMAT_CALL, null))?.level ?? null,
    features: Object.fromEntries(connection.versions.finalizedFeatures.map(({ name, maxVersionLevel }) => [name, maxVersionLevel])),
    brokers: answer.brokers.map(({ brokerId, host, port, rack, isFenced }) => ({ id: brokerId, host, port, rack, isFenced })),
  };
}

async function readHealth(client: KafkaClient) {
  const { health, attention } = (await readAttention(client, await askBrokersById(client, { isSurveyed: true }))).judgement;
  return { status: health.status, headline: health.headline, attention: attention.map(showFinding) };
}

async function readBrokerStates(client: KafkaClient) {
  return (await describeBrokers(client)).map(showBroker);
}

/** Reads the cluster's events, the newest first. */
async function readEvents(client: KafkaClient) {
  const report = await readClusterEvents(client, { limit: EVENTS_MAX });
  if (report === undefined) throw unsupported("report its events");
  return { failures: report.failures, rows: report.events.map(({ atMs, ...event }) => ({ time: new Date(atMs).toISOString(), ...event })) };
}

/**
 * Reads the report of `weir cluster balance`. With `cluster.brokers=one` there is no balancer and the broker rejects the request, which is
 * reported as the mode "off".
 */
async function readBalance(client: KafkaClient) {
  return (await unlessTrouble(describeBalance(client, true), "invalid-request")) ?? { mode: "off" };
}

async function readLinks(client: KafkaClient) {
  return (await askLinks(client, { verb: "status", name: null })).links.map(showLink);
}

async function readTables(client: KafkaClient) {
  const tables = (await listTables(client)).tables.map(showTable);
  return tables.sort((left, right) => Number(left.problem === null) - Number(right.problem === null));
}

/**
 * Lists the applications separately for each broker, because an error at only one broker is a clue. Applications with errors come first.
 */
async function collectApplications(run: ReportRun, places: readonly BrokerPlace[]) {
  const read = async ({ id, host, port }: BrokerPlace) => {
    const report = await askBroker(await run.makeClient([{ host, port }]).any(), CLIENTS_CALL, {}, "the clients cannot be listed");
    if (report === undefined) throw unsupported("report its clients");
    if (report.forgottenCount > 0) run.leftOut.push(`applications: ${report.forgottenCount} that broker ${id} has forgotten`);
    if (report.omittedCount > 0) run.leftOut.push(`applications: ${report.omittedCount} more of broker ${id}`);
    return report.applications.map((application) => ({ broker: id, ...showApplication(application) }));
  };
  const lists = await Promise.all(places.map((place) => run.collect(`broker ${place.id}: applications`, read(place))));
  const rows = lists.flatMap((list) => list ?? []);
  const isWell = ({ errors }: (typeof rows)[number]): number => Number(errors.every(({ isRoutine }) => isRoutine));
  return rows.sort((left, right) => isWell(left) - isWell(right) || right.lastMs - left.lastMs);
}

type CollectedBroker = Promise<{ readonly broker: BrokerPlace; readonly own: Awaited<ReturnType<typeof collectBroker>> }>;

/**
 * Reads the state of the Kafka Connect connectors for the bug report, through the first broker that is found to have
 * `console.connect.urls`. The list is empty if no broker has that setting.
 */
async function collectConnectors(run: ReportRun, brokers: readonly CollectedBroker[]) {
  const findPlace = async (collected: CollectedBroker): Promise<BrokerPlace> => {
    const { broker, own } = await collected;
    return own?.settings?.some(({ name }) => name === "console.connect.urls") ? broker : Promise.reject();
  };
  const place = await Promise.any(brokers.map(findPlace)).catch(() => undefined);
  if (place === undefined) return (await Promise.all(brokers)).some(({ own }) => own?.settings) ? [] : null;
  const read = async () => {
    const answer = await askPart(await run.makeClient([place]).any(), "connectors");
    if ("connectors" in answer) return answer.connectors;
    throw new Trouble({ code: answer.failure, message: ["Kafka Connect has failed", ...answer.signs].join(", "), retryable: true });
  };
  return run.collect("connectors", read(), "ALTER");
}
