/** Detects which cloud this machine is in, from the setting `cloud` and from local DMI files. It sends no request. */
import type { Clock } from "../base/clock.ts";
import type { Config } from "../config/config.ts";
import type { ReadTextFile } from "../config/memory-limit.ts";
import { ALIBABA_METADATA_URL, makeAlibabaSource, readAlibabaZone } from "./alibaba-notices.ts";
import { listAwsSources, readAwsZone, readAwsZoneId } from "./aws-notices.ts";
import { makeAzureSource, readAzureZone } from "./azure-notices.ts";
import type { Cloud, CloudName } from "./cloud.ts";
import { makeGcpSource, readGcpZone } from "./gcp-notices.ts";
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
  // Azure is recognized by its asset tag, because the vendor name is the same on every Hyper-V machine.
  { name: "azure", file: "chassis_asset_tag", text: "7783-7084-3265-9085-8269-3286-77" },
  { name: "alibaba", file: "product_name", text: "Alibaba Cloud ECS" },
];

/** Returns the cloud that the setting `cloud` names, or that "auto" detects. Returns undefined if there is none. */
export function tryFindCloud(config: Pick<Config, "get" | "isSet">, { readTextFile, connect, clock }: CloudInputs): Cloud | undefined {
  const setting = config.get("cloud");
  const name = EVIDENCE.find((each) =>
    setting === "auto" ? readTextFile(`${DMI}/${each.file}`)?.trim() === each.text : setting === each.name,
  )?.name;
  if (name === undefined) return undefined;
  const hasOwnAddress = name === "alibaba" && !config.isSet("cloud.metadata.url");
  const ask = connect(hasOwnAddress ? ALIBABA_METADATA_URL : config.get("cloud.metadata.url"));
  switch (name) {
    case "aws":
      return { name, sources: listAwsSources(ask, clock), readZone: () => readAwsZone(ask), readZoneId: () => readAwsZoneId(ask) };
    case "gcp":
      return { name, sources: [makeGcpSource(ask)], readZone: () => readGcpZone(ask) };
    case "azure":
      return { name, sources: [makeAzureSource(ask, clock)], readZone: () => readAzureZone(ask) };
    case "alibaba":
      return { name, sources: [makeAlibabaSource(ask, clock)], readZone: () => readAlibabaZone(ask) };
  }
}
