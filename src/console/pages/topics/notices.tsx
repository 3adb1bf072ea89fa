/** What the pages of topics say beside their content. */
import type { TopicList } from "../../api/topics/topic-schemas.ts";
import { Notice, toast, toSentence } from "../kit/kit.ts";

export function MissingFigures({ missing }: Pick<TopicList, "missing">) {
  if (missing.length === 0) return null;
  return (
    <Notice tone="warning" title="Sizes and rates are incomplete">
      They lack the partitions of {missing.length === 1 ? "broker" : "brokers"} {missing.map(({ id }) => id).join(", ")}.
    </Notice>
  );
}

export function reportDone(text: string, { warning }: { warning: string | null }): void {
  toast(text);
  if (warning !== null) toast(toSentence(warning), "danger");
}
