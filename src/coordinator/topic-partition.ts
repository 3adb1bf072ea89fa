/** Identifies a partition by topic name and not by topic id, as the requests for groups and transactions do. */
export interface TopicPartition {
  readonly topic: string;
  readonly partition: number;
}
