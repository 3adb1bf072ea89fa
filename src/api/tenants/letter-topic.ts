/**
 * Checks the name of the dead-letter topic of a tenant's share group. The name must not have the tenant's prefix, because the broker adds
 * it. That is an easy mistake, since users of the CLI and the console write the prefix everywhere else. With a doubled prefix, the dead
 * letters would be dropped.
 */

import { findNamePrefix } from "../../metadata/maps/tenants.ts";
import { ErrorCodes } from "../../protocol/error-codes.ts";
import { NAME_SETTING, PREFIX_SETTING } from "../../share/dead-letters/letter-targets.ts";
import type { ApiError } from "../answers.ts";
import type { RequestContext } from "../handler.ts";
import type { ApiServices } from "../services.ts";
import type { ChangedConfig } from "../tenant-guard.ts";

export function findLetterTopicError(
  { config, metadata }: Pick<ApiServices, "config" | "metadata">,
  { connection }: RequestContext,
  groupId: string,
  sets: readonly ChangedConfig[],
): ApiError | undefined {
  const prefix = connection.namePrefix ? "" : findNamePrefix(metadata.image, groupId);
  const topic = sets.find(({ name }) => name === NAME_SETTING)?.value;
  // A name with the tenant's prefix is allowed in one case: if the required prefix of all dead-letter topics itself begins with it. For
  // example, in a tenant named `dlq`, every valid name of a dead-letter topic begins with "dlq.".
  if (prefix === "" || !topic?.startsWith(prefix) || config.get(PREFIX_SETTING).startsWith(prefix)) return undefined;
  const message = `In a tenant, ${NAME_SETTING} takes the short name. Leave out '${prefix}'.`;
  return { code: ErrorCodes.INVALID_CONFIG, message };
}
