import java.time.Duration;
import java.util.*;
import java.util.concurrent.*;
import java.util.stream.*;
import org.apache.kafka.clients.admin.*;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.*;
import org.apache.kafka.common.acl.*;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.quota.*;
import org.apache.kafka.common.resource.*;
import org.apache.kafka.common.security.auth.KafkaPrincipal;
import org.apache.kafka.common.security.token.delegation.*;
import org.apache.kafka.common.serialization.ByteArraySerializer;

/**
 * Calls every method of Admin, except for those about share groups and streams groups: AdminMethods BOOTSTRAP LOGIN_BOOTSTRAP. Prints one line a method: what it
 * answered, without what differs between two runs, or the exception. Expects a fresh broker with node.id=1. At LOGIN_BOOTSTRAP, which is for delegation tokens, alice logs
 * in by PLAIN with her name as the password, and tokens by SCRAM-SHA-256.
 */
public class AdminMethods {
  static final TopicPartition T0 = new TopicPartition("t", 0), T1 = new TopicPartition("t", 1);
  static final Uuid DIRECTORY = Uuid.fromString("bbbbbbbbbbbbbbbbbbbbbb");

  static final Set<String> called = new TreeSet<>();

  static void call(String name, Callable<Object> method) {
    called.add(name.split(",")[0]);
    String line;
    try {
      line = String.valueOf(method.call());
    } catch (Throwable error) {
      Throwable cause = error instanceof ExecutionException ? error.getCause() : error;
      line = cause.getClass().getSimpleName();
    }
    System.out.println(name + ": " + line);
  }

  static Object done(KafkaFuture<?> future) throws Exception { future.get(); return "done"; }

  public static void main(String[] args) throws Exception {
    Properties settings = new Properties();
    settings.put("bootstrap.servers", args[0]);
    settings.put("request.timeout.ms", "10000");
    settings.put("default.api.timeout.ms", "20000");
    try (Admin admin = Admin.create(settings)) {
      topics(admin);
      produce(settings);
      groups(admin);
      transactions(admin, settings);
      settingsOf(admin);
      cluster(admin);
      security(admin);
      tokens(args[1]);
      call("deleteTopics", () -> done(admin.deleteTopics(List.of("t")).all()));
    }
    System.out.println("not called: " + Arrays.stream(Admin.class.getMethods()).map(java.lang.reflect.Method::getName)
      .filter(name -> !name.matches(".*(Share|Streams)Group.*|create|close") && !called.contains(name)).sorted().distinct().toList());
  }

  static void topics(Admin admin) {
    call("createTopics", () -> {
      CreateTopicsResult made = admin.createTopics(List.of(new NewTopic("t", 1, (short) 1)));
      return made.numPartitions("t").get() + " " + made.replicationFactor("t").get();
    });
    call("createTopics, again", () -> done(admin.createTopics(List.of(new NewTopic("t", 1, (short) 1))).all()));
    call("createPartitions", () -> done(admin.createPartitions(Map.of("t", NewPartitions.increaseTo(2))).all()));
    call("listTopics", () -> new TreeSet<>(admin.listTopics().names().get()));
    call("describeTopics", () -> {
      TopicDescription topic = admin.describeTopics(List.of("t")).allTopicNames().get().get("t");
      return topic.partitions().stream().map(p -> p.partition() + "@" + p.leader().id() + " " + p.replicas().size() + " " + p.isr().size()).toList();
    });
    call("describeTopics, unknown", () -> done(admin.describeTopics(List.of("none")).allTopicNames()));
  }

  static void produce(Properties settings) throws Exception {
    try (Producer<byte[], byte[]> producer = new KafkaProducer<>(settings, new ByteArraySerializer(), new ByteArraySerializer())) {
      for (int i = 0; i < 10; i++) producer.send(new ProducerRecord<>("t", 0, null, new byte[10])).get();
    }
  }

