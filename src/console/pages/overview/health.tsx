/** The cluster's health with its reasons, and what needs attention. */

import { useState } from "preact/hooks";
import type { ClusterOverview } from "../../api/cluster/cluster-schemas.ts";
import { Badge, Button, formatCount, Icon, streamState, toSentence, UserText } from "../kit/kit.ts";

const LOOKS = {
  healthy: { tone: "ok", icon: "ok", title: "The cluster is healthy" },
  degraded: { tone: "warning", icon: "warning", title: "The cluster is degraded" },
  unhealthy: { tone: "danger", icon: "error", title: "The cluster is unhealthy" },
  unknown: { tone: "neutral", icon: "access", title: "The cluster's health is hidden from you" },
  lost: { tone: "warning", icon: "warning", title: "The broker does not answer" },
} as const;

const SEVERITIES = { error: ["danger", "Error"], warning: ["warning", "Warning"], info: ["info", "Note"] } as const;

/** More would push the figures off the screen. The most severe come first. */
const FIRST_SHOWN = 4;

function summarize({ health, attention, missing }: ClusterOverview): string {
  if (health.status === "unknown") return "It needs the right to describe the cluster. The figures below are those of your topics.";
  if (missing.length > 0) return `The figures lack ${missing.map(({ id }) => `broker ${id}`).join(", ")}.`;
  return attention.length === 0
    ? "Nothing needs your attention."
    : `${formatCount(attention.length, "thing needs", "things need")} your attention.`;
}

export function Health({ cluster }: { cluster: ClusterOverview }) {
  const [showsAll, setShowsAll] = useState(false);
  const shown = showsAll ? cluster.attention : cluster.attention.slice(0, FIRST_SHOWN);
  const isLost = streamState.value === "lost";
  const { tone, icon, title } = LOOKS[isLost ? "lost" : cluster.health.status];
  return (
    <section class="card">
      <div class={`overview-health tone-${tone}`} role="status">
        <span class="overview-sign">
          <Icon name={icon} />
        </span>
        <div class="grow">
          <h2>{title}</h2>
          <p class="muted">
            <UserText text={isLost ? "These are the last figures that it sent. This page keeps trying." : summarize(cluster)} />
          </p>
        </div>
      </div>
      {cluster.attention.length > 0 && (
        <ul class="overview-attention" aria-label="What needs attention">
          {shown.map(({ severity, code, message, remedy, broker }) => (
            <li key={`${code} ${message}`}>
              <Badge tone={SEVERITIES[severity][0]}>{SEVERITIES[severity][1]}</Badge>
              <div class="grow">
                <UserText text={toSentence(message)} />{" "}
                {broker !== null && (
                  <a class="nowrap" href="/brokers">
                    Show brokers
                  </a>
                )}
                {remedy && (
                  <p class="muted small">
                    <UserText text={toSentence(remedy)} />
                  </p>
                )}
              </div>
            </li>
          ))}
          {cluster.attention.length > FIRST_SHOWN && (
            <li>
              <Button small expanded={showsAll} onClick={() => setShowsAll(!showsAll)}>
                {showsAll ? "Show fewer" : `Show all ${cluster.attention.length}`}
              </Button>
            </li>
          )}
        </ul>
      )}
    </section>
  );
}
