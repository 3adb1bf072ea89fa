/**
 * Diagnoses problems of client applications from the reports of all brokers: records with old timestamps, topics with one overloaded
 * partition, old passwords, and clients that only ask for metadata.
 */
import {
  CLIENT_FINDINGS_CALL,
  CLIENT_FINDINGS_MAX,
  type ClientFindingsAnswer,
  type ClientFindingsRequest,
  type MetadataOnlyFields,
  UNEVEN_SHARE,
  WRITE_PERIOD_MS,
  WRITE_PERIODS,
} from "../../../protocol/clients/client-findings-report.ts";
import { toApplicationId } from "../../../protocol/clients/clients-report.ts";
import type { FindingsRequest } from "../../../protocol/lag/lag-report.ts";
import type { KafkaClient } from "../../kafka-client.ts";
import { askBroker } from "../../own-calls.ts";
import { tryInTime } from "../ask-brokers.ts";
import { describeMetadataOnly, describeOldTimestamps, describeUneven, isKeyless, type UnevenTopic } from "./describe-client-findings.ts";
import type { Finding } from "./finding.ts";
import { addOldPasswords, describeOldPassword, describeUnchecked } from "./old-passwords.ts";

/**
 * If a topic's records have no keys, up to this many bytes that go to a single partition are not reported as an uneven load. Java's sticky
 * partitioner stays with one partition for up to twice the `batch.size`, and Weir's docs recommend a `batch.size` of 1 MB.
 */
const STICKY_BYTES = 2 * 1024 * 1024;

/** The response of each broker. It is undefined if the broker does not respond. */
type Answers = readonly (ClientFindingsAnswer | undefined)[];
export type AskBrokers = (request: ClientFindingsRequest) => Promise<Answers>;

/**
 * Returns the problems (findings) that concern producers and connections. Returns none if `filter` selects a consumer group. `brokers` must
 * be the node ids of all running brokers.
 */
export async function readClientFindings(kafka: KafkaClient, filter: FindingsRequest, brokers: readonly number[]): Promise<Finding[]> {
  if (filter.group !== undefined) return [];
  const ask = async (nodeId: number, request: ClientFindingsRequest) =>
    askBroker(await kafka.broker(nodeId), CLIENT_FINDINGS_CALL, request);
  return gatherFindings(
    (request) => Promise.all(brokers.map((id) => tryInTime(kafka.options.clock, ask(id, request)))),
    brokers,
    filter.topic,
  );
}

/**
 * Collects the findings about producers and connections. `ask` returns the responses in the order of `brokers`. If any broker does not
 * respond, only old timestamps and old passwords are reported, because the other findings need all brokers' reports.
 */
export async function gatherFindings(ask: AskBrokers, brokers: readonly number[], topic?: string): Promise<Finding[]> {
  const first = await ask({ candidates: { topic } });
  const allOld = first.flatMap((answer) => answer?.oldTimestamps ?? []);
  const old = [
    ...Array.from(Map.groupBy(allOld, (each) => each.topic).values(), describeOldTimestamps),
    ...(topic === undefined ? judgePasswords(first, brokers) : []),
  ];
  if (!isComplete(first)) return old;
  const allSuspects = first.flatMap(({ metadataOnly }) => metadataOnly);
  const suspects = [...Map.groupBy(allSuspects, ({ application }) => toApplicationId(application)).values()].slice(0, CLIENT_FINDINGS_MAX);
  const topics = listInTurn(first.map(({ uneven }) => uneven));
  if (suspects.length + topics.length === 0) return old;

  const second = await ask({ applications: suspects.map(([one]) => one!.application), topics });
  if (!isComplete(second)) return old;
  const isIdle = (_: readonly MetadataOnlyFields[], at: number): boolean => second.every(({ isWorking }) => isWorking[at] === false);
  const uneven = topics.flatMap((name) => judgeWrites(name, second) ?? []);
  return [...old, ...suspects.filter(isIdle).map(describeMetadataOnly), ...(await explainUneven(ask, uneven))];
}