  static void groups(Admin admin) {
    Map<TopicPartition, OffsetSpec> specs = new TreeMap<>(Comparator.comparing(TopicPartition::toString));
    specs.put(T0, OffsetSpec.latest());
    specs.put(T1, OffsetSpec.earliest());
    call("listOffsets", () -> {
      ListOffsetsResult found = admin.listOffsets(specs);
      return found.partitionResult(T0).get().offset() + " " + found.partitionResult(T1).get().offset();
    });
    call("deleteRecords", () -> admin.deleteRecords(Map.of(T0, RecordsToDelete.beforeOffset(4))).lowWatermarks().get(T0).get().lowWatermark());
    call("alterConsumerGroupOffsets", () -> done(admin.alterConsumerGroupOffsets("g", Map.of(T0, new OffsetAndMetadata(5, "about"))).all()));
    call("listConsumerGroupOffsets", () -> admin.listConsumerGroupOffsets("g").partitionsToOffsetAndMetadata().get());
    call("listGroups", () -> admin.listGroups().all().get().stream().map(g -> g.groupId() + " " + g.type() + " " + g.groupState()).toList());
    call("listConsumerGroups", () -> admin.listConsumerGroups().all().get().stream().map(ConsumerGroupListing::groupId).toList());
    call("describeConsumerGroups", () -> {
      ConsumerGroupDescription group = admin.describeConsumerGroups(List.of("g")).all().get().get("g");
      return group.groupState() + " " + group.type() + " " + group.members() + " " + group.coordinator().id();
    });
    call("describeConsumerGroups, unknown", () -> done(admin.describeConsumerGroups(List.of("none")).all()));
    call("describeClassicGroups", () -> admin.describeClassicGroups(List.of("g")).all().get().get("g").state());
    call("removeMembersFromConsumerGroup", () -> done(admin.removeMembersFromConsumerGroup("g", new RemoveMembersFromConsumerGroupOptions(List.of(new MemberToRemove("m")))).all()));
    call("deleteConsumerGroupOffsets", () -> done(admin.deleteConsumerGroupOffsets("g", Set.of(T0)).all()));
    call("deleteConsumerGroups", () -> done(admin.deleteConsumerGroups(List.of("g")).all()));
    call("deleteConsumerGroups, unknown", () -> done(admin.deleteConsumerGroups(List.of("g")).all()));
  }

  static void transactions(Admin admin, Properties settings) throws Exception {
    Properties own = new Properties();
    own.putAll(settings);
    own.put("transactional.id", "x");
    own.put("transaction.timeout.ms", "60000");
    try (KafkaProducer<byte[], byte[]> producer = new KafkaProducer<>(own, new ByteArraySerializer(), new ByteArraySerializer())) {
      producer.initTransactions();
      producer.beginTransaction();
      producer.send(new ProducerRecord<>("t", 1, null, new byte[10])).get();
      call("listTransactions", () -> admin.listTransactions().all().get().stream().map(t -> t.transactionalId() + " " + t.state()).toList());
      call("describeTransactions", () -> {
        TransactionDescription found = admin.describeTransactions(List.of("x")).description("x").get();
        return found.state() + " " + found.topicPartitions() + " " + found.transactionTimeoutMs() + " " + found.coordinatorId();
      });
      call("describeProducers", () -> admin.describeProducers(List.of(T1)).partitionResult(T1).get().activeProducers().stream()
        .map(p -> p.lastSequence() + " " + p.currentTransactionStartOffset()).toList());
      call("abortTransaction", () -> {
        ProducerState state = admin.describeProducers(List.of(T1)).partitionResult(T1).get().activeProducers().get(0);
        return done(admin.abortTransaction(new AbortTransactionSpec(T1, state.producerId(), (short) state.producerEpoch(), state.coordinatorEpoch().orElse(0))).all());
      });
      call("forceTerminateTransaction", () -> done(admin.forceTerminateTransaction("x").result()));
      call("fenceProducers", () -> done(admin.fenceProducers(List.of("x")).all()));
      producer.close(Duration.ZERO);
    }
  }

