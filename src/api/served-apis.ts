/** The list of supported Kafka APIs, with one handler for each. Any other API is not advertised, and closes the connection. */

import { findNamePrefix, TENANTS } from "../metadata/maps/tenants.ts";
import { auditHandlers } from "./audit.ts";
import { fenceHandlers } from "./fencing/answer-rules.ts";
import type { ApiHandler } from "./handler.ts";
import { ProduceHandler } from "./handlers/00-produce.ts";
import { FetchHandler } from "./handlers/01-fetch.ts";
import { ListOffsetsHandler } from "./handlers/02-list-offsets.ts";
import { MetadataHandler } from "./handlers/03-metadata.ts";
import { OffsetCommitHandler } from "./handlers/08-offset-commit.ts";
import { OffsetFetchHandler } from "./handlers/09-offset-fetch.ts";
import { FindCoordinatorHandler } from "./handlers/10-find-coordinator.ts";
import { JoinGroupHandler } from "./handlers/11-join-group.ts";
import { HeartbeatHandler } from "./handlers/12-heartbeat.ts";
import { LeaveGroupHandler } from "./handlers/13-leave-group.ts";
import { SyncGroupHandler } from "./handlers/14-sync-group.ts";
import { DescribeGroupsHandler } from "./handlers/15-describe-groups.ts";
import { ListGroupsHandler } from "./handlers/16-list-groups.ts";
import { SaslHandshakeHandler } from "./handlers/17-sasl-handshake.ts";
import { ApiVersionsHandler } from "./handlers/18-api-versions.ts";
import { CreateTopicsHandler } from "./handlers/19-create-topics.ts";
import { DeleteTopicsHandler } from "./handlers/20-delete-topics.ts";
import { DeleteRecordsHandler } from "./handlers/21-delete-records.ts";
import { InitProducerIdHandler } from "./handlers/22-init-producer-id.ts";
import { OffsetForLeaderEpochHandler } from "./handlers/23-offset-for-leader-epoch.ts";
import { AddPartitionsToTxnHandler } from "./handlers/24-add-partitions-to-txn.ts";
import { AddOffsetsToTxnHandler } from "./handlers/25-add-offsets-to-txn.ts";
import { EndTxnHandler } from "./handlers/26-end-txn.ts";
import { WriteTxnMarkersHandler } from "./handlers/27-write-txn-markers.ts";
import { TxnOffsetCommitHandler } from "./handlers/28-txn-offset-commit.ts";
import { DescribeAclsHandler } from "./handlers/29-describe-acls.ts";
import { CreateAclsHandler } from "./handlers/30-create-acls.ts";
import { DeleteAclsHandler } from "./handlers/31-delete-acls.ts";
import { DescribeConfigsHandler } from "./handlers/32-describe-configs.ts";
import { AlterConfigsHandler } from "./handlers/33-alter-configs.ts";
import { AlterReplicaLogDirsHandler } from "./handlers/34-alter-replica-log-dirs.ts";
import { DescribeLogDirsHandler } from "./handlers/35-describe-log-dirs.ts";
import { SaslAuthenticateHandler } from "./handlers/36-sasl-authenticate.ts";
import { CreatePartitionsHandler } from "./handlers/37-create-partitions.ts";
import { CreateDelegationTokenHandler } from "./handlers/38-create-delegation-token.ts";
import { RenewDelegationTokenHandler } from "./handlers/39-renew-delegation-token.ts";
import { ExpireDelegationTokenHandler } from "./handlers/40-expire-delegation-token.ts";
import { DescribeDelegationTokenHandler } from "./handlers/41-describe-delegation-token.ts";
import { DeleteGroupsHandler } from "./handlers/42-delete-groups.ts";
import { ElectLeadersHandler } from "./handlers/43-elect-leaders.ts";
import { IncrementalAlterConfigsHandler } from "./handlers/44-incremental-alter-configs.ts";
import { AlterPartitionReassignmentsHandler } from "./handlers/45-alter-partition-reassignments.ts";
import { ListPartitionReassignmentsHandler } from "./handlers/46-list-partition-reassignments.ts";
import { OffsetDeleteHandler } from "./handlers/47-offset-delete.ts";
import { DescribeClientQuotasHandler } from "./handlers/48-describe-client-quotas.ts";
import { AlterClientQuotasHandler } from "./handlers/49-alter-client-quotas.ts";
import { DescribeUserScramCredentialsHandler } from "./handlers/50-describe-user-scram-credentials.ts";
import { AlterUserScramCredentialsHandler } from "./handlers/51-alter-user-scram-credentials.ts";
import { DescribeQuorumHandler } from "./handlers/55-describe-quorum.ts";
import { UpdateFeaturesHandler } from "./handlers/57-update-features.ts";
import { DescribeClusterHandler } from "./handlers/60-describe-cluster.ts";
import { DescribeProducersHandler } from "./handlers/61-describe-producers.ts";
import { UnregisterBrokerHandler } from "./handlers/64-unregister-broker.ts";
import { DescribeTransactionsHandler } from "./handlers/65-describe-transactions.ts";
import { ListTransactionsHandler } from "./handlers/66-list-transactions.ts";
import { ConsumerGroupHeartbeatHandler } from "./handlers/68-consumer-group-heartbeat.ts";
import { ConsumerGroupDescribeHandler } from "./handlers/69-consumer-group-describe.ts";
import { GetTelemetrySubscriptionsHandler } from "./handlers/71-get-telemetry-subscriptions.ts";
import { PushTelemetryHandler } from "./handlers/72-push-telemetry.ts";
import { ListConfigResourcesHandler } from "./handlers/74-list-config-resources.ts";
import { DescribeTopicPartitionsHandler } from "./handlers/75-describe-topic-partitions.ts";
import { ShareGroupHeartbeatHandler } from "./handlers/76-share-group-heartbeat.ts";
import { ShareGroupDescribeHandler } from "./handlers/77-share-group-describe.ts";
import { ShareFetchHandler } from "./handlers/78-share-fetch.ts";
import { ShareAcknowledgeHandler } from "./handlers/79-share-acknowledge.ts";
import { AddRaftVoterHandler } from "./handlers/80-add-raft-voter.ts";
import { RemoveRaftVoterHandler } from "./handlers/81-remove-raft-voter.ts";
import { InitializeShareGroupStateHandler } from "./handlers/83-initialize-share-group-state.ts";
import { ReadShareGroupStateHandler } from "./handlers/84-read-share-group-state.ts";
import { WriteShareGroupStateHandler } from "./handlers/85-write-share-group-state.ts";
import { DeleteShareGroupStateHandler } from "./handlers/86-delete-share-group-state.ts";
import { ReadShareGroupStateSummaryHandler } from "./handlers/87-read-share-group-state-summary.ts";
import { StreamsGroupHeartbeatHandler } from "./handlers/88-streams-group-heartbeat.ts";
import { StreamsGroupDescribeHandler } from "./handlers/89-streams-group-describe.ts";
import { DescribeShareGroupOffsetsHandler } from "./handlers/90-describe-share-group-offsets.ts";
import { AlterShareGroupOffsetsHandler } from "./handlers/91-alter-share-group-offsets.ts";
import { DeleteShareGroupOffsetsHandler } from "./handlers/92-delete-share-group-offsets.ts";
import { StreamsGroupTopologyDescriptionUpdateHandler } from "./handlers/93-streams-group-topology-description-update.ts";
import { UnregisterControllerHandler } from "./handlers/94-unregister-controller.ts";
import { createOwnHandlers } from "./own/own-calls.ts";
import { guardHandlers } from "./permissions.ts";
import { LinkedProduce } from "./produce/linked-produce.ts";
import { RejectedPipelines } from "./produce/rejected-pipelines.ts";
import { SchemaDemands } from "./produce/schema-demands.ts";
import { UnknownTopics } from "./produce/unknown-topics.ts";
import { timeHandlers } from "./request-time.ts";
import type { ApiServices } from "./services.ts";
import { declareTenantMetrics } from "./stats/tenant-metrics.ts";
import { addShortNames } from "./tenants/short-names.ts";

