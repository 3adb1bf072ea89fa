/** Answers about share groups and streams groups that differ from Kafka's on purpose. ../README.md has the same sentences. */
export interface QueueDifference {
  /** Matches "SCRIPT: LABEL (API vN): PATH". */
  readonly where: RegExp;
  readonly text: string;
}

export const QUEUE_DIFFERENCES: readonly QueueDifference[] = [
  {
    where:
      /^share (?:offsets: (?:two of four|without lag)|acknowledgements|delivery limit|dead letters).*\(DescribeShareGroupOffsets v\d\): .*\.startOffset$/,
    text: "When an acknowledgement advances the start offset of a share group, Weir stores the new start offset at once. Kafka stores it with the next write, so Kafka shows an older one.",
  },
  {
    where: /^share offsets: (?:after|made by) a reset .*Epoch$/,
    text: "AlterShareGroupOffsets raises the epoch of the group, so that no leader can undo the reset.",
  },
  {
    where: /^share offsets: beyond the end .*\.lag$/,
    text: "The lag of a share group is 0 if its start offset is beyond the end. Kafka returns a negative number.",
  },
  {
    where: /\(Share(?:Fetch|Acknowledge) v\d\): .*\.currentLeader\.leader(?:Id|Epoch)$/,
    text: "An error of a partition in ShareFetch or ShareAcknowledge has the current leader -1, unless it names a new one. Kafka leaves 0 there, which franz-go 1.22.2 takes for a move to broker 0.",
  },
  {
    where: /^streams tasks: .*\.endpointInformationEpoch$/,
    text: "The epoch of a streams group's endpoints also rises when a member with an endpoint is removed, so the others stop sending queries to it. Its numbers differ from Kafka's.",
  },
];