  static void settingsOf(Admin admin) {
    ConfigResource topic = new ConfigResource(ConfigResource.Type.TOPIC, "t");
    call("incrementalAlterConfigs", () -> done(admin.incrementalAlterConfigs(
      Map.of(topic, List.of(new AlterConfigOp(new ConfigEntry("retention.ms", "5"), AlterConfigOp.OpType.SET)))).all()));
    call("describeConfigs", () -> admin.describeConfigs(List.of(topic)).all().get().get(topic).get("retention.ms").toString());
    call("listConfigResources", () -> admin.listConfigResources(Set.of(ConfigResource.Type.TOPIC), new ListConfigResourcesOptions()).all().get().stream().map(ConfigResource::name).sorted().toList());
    call("listClientMetricsResources", () -> admin.listClientMetricsResources().all().get());
    ClientQuotaEntity entity = new ClientQuotaEntity(Map.of("user", "u"));
    call("alterClientQuotas", () -> done(admin.alterClientQuotas(
      List.of(new ClientQuotaAlteration(entity, List.of(new ClientQuotaAlteration.Op("producer_byte_rate", 1000.0))))).all()));
    call("describeClientQuotas", () -> {
      // Kafka's broker learns of a change a moment after it has been answered.
      for (;;) {
        Map<?, ?> quotas = admin.describeClientQuotas(ClientQuotaFilter.all()).entities().get();
        if (!quotas.isEmpty()) return quotas;
      }
    });
  }

  static void cluster(Admin admin) {
    call("describeCluster", () -> {
      DescribeClusterResult found = admin.describeCluster();
      return found.nodes().get().stream().map(Node::id).toList() + " " + found.controller().get().id() + " " + !found.clusterId().get().isEmpty();
    });
    call("describeLogDirs", () -> {
      Map<String, LogDirDescription> found = admin.describeLogDirs(List.of(1)).allDescriptions().get().get(1);
      LogDirDescription only = found.values().iterator().next();
      return found.size() + " " + only.replicaInfos().keySet().stream().filter(p -> p.topic().equals("t")).map(String::valueOf).sorted().toList();
    });
    TopicPartitionReplica replica = new TopicPartitionReplica("t", 0, 1);
    call("describeReplicaLogDirs", () -> admin.describeReplicaLogDirs(List.of(replica)).all().get().get(replica).getCurrentReplicaLogDir() != null);
    call("alterReplicaLogDirs", () -> done(admin.alterReplicaLogDirs(Map.of(replica, "/elsewhere")).all()));
    call("electLeaders", () -> admin.electLeaders(ElectionType.PREFERRED, Set.of(T0)).partitions().get().get(T0).get().getClass().getSimpleName());
    call("alterPartitionReassignments", () -> done(admin.alterPartitionReassignments(Map.of(T0, Optional.of(new NewPartitionReassignment(List.of(1))))).all()));
    call("listPartitionReassignments", () -> admin.listPartitionReassignments().reassignments().get());
    call("describeFeatures", () -> new TreeSet<>(admin.describeFeatures().featureMetadata().get().supportedFeatures().keySet()));
    call("updateFeatures", () -> done(admin.updateFeatures(
      Map.of("group.version", new FeatureUpdate((short) 1, FeatureUpdate.UpgradeType.UPGRADE)), new UpdateFeaturesOptions()).all()));
    call("describeMetadataQuorum", () -> {
      QuorumInfo quorum = admin.describeMetadataQuorum().quorumInfo().get();
      return quorum.leaderId() + " " + quorum.voters().stream().map(QuorumInfo.ReplicaState::replicaId).toList() + " " + quorum.observers().size();
    });
    call("addRaftVoter", () -> done(admin.addRaftVoter(5, DIRECTORY, Set.of(new RaftVoterEndpoint("CONTROLLER", "127.0.0.1", 9))).all()));
    call("removeRaftVoter", () -> done(admin.removeRaftVoter(5, DIRECTORY).all()));
    call("unregisterBroker", () -> done(admin.unregisterBroker(9).all()));
    call("unregisterController", () -> done(admin.unregisterController(9).all()));
    call("clientInstanceId", () -> admin.clientInstanceId(Duration.ofSeconds(2)));
    call("metrics", () -> !admin.metrics().isEmpty());
    org.apache.kafka.common.metrics.KafkaMetric metric = (org.apache.kafka.common.metrics.KafkaMetric) admin.metrics().values().iterator().next();
    call("registerMetricForSubscription", () -> { admin.registerMetricForSubscription(metric); return "done"; });
    call("unregisterMetricFromSubscription", () -> { admin.unregisterMetricFromSubscription(metric); return "done"; });
  }

