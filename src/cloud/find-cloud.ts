/** Which cloud this machine is in. Only the setting and local files decide that. Nothing is requested here. */
import type { Clock } from "../base/clock.ts";
import type { Config } from "../config/config.ts";
import type { ReadTextFile } from "../config/memory-limit.ts";
import { listAwsSources, readAwsZoneId } from "./aws-notices.ts";
import { makeAzureSource } from "./azure-notices.ts";
import type { Cloud, CloudName } from "./cloud.ts";
import { makeGcpSource } from "./gcp-notices.ts";
import type { AskMetadata } from "./metadata-service.ts";

export interface CloudInputs {
  readonly readTextFile: ReadTextFile;
  readonly connect: (url: string) => AskMetadata;
  readonly clock: Pick<Clock, "wallMs">;
}

const DMI = "/sys/class/dmi/id";

const EVIDENCE: readonly { readonly name: CloudName; readonly file: string; readonly text: string }[] = [
  { name: "aws", file: "sys_vendor", text: "Amazon EC2" },
  { name: "gcp", file: "product_name", text: "Google Compute Engine" },
  // The vendor is the same on every Hyper-V machine.
  { name: "azure", file: "chassis_asset_tag", text: "7783-7084-3265-9085-8269-3286-77" },
];

/** Undefined: no notices are read. */
export function tryFindCloud(config: Pick<Config, "get">, { readTextFile, connect, clock }: CloudInputs): Cloud | undefined {
  const setting = config.get("cloud");
  const name = EVIDENCE.find((each) =>
    setting === "auto" ? readTextFile(`${DMI}/${each.file}`)?.trim() === each.text : setting === each.name,
  )?.name;
  if (name === undefined) return undefined;
  const ask = connect(config.get("cloud.metadata.url"));
  if (name === "aws") return { name, sources: listAwsSources(ask, clock), readZoneId: () => readAwsZoneId(ask) };
  return { name, sources: [name === "gcp" ? makeGcpSource(ask) : makeAzureSource(ask, clock)] };
}
