/**
 * Weir stores much of its own state as `config` records, with resource types that Kafka does not have. Kafka's types are below 64. Every
 * release can read such records, so a new type needs no new cluster format. Clients never see the records, because the config APIs accept
 * only Kafka's types. Each type is read and written through a `MetadataMap`.
 */
export const OwnResourceType = {
  /** Stores small facts about each broker by node id, such as that it stopped with an empty WAL (`maps/broker-notes.ts`). */
  BROKER_NOTE: 200,
  /** Stores the ACLs of each Kafka resource (`security/acl-store.ts`). */
  ACL: 201,
  /** Stores the credentials of each user, by user name (`security/credential-store.ts`). */
  USER: 202,
  /** Stores client quotas by user, client id or IP address (`security/quota-entity.ts`). */
  CLIENT_QUOTA: 203,
  /** Stores delegation tokens by token id (`security/token-store.ts`). */
  DELEGATION_TOKEN: 204,
  /**
   * Stores the epochs of past broker runs that may have left orphans in the bucket. An orphan is an object that was uploaded but never
   * recorded in the metadata, and must be deleted (`maps/ended-epochs.ts`).
   */
  ENDED_EPOCHS: 205,
  /** Stores the replica lists that clients have assigned to partitions (`replica-assignments.ts`). */
  REPLICA_ASSIGNMENT: 206,
  /** Stores the last location of each WAL that its broker no longer uses (`maps/wal-places.ts`). */
  FORMER_WAL: 207,
  /** Stores for each WAL which of its former remote replicas have been deleted from the bucket (`takeovers/sweep-notes.ts`). */
  WAL_SWEEP: 208,
  /** Stores why a broker is cordoned, which keeps new partitions away from it (`balance/marks.ts`). */
  BROKER_MARK: 209,
  /** Stores which partitions the balancer must not move (`balance/pins.ts`). */
  PIN: 210,
  /** Stores the highest schema id that the schema registry has reserved, and how many permanent deletions of schemas it has made. */
  SCHEMA_REGISTRY: 211,
  /** Stores pairs of Linux boot ids, one from before a machine's reboot and one from after it (`maps/reboots.ts`). */
  REBOOT: 214,
  /**
   * Stores the addresses of brokers that could not write to the bucket. A new broker at such an address starts cordoned, so that it is
   * given no partitions.
   */
  QUARANTINE: 215,
  /**
   * Each broker numbers the objects that it uploads. This stores, for each broker run, a number below which all its objects are either
   * recorded in the metadata or marked for deletion (`maps/settled-counts.ts`).
   */
  SETTLED_COUNT: 216,
  /**
   * Brokers send records to other zones through temporary objects. This stores, for each broker epoch, which zonal bucket holds that
   * broker's objects (`maps/parcel-buckets.ts`).
   */
  PARCEL_BUCKET: 217,
  /** Stores the links to other clusters, by name (`links/link-maps.ts`). */
  LINK: 218,
  /** Stores the state of each topic that a cluster link copies or has copied (`links/link-maps.ts`). */
  LINKED_TOPIC: 219,
  /** Stores the state of each consumer group whose offsets a cluster link copies (`links/link-maps.ts`). */
  LINKED_GROUP: 220,
  /** Stores which ACLs and quotas each cluster link has added (`links/linked-permissions.ts`). */
  LINKED_RIGHT: 225,
  /** Stores the recent events and the last failure of each broker (`maps/event-maps.ts`). */
  EVENT: 230,
  /** Stores the built-in Iceberg catalog, by table name (`maps/table-pointers.ts`). */
  TABLE_POINTER: 231,
  /** Stores for each topic the name and the catalog with which its Iceberg table was created (`maps/table-bindings.ts`). */
  TABLE_BINDING: 232,
  /** Stores the folders of dropped Iceberg tables until they are emptied (`table/catalog/dropped-tables.ts`). */
  DROPPED_TABLE: 233,
  /** Stores facts about each topic's past, such as the topics that it was cloned from (`maps/topic-history.ts`). */
  TOPIC_HISTORY: 237,
  /**
   * Expired records are kept until they have been copied to the topic's Iceberg table. This stores, for each partition, when the records
   * that are kept for this reason expired (`maps/table-holds.ts`).
   */
  TABLE_HOLD: 239,
  /** Stores the tenants, by name (`maps/tenants.ts`). */
  TENANT: 240,
  /** Stores a cluster's own defaults of broker settings (`maps/cluster-defaults.ts`). */
  CLUSTER_DEFAULT: 245,
  /** Stores which topics reject records, because they are about to be deleted (`undelete/stopped-writes.ts`). */
  STOPPED_WRITES: 246,
  /** Stores the topics whose retention a restore of the cluster has paused (`maps/paused-retention.ts`). */
  PAUSED_RETENTION: 248,
  /** Stores the console sessions that have logged out and not yet expired, by user name (`console/access/ended-sessions.ts`). */
  ENDED_SESSION: 251,
  /** Stores at which relay the clients of a zone reach each broker of other zones (`maps/relay-routes.ts`). */
  RELAY_ROUTE: 252,
} as const;
