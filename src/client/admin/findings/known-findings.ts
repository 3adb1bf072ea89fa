/** Reads findings for a command or a console page that must still work if they cannot be read. */
import { keepTrouble } from "../../../base/trouble.ts";
import type { FindingsRequest } from "../../../protocol/lag/lag-report.ts";
import type { KafkaClient } from "../../kafka-client.ts";
import type { Finding } from "./finding.ts";
import { readFindings } from "./read-findings.ts";

export interface KnownFindings {
  /** The diagnosed problems. Those with the severity "info" come last. */
  readonly findings: readonly Finding[];
  /** Messages for the user about what could not be checked, for example because a broker has not responded. */
  readonly unchecked: readonly string[];
}

const isPartial = ({ code }: Finding): boolean => code === "findings-partial";

/** Reads the findings, and reports failures in `unchecked`. It rejects only for a bug. */
export async function readKnownFindings(kafka: KafkaClient, filter: FindingsRequest = {}): Promise<KnownFindings> {
  try {
    const all = await readFindings(kafka, filter);
    return {
      findings: all.filter((each) => !isPartial(each)),
      unchecked: all.filter(isPartial).map(({ message }) => message),
    };
  } catch (error) {
    return { findings: [], unchecked: [`The findings cannot be read: ${keepTrouble(error).message}.`] };
  }
}
