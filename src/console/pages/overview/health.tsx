/** The console's view of the cluster's health. It shows the reasons for the status, and the problems that need an operator's attention. */

import type { ClusterOverview } from "../../api/cluster/cluster-schemas.ts";
import { Card, formatCount, Icon, isMember, streamState, UserText } from "../kit/kit.ts";
import { AttentionList } from "./attention-list.tsx";

const LOOKS = {
  healthy: { tone: "ok", icon: "ok" },
  degraded: { tone: "warning", icon: "warning" },
  unhealthy: { tone: "danger", icon: "error" },
  unknown: { tone: "neutral", icon: "access" },
  lost: { tone: "warning", icon: "warning" },
} as const;

function summarize({ health, attention, missing }: ClusterOverview): string {
  if (health.status === "unknown") return "It needs the permission to describe the cluster. The stats below are those of your topics.";
  if (missing.length > 0) return `The stats lack ${missing.map(({ id }) => `broker ${id}`).join(", ")}.`;
  return attention.length === 0
    ? "Nothing needs your attention."
    : `${formatCount(attention.length, "thing needs", "things need")} your attention.`;
}

export function Health({ cluster }: { cluster: ClusterOverview }) {
  const isLost = streamState.value === "lost";
  if (isMember() && !isLost) {
    // A member of a tenant does not see the cluster's health, but only the problems of its own groups, transactions and tables.
    if (cluster.attention.length === 0) return null;
    return (
      <Card flush title="What needs attention">
        <AttentionList label="What needs attention" items={cluster.attention} nowMs={cluster.atMs} hasLinks />
      </Card>
    );
  }
  // The cluster counts as healthy even if there is a warning about an application. But the headline mentions that warning, so the headline
  // must not be shown in green.
  const isWarned = cluster.health.status === "healthy" && cluster.attention.some(({ severity }) => severity !== "info");
  const { tone, icon } = LOOKS[isLost ? "lost" : isWarned ? "degraded" : cluster.health.status];
  return (
    <section class="card">
      <div class={`overview-health tone-${tone}`} role="status">
        <span class="overview-sign">
          <Icon name={icon} />
        </span>
        <div class="grow">
          <h2>{isLost ? "The broker does not respond" : cluster.health.headline}</h2>
          <p class="muted">
            <UserText text={isLost ? "These are the last stats that it sent. This page keeps trying." : summarize(cluster)} />
          </p>
        </div>
      </div>
      <AttentionList label="What needs attention" items={cluster.attention} nowMs={cluster.atMs} hasLinks />
    </section>
  );
}
