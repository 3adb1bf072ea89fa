/**
 * Which strings of requests and answers are names that carry a tenant's prefix. Kafka marks most of them with an `entityType`. Every other
 * string of a broker's API must be listed here, so that somebody decides about each field of a new Kafka version.
 */
import type { FieldDefinition, MessageDefinition } from "./definitions.ts";

const NAME_ENTITIES = ["topicName", "groupId", "transactionalId"];

/** By API: fields with spaces between them. */
type Fields = Readonly<Record<string, string>>;

/** Names that Kafka does not mark. The key of a share partition begins with its group's id. */
const UNMARKED_NAMES: Fields = {
  FindCoordinator: "key coordinatorKeys",
  DescribeUserScramCredentials: "name user",
  AlterUserScramCredentials: "name user",
  InitializeShareGroupState: "groupId",
  ReadShareGroupState: "groupId",
  WriteShareGroupState: "groupId",
  DeleteShareGroupState: "groupId",
  ReadShareGroupStateSummary: "groupId",
};

/** Another field says whether it is a name. `src/api/tenants/short-names.ts` renames it. */
const RENAMED_BY_HAND: Fields = {
  CreateTopics: "value",
  DescribeConfigs: "resourceName",
  AlterConfigs: "resourceName",
  IncrementalAlterConfigs: "resourceName",
  ListConfigResources: "resourceName",
  DescribeAcls: "resourceNameFilter principalFilter resourceName principal",
  CreateAcls: "resourceName principal",
  DeleteAcls: "resourceNameFilter principalFilter resourceName principal",
  CreateDelegationToken: "ownerPrincipalName principalName tokenRequesterPrincipalName",
  DescribeDelegationToken: "principalName tokenRequesterPrincipalName",
};

/** In every API. Patterns are never rewritten: they are matched against short names. Texts for people show stored names. */
const ALWAYS_HARMLESS = `errorMessage acknowledgeErrorMessage batchIndexErrorMessage statusDetail reason documentation
  subscribedTopicRegex sourceTopicRegex transactionalIdPattern
  clusterId host hostFilter rack rackId clientId clientHost memberId instanceId groupInstanceId processId subtopologyId
  groupState groupType protocolType protocolName assignorName transactionState principalType tokenRequesterPrincipalType tokenId`;

/** Quotas need a permission on the cluster, which no member has. The name of a group's dead-letter topic is stored as a short name. */
const HARMLESS: Fields = {
  ApiVersions: "clientSoftwareName clientSoftwareVersion name",
  SaslHandshake: "mechanism mechanisms",
  CreateTopics: "name",
  DescribeConfigs: "configurationKeys name value",
  AlterConfigs: "name value",
  IncrementalAlterConfigs: "name value",
  JoinGroup: "name leader",
  DescribeGroups: "protocolData",
  ListGroups: "statesFilter typesFilter",
  ConsumerGroupHeartbeat: "serverAssignor",
  StreamsGroupHeartbeat: "key value",
  StreamsGroupDescribe: "key value name stores successors",
  StreamsGroupTopologyDescriptionUpdate: "name stores successors",
  OffsetCommit: "committedMetadata",
  TxnOffsetCommit: "committedMetadata",
  OffsetFetch: "metadata",
  ListTransactions: "stateFilters unknownStateFilters",
  CreateDelegationToken: "ownerPrincipalType",
  DescribeClientQuotas: "entityType entityName match key",
  AlterClientQuotas: "entityType entityName key",
  GetTelemetrySubscriptions: "requestedMetrics",
  AlterReplicaLogDirs: "path",
  DescribeLogDirs: "logDir",
  UpdateFeatures: "feature",
  DescribeQuorum: "name",
  AddRaftVoter: "name",
};

const lists = (list: string | undefined, { name }: FieldDefinition): boolean => list?.split(/\s+/).includes(name) === true;
const apiOf = ({ name }: MessageDefinition): string => name.replace(/(Request|Response)$/, "");

function isName(message: MessageDefinition, field: FieldDefinition): boolean {
  return NAME_ENTITIES.includes(field.entityType ?? "") || lists(UNMARKED_NAMES[apiOf(message)], field);
}

/** A broker renames the requests that it reads and the responses that it writes. A link's client renames those of the other direction. */
export function isApiName(message: MessageDefinition, field: FieldDefinition): boolean {
  return (message.kind === "request" || message.kind === "response") && isName(message, field);
}

export function requireDecidedStrings(message: MessageDefinition): void {
  const api = apiOf(message);
  for (const struct of message.structs) {
    for (const field of struct.fields) {
      const type = field.type.kind === "array" ? field.type.element : field.type;
      if (type.kind !== "primitive" || type.primitive !== "string" || isName(message, field)) continue;
      if ([ALWAYS_HARMLESS, HARMLESS[api], RENAMED_BY_HAND[api]].some((list) => lists(list, field))) continue;
      throw new Error(`${api}: ${struct.name}.${field.name} may hold a name of a tenant. List it in scripts/protocol/name-fields.ts`);
    }
  }
}