  static void security(Admin admin) {
    AclBinding acl = new AclBinding(new ResourcePattern(ResourceType.TOPIC, "t", PatternType.LITERAL),
      new AccessControlEntry("User:u", "*", AclOperation.READ, AclPermissionType.ALLOW));
    call("createAcls", () -> done(admin.createAcls(List.of(acl)).all()));
    call("describeAcls", () -> admin.describeAcls(AclBindingFilter.ANY).values().get());
    call("deleteAcls", () -> admin.deleteAcls(List.of(AclBindingFilter.ANY)).all().get());
    call("alterUserScramCredentials", () -> done(admin.alterUserScramCredentials(
      List.of(new UserScramCredentialUpsertion("u", new ScramCredentialInfo(ScramMechanism.SCRAM_SHA_256, 4096), "secret"))).all()));
    call("describeUserScramCredentials", () -> admin.describeUserScramCredentials().all().get());
    call("createDelegationToken", () -> done(admin.createDelegationToken().delegationToken()));
    call("renewDelegationToken", () -> done(admin.renewDelegationToken(new byte[] {1}).expiryTimestamp()));
    call("expireDelegationToken", () -> done(admin.expireDelegationToken(new byte[] {1}).expiryTimestamp()));
    call("describeDelegationToken", () -> done(admin.describeDelegationToken().delegationTokens()));
  }

  static Properties login(String bootstrap, String mechanism, String module, String options) {
    Properties settings = new Properties();
    settings.put("bootstrap.servers", bootstrap);
    settings.put("security.protocol", "SASL_PLAINTEXT");
    settings.put("sasl.mechanism", mechanism);
    settings.put("sasl.jaas.config", "org.apache.kafka.common.security." + module + " required " + options + ";");
    return settings;
  }

  static String describe(DelegationToken token) {
    TokenInformation info = token.tokenInfo();
    return info.ownerAsString() + " " + info.tokenRequester() + " " + info.renewersAsString() + " " + hours(info.expiryTimestamp() - info.issueTimestamp())
      + " " + hours(info.maxTimestamp() - info.issueTimestamp()) + " " + token.hmac().length;
  }

  static String hours(long ms) { return Math.round(ms / 3600000.0) + "h"; }

  static void tokens(String bootstrap) throws Exception {
    DelegationToken[] token = new DelegationToken[1];
    try (Admin alice = Admin.create(login(bootstrap, "PLAIN", "plain.PlainLoginModule", "username=\"alice\" password=\"alice\""))) {
      KafkaPrincipal bob = new KafkaPrincipal("User", "bob");
      call("createDelegationToken, logged in", () -> {
        token[0] = alice.createDelegationToken(new CreateDelegationTokenOptions().renewers(List.of(bob))).delegationToken().get();
        return describe(token[0]);
      });
      byte[] hmac = token[0].hmac();
      // A broker of Kafka knows the token a moment later.
      while (alice.describeDelegationToken().delegationTokens().get().isEmpty()) Thread.sleep(50);
      call("describeDelegationToken, logged in", () -> alice.describeDelegationToken().delegationTokens().get().stream().map(AdminMethods::describe).toList());
      call("renewDelegationToken, logged in", () -> hours(alice.renewDelegationToken(hmac, new RenewDelegationTokenOptions().renewTimePeriodMs(7200000))
        .expiryTimestamp().get() - System.currentTimeMillis()));
      Properties byToken = login(bootstrap, "SCRAM-SHA-256", "scram.ScramLoginModule",
        "username=\"" + token[0].tokenInfo().tokenId() + "\" password=\"" + token[0].hmacAsBase64String() + "\" tokenauth=\"true\"");
      call("createTopics, with a token", () -> {
        try (Admin admin = Admin.create(byToken)) { return done(admin.createTopics(List.of(new NewTopic("by-token", 1, (short) 1))).all()); }
      });
      call("createDelegationToken, with a token", () -> {
        try (Admin admin = Admin.create(byToken)) { return done(admin.createDelegationToken().delegationToken()); }
      });
      try (Producer<byte[], byte[]> producer = new KafkaProducer<>(byToken, new ByteArraySerializer(), new ByteArraySerializer())) {
        call("send, with a token", () -> producer.send(new ProducerRecord<>("by-token", new byte[10])).get().offset());
      }
      call("expireDelegationToken, logged in", () -> hours(alice.expireDelegationToken(hmac).expiryTimestamp().get() - System.currentTimeMillis()));
      call("renewDelegationToken, after its end", () -> done(alice.renewDelegationToken(hmac).expiryTimestamp()));
    }
  }
}
