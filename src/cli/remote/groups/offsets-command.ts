/** `weir group reset|create|copy|delete-offsets`: plans a change of offsets, applies it unless it is a dry run, and prints it. */

import { invalidValue, usage } from "../../../base/trouble.ts";
import { applyPlan, type Choice, type OffsetChange, type OffsetPlan, planOffsets } from "../../../client/admin/groups/offset-plan.ts";
import { renderJson, renderLines, renderTable } from "../../output.ts";
import type { BrokerSession } from "../broker-session.ts";
import { type Place, parsePlace, refuseTimeAsOffset, showTimeOf } from "../records/positions.ts";

export interface OffsetFlags {
  /** Each entry is TOPIC or TOPIC:PARTITION,... An empty list selects the group's topics. */
  readonly topic: readonly string[];
  readonly dryRun: boolean;
}

/** Builds the offset change that a subcommand asks for. `readPlace` parses the value of --to. */
export type MakeChange = (readPlace: (text: string) => Place) => OffsetChange;

export async function changeOffsets(session: BrokerSession, groupId: string, flags: OffsetFlags, makeChange: MakeChange): Promise<void> {
  const { client, output, print, warn } = session;
  const { dryRun } = flags;
  const change = makeChange((text) => parsePlace("--to", text, client.options.clock.wallMs()));
  const place = "to" in change && change.to.kind !== "shift" ? change.to : undefined;
  const chosen = flags.topic.map(parseChoice);
  const plan = await client.retrying(() =>
    planOffsets(client, groupId, chosen, change, {
      noTopics: (owner) => usage(`the topics of group ${owner} are not known`, "name them with --topic"),
      noPartition: (name, partition, count) =>
        invalidValue("--topic", `${name}:${partition}`, `topic ${name} has partitions 0 to ${count - 1}`),
    }),
  );
  if (place !== undefined) refuseTimeAsOffset("--to", place, plan.ends);
  if (!dryRun) await client.retrying(() => applyPlan(client, plan));
  const time = place && showTimeOf(place);
  const { group, partitions, outOfRange } = plan;
  if (output === "json") await print(renderJson({ group: groupId, type: group.type, time, partitions, outOfRange, dryRun }));
  else {
    const offset = place?.kind === "offset" ? `offset ${place.offset}` : "that offset";
    const lacking = outOfRange === 0 ? "" : `; ${outOfRange} of ${partitions.length} partitions lack ${offset}, and get their start or end`;
    const [done, planned] = describePlan(plan, time);
    await print(renderLines([(dryRun ? `${planned}; nothing was changed` : done) + lacking]));
    const rows = partitions.map(({ topic, partition, from, to }) => [topic, partition, from, to]);
    await print(renderTable(["topic", "partition", "from", "to"], rows));
  }
  for (const warning of plan.warnings) warn(warning);
}

function describePlan({ change, group: { group, type } }: OffsetPlan, time: string | undefined): readonly [done: string, planned: string] {
  const name = `${type === "share" && change.action !== "reset" ? "share group" : "group"} ${group}`;
  const when = (word: string): string => (time === undefined ? "" : ` ${word} ${time}`);
  switch (change.action) {
    case "reset":
      return [`reset ${name}${when("to")}`, `${name} can be reset${when("to")}`];
    case "create":
      return [`created ${name}${when("at")}`, `${name} can be created${when("at")}`];
    case "copy":
      return [
        `copied the offsets of group ${change.source} to ${name}`,
        `these offsets of group ${change.source} would be copied to ${name}`,
      ];
    case "delete":
      return [`deleted these offsets of ${name}`, `these offsets of ${name} can be deleted`];
  }
}

function parseChoice(text: string): Choice {
  const [, name, partitions] = /^([^:]+)(?::(\d{1,9}(?:,\d{1,9})*))?$/.exec(text) ?? [];
  if (name === undefined) throw invalidValue("--topic", text, "write TOPIC or TOPIC:PARTITION,...");
  return { name, partitions: partitions?.split(",").map(Number) };
}
