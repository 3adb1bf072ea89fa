/**
 * Rejects the JSON of a record before it is parsed, if it is too large for the topic. Parsing 40 MB would block the event loop for seconds.
 */

import { getMaxBatchBytes } from "../../../config/topics/batch-limit.ts";
import { MAX_DECODED_BYTES } from "../../../schema/limits.ts";
import { Operation } from "../../../security/authorizer.ts";
import { ApiProblem } from "../problems.ts";
import { mayOnTopic, type UserScope } from "../scope.ts";

/**
 * The most bytes of JSON text that one byte of a record can take. The longest escape, such as \u0001, has six characters and stands for one
 * byte.
 */
const JSON_BYTES_OF_A_BYTE = 6;
/** The bytes of JSON that are allowed in addition to a record's data, for field names, white space and the text of a schema. */
const OTHER_BYTES = 1024 ** 2;

/**
 * Returns the maximum size of one record's JSON in an HTTP produce request. The limit is higher if the record may be encoded with a schema.
 * That encoding omits field names, so large JSON can still make a small record.
 */
export function getMaxJsonBytes(scope: UserScope, topic: string, mayHaveSchema: boolean): number {
  const { config, metadata } = scope.services;
  // The topic's settings count only for a user with WRITE on it. Other users must not learn from the limit that the topic exists.
  const configs = mayOnTopic(scope, Operation.WRITE, topic) ? metadata.image.getTopic(topic)?.configs : undefined;
  return Math.max(JSON_BYTES_OF_A_BYTE * getMaxBatchBytes(config, configs), mayHaveSchema ? MAX_DECODED_BYTES : 0) + OTHER_BYTES;
}

export function tooMuchJson(name: string, json: Buffer): ApiProblem {
  return new ApiProblem(413, "message-too-large", `${name} has ${json.length} bytes of JSON, and is larger than the topic allows`, {
    remedy: "raise the topic's max.message.bytes, up to the broker's limit, or send smaller records",
  });
}