export function createApiHandlers(services: ApiServices): readonly ApiHandler[] {
  declareTenantMetrics(services);
  services.storeUsage.names = {
    findTopicName: (topicId) => services.metadata.image.getTopicById(topicId)?.name,
    findTenantPrefix: (topicName) => findNamePrefix(services.metadata.image, topicName),
    hasTenant: (tenant) => TENANTS.get(services.metadata.image, tenant) !== undefined,
  };
  const appending = new ProduceHandler(services, new SchemaDemands(services));
  const produce = new UnknownTopics(services, new LinkedProduce(services, appending));
  const handlers: ApiHandler[] = [
    new RejectedPipelines(produce, appending.order),
    new FetchHandler(services),
    new ListOffsetsHandler(services),
    new MetadataHandler(services),
    new OffsetCommitHandler(services),
    new OffsetFetchHandler(services),
    new FindCoordinatorHandler(services),
    new JoinGroupHandler(services),
    new HeartbeatHandler(services),
    new LeaveGroupHandler(services),
    new SyncGroupHandler(services),
    new DescribeGroupsHandler(services),
    new ListGroupsHandler(services),
    new SaslHandshakeHandler(),
    new CreateTopicsHandler(services),
    new DeleteTopicsHandler(services),
    new DeleteRecordsHandler(services),
    new InitProducerIdHandler(services),
    new OffsetForLeaderEpochHandler(services),
    new AddPartitionsToTxnHandler(services),
    new AddOffsetsToTxnHandler(services),
    new EndTxnHandler(services),
    new WriteTxnMarkersHandler(services),
    new TxnOffsetCommitHandler(services),
    new DescribeAclsHandler(services),
    new CreateAclsHandler(services),
    new DeleteAclsHandler(services),
    new DescribeConfigsHandler(services),
    new AlterConfigsHandler(services),
    new AlterReplicaLogDirsHandler(services),
    new DescribeLogDirsHandler(services),
    new SaslAuthenticateHandler(),
    new CreatePartitionsHandler(services),
    new CreateDelegationTokenHandler(services),
    new RenewDelegationTokenHandler(services),
    new ExpireDelegationTokenHandler(services),
    new DescribeDelegationTokenHandler(services),
    new DeleteGroupsHandler(services),
    new ElectLeadersHandler(services),
    new IncrementalAlterConfigsHandler(services),
    new AlterPartitionReassignmentsHandler(services),
    new ListPartitionReassignmentsHandler(services),
    new OffsetDeleteHandler(services),
    new DescribeClientQuotasHandler(services),
    new AlterClientQuotasHandler(services),
    new DescribeUserScramCredentialsHandler(services),
    new AlterUserScramCredentialsHandler(services),
    new DescribeQuorumHandler(services),
    new UpdateFeaturesHandler(services),
    new DescribeClusterHandler(services, createOwnHandlers(services)),
    new DescribeProducersHandler(services),
    new UnregisterBrokerHandler(services),
    new DescribeTransactionsHandler(services),
    new ListTransactionsHandler(services),
    new ConsumerGroupHeartbeatHandler(services),
    new ConsumerGroupDescribeHandler(services),
    new ListConfigResourcesHandler(services),
    new DescribeTopicPartitionsHandler(services),
    new ShareGroupHeartbeatHandler(services),
    new ShareGroupDescribeHandler(services),
    new ShareFetchHandler(services),
    new ShareAcknowledgeHandler(services),
    new AddRaftVoterHandler(services),
    new RemoveRaftVoterHandler(services),
    new InitializeShareGroupStateHandler(services),
    new ReadShareGroupStateHandler(services),
    new WriteShareGroupStateHandler(services),
    new DeleteShareGroupStateHandler(services),
    new ReadShareGroupStateSummaryHandler(services),
    new StreamsGroupHeartbeatHandler(services),
    new StreamsGroupDescribeHandler(services),
    new DescribeShareGroupOffsetsHandler(services),
    new AlterShareGroupOffsetsHandler(services),
    new DeleteShareGroupOffsetsHandler(services),
    new StreamsGroupTopologyDescriptionUpdateHandler(services),
    new UnregisterControllerHandler(services),
  ];
  const { clientMetrics } = services;
  if (clientMetrics !== undefined) {
    handlers.push(new GetTelemetrySubscriptionsHandler(services, clientMetrics), new PushTelemetryHandler(clientMetrics));
  }
  handlers.push(new ApiVersionsHandler(services, handlers));
  const guarded = timeHandlers(services, guardHandlers(services.authorizer, handlers));
  const { authorizer, config, logger } = services;
  const audited = authorizer.isEnabled || config.get("audit.log") !== "" ? auditHandlers(logger, guarded) : guarded;
  return addShortNames(services, fenceHandlers(services, audited));
}
