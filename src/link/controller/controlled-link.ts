/** The tasks that the controller runs for one cluster link, and their latest reports. */
import { PeriodicTasks } from "../../base/periodic.ts";
import { ignoreTrouble } from "../../base/trouble.ts";
import { withDeadline } from "../../base/waits/deadline.ts";
import { LINKS, type Link } from "../../metadata/links/link-maps.ts";
import type { LinkProblem } from "../../protocol/links/link-reports.ts";
import type { Logger } from "../../telemetry/telemetry.ts";
import { warnOfDeadLetters } from "../forward/dead-letters.ts";
import type { LinkTask } from "../link-ports.ts";
import type { LinkPorts } from "../link-services.ts";
import type { LinkControllerReport } from "./controller-call.ts";
import { listSourceTopics } from "./source-topics.ts";
import { SOURCE_IN_USE, SourceUseTask } from "./source-use.ts";
import { TaskRunner } from "./task-runner.ts";
import { TopicTask, type TopicTaskOptions } from "./topic-task.ts";

export interface ControlledLinkOptions extends TopicTaskOptions {
  readonly ports: LinkPorts;
  readonly logger: Logger;
  readonly onBug: (error: unknown) => void;
}

const POLL_MS = 5_000;
/** How long a `weir link` command waits for the controller to poll the source cluster. After that the poll continues in the background. */
export const POLL_WAIT_MS = 4_000;
export const FIND_WAIT_MS = 1_000;

const STARTING: LinkProblem = { code: "link-starting", message: "the first poll of the source has not ended yet" };

export class ControlledLink {
  readonly #options: ControlledLinkOptions;
  readonly #tasks: PeriodicTasks;
  readonly #topicTask: TopicTask;
  readonly #topics: TaskRunner;
  readonly #permissions: TaskRunner;
  readonly #others: readonly TaskRunner[];
  #link: Link;
  /** The codes of the problems that are already logged. */
  #logged: ReadonlySet<string> = new Set();

  constructor(link: Link, options: ControlledLinkOptions) {
    const { metadata, ports } = options;
    this.#options = options;
    this.#link = link;
    this.#tasks = new PeriodicTasks(options, "a cluster link");
    const { signal } = this.#tasks;
    const getLink = () => LINKS.get(metadata.image, link.name) ?? this.#link;
    const toRunner = (task: LinkTask) => new TaskRunner(task, { sources: ports.sources, signal, getLink, onReport: () => this.#log() });
    this.#topicTask = new TopicTask(options);
    this.#topics = toRunner(this.#topicTask);
    this.#permissions = toRunner(ports.permissions);
    this.#others = [...[new SourceUseTask(metadata, ports), ...ports.tasks].map(toRunner), this.#permissions];
    for (const runner of [this.#topics, ...this.#others]) this.#tasks.nowAndEvery(POLL_MS, () => runner.run());
  }

  /**
   * Applies the changed settings of the cluster link to its running tasks. Returns false, and changes nothing, if the link was recreated or
   * its source address has changed. The caller then restarts the tasks.
   */
  tryFollow(link: Link): boolean {
    const before = this.#link;
    if (link.from !== before.from || link.createdAtMs !== before.createdAtMs) return false;
    this.#link = link;
    if (link.hasCopiedRights && !before.hasCopiedRights) this.#topics.run().catch(this.#options.onBug);
    return true;
  }

  async pollNow(topics: readonly string[]): Promise<void> {
    const runOthers = () => Promise.all(this.#others.map((runner) => runner.run()));
    const poll = async () => {
      // A promotion follows this poll, and its topics keep the ACLs that they have then.
      await (this.#link.hasCopiedRights ? this.#permissions.run() : runOthers());
      this.#topicTask.compareSoon(topics);
      await this.#topics.run();
      runOthers().catch(this.#options.onBug);
    };
    await withDeadline(this.#options.clock, POLL_WAIT_MS, poll().catch(this.#options.onBug));
  }

  /**
   * Returns the topics among `names` that the source cluster has. If the source does not respond, the answer comes from the last listing of
   * its topics.
   */
  async findAtSource(names: readonly string[]): Promise<string[]> {
    const ask = async () => listSourceTopics(this.#topics.source, names);
    const isAsked = this.#topics.report?.problems?.every(({ topic }) => topic !== undefined) ?? true;
    const listed = isAsked ? await withDeadline(this.#options.clock, FIND_WAIT_MS, ask().catch(ignoreTrouble)) : undefined;
    return names.filter((name) => !this.#topicTask.isCopiedBack(name) && (listed?.has(name) ?? this.#topicTask.wasListed(name)));
  }

  getReport(): LinkControllerReport {
    const link = this.#link;
    const joined = this.#joinReports();
    const ofNow = [...this.#topicTask.warnOfOwnTopics(link), ...warnOfDeadLetters(this.#options.metadata.image, link)];
    return { ...joined, warnings: [...joined.warnings, ...ofNow], unlinked: this.#topicTask.listUnlinked(link) };
  }

  close(): void {
    this.#tasks.close();
  }

  #joinReports(): Omit<LinkControllerReport, "unlinked"> {
    const reports = [this.#topics.report ?? { problems: [STARTING] }, ...this.#others.flatMap(({ report }) => report ?? [])];
    // Problems with the same message are reported once. When the source cluster is down, each of the link's periodic tasks reports the same
    // error.
    const problems = new Map(reports.flatMap((report) => report.problems ?? []).map((problem) => [problem.message, problem]));
    return {
      problems: [...problems.values()],
      warnings: reports.flatMap((report) => report.warnings ?? []),
      groups: reports.flatMap((report) => report.groups ?? []),
    };
  }

  #log(): void {
    const { logger } = this.#options;
    const link = this.#link.name;
    const { problems, warnings } = this.#joinReports();
    const notable = [...problems.filter((problem) => problem !== STARTING), ...warnings.filter(({ code }) => code === SOURCE_IN_USE)];
    const byCode = new Map(notable.map((problem) => [problem.code, problem]));
    for (const { code, message, remedy } of byCode.values()) {
      const event = code === SOURCE_IN_USE ? "link.source-in-use" : "link.problem";
      if (!this.#logged.has(code)) logger.warn(event, `a cluster link has a problem: ${message}`, { link, code, remedy });
    }
    for (const code of this.#logged)
      if (!byCode.has(code)) logger.info("link.problem-ended", "a problem of a cluster link is resolved", { link, code });
    this.#logged = new Set(byCode.keys());
  }
}
