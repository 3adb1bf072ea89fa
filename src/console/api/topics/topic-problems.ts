/** Maps a Kafka error about a topic to the input field that caused it, so that a form can show the error there. */
import { Trouble } from "../../../base/trouble.ts";
import { MutationsThrottled } from "../../../client/admin/topic-changes.ts";
import type { ApiEnv } from "../api-router.ts";
import { ApiProblem, remedyOf } from "../problems.ts";

export interface Inputs {
  /** The field for the code of a Trouble. */
  readonly fields?: Readonly<Record<string, string>>;
  /** The names of the settings in the request. */
  readonly settings?: readonly string[];
}

export const NAME_FIELDS = { "topic-already-exists": "name", "invalid-topic-exception": "name" };

/** Kafka names the setting only in its message, which may also quote a value that looks like another setting. */
export function findFaultySetting(message: string, names: readonly string[]): string | undefined {
  const refused = /(?:^|: )([\w.-]+) cannot be /.exec(message)?.[1];
  const words = new Set(message.split(/[\s:,()]+/));
  return names.find((name) => name === refused || message.endsWith(`no setting ${name}`)) ?? names.find((name) => words.has(name));
}

export function explain(error: unknown, { fields = {}, settings = [] }: Inputs): unknown {
  if (!(error instanceof Trouble)) return error;
  const { code, message } = error;
  if (error instanceof MutationsThrottled) {
    return new ApiProblem(429, code, message, { headers: { "retry-after": String(Math.max(1, Math.ceil(error.waitMs / 1000))) } });
  }
  const setting = code === "invalid-config" ? findFaultySetting(message, settings) : undefined;
  const field = setting === undefined ? fields[code] : `settings.${setting}`;
  const status = code === "topic-already-exists" ? 409 : 400;
  return field === undefined ? error : new ApiProblem(status, code, message, { field, ...remedyOf(error) });
}

/** Makes a change, with retries. This broker then reads on in the metadata log, so that the user's next request shows the change. */
export async function change<Result>(
  { kafka, services }: Pick<ApiEnv["Variables"], "kafka" | "services">,
  inputs: Inputs,
  make: () => Promise<Result>,
): Promise<Result> {
  const result = await kafka.retrying(() => make().catch((error: unknown) => Promise.reject(explain(error, inputs))));
  await services.metadata.readOn();
  return result;
}

/** For the losses of `client/admin/table-loss.ts`, if the request has not accepted them. */
export function refuseRowLosses(losses: readonly (string | undefined)[]): void {
  const message = losses.filter((loss) => loss !== undefined).join(" ");
  const remedy = "if those rows are not needed, set acceptDataLoss to true";
  if (message !== "") throw new ApiProblem(409, "data-loss-not-accepted", message, { remedy });
}
