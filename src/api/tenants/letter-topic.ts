/**
 * Checks that a tenant's share group names its dead-letter topic without the tenant's prefix, which the broker adds itself. Users of `weir`
 * and the console write that prefix everywhere else, so they might write it here too. The name would then get it twice, and the dead
 * letters would be dropped.
 */

import { findNamePrefix } from "../../metadata/maps/tenants.ts";
import { ErrorCodes } from "../../protocol/error-codes.ts";
import { NAME_SETTING, PREFIX_SETTING } from "../../share/dead-letters/letter-targets.ts";
import type { ApiError } from "../answers.ts";
import type { RequestContext } from "../handler.ts";
import type { ApiServices } from "../services.ts";

export function findLetterTopicError(
  { config, metadata }: Pick<ApiServices, "config" | "metadata">,
  { connection }: RequestContext,
  groupId: string,
  sets: readonly { readonly name: string; readonly value: string | undefined }[],
): ApiError | undefined {
  const prefix = connection.namePrefix ? "" : findNamePrefix(metadata.image, groupId);
  const topic = sets.find(({ name }) => name === NAME_SETTING)?.value;
  // There is one exception. The prefix that all dead-letter topics must have may itself begin with the tenant's prefix. For example, in a
  // tenant named `dlq`, every valid name of a dead-letter topic begins with "dlq.".
  if (prefix === "" || !topic?.startsWith(prefix) || config.get(PREFIX_SETTING).startsWith(prefix)) return undefined;
  const message = `In a tenant, ${NAME_SETTING} takes the short name. Leave out '${prefix}'.`;
  return { code: ErrorCodes.INVALID_CONFIG, message };
}
