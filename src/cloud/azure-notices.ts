/**
 * Reads Azure's scheduled events, which announce that a VM will be preempted or stopped. The list also has the events of other machines.
 * Weir never approves an event, because an approval starts the event for all machines that it names.
 */

import type { Clock } from "../base/clock.ts";
import { isObject } from "../base/text/json.ts";
import { renderTime } from "../base/text/render-time.ts";
import type { Notice, NoticeKind, NoticeSource } from "./cloud.ts";
import {
  type AskMetadata,
  badAnswer,
  getNowMs,
  getText,
  getZone,
  METADATA_TIMEOUT_MS,
  type MetadataAnswer,
  parseObject,
  parseTime,
} from "./metadata-service.ts";

export const NAME_PATH = "/metadata/instance/compute/name?api-version=2021-02-01&format=text";
export const EVENTS_PATH = "/metadata/scheduledevents?api-version=2020-07-01";
export const AZURE_HEADERS = { Metadata: "true" };
/** The timeout of the first request for scheduled events. That request switches the service on, which takes up to two minutes. */
export const FIRST_TIMEOUT_MS = 130_000;

const KINDS: ReadonlyMap<unknown, NoticeKind> = new Map([
  ["Preempt", "spot"],
  ["Reboot", "maintenance"],
  ["Redeploy", "maintenance"],
  ["Terminate", "maintenance"],
  ["Freeze", "pause"],
]);

export function makeAzureSource(ask: AskMetadata, clock: Pick<Clock, "wallMs">): NoticeSource {
  let machine: string | undefined;
  let timeoutMs = FIRST_TIMEOUT_MS;
  return async () => {
    machine ??= await readMachineName(ask);
    const answer = await ask({ path: EVENTS_PATH, headers: AZURE_HEADERS, timeoutMs });
    const { Events: events } = parseObject(answer);
    if (!Array.isArray(events)) throw badAnswer(EVENTS_PATH, "no list of events");
    timeoutMs = METADATA_TIMEOUT_MS;
    const isOwn = (name: unknown): boolean => typeof name === "string" && name.toLowerCase() === machine;
    return events
      .filter(isObject)
      .filter(({ Resources: names }) => Array.isArray(names) && names.some(isOwn))
      .flatMap((event) => parseEvent(answer, event, getNowMs(answer, clock)));
  };
}

/**
 * Reads this machine's zone, such as "eastus-1". Returns undefined for a machine outside all zones. Kubernetes labels such a machine with
 * its fault domain, but that is no zone.
 */
export async function readAzureZone(ask: AskMetadata): Promise<string | undefined> {
  const answer = await ask({ path: "/metadata/instance/compute?api-version=2021-02-01", headers: AZURE_HEADERS });
  const { location, zone } = parseObject(answer);
  if (typeof location !== "string" || typeof zone !== "string") throw badAnswer(answer.path, "no location and zone");
  return zone === "" ? undefined : getZone(answer, `${location.toLowerCase()}-${zone}`);
}

async function readMachineName(ask: AskMetadata): Promise<string> {
  const name = getText(await ask({ path: NAME_PATH, headers: AZURE_HEADERS }));
  if (!/^[\w.-]{1,128}$/.test(name)) throw badAnswer(NAME_PATH, "something that is not a name");
  return name.toLowerCase();
}

function parseEvent(answer: MetadataAnswer, event: Readonly<Record<string, unknown>>, nowMs: number): readonly Notice[] {
  const { EventType: type, NotBefore: time, DurationInSeconds: seconds } = event;
  const kind = KINDS.get(type);
  if (kind === undefined) return [];
  // Azure announces a "Freeze" event before it pauses the VM. One that has already started (empty NotBefore) is ignored, because it lasts
  // seconds but stays in Azure's list of events for about ten minutes. A freeze of zero seconds is ignored too.
  if (kind === "pause" && (time === "" || seconds === 0)) return [];
  if (time === "") return [{ kind, reason: `Azure has started the event ${type} for this machine`, leftMs: 0 }];
  const endMs = parseTime(answer, time);
  return [{ kind, reason: `Azure has scheduled the event ${type} for this machine at ${renderTime(endMs)}`, leftMs: endMs - nowMs }];
}
