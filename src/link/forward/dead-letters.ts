/**
 * Handles a share group's dead-letter topic that is a mirror topic of a cluster link. The dead letters are forwarded to the source cluster
 * like any produced batch. If that is not possible, they wait.
 */

import type { ImageView } from "../../metadata/cluster-metadata.ts";
import { LINKS, type Link } from "../../metadata/links/link-maps.ts";
import { findNamePrefix } from "../../metadata/maps/tenants.ts";
import { findCopy } from "../../metadata/topics/copied-topics.ts";
import { ConfigResourceType } from "../../protocol/config-resource.ts";
import { errorInfo } from "../../protocol/error-codes.ts";
import type { LinkProblem } from "../../protocol/links/link-reports.ts";
import type { ForwardLetters } from "../../share/dead-letters/letter-appender.ts";
import { NAME_SETTING, toLetterTopic } from "../../share/dead-letters/letter-targets.ts";
import type { Forwarder } from "./forwarder.ts";
import { isFailure } from "./source-answers.ts";

const FORWARD_MS = 10_000;
/**
 * An abort signal that never fires. The forwarder keeps separate connections to the source cluster for each producer connection, and looks
 * them up by that connection's abort signal. Dead letters come from no producer connection, so they all use this signal as their key.
 */
const NEVER_CLOSED = new AbortController().signal;

export function forwardLetters(forwarder: Forwarder, metadata: { readonly image: ImageView }): ForwardLetters {
  return async (topicName, log, batch) => {
    const entry = findCopy(metadata.image, log.topicId);
    const link = entry && LINKS.get(metadata.image, entry.link);
    if (entry === undefined || link === undefined || entry.state === "promoting") return "it is being switched";
    if (!link.forwards || entry.state === "stopped") return `it is a copy. \`weir link status ${link.name}\` shows the remedy`;
    if (forwarder.isMoving(log)) return "it is moving";
    if (!forwarder.isFollowing(log)) return `the copy is behind its source. \`weir link status ${link.name}\` shows why`;
    if (forwarder.isFull) return "too many batches wait for the source";
    const forward = { link, entry, topicName, log, batch, isWanted: () => true, onFailure: () => {} };
    const outcome = await forwarder.forward([forward], NEVER_CLOSED, FORWARD_MS)[0]!;
    if (outcome.kind === "refused") return `the source returns ${errorInfo(outcome.answer.errorCode)?.name ?? outcome.answer.errorCode}`;
    return isFailure(outcome) ? outcome.message : undefined;
  };
}

export function warnOfDeadLetters(image: ImageView, link: Link): LinkProblem[] {
  return [...image.configuredResources(ConfigResourceType.GROUP)].flatMap((group) => {
    const topic = toLetterTopic(findNamePrefix(image, group), image.getConfigs(ConfigResourceType.GROUP, group).get(NAME_SETTING) ?? "");
    const entry = findCopy(image, image.getTopic(topic)?.topicId ?? "");
    if (entry?.link !== link.name || (link.forwards && entry.state !== "stopped")) return [];
    const message = `the share group ${group} stalls here at its first dead letter, because its dead-letter topic ${topic} is a copy`;
    const remedy =
      entry.state === "stopped"
        ? `resync ${topic} or fail it over`
        : `before the group moves, promote ${topic} or run \`weir link update ${link.name} --forward\``;
    return [{ code: "link-dead-letters-wait", message, remedy, topic, group }];
  });
}