/** Reports the old passwords, and names the brokers whose connections are missing from that report. */
function judgePasswords(answers: Answers, brokers: readonly number[]): Finding[] {
  const findings = addOldPasswords(answers.flatMap((answer) => answer?.oldPasswords ?? [])).map(describeOldPassword);
  const unchecked = brokers.filter((_, at) => answers[at]?.oldPasswords === undefined);
  if (unchecked.length === 0) return findings;
  const [message, remedy] = [describeUnchecked(unchecked), "A broker does not report them if it is busy, or older than 0.8.0."];
  return [...findings, { severity: "info", code: "findings-partial", message, remedy, broker: null, applications: [] }];
}

function isComplete(answers: Answers): answers is readonly ClientFindingsAnswer[] {
  return !answers.includes(undefined);
}

/**
 * Merges the brokers' ranked lists of topics by taking the first topic of each, then the second, and so on. It returns at most
 * `CLIENT_FINDINGS_MAX` distinct topics.
 */
function listInTurn(lists: readonly (readonly string[])[]): string[] {
  const ranked = lists.flatMap((list) => list.map((topic, rank) => ({ topic, rank }))).sort((left, right) => left.rank - right.rank);
  return [...new Set(ranked.map(({ topic }) => topic))].slice(0, CLIENT_FINDINGS_MAX);
}

/**
 * Checks whether one partition has received nearly all of a topic's records in each of the recent measuring periods, with the counts of all
 * brokers added up. Returns that partition and the counts, or undefined if not.
 */
function judgeWrites(topic: string, answers: readonly ClientFindingsAnswer[]): UnevenTopic | undefined {
  const parts = answers.flatMap(({ writes }) => writes.find((each) => each.topic === topic) ?? []);
  if (parts.length < answers.length) return undefined;
  const busiest = parts.reduce((most, part) => (part.periods[1]!.partitionRecords > most.periods[1]!.partitionRecords ? part : most));
  const { partition } = busiest.periods[1]!;
  let [records, partitionRecords] = [0, 0];
  // Brokers count the written records in consecutive time periods. Period 0 is still running, and has a different length at each broker. So
  // it is checked only together with period 1, the one before it. Each complete period is also checked by itself.
  for (const indexes of [[0, 1], ...Array.from({ length: WRITE_PERIODS }, (_, at) => [at + 1])]) {
    const periods = parts.flatMap((part) => indexes.map((index) => part.periods[index]!));
    const all = periods.reduce((sum, period) => sum + period.records, 0);
    const inPartition = periods.reduce((sum, period) => sum + (period.partition === partition ? period.partitionRecords : 0), 0);
    if (all === 0 || inPartition < UNEVEN_SHARE * all) return undefined;
    if (indexes.length > 1) continue;
    records += all;
    partitionRecords += inPartition;
  }
  const { partitionCount, unevenBytes } = busiest;
  return { topic, partition, partitionCount, records, partitionRecords, forMs: WRITE_PERIODS * WRITE_PERIOD_MS, unevenBytes };
}

async function explainUneven(ask: AskBrokers, uneven: readonly UnevenTopic[]): Promise<Finding[]> {
  if (uneven.length === 0) return [];
  const answers = await ask({ partitions: uneven.map(({ topic, partition }) => ({ topic, partition })) });
  return uneven.flatMap((each) => {
    const parts = answers.flatMap((answer) => answer?.partitions.filter(({ topic }) => topic === each.topic) ?? []);
    const keys = parts.find((part) => part.keys !== null)?.keys ?? undefined;
    const mayBeSticky = (keys === undefined || isKeyless(keys)) && each.unevenBytes <= STICKY_BYTES;
    return mayBeSticky
      ? []
      : describeUneven(
          each,
          keys,
          parts.flatMap(({ writers }) => writers),
        );
  });
}
