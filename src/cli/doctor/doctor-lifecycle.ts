/**
 * `weir doctor` and the bucket's lifecycle rules: one that expires or archives what lies below our prefix takes records away behind the broker's back. A
 * broker never reads the rules, so that it needs no permission for it; where doctor has none either, the answer is "unknown", and that fails nothing.
 */
import { messageOf } from "../../base/trouble.ts";
import type { ObjectStoreConfig } from "../../config/config.ts";
import type { LifecycleRule } from "../../objectstore/s3/s3-lifecycle.ts";
import { type Check, failed, ok } from "./doctor-rows.ts";

/** Rules that reach into `prefix` ("" is the whole bucket). */
export function judgeLifecycle(rules: readonly LifecycleRule[], prefix: string): Check {
  const ours = prefix === "" ? "" : `${prefix}/`;
  const harmful = rules.filter((rule) => rule.isEnabled && rule.harms && (ours.startsWith(rule.prefix) || rule.prefix.startsWith(ours)));
  if (harmful.length === 0) return ok("lifecycle rules", `none of ${rules.length} expires or archives objects below "${ours}"`);
  const names = harmful.map(({ id }) => id).join(", ");
  return failed(
    "lifecycle rules",
    `${names} expires or archives objects below "${ours}"`,
    "exclude this prefix from the rules; Weir deletes its own objects",
  );
}

/** Reading the rules needs a permission that Weir itself does not: without it the answer is unknown. */
export async function checkLifecycle(
  config: ObjectStoreConfig,
  readRules: (bucket: Extract<ObjectStoreConfig, { kind: "s3" }>) => Promise<readonly LifecycleRule[]>,
): Promise<readonly Check[]> {
  if (config.kind !== "s3") return [];
  try {
    return [judgeLifecycle(await readRules(config), config.prefix)];
  } catch (error) {
    const detail = `cannot read them: ${messageOf(error)}`;
    return [
      { check: "lifecycle rules", verdict: "unknown", detail, remedy: "allow s3:GetLifecycleConfiguration so that they can be checked" },
    ];
  }
}
