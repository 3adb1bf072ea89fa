/**
 * Asks all running brokers which client applications use them, and merges the responses. The result also names the brokers that gave no
 * report.
 */
import { ignoreTrouble } from "../../../base/trouble.ts";
import { withDeadline } from "../../../base/waits/deadline.ts";
import { CLIENTS_CALL, type ClientsAnswer, type ClientsRequest } from "../../../protocol/clients/clients-report.ts";
import type { KafkaClient } from "../../kafka-client.ts";
import { askBroker } from "../../own-calls.ts";
import type { MissingBroker } from "../ask-brokers.ts";
import { type Application, addApplications, explainByAborts } from "./add-applications.ts";

const NO_ANSWER = "it does not respond";
const NO_REPORT = "it is not Weir";

export interface ClusterApplications {
  readonly applications: readonly Application[];
  readonly missing: MissingBroker[];
  /**
   * Whether the cluster can report its client applications. It is false if all brokers have responded and none supports the request, as
   * with Apache Kafka.
   */
  readonly isSupported: boolean;
  /**
   * `forgottenCount` counts the applications that brokers have stopped tracking because there were too many. `omittedCount` counts those
   * that did not fit into their responses. Both are sums over the brokers, so one application can count twice.
   */
  readonly forgottenCount: number;
  readonly omittedCount: number;
  /** The node ids of the brokers that sent no report, or whose report leaves some applications out. */
  readonly incompleteBrokers: readonly number[];
  /** True if the user is allowed to see only some of the applications. */
  readonly isRestricted: boolean;
}

/**
 * Reads and merges the client applications of all brokers. Each broker applies the request's filter itself, such as a filter by topic or
 * group. So an application's connections and rates include only the brokers at which it matches the filter.
 */
export async function readApplications(kafka: KafkaClient, request: ClientsRequest, withinMs = 1_500): Promise<ClusterApplications> {
  const { clock } = kafka.options;
  const ask = async (id: number): Promise<ClientsAnswer | MissingBroker> =>
    (await askBroker(await kafka.broker(id), CLIENTS_CALL, request, "the clients cannot be read")) ?? { id, reason: NO_REPORT };
  const tryAsk = async (id: number) => (await withDeadline(clock, withinMs, ask(id)).catch(ignoreTrouble)) ?? { id, reason: NO_ANSWER };
  const nodeIds = (await kafka.retrying(() => kafka.listBrokers())).toSorted((left, right) => left - right);
  const outcomes = await Promise.all(nodeIds.map(tryAsk));
  const answers = outcomes.filter((outcome) => "applications" in outcome);
  const missing = outcomes.filter((outcome) => "reason" in outcome);
  const aborts = answers.flatMap((answer) => answer.aborts);
  const reported = answers.flatMap(({ applications }) => applications.map((each) => explainByAborts(each, aborts)));
  return {
    applications: addApplications(reported, clock.wallMs()),
    missing,
    isRestricted: answers.some(({ isRestricted }) => isRestricted),
    isSupported: answers.length > 0 || missing.some(({ reason }) => reason === NO_ANSWER),
    forgottenCount: answers.reduce((total, { forgottenCount }) => total + forgottenCount, 0),
    omittedCount: answers.reduce((total, { omittedCount }) => total + omittedCount, 0),
    incompleteBrokers: outcomes.flatMap((outcome, at) => ("reason" in outcome || outcome.omittedCount > 0 ? nodeIds[at]! : [])),
  };
}
