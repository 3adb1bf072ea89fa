/** Reads the preemption notice from Compute Engine's metadata server. The notice has no time, so `PREEMPTION_MS` is assumed to be left. */
import { nonRetryable } from "../base/trouble.ts";
import { NO_NOTICES, type NoticeSource } from "./cloud.ts";
import { type AskMetadata, badAnswer, getText, getZone } from "./metadata-service.ts";

const PATH = "/computeMetadata/v1/instance/preempted";
const HEADERS = { "Metadata-Flavor": "Google" };
const PREEMPTION_MS = 30_000;

const HIDDEN_REMEDY =
  "GKE hides it from pods. The broker leaves after SIGTERM, so keep its drain within the 15 s that a spot node gives a pod";

export function makeGcpSource(ask: AskMetadata): NoticeSource {
  return async () => {
    const answer = await ask({ path: PATH, headers: HEADERS });
    if (answer.status === 404) {
      throw nonRetryable(NO_NOTICES, `the metadata service does not have ${PATH}`, HIDDEN_REMEDY);
    }
    const text = getText(answer);
    if (text !== "TRUE" && text !== "FALSE") throw badAnswer(PATH, "neither TRUE nor FALSE");
    return text === "TRUE" ? [{ kind: "spot", reason: "GCP has preempted this machine", leftMs: PREEMPTION_MS }] : [];
  };
}

export async function readGcpZone(ask: AskMetadata): Promise<string> {
  const answer = await ask({ path: "/computeMetadata/v1/instance/zone", headers: HEADERS });
  return getZone(answer, getText(answer).replace(/^projects\/[^/]+\/zones\//, ""));
}
