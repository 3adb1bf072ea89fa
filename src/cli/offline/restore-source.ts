/**
 * Builds the value of the topic setting `weir.restore`, which says from which backup point an unfinished restore reads. The text is stored,
 * and a restore continues only if it is unchanged. So it must not be reworded.
 */

import type { TopicSource } from "../../backup/restore/topic-reader.ts";
import { renderTime } from "../../base/text/render-time.ts";

export function describeSource({ backup, point, topic }: TopicSource): string {
  return `topic ${topic.name} in point ${point.number} of cluster ${backup.clusterId} as of ${renderTime(point.timeMs, "ms")}`;
}

/** Extracts the number of the backup point from a value of `weir.restore`. Without a value it returns 0, which no point has. */
export function getSourcePoint(source: string | undefined): number {
  return Number(/ point (\d+) /.exec(source ?? "")?.[1] ?? 0);
}
