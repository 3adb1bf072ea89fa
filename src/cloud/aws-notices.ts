/**
 * Reads spot interruption, rebalance and autoscaling notices from EC2's instance metadata service (IMDSv2). Status 404 means that there is
 * no notice.
 */

import type { Clock } from "../base/clock.ts";
import { renderTime } from "../base/text/render-time.ts";
import { Trouble } from "../base/trouble.ts";
import type { Notice, NoticeSource } from "./cloud.ts";
import {
  type AskMetadata,
  badAnswer,
  getNowMs,
  getText,
  getZone,
  type MetadataAnswer,
  parseObject,
  parseTime,
  STALE_MS,
} from "./metadata-service.ts";
import { type TokenRules, withToken } from "./metadata-token.ts";

const TOKEN: TokenRules = { header: "X-aws-ec2-metadata-token", refusals: [401], explain: explainHopLimit };
/**
 * The time that an instance is assumed to have left when its autoscaling group takes it out of service. The real time is the timeout of the
 * group's lifecycle hook, which an instance cannot read.
 */
const HOOK_MS = 60_000;
const AVOID_MS = 30 * 60_000;

const HOP_LIMIT_REMEDY =
  "in a container, the hop limit of the instance's metadata options must be at least 2: `aws ec2 modify-instance-metadata-options " +
  "--instance-id ID --http-put-response-hop-limit 2`. Until then the broker leaves only after SIGTERM. cloud=none stops the requests";

export function listAwsSources(ask: AskMetadata, clock: Pick<Clock, "wallMs">): readonly NoticeSource[] {
  const get = withToken(ask, TOKEN);
  const source = (path: string, parse: (answer: MetadataAnswer, nowMs: number) => readonly Notice[]): NoticeSource => {
    return async () => {
      const answer = await get(`/latest/meta-data/${path}`);
      return answer.status === 404 ? [] : parse(answer, getNowMs(answer, clock));
    };
  };
  return [
    source("spot/instance-action", parseInstanceAction),
    source("events/recommendations/rebalance", parseRecommendation),
    source("autoscaling/target-lifecycle-state", parseLifecycleState),
  ];
}

export async function readAwsZone(ask: AskMetadata): Promise<string> {
  const answer = await withToken(ask, TOKEN)("/latest/meta-data/placement/availability-zone");
  return getZone(answer, getText(answer));
}

export async function readAwsZoneId(ask: AskMetadata): Promise<string> {
  const answer = await withToken(ask, TOKEN)("/latest/meta-data/placement/availability-zone-id");
  const zoneId = getText(answer);
  if (!/^[a-z0-9-]{1,40}-az\d{1,3}$/.test(zoneId)) throw badAnswer(answer.path, "something that is not the id of a zone");
  return zoneId;
}

function parseInstanceAction(answer: MetadataAnswer, nowMs: number): readonly Notice[] {
  const { action, time } = parseObject(answer);
  if (action !== "terminate" && action !== "stop" && action !== "hibernate") throw badAnswer(answer.path, "an unknown action");
  const endMs = parseTime(answer, time);
  if (nowMs - endMs > STALE_MS) return [];
  const leftMs = action === "hibernate" ? 0 : endMs - nowMs;
  return [{ kind: "spot", reason: `AWS will ${action} this spot instance at ${renderTime(endMs)}`, leftMs }];
}

/**
 * Parses an EC2 rebalance recommendation, AWS's warning that a spot instance may soon be interrupted. It stays in effect for 30 minutes
 * (`AVOID_MS`), counted from the time at which AWS issued it. So a restart of the broker does not extend it.
 */
function parseRecommendation(answer: MetadataAnswer, nowMs: number): readonly Notice[] {
  const givenMs = parseTime(answer, parseObject(answer).noticeTime);
  const leftMs = Math.min(AVOID_MS, givenMs + AVOID_MS - nowMs);
  return leftMs <= 0
    ? []
    : [{ kind: "rebalance", reason: `AWS has recommended at ${renderTime(givenMs)} to replace this instance`, leftMs }];
}

function parseLifecycleState(answer: MetadataAnswer): readonly Notice[] {
  const state = getText(answer);
  if (state === "InService" || state === "Detached") return [];
  if (!/^(Standby|Terminated|Warmed:\w{1,30})$/.test(state)) throw badAnswer(answer.path, "an unknown state");
  return [{ kind: "scale-in", reason: `the autoscaling group moves this instance to the state ${state}`, leftMs: HOOK_MS }];
}

/**
 * Adds advice about the instance's IP hop limit to the error when the request for an IMDSv2 token times out. The hop limit applies only to
 * the response with the token, so a container's network bridge may drop just that response.
 */
function explainHopLimit(error: unknown): unknown {
  if (!(error instanceof Trouble) || error.code !== "cloud-timeout") return error;
  return new Trouble({ code: "cloud-no-token", message: error.message, remedy: HOP_LIMIT_REMEDY, retryable: true });
}
