/**
 * The value of `weir.restore`, which says what an unfinished restore of a topic reads. It is a stored format, although people read it too.
 * A restore continues only if the value is the same, so it must not be reworded.
 */
import type { TopicSource } from "../../backup/restore/topic-reader.ts";
import { showTime } from "./backup-session.ts";

export function describeSource({ backup, point, topic }: TopicSource): string {
  return `topic ${topic.name} in point ${point.number} of cluster ${backup.clusterId} as of ${showTime(point.timeMs)}`;
}

/** Returns 0, which is the number of no point, if there is no unfinished restore. */
export function getSourcePoint(source: string | undefined): number {
  return Number(/ point (\d+) /.exec(source ?? "")?.[1] ?? 0);
}
