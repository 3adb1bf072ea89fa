/** What has happened in a cluster: its events, and the failures of its brokers. */

import { nonRetryable } from "../../base/trouble.ts";
import {
  type BrokerReportFields,
  EVENTS_CALL,
  type EventRequest,
  type EventsReport,
  UNKNOWN_BROKER,
} from "../../protocol/broker-report.ts";
import { newUnregisterBrokerRequest, unregisterBrokerApi } from "../../protocol/messages/unregister-broker.ts";
import type { BrokerFailure } from "../../protocol/report-schemas.ts";
import { expectSuccess } from "../client-troubles.ts";
import type { KafkaClient } from "../kafka-client.ts";
import { askBroker } from "../own-calls.ts";
import { describeBrokers } from "./brokers.ts";

export interface ListedBroker extends BrokerReportFields {
  /** The broker's latest failure. Null if it has not failed within a day, or if the server keeps no events. */
  readonly failure: BrokerFailure | null;
}

/**
 * Reads the cluster's events, such as broker starts and failovers, and its broker failures. Returns undefined if the server keeps no
 * events. It needs DESCRIBE on the cluster.
 */
export async function readClusterEvents(client: KafkaClient, question: EventRequest): Promise<EventsReport | undefined> {
  return askBroker(await client.any(), EVENTS_CALL, question, "the events cannot be read");
}

export function addFailures(brokers: readonly BrokerReportFields[], failures: readonly BrokerFailure[]): ListedBroker[] {
  const byId = new Map(failures.map((failure) => [failure.broker, failure]));
  return brokers.map((broker) => ({ ...broker, failure: byId.get(broker.id) ?? null }));
}

/**
 * Lists the brokers that have failed within the last day and have disappeared from `brokers`, unless they are back or replaced. A broker
 * with a remote WAL replica disappears from that list after its failover. The result is kept apart from `brokers`, because scripts wait for
 * a failed broker to leave that list.
 */
export function listRemoved(brokers: readonly BrokerReportFields[], failures: readonly BrokerFailure[]): ListedBroker[] {
  const ids = new Set(brokers.map(({ id }) => id));
  return failures
    .filter((failure) => isMissed(failure) && !ids.has(failure.broker))
    .map((failure) => ({ ...UNKNOWN_BROKER, state: "left", id: failure.broker, rack: failure.rack, failure }));
}

/** Returns whether the failure is recent, and its broker has neither come back nor been replaced. */
export function isMissed(failure: BrokerFailure | null): boolean {
  return failure?.status === "lost" && failure.isRecent;
}

/**
 * Returns whether the broker has ended without a clean shutdown, and has not come back. The broker's `state` does not tell that, because it
 * only shows how far the failover has progressed.
 */
export function hasFailed({ failure }: Pick<ListedBroker, "failure">): boolean {
  return failure !== null && failure.status !== "back";
}

/** Removes a departed broker without partitions from the list of brokers. The warning about its failure is removed too. */
export async function forgetBroker(client: KafkaClient, brokerId: number): Promise<void> {
  // `describeBrokers` uses a Weir-specific request, so against Apache Kafka this function fails here. That is intended, because Kafka would
  // obey the UnregisterBroker request below even for a running broker.
  const reported = await describeBrokers(client);
  const failures = (await readClusterEvents(client, { limit: 0 }))?.failures ?? [];
  const broker = [...reported, ...listRemoved(reported, failures)].find(({ id }) => id === brokerId);
  if (broker === undefined) throw nonRetryable("broker-not-found", `there is no broker ${brokerId}`);
  if (broker.state !== "left" || broker.partitions) {
    const message = `broker ${brokerId} cannot be forgotten before it has stopped and other brokers have its partitions`;
    throw nonRetryable("broker-in-use", message);
  }
  const answer = await (await client.any()).request(unregisterBrokerApi, newUnregisterBrokerRequest({ brokerId }));
  expectSuccess(answer, `broker ${brokerId} cannot be forgotten`);
}
