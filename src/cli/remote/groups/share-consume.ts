/**
 * `weir consume TOPIC --share-group GROUP` consumes as a member of a share group. A record is acknowledged after stdout has accepted it.
 */

import { ShareConsumer } from "../../../client/share-consumer.ts";
import { AcknowledgeType } from "../../../client/share-session.ts";
import { loadAddon } from "../../../native/load-addon.ts";
import { watchForStop } from "../../stop-signals.ts";
import type { BrokerSession } from "../broker-session.ts";
import { type ConsumeLimits, findTopic, POLL_MS } from "../records/consume-command.ts";
import { RecordPrinter, type Rendering } from "../records/print-records.ts";
import { parseOneOf } from "../subcommand-options.ts";

export interface ShareConsumeArguments extends Rendering, ConsumeLimits {
  readonly group: string;
  readonly acknowledge: string;
}

const MAX_RECORDS_OF_A_ROUND = 500;
/**
 * The maximum time to wait for the share group to assign partitions. The idle timeout `--timeout-ms` starts only when partitions are
 * assigned, or when this time has passed.
 */
const ASSIGNMENT_WAIT_MS = 15_000;

export async function consumeShared(session: BrokerSession, args: ShareConsumeArguments): Promise<void> {
  const { client, warn } = session;
  const { clock } = client.options;
  const printer = new RecordPrinter(session, args);
  const type = AcknowledgeType[parseOneOf("--acknowledge", ["accept", "release", "reject"])(args.acknowledge)];
  const consumer = new ShareConsumer(client, args.group, await client.retrying(() => findTopic(client, args.topic)), loadAddon());
  const isStopping = watchForStop(clock);
  let left = args.maxMessages ?? Number.POSITIVE_INFINITY;
  let quietFromMs = clock.monotonicMs() + ASSIGNMENT_WAIT_MS;
  // The first poll acquires only one record, to test whether stdout is open. Every acquired record uses up one of its delivery attempts,
  // even if it cannot be printed.
  let roundRecords = 1;
  try {
    while (left > 0 && !isStopping()) {
      const restMs = quietFromMs + (args.timeoutMs ?? Number.POSITIVE_INFINITY) - clock.monotonicMs();
      if (restMs <= 0) break;
      const polled = await consumer.poll(Math.min(POLL_MS, Math.ceil(restMs)), Math.min(left, roundRecords));
      const records = polled.slice(0, Math.min(left, polled.length));
      left -= records.length;
      const isRead = await printer.print(records);
      const printed = new Set(isRead ? records : []);
      const troubles = await consumer.acknowledge((record) => (printed.has(record) ? type : AcknowledgeType.release));
      for (const { message } of troubles) warn(`records were not acknowledged, and can be delivered again: ${message}`);
      if (!isRead) break;
      if (records.length > 0) roundRecords = MAX_RECORDS_OF_A_ROUND;
      if (records.length > 0) quietFromMs = clock.monotonicMs();
      else if (consumer.hasPartitions) quietFromMs = Math.min(quietFromMs, clock.monotonicMs());
    }
  } finally {
    await consumer.close();
  }
}
