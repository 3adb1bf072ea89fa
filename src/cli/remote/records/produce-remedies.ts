/** The options of `weir produce` that answer each refusal of a write (`client/records/write-refusal.ts`). */
import { Trouble } from "../../../base/trouble.ts";
import type { RefusalCode, WriteRefusal } from "../../../client/records/write-refusal.ts";

const toRemedies = (topic: string): Readonly<Record<RefusalCode, string | undefined>> => ({
  "key-placement": `name the --partitioner, or find the key with \`weir consume ${topic} --to end --key KEY --format json\` and add --partition`,
  "key-type": "give its bytes as keyBase64 with --format json, or add --allow key-type",
  "keys-split": "add --no-keep-partitions, import into a topic with that number of partitions, or add --allow keys-split",
  "other-partitioner": "add --no-keep-partitions, or --allow other-partitioner",
  "timestamp-unit": "convert the timestamps, or add --no-keep-timestamps or --allow timestamp-unit",
  "beyond-retention": `run \`weir config set topic ${topic} retention.ms=-1 retention.bytes=-1\` first, or add --no-keep-timestamps or --allow beyond-retention`,
  "delay-too-long": `shorten the delay, run \`weir config set topic ${topic} retention.ms=TIME\` first, or add --allow delay-too-long`,
  "schema-unclear": "name the schema with --key-schema SUBJECT:VERSION or --value-schema, or add --no-schema to write raw bytes",
  "invalid-timestamp": "convert the timestamps, or add --no-keep-timestamps",
  "message-too-large": `raise it with \`weir config set topic ${topic} max.message.bytes=SIZE\``,
  "invalid-record": undefined,
});

/** `more` is added to the message. */
export function addRemedy(topic: string, { code, message, retryable, exitCode }: WriteRefusal, more = ""): Trouble {
  const remedy = toRemedies(topic)[code];
  return new Trouble({
    code,
    message: message + more,
    retryable,
    exitCode,
    ...(remedy && { remedy: retryable ? `try again, or ${remedy}` : remedy }),
  });
}
