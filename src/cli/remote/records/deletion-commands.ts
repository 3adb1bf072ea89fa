/** `weir topic empty` and `weir topic delete-key`. */

import { escapeControls, ignoreTrouble, mistake, nonRetryable, Trouble, unlessTrouble, usage } from "../../../base/trouble.ts";
import { readConfigs, topicResource } from "../../../client/admin/configs.ts";
import { laterOf } from "../../../client/admin/groups/partition-bounds.ts";
import * as emptying from "../../../client/admin/topics/empty-topic.ts";
import { type ConsumedRecord, Consumer, EARLIEST, LATEST, readOffsets } from "../../../client/consumer.ts";
import type { KafkaClient, TopicInfo } from "../../../client/kafka-client.ts";
import { askLinks } from "../../../client/links/ask-links.ts";
import { Producer } from "../../../client/producer.ts";
import { isOneOf, type KeyForm, listKeyForms, makeDecodedKeyTest } from "../../../client/records/key-filter.ts";
import { explainUncompacted, KeyHolders, pickKeyHeaders } from "../../../client/records/key-holders.ts";
import type { PlainDecoder } from "../../../client/records/plain-decoders.ts";
import { isUndecoded } from "../../../client/registry/record-codec.ts";
import { parseTopicValue } from "../../../config/topic-settings.ts";
import { SCHEMAS_TOPIC } from "../../../config/topics/topic-names.ts";
import { REGISTRY_SETTING } from "../../../metadata/registry-notes.ts";
import { loadAddon } from "../../../native/load-addon.ts";
import { confirm, isInteractive } from "../../confirm.ts";
import { counted, lossNotAccepted, renderJson, renderLines } from "../../output.ts";
import { makeProgress } from "../../progress.ts";
import type { BrokerSession } from "../broker-session.ts";
import { checkRowLosses } from "../outcomes.ts";
import { openCodec } from "../schemas/open-registry.ts";
import type { DataLossFlags } from "../subcommand-options.ts";

const POLL_MS = 500;
/**
 * How long `weir topic delete-key` waits for the consumer's position to advance while it searches the topic for the key. After this time
 * the command fails.
 */
const STALL_MS = 60_000;

export async function emptyTopic(session: BrokerSession, name: string, { dryRun, acceptDataLoss }: DataLossFlags): Promise<number> {
  const { client, output, print, warn } = session;
  const plan = await client.retrying(() => emptying.planEmptying(client, name));
  if (dryRun) await rejectIfProtected(client, name, "empty");
  const { deleted, kept, tableLoss } = plan;
  const asks = !dryRun && !acceptDataLoss && deleted > 0n && isInteractive();
  checkRowLosses(session, [tableLoss], dryRun || acceptDataLoss || asks);
  const records = `${counted(deleted, "record")} of topic ${name}`;
  if (asks && !(await confirm(`Delete ${records}? This cannot be undone.`))) throw lossNotAccepted("those records are not needed");
  if (!dryRun) await client.retrying(() => emptying.emptyTopic(client, plan));
  await print(
    output === "json" ? renderJson({ topic: name, deleted, kept, dryRun }) : `${dryRun ? "would delete" : "deleted"} ${records}\n`,
  );
  if (kept === 0n) return 0;
  warn(
    `topic ${name} keeps ${kept} more, from an open transaction on; see \`weir transaction list --topic ${name}\`, and repeat this when it has ended`,
  );
  return dryRun ? 0 : 1;
}

export interface DeleteKeyOptions {
  readonly keyDecoder: PlainDecoder | "schema";
  readonly dryRun: boolean;
  /** Whether to proceed even if the topic is not compacted. */
  readonly force: boolean;
}

export async function deleteKey(session: BrokerSession, name: string, key: string, options: DeleteKeyOptions): Promise<void> {
  const { client, output, print, warn } = session;
  const { keyDecoder, dryRun, force } = options;
  const select = makeSelection(session, name, key, keyDecoder);
  const topic = (await client.retrying(() => client.topics([name])))[0]!;
  if (topic.isInternal) throw mistake("invalid-topic-exception", `topic ${name} is internal`, "delete groups or offsets instead");
  const policy = await readSetting(client, name, "cleanup.policy");
  const doubt = explainUncompacted(name, policy);
  if (doubt !== undefined && policy !== null && !force && !dryRun)
    throw mistake("topic-not-compacted", doubt, "if its consumers or its table act on tombstones, add --force");
  if (doubt !== undefined) warn(doubt);

  const holders = new KeyHolders();
  const otherForms = listKeyForms(key, "auto") as KeyForm[];
  let otherDecoder: PlainDecoder | undefined;
  for await (const { records, isStable } of readAll(client, topic)) {
    for (const { partition, key, value, headers } of await select(records)) {
      const held = { partition, keyBase64: key!.toBase64(), ...pickKeyHeaders(headers, (bytes) => bytes.toBase64()) };
      holders.add(held, value === null, isStable);
    }
    otherDecoder ??= otherForms.find((form) => records.some(({ key }) => key !== null && isOneOf([form], key)))?.decoder;
  }
  if (!holders.isSeen) {
    const remedy = otherDecoder
      ? `it has one as ${otherDecoder}, so add --key-decoder ${otherDecoder}`
      : "for a binary key or one with a schema, add --key-decoder";
    throw nonRetryable("key-not-found", `topic ${name} has no record with this key as ${keyDecoder}`, remedy);
  }

  const tombstones = holders.list();
  if (dryRun && tombstones.length > 0) await rejectIfProtected(client, name, "write");
  const addon = loadAddon();
  const crc32c = (bytes: Uint8Array, start: number, end: number) => addon.crc32c(bytes, start, end);
  const producer = new Producer({ client, topic: name, acks: -1, isIdempotent: true, codec: 0, blocks: addon, crc32c });
  for (const { partition, keyBase64, headers: given = [] } of tombstones) {
    const headers = given.map(({ key, valueBase64 }) => ({ key, value: Uint8Array.fromBase64(valueBase64) }));
    const timestamp = BigInt(Math.floor(client.options.clock.wallMs()));
    if (!dryRun) await producer.send(partition, [{ key: Uint8Array.fromBase64(keyBase64), value: null, headers, timestamp }]);
    // Each tombstone is reported at once, so that a later failure does not hide what was written.
    if (output === "table") await print(`${dryRun ? "would write" : "wrote"} a tombstone to partition ${partition} of topic ${name}\n`);
  }
  if (output === "json") await print(renderJson({ topic: name, tombstones, dryRun }));
  else if (tombstones.length === 0) await print(renderLines([`the key is deleted already in topic ${name}`]));
}

