/** Handles the requests of `weir link`, the command for cluster links. The caller has checked the request and the client's permissions. */

import { ignoreTrouble, nonRetryable } from "../../base/trouble.ts";
import type { TopicView } from "../../metadata/cluster-metadata.ts";
import { nameLink } from "../../metadata/links/copy-refusals.ts";
import { DELETED_AFTER_SWITCH, LINKS, type Link, listLinks } from "../../metadata/links/link-maps.ts";
import { isInScope } from "../../metadata/links/link-scope.ts";
import { findCopy } from "../../metadata/topics/copied-topics.ts";
import type { LinkAnswer, LinkQuestion } from "../../protocol/links/link-call.ts";
import type { LinkProblem } from "../../protocol/links/link-reports.ts";
import { isChosen } from "../../protocol/links/topic-patterns.ts";
import { isCopiedSetting } from "../controller/copied-settings.ts";
import { toProblem } from "../link-problems.ts";
import type { LinkCommands } from "../link-services.ts";
import { findTenantObstacle } from "../tenants/new-tenant.ts";
import { type AdminParts, REPORT_DEADLINE_MS, readOnBriefly } from "./admin-parts.ts";
import { failOver } from "./failover.ts";
import { createLink, deleteLink, resumeLink, updateLink } from "./link-changes.ts";
import { readStatus } from "./link-status.ts";
import { Promotion } from "./promotion.ts";

export class LinkAdmin implements LinkCommands {
  readonly #parts: AdminParts;

  constructor(parts: AdminParts) {
    this.#parts = parts;
  }

  answer(question: LinkQuestion): Promise<LinkAnswer> {
    return this.#answer(question).catch((error: unknown) => ({ kind: "refused", problem: toProblem(error) }));
  }

  findReserved(names: readonly string[]): Promise<ReadonlyMap<string, string>> | undefined {
    const { metadata, askLinkController } = this.#parts;
    const { image } = metadata;
    const asked = listLinks(image).flatMap((link) => {
      const isWanted = (topic: string) =>
        isChosen(link, topic) && isInScope(image, link, topic) && DELETED_AFTER_SWITCH.get(image, { link: link.name, topic }) === undefined;
      const topics = names.filter((name) => image.getTopic(name) === undefined && isWanted(name));
      return topics.length === 0 ? [] : [{ op: "find", link: link.name, topics } as const];
    });
    if (asked.length === 0) return undefined;
    // A client wants to create topics whose names match a link's patterns. Such a name is reserved if the source cluster has that topic, so
    // ask the link controller. If it does not respond, the name counts as free. Should the source have the topic after all, the link later
    // shows a conflict.
    const finding = asked.map(async (question) => {
      const answer = await askLinkController(question, REPORT_DEADLINE_MS).catch(ignoreTrouble);
      return (answer?.found ?? []).map((topic) => [topic, question.link] as const);
    });
    return Promise.all(finding).then((found) => new Map(found.flat()));
  }

  nameLink(topic: string, link: string): string {
    return nameLink(this.#parts.metadata.image, topic, link);
  }

  findSettingRefusal(topic: Pick<TopicView, "name" | "topicId">, changed: readonly { readonly name: string }[]): string | undefined {
    const link = findCopy(this.#parts.metadata.image, topic.topicId)?.link;
    const copied = changed.find(({ name }) => isCopiedSetting(name));
    if (link === undefined || copied === undefined) return undefined;
    const named = this.nameLink(topic.name, link).replace(/^./, (first) => first.toUpperCase());
    return `${named} copies ${copied.name} of this topic from its source. Change it there, or promote the topic first.`;
  }

  findTenantObstacle(tenant: string): Promise<LinkProblem | undefined> {
    return findTenantObstacle(this.#parts.metadata.image, this.#parts.ports.sources, tenant);
  }

  async #answer(question: LinkQuestion): Promise<LinkAnswer> {
    const parts = this.#parts;
    await readOnBriefly(parts);
    if (question.verb === "create") return createLink(parts, question.name, question.wish, question.isDryRun);
    if (question.verb === "status") {
      const links = question.name === null ? listLinks(parts.metadata.image) : [this.#getLink(question.name)];
      links.sort((left, right) => (left.name < right.name ? -1 : 1));
      return { kind: "status", links: await Promise.all(links.map((link) => readStatus(parts, link))) };
    }
    const link = this.#getLink(question.name);
    switch (question.verb) {
      case "promote":
        return { kind: "topics", topics: await new Promotion(parts, link, question).run() };
      case "failover":
        return { kind: "topics", topics: await failOver(parts, link, question.topics, question.acceptsLoss) };
      case "resync":
        return { kind: "topics", topics: await parts.ports.resync(link, question.topics, question.acceptsLoss === true) };
      case "return": {
        const source = parts.ports.sources.open(link);
        await parts.ports.switchedGroups.afterReturn(link, source, question.group).finally(() => source.close());
        return { kind: "topics", topics: [] };
      }
      case "resume":
        await resumeLink(parts, link);
        return { kind: "topics", topics: [] };
      case "delete":
        return { kind: "topics", topics: await deleteLink(parts, link, question.deletesTopics, question.acceptsLoss === true) };
      default:
        return updateLink(parts, link, question.wish, question.isDryRun);
    }
  }

  #getLink(name: string): Link {
    const link = LINKS.get(this.#parts.metadata.image, name);
    if (link === undefined) throw nonRetryable("link-unknown", `there is no link ${name}`, "`weir link status` lists the links");
    return link;
  }
}
