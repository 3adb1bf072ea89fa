/** Rejects the JSON of a record before it is parsed, if its topic cannot take it. Parsing 40 MB would block the event loop for seconds. */

import { getMaxBatchBytes } from "../../../config/topics/batch-limit.ts";
import { MAX_DECODED_BYTES } from "../../../schema/limits.ts";
import { Operation } from "../../../security/authorizer.ts";
import { ApiProblem } from "../problems.ts";
import { mayOnTopic, type UserScope } from "../scope.ts";

/** The maximum JSON bytes for one byte of a record. The longest escape has six characters, and stands for one byte. */
const JSON_BYTES_OF_A_BYTE = 6;
/** The allowance for names, white space and the text of a schema. */
const OTHER_BYTES = 1024 ** 2;

/** The most JSON that one record may have. With a schema, far more JSON can fit, because the names of its fields are not stored. */
export function getMaxJsonBytes(scope: UserScope, topic: string, mayHaveSchema: boolean): number {
  const { config, metadata } = scope.services;
  // Other users must not learn that the topic exists.
  const configs = mayOnTopic(scope, Operation.WRITE, topic) ? metadata.image.getTopic(topic)?.configs : undefined;
  return Math.max(JSON_BYTES_OF_A_BYTE * getMaxBatchBytes(config, configs), mayHaveSchema ? MAX_DECODED_BYTES : 0) + OTHER_BYTES;
}

export function tooMuchJson(name: string, json: Buffer): ApiProblem {
  return new ApiProblem(413, "message-too-large", `${name} has ${json.length} bytes of JSON, and is larger than the topic allows`, {
    remedy: "raise the topic's max.message.bytes, up to the broker's limit, or send smaller records",
  });
}
