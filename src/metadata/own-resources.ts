/**
 * Resource types of `config` records that Kafka does not have (its own are below 64). Every release reads such records, so they need no format of their own. Clients
 * never see them: the APIs about settings know Kafka's types only. Each is read and written through a `MetadataMap`.
 */
export const OwnResourceType = {
  /** By node id: notes of registrations (`maps/broker-notes.ts`). */
  BROKER_NOTE: 200,
  /** By resource: its ACLs (`security/acl-store.ts`). */
  ACL: 201,
  /** By user name: credentials (`security/credential-store.ts`). */
  USER: 202,
  /** By user, client id or address: quotas (`security/quota-entity.ts`). */
  CLIENT_QUOTA: 203,
  /** By token id (`security/token-store.ts`). */
  DELEGATION_TOKEN: 204,
  /** One resource: broker epochs whose uncommitted objects are to be deleted (`maps/ended-epochs.ts`). */
  ENDED_EPOCHS: 205,
  /** By topic id and chunk of partitions: the replica lists that clients have assigned (`replica-assignments.ts`). */
  REPLICA_ASSIGNMENT: 206,
  /** By WAL id: where a WAL was that its broker no longer uses (`maps/wal-places.ts`). */
  FORMER_WAL: 207,
  /** By WAL id: how far its sides have been swept (`takeovers/sweep-notes.ts`). */
  WAL_SWEEP: 208,
  /** By node id: why a broker receives no partitions (`balance/marks.ts`). */
  BROKER_MARK: 209,
  /** By topic id and chunk of partitions: what the balancer must not move (`balance/pins.ts`). */
  PIN: 210,
  /** One resource: the reserved schema ids, and a count of permanent deletions (`registry-notes.ts`). */
  SCHEMA_REGISTRY: 211,
  /** One resource: which boots are those of one machine (`maps/reboots.ts`). */
  REBOOT: 214,
  /** One resource: the addresses whose next broker begins with the mark `unwritable` (`balance/quarantines.ts`). */
  QUARANTINE: 215,
  /** One resource: below which count the object keys of each broker epoch are settled (`maps/settled-counts.ts`). */
  SETTLED_COUNT: 216,
  /** By broker epoch: the zone's bucket that its parcels lie in (`maps/parcel-buckets.ts`). */
  PARCEL_BUCKET: 217,
  /** By name: links to other clusters (`links/link-maps.ts`). */
  LINK: 218,
  /** By topic id: the topics that are or were copies (`links/link-maps.ts`). */
  LINKED_TOPIC: 219,
  /** By group id: the groups whose offsets a link copies (`links/link-maps.ts`). */
  LINKED_GROUP: 220,
  /** By link and resource: the ACLs and quotas that a link has added (`links/linked-permissions.ts`). */
  LINKED_RIGHT: 225,
  /** By node id: recent events, and the last failure (`events/event-maps.ts`). */
  EVENT: 230,
  /** By table name: the built-in Iceberg catalog (`maps/table-pointers.ts`). */
  TABLE_POINTER: 231,
  /** By topic id: the name and the catalog that its table began with (`maps/table-bindings.ts`). */
  TABLE_BINDING: 232,
  /** By location: the folders of dropped tables, until they are emptied (`table/catalog/dropped-tables.ts`). */
  DROPPED_TABLE: 233,
  /** By topic id: the names of its sources, and its last growth (`maps/topic-history.ts`). */
  TOPIC_HISTORY: 237,
  /** By topic id and chunk of partitions: since when records are kept for its table (`maps/table-holds.ts`). */
  TABLE_HOLD: 239,
  /** By name: tenants (`maps/tenants.ts`). */
  TENANT: 240,
} as const;
