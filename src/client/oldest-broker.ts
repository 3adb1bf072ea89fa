/** The `weir` command reads the reports of Weir 0.7.0 and later. It refuses an older broker before it sends any request of its own. */
import { nonRetryable } from "../base/trouble.ts";
import { FORMAT_CALL } from "../protocol/broker-report.ts";
import { describeClusterApi } from "../protocol/messages/describe-cluster.ts";
import { type ClientConnection, formatPlace } from "./client-connection.ts";
import { askBroker } from "./own-calls.ts";

/** A broker is recognized by the newest cluster format that it reads. */
const OLDEST = { version: "0.7.0", formatLevel: 19 };

/** Rejects with "broker-too-old". A server that reports no cluster format passes, such as Apache Kafka. */
export async function refuseOldBroker(connection: ClientConnection): Promise<void> {
  const format = connection.serves(describeClusterApi) ? await askBroker(connection, FORMAT_CALL, null) : undefined;
  if (format === undefined || format.maxVersion >= OLDEST.formatLevel) return;
  throw nonRetryable(
    "broker-too-old",
    `${formatPlace(connection.place)} runs a release of Weir before ${OLDEST.version}`,
    "use the `weir` command of that release, or upgrade the cluster (docs/upgrade.md)",
  );
}
