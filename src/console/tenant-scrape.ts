/**
 * Selects what members and administrators of tenants get from /metrics: the lag and the offsets of the groups and topics that they may
 * describe, and the metrics of their tenants. A metric must be listed here to be shown, so a new one cannot reveal the load of others.
 */
import type { Clock } from "../base/clock.ts";
import { collectInSlices } from "../base/collections/in-slices.ts";
import { TimeSlices } from "../base/time-slices.ts";

export interface TenantView {
  readonly tenants: readonly string[];
  mayDescribe(kind: "group" | "topic", name: string): boolean;
}

interface Family {
  readonly head: string[];
  readonly samples: { readonly line: string; readonly labels: ReadonlyMap<string, string> }[];
}

const SHOWN = /^(?:# (?:HELP|TYPE) )?(kafka_consumergroup_\w+|kafka_topic_partition\w+|weir_group_lag_\w+|weir_tenant_\w+)[ {]/;
const LABEL = /(\w+)="((?:[^"\\]|\\.)*)"/gs;
/** How long all tenants share one rendering of the metrics. Otherwise each tenant's scrape would cost the broker as much as a full one. */
const FRESH_MS = 5_000;

export class TenantScrapes {
  readonly #clock: Clock;
  readonly #render: () => Promise<string>;
  #families: Promise<readonly Family[]> | undefined;
  #staleFromMs = 0;

  constructor(clock: Clock, render: () => Promise<string>) {
    this.#clock = clock;
    this.#render = render;
  }

  async render(view: TenantView): Promise<string> {
    if (this.#families === undefined || this.#clock.monotonicMs() >= this.#staleFromMs) {
      this.#staleFromMs = Number.POSITIVE_INFINITY;
      this.#families = this.#parse().finally(() => (this.#staleFromMs = this.#clock.monotonicMs() + FRESH_MS));
    }
    const families = await this.#families;
    const slices = new TimeSlices(this.#clock, "a scrape of /metrics");
    let text = "";
    for (const { head, samples } of families) {
      const lines = await collectInSlices(slices, samples, ({ line, labels }) => (isVisible(view, labels) ? line : undefined));
      if (lines.length > 0) text += `${[...head, ...lines].join("\n")}\n`;
    }
    return text;
  }

  async #parse(): Promise<readonly Family[]> {
    const lines = (await this.#render()).matchAll(/[^\n]+/g);
    const slices = new TimeSlices(this.#clock, "a scrape of /metrics");
    const families = new Map<string, Family>();
    for (const [line] of lines) {
      if (slices.isOver) await slices.next();
      const name = SHOWN.exec(line)?.[1];
      if (name === undefined) continue;
      const { head, samples } = families.getOrInsertComputed(name, () => ({ head: [], samples: [] }));
      if (line.startsWith("#")) head.push(line);
      else samples.push({ line, labels: new Map(line.matchAll(LABEL).map(([, key = "", value = ""]) => [key, unquote(value)])) });
    }
    return [...families.values()];
  }
}

const unquote = (value: string): string => value.replace(/\\(.)/gs, (_, escaped: string) => (escaped === "n" ? "\n" : escaped));

function isVisible({ tenants, mayDescribe }: TenantView, labels: ReadonlyMap<string, string>): boolean {
  const [tenant, group, topic] = [labels.get("tenant"), labels.get("consumergroup"), labels.get("topic")];
  if (tenant !== undefined) return tenants.includes(tenant);
  if (group === undefined) return topic !== undefined && mayDescribe("topic", topic);
  return mayDescribe("group", group) && (topic === undefined || mayDescribe("topic", topic));
}
