/**
 * Requests the stats of all brokers: first of one, and then of the others in parallel. Those that do not respond in time are listed as
 * missing.
 */
import type { Clock } from "../../base/clock.ts";
import { ignoreTrouble, Trouble } from "../../base/trouble.ts";
import { withDeadline } from "../../base/waits/deadline.ts";
import { describeClusterApi, newDescribeClusterRequest } from "../../protocol/messages/describe-cluster.ts";
import { STATS_CALL, type StatsReport, type StatsRequest } from "../../protocol/stats-report.ts";
import type { ClientConnection } from "../client-connection.ts";
import { expectSuccess } from "../client-troubles.ts";
import type { KafkaClient } from "../kafka-client.ts";
import { startListing } from "../start-listing.ts";

const ANSWER_WITHIN_MS = 1_500;
const NO_ANSWER = "it does not respond";
const NO_NODE = -1;

export interface MissingBroker {
  readonly id: number;
  readonly reason: string;
}

export interface BrokerAnswers {
  /**
   * The report of the broker that was asked first. It is the only report that can have the field `survey`, with the counts for the whole
   * cluster.
   */
  readonly home: StatsReport;
  /** The reports by node id, including `home`. */
  readonly reports: ReadonlyMap<number, StatsReport>;
  readonly missing: MissingBroker[];
}

/** Returns the result of `work`, or undefined if it rejects with a Trouble or takes longer than `ANSWER_WITHIN_MS`. */
export function tryInTime<Result>(clock: Clock, work: Promise<Result>): Promise<Result | undefined> {
  return withDeadline(clock, ANSWER_WITHIN_MS, work).catch(ignoreTrouble);
}

/**
 * Requests the stats of all brokers. It asks any one broker first, learns the others from its response, and asks them in parallel.
 * `findHome` is given the host name of that first broker, and must return its node id.
 */
export async function askBrokers(kafka: KafkaClient, question: StatsRequest, findHome: (host: string) => number): Promise<BrokerAnswers> {
  const { clock } = kafka.options;
  const ask = async (connection: ClientConnection, asked: StatsRequest) => {
    const answer = await connection.request(
      describeClusterApi,
      newDescribeClusterRequest({ unknownTaggedFields: STATS_CALL.request.write(asked) }),
    );
    expectSuccess(answer, "the stats cannot be read");
    return answer;
  };
  const connection = await kafka.any();
  const homeId = findHome(connection.place.host);
  const first = await ask(connection, question);
  const home = await STATS_CALL.answer.readInSlices(first, () => startListing(kafka.options));
  if (home === undefined) throw new Trouble({ code: "no-figures", message: `broker ${homeId} reports no stats`, retryable: true });
  if (first.throttleTimeMs > 0) await clock.sleep(first.throttleTimeMs);
  const otherIds = first.brokers.map(({ brokerId }) => brokerId).filter((id) => id !== homeId);
  const askOther = async (id: number) => ask(await kafka.broker(id), { ...question, isSurveyed: false });
  const answers = await Promise.all(otherIds.map((id) => tryInTime(clock, askOther(id))));
  const reports = new Map([[homeId, home]]);
  const missing: MissingBroker[] = [];
  for (const [at, id] of otherIds.entries()) {
    const answer = answers[at];
    const report = answer && (await STATS_CALL.answer.readInSlices(answer, () => startListing(kafka.options)));
    if (report === undefined) missing.push({ id, reason: NO_ANSWER });
    else reports.set(id, report);
  }
  return { home, reports, missing };
}

/**
 * Requests the stats of all brokers, for a caller that does not know the node id behind its bootstrap address. The broker at that address
 * is therefore asked twice: first to list the brokers, and then by its node id like the others.
 */
export async function askBrokersById(kafka: KafkaClient, question: StatsRequest): Promise<BrokerAnswers> {
  const asked = await askBrokers(kafka, question, () => NO_NODE);
  return { ...asked, reports: new Map([...asked.reports].filter(([id]) => id !== NO_NODE)) };
}
