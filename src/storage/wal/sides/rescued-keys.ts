/**
 * The object keys for records that a failover missed and that were found later in another WAL replica (`controller/gc/rescue.ts`).
 *
 *   rescued/<WAL id>/topic=<name>/partition=<number>/<base offset>.log   record batches, as in a log segment of Kafka
 */

export const RESCUED_PREFIX = "rescued/";

export function rescuedKey(walId: string, topic: string, partition: number, baseOffset: number): string {
  return `${RESCUED_PREFIX}${walId}/topic=${topic}/partition=${partition}/${String(baseOffset).padStart(20, "0")}.log`;
}

/**
 * Returns the topic name from an object key under `rescued/`, or undefined for any other key. Those objects hold records that a failover
 * missed and that were later found in a replica of the failed broker's WAL.
 */
export function tryParseRescuedTopic(key: string): string | undefined {
  return /^rescued\/[\w-]+\/topic=([^/]+)\/partition=\d+\/\d{20}\.log$/.exec(key)?.[1];
}
