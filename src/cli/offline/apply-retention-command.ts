/** `weir restore --apply-retention`: ends the pause of retention in a restored cluster. */
import { applyRetention } from "../../client/admin/topics/topic-restore.ts";
import { counted, renderJson } from "../output.ts";
import type { BrokerSession } from "../remote/broker-session.ts";

export async function runApplyRetention({ client, output, print }: BrokerSession): Promise<void> {
  const topics = await applyRetention(client);
  const line =
    topics === 0 ? "retention is not paused" : `retention applies again to ${counted(topics, "topic")} and the committed offsets`;
  await print(output === "json" ? renderJson({ topics }) : `${line}\n`);
}
