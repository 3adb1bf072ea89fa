/**
 * Reads spot interruption notices from the metadata service of Alibaba Cloud's ECS, always in security hardening mode. Status 404 means
 * that there is no notice. System events are not read, because their format is not documented.
 */

import type { Clock } from "../base/clock.ts";
import { renderTime } from "../base/text/render-time.ts";
import type { NoticeSource } from "./cloud.ts";
import { type AskMetadata, getNowMs, getText, getZone, parseTime, STALE_MS } from "./metadata-service.ts";
import { type TokenRules, withToken } from "./metadata-token.ts";

export const ALIBABA_METADATA_URL = "http://100.100.100.200";

const TOKEN: TokenRules = { header: "X-aliyun-ecs-metadata-token", refusals: [401, 403] };

export function makeAlibabaSource(ask: AskMetadata, clock: Pick<Clock, "wallMs">): NoticeSource {
  const get = withToken(ask, TOKEN);
  return async () => {
    const answer = await get("/latest/meta-data/instance/spot/termination-time");
    if (answer.status === 404) return [];
    const endMs = parseTime(answer, getText(answer));
    const leftMs = endMs - getNowMs(answer, clock);
    if (-leftMs > STALE_MS) return [];
    return [{ kind: "spot", reason: `Alibaba Cloud will release this spot instance at ${renderTime(endMs)}`, leftMs }];
  };
}

export async function readAlibabaZone(ask: AskMetadata): Promise<string> {
  const answer = await withToken(ask, TOKEN)("/latest/meta-data/zone-id");
  return getZone(answer, getText(answer));
}
