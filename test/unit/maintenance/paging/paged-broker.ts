/** A whole broker under the virtual clock, with pages of three members and ranges that are large from 8 KiB on. */
import { expect } from "bun:test";
import { depthOf } from "../../../../src/metadata/pages/page-members.ts";
import type { RangeEntry } from "../../../../src/metadata/range-run.ts";
import { AgingBroker, HOUR_MS, labelOf, MINUTE_MS } from "../../../bench/storage-cost/aging-broker.ts";
import { fetchAll } from "../../../support/raw-client.ts";

export const WIDTH = 3;
export const UPLOAD_MS = 11_000;
export const VALUE_BYTES = 9_000;
export const REMOVAL_MS = 4 * HOUR_MS;
export const SETTINGS = ["upload.size.bytes=64KiB", `deleted.records.removal.ms=${REMOVAL_MS}`, `replaced.object.retention.ms=${HOUR_MS}`];

export function runPaged(settings: readonly string[], work: (broker: AgingBroker) => Promise<void>): Promise<void> {
  const broker = new AgingBroker();
  broker.world = { pageWidth: WIDTH };
  return broker.time.run(broker.restart([...SETTINGS, ...settings]).then(() => work(broker)));
}

/** In the order of `listStoredLabels`. */
export function labelsOf(topic: string, from: number, to: number): string[] {
  return Array.from({ length: to - from }, (_, at) => `${topic}-${String(from + at).padStart(3, "0")}`);
}

/** One range for each label. Afterwards paging has had its time. */
export async function fill(broker: AgingBroker, topic: string, labels: readonly string[]): Promise<void> {
  for (const label of labels) {
    await broker.produce(topic, { values: [broker.makeValue(label, VALUE_BYTES)] });
    await broker.clock.sleep(UPLOAD_MS);
  }
  await broker.clock.sleep(5 * MINUTE_MS);
}

export async function read(broker: AgingBroker, topic: string, offset = 0): Promise<string[]> {
  return (await fetchAll(broker.connection, topic, 0, offset)).map(({ value }) => labelOf(value));
}

export function stateOf(broker: AgingBroker, topic: string) {
  const { image } = broker.running.metadata;
  return image.getPartitionState(image.getTopic(topic)!.topicId, 0)!;
}

export function pagesOf(broker: AgingBroker, topic: string): RangeEntry[] {
  return [...stateOf(broker, topic).ranges].filter(({ object }) => object.page !== undefined);
}

/** A digit for each range. */
export function depthsOf(broker: AgingBroker, topic: string): string {
  return [...stateOf(broker, topic).ranges].map(({ object }) => depthOf(object)).join("");
}

export async function configure(broker: AgingBroker, topic: string, name: string, value: string): Promise<void> {
  const { metadata } = broker.running;
  const { topicId, configs } = metadata.image.getTopic(topic)!;
  const change = { resource: { kind: "topic", topicId }, sets: [{ name, expected: configs.get(name), value }] } as const;
  expect(await metadata.alterConfigs([change], MINUTE_MS)).toEqual(["done"]);
}

/** A broker alone asks for the next slot once a minute, and for nothing else. */
export async function expectRest(broker: AgingBroker): Promise<void> {
  await broker.clock.sleep(3 * HOUR_MS);
  const { reads, writes } = broker.running.usage.requests;
  await broker.clock.sleep(2 * HOUR_MS);
  expect(broker.running.usage.requests.writes).toBe(writes);
  expect(broker.running.usage.requests.reads - reads).toBeLessThanOrEqual(2 * 60);
  expect(broker.running.logger.events.filter(({ level, event }) => level === "error" || event.endsWith(".failed"))).toEqual([]);
}
