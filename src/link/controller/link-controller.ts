/** Manages the cluster links while this broker is the controller, and reports on them. Without links it has no timer. */
import { Trouble } from "../../base/trouble.ts";
import { withDeadline } from "../../base/waits/deadline.ts";
import { isRunning } from "../../metadata/broker-status.ts";
import type { ImageView } from "../../metadata/cluster-metadata.ts";
import { listLinkedTopics, listLinks } from "../../metadata/links/link-maps.ts";
import { OwnResourceType } from "../../metadata/own-resources.ts";
import type { PeerNetwork } from "../../peer/peer-network.ts";
import type { Metrics, Series } from "../../telemetry/telemetry.ts";
import { ControlledLink, type ControlledLinkOptions } from "./controlled-link.ts";
import { type AskLinkController, LINK_CONTROLLER_CALL, type LinkControllerReport, type LinkControllerRequest } from "./controller-call.ts";
import { SOURCE_IN_USE } from "./source-use.ts";
import { StateWatch } from "./state-watch.ts";

export interface LinkControllerOptions extends ControlledLinkOptions {
  readonly metrics: Metrics;
  readonly peers: Pick<PeerNetwork, "request" | "handle">;
}

const STATES = ["waiting", "conflict", "copying", "promoting", "stopped", "promoted", "failed-over"] as const;

/**
 * Returns the node id of the broker that manages the cluster links. Normally that is the controller. After a broker failover, the metadata
 * can still name a broker that has left as the controller, until its next change. The running broker with the lowest node id is used then.
 */
function findLinkController(image: ImageView): number {
  const running = image.brokers().flatMap((broker) => (isRunning(broker) ? broker.nodeId : []));
  return running.length === 0 || running.includes(image.controllerNodeId) ? image.controllerNodeId : Math.min(...running);
}

export class LinkController {
  readonly #options: LinkControllerOptions;
  readonly #controlled = new Map<string, ControlledLink>();
  #states: StateWatch | undefined;
  /**
   * Tokens that identify the versions of the links and of the linked topics in the metadata, as last processed. If both are unchanged after
   * a metadata update, there is nothing to do.
   */
  #tokens: { readonly links: object; readonly topics: object } | undefined;
  #isRunning = false;

  constructor(options: LinkControllerOptions) {
    this.#options = options;
    const { metadata, peers, metrics } = options;
    metadata.onChange(() => this.#follow());
    peers.handle(LINK_CONTROLLER_CALL, (_, question) => this.#answer(question));
    metrics.observedSeries("weir_link_topics", "Topics of a link in each state. The controller reports it.", ["link", "state"], () =>
      this.#countTopics(),
    );
    metrics.observedSeries(
      "weir_link_problems",
      "Problems of a cluster link, and its topics that are stopped or cannot be linked. The controller reports it.",
      ["link"],
      () =>
        this.#measure(({ problems, unlinked }, link) => {
          const stopped = [...listLinkedTopics(metadata.image, link).values()].filter(({ state }) => state === "stopped");
          return problems.length + stopped.length + unlinked.filter(({ problem }) => problem !== null).length;
        }),
    );
    metrics.observedSeries(
      "weir_link_source_in_use",
      "1 if a client still uses a topic at a link's source cluster after its promotion or failover. The controller reports it.",
      ["link"],
      () => this.#measure(({ warnings }) => Number(warnings.some(({ code }) => code === SOURCE_IN_USE))),
    );
  }

  start(): void {
    this.#isRunning = true;
    this.#follow();
  }

  close(): void {
    this.#isRunning = false;
    this.#follow();
  }

  /** Asks the link controller, on whichever broker it runs. */
  readonly ask: AskLinkController = (question, deadlineMs) => {
    const { metadata, peers, config, clock } = this.#options;
    const nodeId = findLinkController(metadata.image);
    if (nodeId !== config.nodeId) return peers.request(nodeId, LINK_CONTROLLER_CALL, question, deadlineMs);
    return withDeadline(clock, deadlineMs, this.#answer(question), () => {
      throw new Trouble({ code: "link-controller-silent", message: "the controller has not responded in time", retryable: true });
    });
  };

  async #answer(question: LinkControllerRequest): Promise<LinkControllerReport> {
    this.#follow();
    const controlled = this.#controlled.get(question.link);
    if (controlled === undefined) {
      const message = `broker ${this.#options.config.nodeId} is not the controller at present, or does not know the link yet`;
      throw new Trouble({ code: "link-controller-silent", message, retryable: true });
    }
    if (question.op === "find")
      return { problems: [], warnings: [], groups: [], unlinked: [], found: await controlled.findAtSource(question.topics) };
    if (question.op === "poll") await controlled.pollNow(question.topics);
    return controlled.getReport();
  }

  #follow(): void {
    const { metadata, config } = this.#options;
    if (!this.#isRunning || findLinkController(metadata.image) !== config.nodeId) {
      if (this.#tokens !== undefined) this.#resign();
      return;
    }
    const links = metadata.image.getConfigsToken(OwnResourceType.LINK);
    const topics = metadata.image.getConfigsToken(OwnResourceType.LINKED_TOPIC);
    const before = this.#tokens;
    if (before?.links === links && before.topics === topics) return;
    this.#tokens = { links, topics };
    if (before?.links !== links) this.#followLinks();
    this.#states ??= new StateWatch(this.#options);
    this.#states.follow();
  }

  #followLinks(): void {
    const links = new Map(listLinks(this.#options.metadata.image).map((link) => [link.name, link]));
    for (const [name, controlled] of this.#controlled) {
      const link = links.get(name);
      if (link !== undefined && controlled.tryFollow(link)) continue;
      controlled.close();
      this.#controlled.delete(name);
    }
    for (const [name, link] of links) if (!this.#controlled.has(name)) this.#controlled.set(name, new ControlledLink(link, this.#options));
  }

  #resign(): void {
    for (const controlled of this.#controlled.values()) controlled.close();
    this.#controlled.clear();
    this.#states?.close();
    this.#states = undefined;
    this.#tokens = undefined;
  }

  #measure(read: (report: LinkControllerReport, link: string) => number): Series[] {
    return [...this.#controlled].map(([link, controlled]) => ({ labels: { link }, value: read(controlled.getReport(), link) }));
  }

  #countTopics(): Series[] {
    return [...this.#controlled].flatMap(([link, controlled]) => {
      const topics = [...listLinkedTopics(this.#options.metadata.image, link).values(), ...controlled.getReport().unlinked];
      return STATES.map((state) => ({ labels: { link, state }, value: topics.filter((topic) => topic.state === state).length }));
    });
  }
}
