/** `weir link promote`, `failover`, `resync`, `resume` and `delete`: the subcommands that change the state of a link's topics. */
import { nonRetryable } from "../../../base/trouble.ts";
import type { TopicResult } from "../../../protocol/links/link-call.ts";
import { type Cell, lossNotAccepted, renderTable } from "../../output.ts";
import { showWait } from "../../progress.ts";
import type { BrokerSession } from "../broker-session.ts";
import { askChange, type LinkChange } from "./ask-change.ts";
import { renderLinkJson, renderNext, renderProblem, renderSeconds, reportFailure } from "./link-words.ts";

type Switch = Exclude<LinkChange, { readonly verb: "create" | "update" | "return" | "resume" }>;

interface Layout {
  readonly done: string;
  readonly titles: readonly string[];
  cells(result: TopicResult): readonly Cell[];
}

const FORKS_NOTE =
  "note: consumers that subscribe to a pattern such as .* also read the forks with the former records, until you delete them\n";

const orUnknown = (value: number | null | undefined, render: (value: number) => Cell): Cell =>
  value === undefined ? undefined : value === null ? "not known" : render(value);

const LAYOUTS: Readonly<Record<Switch["verb"], Layout>> = {
  promote: {
    done: "promoted",
    titles: ["pause"],
    cells: ({ pauseMs }) => [pauseMs === undefined ? undefined : `${Math.round(pauseMs)} ms`],
  },
  failover: {
    done: "failed over",
    titles: ["loss window", "records known to be lost"],
    cells: ({ lossSeconds, lostRecords }) => [orUnknown(lossSeconds, renderSeconds), orUnknown(lostRecords, Number)],
  },
  resync: {
    done: "copying",
    titles: ["former records in", "copied again from", "table"],
    cells: ({ keptAs, commonEnds, table }) => [keptAs, commonEnds?.join(","), table],
  },
  delete: {
    done: "deleted",
    titles: ["can be undeleted"],
    cells: ({ canUndelete }) => [canUndelete === undefined ? undefined : canUndelete ? "yes" : "no"],
  },
};

export async function switchTopics({ client, output, print }: BrokerSession, question: Switch): Promise<number> {
  const wait = showWait(client.options.clock, `waiting for the brokers to ${question.verb.replace("failover", "fail over")}`);
  const { topics } = await askChange(client, question).finally(() => wait[Symbol.dispose]());
  if (output === "json") await print(renderLinkJson({ link: question.name, topics }));
  else if (topics.length > 0) await print(renderResults(LAYOUTS[question.verb], topics));
  const refused = topics.filter(({ outcome }) => outcome === "refused");
  for (const { topic, problem } of refused) reportFailure(problem ?? { code: "refused", message: `${question.verb} was rejected` }, topic);
  if (question.verb !== "delete" && topics.length === 0) {
    const message = `link ${question.name} has no topic to ${question.verb} that matches ${question.topics.join(" or ")}`;
    throw nonRetryable("link-no-match", message, "`weir link status` shows its topics");
  }
  if (question.verb === "failover" && !question.acceptsLoss) throw lossNotAccepted("the source is lost");
  if (refused.length > 0) return 1;
  if (output === "table") await print(renderEnding(question, topics));
  return 0;
}

export async function resumeLink({ client, output, print }: BrokerSession, name: string): Promise<void> {
  await askChange(client, { verb: "resume", name });
  await print(
    output === "json" ? renderLinkJson({ link: name }) : `resumed link ${name}\n${renderNext(`weir link status ${name} --wait`)}`,
  );
}

function renderResults({ done, titles, cells }: Layout, results: readonly TopicResult[]): string {
  const outcomes = { done, unchanged: "unchanged", planned: "possible", refused: "refused" };
  const table = renderTable(
    ["topic", "result", ...titles],
    results.map((result) => [result.topic, outcomes[result.outcome], ...cells(result)]),
  );
  return table + results.flatMap(({ warnings = [] }) => warnings.map((warning) => renderProblem("warning", warning))).join("");
}

function renderEnding(question: Switch, results: readonly TopicResult[]): string {
  const { name } = question;
  switch (question.verb) {
    case "promote":
      if (question.isDryRun) return `nothing was changed\n${renderNext("repeat the command without --dry-run")}`;
      return renderNext(`when all topics are promoted and no client uses the source any more, weir link delete ${name}`);
    case "failover":
      return renderNext("restart the clients with the address of this cluster");
    case "resync":
      return (results.some(({ keptAs }) => keptAs !== undefined) ? FORKS_NOTE : "") + renderNext(`weir link status ${name} --wait`);
    case "delete":
      return `deleted link ${name}\n`;
  }
}