/**
 * Lets a dry run fail as the real command would. It throws if the broker would reject the change because the topic belongs to the schema
 * registry or to a cluster link. It does not throw if this user lacks the permission to find that out.
 */
async function rejectIfProtected(client: KafkaClient, name: string, change: "empty" | "write"): Promise<void> {
  const reject = (reason: string, remedy: string) =>
    nonRetryable("policy-violation", `topic ${name} ${reason}, so the broker would reject this`, remedy);
  if (name === SCHEMAS_TOPIC && parseTopicValue(REGISTRY_SETTING, await readSetting(client, name, REGISTRY_SETTING)))
    throw reject("belongs to the schema registry", "delete schemas with `weir schema delete`");
  for (const link of (await askLinks(client, { verb: "status", name: null }).catch(ignoreTrouble))?.links ?? []) {
    const state = link.topics.find(({ topic }) => topic === name)?.state;
    const isForwarded = change === "write" && link.forwards;
    if (state === "stopped" || ((state === "copying" || state === "following") && !isForwarded))
      throw reject(`is a copy that cluster link ${link.name} writes`, "run the command on the source cluster");
  }
}

type Select = (records: readonly ConsumedRecord[]) => Promise<readonly ConsumedRecord[]>;

/**
 * Returns a function that selects the records with the given key. The key's encoding is never guessed, because 42 as text and 42 as a
 * number are different keys.
 */
function makeSelection(session: BrokerSession, topic: string, text: string, decoder: DeleteKeyOptions["keyDecoder"]): Select {
  if (decoder !== "schema") {
    const forms = listKeyForms(text, decoder);
    if ("problem" in forms) throw usage(`the key ${forms.problem}`, "correct it, or choose another --key-decoder");
    return async (records) => records.filter(({ key }) => key !== null && isOneOf(forms, key));
  }
  const [codec, isKey] = [openCodec(session), makeDecodedKeyTest(text)];
  return async (records) => {
    const keys = await codec.decode(topic, "key", records);
    return records.filter(({ partition, offset, key }, at) => {
      const result = keys[at]!;
      if (result.kind !== "problem" || !isUndecoded(result, key)) return result.kind === "decoded" && isKey(result.json);
      if (result.outage !== undefined) throw result.outage;
      throw nonRetryable(
        "not-decoded",
        `nothing was written, because the key at partition ${partition}, offset ${offset} cannot be decoded, and may be this one: ${escapeControls(result.problem)}`,
        "name the bytes of the key with --key-decoder hex",
      );
    });
  };
}

/** Reads one topic setting. Returns null if the user lacks DESCRIBE_CONFIGS, as with the roles producer and consumer. */
async function readSetting(client: KafkaClient, topic: string, setting: string): Promise<string | null> {
  const reading = client.retrying(() => readConfigs(client, topicResource(topic)));
  const configs = await unlessTrouble(reading, "topic-authorization-failed");
  return configs?.find(({ name }) => name === setting)?.value ?? null;
}

/**
 * Reads the whole topic in two passes. The first yields the committed records below each partition's last stable offset, with `isStable`
 * set. The second yields all records from there to the end.
 */
async function* readAll(client: KafkaClient, topic: TopicInfo): AsyncGenerator<{ records: readonly ConsumedRecord[]; isStable: boolean }> {
  const { clock } = client.options;
  const locate = (place: bigint, isCommitted = false) =>
    client.retrying(async () => readOffsets(client, (await client.topics([topic.name]))[0]!, place, isCommitted));
  const [starts, stable, ends] = [await locate(EARLIEST), await locate(LATEST, true), await locate(LATEST)];
  const unstable = new Map([...starts].map(([partition, start]) => [partition, laterOf(start, stable.get(partition) ?? start)]));
  const showProgress = makeProgress(clock);
  let count = 0;
  for (const [from, to, isStable] of [
    [starts, stable, true],
    [unstable, ends, false],
  ] as const) {
    const consumer = new Consumer(client, topic, from, loadAddon(), isStable);
    const sumPositions = () => [...consumer.positions.values()].reduce((sum, offset) => sum + offset, 0n);
    for (let movedMs = clock.monotonicMs(); ;) {
      for (const [partition, offset] of consumer.positions) if (offset >= (to.get(partition) ?? 0n)) consumer.drop(partition);
      if (consumer.positions.size === 0) break;
      const before = sumPositions();
      const records = await consumer.poll(POLL_MS);
      yield { records, isStable };
      if (sumPositions() > before) movedMs = clock.monotonicMs();
      if (clock.monotonicMs() - movedMs > STALL_MS) {
        const message = `topic ${topic.name} could not be read to its end, and nothing was written`;
        throw new Trouble({ code: "search-stalled", message, remedy: "check `weir cluster`, and try again", retryable: true });
      }
      count += records.length;
      showProgress(() => `${count.toLocaleString("en-US")} records searched`);
    }
  }
}
