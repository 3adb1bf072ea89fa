/** `weir doctor`: whether the cloud's metadata service, which announces the termination of this machine, can be read. */

import { Trouble } from "../../base/trouble.ts";
import { withDeadline } from "../../base/waits/deadline.ts";
import type { World } from "../../broker/world.ts";
import { NO_NOTICES } from "../../cloud/cloud.ts";
import type { Config } from "../../config/config.ts";
import { type Check, failedBy, ok, unknown, warning } from "./doctor-rows.ts";

const CHECK = "cloud notices";
/** The time that the check waits for the cloud's instance metadata service. Only the first response of Azure's service may take longer. */
const WITHIN_MS = 5_000;

/**
 * Checks that the cloud's notices of this machine's termination can be read. Returns no row outside a cloud. A broker works without
 * notices, so with `cloud=auto` an error is only a warning.
 */
export async function checkCloud(config: Pick<Config, "get">, world: Pick<World, "findCloud" | "clock">): Promise<readonly Check[]> {
  const cloud = world.findCloud();
  if (cloud === undefined) return [];
  try {
    const notices = (await withDeadline(world.clock, WITHIN_MS, Promise.all(cloud.sources.map((read) => read()))))?.flat();
    if (notices === undefined) {
      const detail = `${cloud.name}: no response within ${WITHIN_MS} ms`;
      return [unknown(CHECK, detail, "the first response on a machine can take two minutes: repeat the check")];
    }
    if (notices.length === 0) return [ok(CHECK, `${cloud.name}: the metadata service responds, and has no termination notice`)];
    return [warning(CHECK, notices.map(({ reason }) => reason).join("; "), "see docs/scaling.md for what a broker does about it")];
  } catch (error) {
    const row = failedBy(CHECK, error, "check `cloud` and `cloud.metadata.url`");
    const isHidden = error instanceof Trouble && error.code === NO_NOTICES;
    return [isHidden || config.get("cloud") === "auto" ? { ...row, verdict: "warning" } : row];
  }
}
