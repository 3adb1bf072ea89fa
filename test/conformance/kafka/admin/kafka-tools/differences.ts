/** Where the output of Kafka's tools differs from Kafka's, and why. ../../README.md lists the same. */
export interface ToolDifference {
  /** Invocations that it concerns. */
  readonly invocations: RegExp;
  readonly text: string;
}

export const TOOL_DIFFERENCES: readonly ToolDifference[] = [
  {
    invocations: /--replication-factor 3/,
    text: "`kafka-topics --create` accepts any replication factor, also one above the number of brokers. At most the cluster's brokers are shown as replicas.",
  },
  {
    invocations: /topics @ --describe (?:--topic orders|--topics-with)|--describe --all$|--entity-default --describe/,
    text: "Kafka 4.4 shows `min.insync.replicas` as a setting of every topic and of the cluster. Weir shows it only if you set it.",
  },
  {
    invocations: /latest-tiered/,
    text: "`kafka-get-offsets --time latest-tiered` shows the last offset on the object store. Kafka without tiered storage shows nothing.",
  },
  {
    invocations: /(?:topic automatic <<<|topic missing --from-beginning|verifiable-producer)/,
    text: "A topic that is created automatically is there at once. With Kafka the client first warns of UNKNOWN_TOPIC_OR_PARTITION.",
  },
  {
    invocations: /broker-loggers/,
    text: "`--entity-type broker-loggers` has one logger, `root`. A level that a client has set for it can be deleted.",
  },
  {
    invocations: /features @ describe/,
    text: "`kafka-features describe` lists the features that Weir supports: `group.version`, `metadata.version`, `share.version`, `streams.version` and `transaction.version`.",
  },
  {
    invocations: /metadata-quorum/,
    text: "`kafka-metadata-quorum` shows the brokers' client listeners, since there is no CONTROLLER listener, and cannot add or remove controllers.",
  },
  {
    invocations: /share-groups @ --describe --group workers$/,
    text: "`kafka-share-groups --describe` shows the start offset after the last acknowledgement. Kafka shows the one before it.",
  },
];

export function isPermitted(invocation: string): boolean {
  return TOOL_DIFFERENCES.some(({ invocations }) => invocations.test(invocation));
}
