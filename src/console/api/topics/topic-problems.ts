/** Maps a Kafka error about a topic to the input field that caused it, so that a form can show the error there. */
import { Trouble } from "../../../base/trouble.ts";
import { InvalidSetting, refuseAmbiguous } from "../../../client/admin/setting-values.ts";
import { MutationsThrottled } from "../../../client/admin/topic-changes.ts";
import { KafkaTrouble } from "../../../client/client-troubles.ts";
import type { ApiEnv } from "../api-router.ts";
import { ApiProblem, remedyOf } from "../problems.ts";

export interface Inputs {
  /** Maps an error code to the input field that causes the error. */
  readonly fields?: Readonly<Record<string, string>>;
  /** The names of the settings in the request. */
  readonly settings?: readonly string[];
}

export const NAME_FIELDS = { "topic-already-exists": "name", "invalid-topic-exception": "name" };

/**
 * Returns the topic setting, among `names`, that has caused the error. The error's `setting` field takes priority. The error message is
 * searched only as a fallback, because it may quote a value that looks like the name of another setting.
 */
function findFaultySetting(error: Trouble, names: readonly string[]): string | undefined {
  const refused = error instanceof KafkaTrouble || error instanceof InvalidSetting ? error.setting : undefined;
  const words = new Set(error.message.split(/[\s:,()]+/));
  return names.find((name) => name === refused) ?? names.find((name) => words.has(name));
}

export function explain(error: unknown, { fields = {}, settings = [] }: Inputs): unknown {
  if (!(error instanceof Trouble)) return error;
  const { code, message } = error;
  if (error instanceof MutationsThrottled) {
    return new ApiProblem(429, code, message, { headers: { "retry-after": String(Math.max(1, Math.ceil(error.waitMs / 1000))) } });
  }
  const setting = code === "invalid-config" ? findFaultySetting(error, settings) : undefined;
  const field = setting === undefined ? fields[code] : `settings.${setting}`;
  const status = code === "topic-already-exists" ? 409 : 400;
  return field === undefined ? error : new ApiProblem(status, code, message, { field, ...remedyOf(error) });
}

/** Returns the settings of a request as a list. It rejects an ambiguous value with status 400. */
export function listSettings<Value extends string | null>(given: Readonly<Record<string, Value>>): [string, Value][] {
  const settings = Object.entries(given);
  try {
    refuseAmbiguous(settings);
  } catch (error) {
    throw explain(error, { settings: Object.keys(given) });
  }
  return settings;
}

/**
 * Runs `make`, which changes a topic, with retries. This broker then catches up with the metadata log, so that the user's next request
 * shows the change.
 */
export async function change<Result>(
  { kafka, services }: Pick<ApiEnv["Variables"], "kafka" | "services">,
  inputs: Inputs,
  make: () => Promise<Result>,
): Promise<Result> {
  const result = await kafka.retrying(() => make().catch((error: unknown) => Promise.reject(explain(error, inputs))));
  await services.metadata.readOn();
  return result;
}

/**
 * Rejects a request with status 409 if it would lose rows of an Iceberg table. `losses` are the sentences from
 * `client/admin/table-loss.ts`.
 */
export function refuseRowLosses(losses: readonly (string | undefined)[]): void {
  const message = losses.filter((loss) => loss !== undefined).join(" ");
  const remedy = "if those rows are not needed, set acceptDataLoss to true";
  if (message !== "") throw new ApiProblem(409, "data-loss-not-accepted", message, { remedy });
}
