/** What a run of `../chart.ts` needs of the machine. */
import { canUseLoopDevices, noLoopDevices } from "../../support/loop-device.ts";
import { hasLoadClients, noLoadClients } from "../cluster/load-clients.ts";
import { hasKubernetes, noKubernetes } from "./helm.ts";
import { whyNoImage } from "./image.ts";

export function whyNoChartRun(): string | undefined {
  const needs = [
    [hasKubernetes, noKubernetes],
    [hasLoadClients, noLoadClients],
    [canUseLoopDevices, noLoopDevices],
  ] as const;
  return whyNoImage() ?? needs.find(([isThere]) => !isThere)?.[1];
}
