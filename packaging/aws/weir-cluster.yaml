# A Weir cluster on spot instances in three zones of an existing VPC. With Wal=auto, the WAL is on EBS and in another zone.
# The zone ids add buckets of S3 Express One Zone. Not run on the real service: see docs/clouds.md#aws.
AWSTemplateFormatVersion: "2010-09-09"
Description: A Weir cluster on spot instances in three zones

Parameters:
  VpcId:
    Type: AWS::EC2::VPC::Id
  SubnetA:
    Type: AWS::EC2::Subnet::Id
    Description: A private subnet. Each of the three is in another zone.
  SubnetB:
    Type: AWS::EC2::Subnet::Id
  SubnetC:
    Type: AWS::EC2::Subnet::Id
  RouteTableIds:
    Type: String
    Description: The subnets' route tables, separated by commas, for the gateway endpoint of S3. Empty if they already have one.
    AllowedPattern: "(rtb-[0-9a-f]+(,rtb-[0-9a-f]+)*)?"
    ConstraintDescription: must be ids of route tables, separated by commas, or empty
  # An update gives a stack the default of a parameter that it did not have. So the default must keep that stack's WAL.
  Wal:
    Type: String
    Default: by-zone-ids
    AllowedValues: [auto, by-zone-ids]
    Description: auto is recommended. It mirrors a volume to a broker or a zone bucket, whichever is cheaper. by-zone-ids is express with the zone ids, and s3 without them.
  ZoneIdA:
    Type: String
    Default: ""
    Description: The id of SubnetA's zone, such as use1-az4. It gets a directory bucket. Empty for no zone buckets.
    AllowedPattern: "([a-z]+[0-9]+-az[0-9]+)?"
    ConstraintDescription: must be the id of a zone, such as use1-az4, and not its name
  ZoneIdB:
    Type: String
    Default: ""
    Description: The id of SubnetB's zone.
    AllowedPattern: "([a-z]+[0-9]+-az[0-9]+)?"
    ConstraintDescription: must be the id of a zone, such as use1-az4, and not its name
  ZoneIdC:
    Type: String
    Default: ""
    Description: The id of SubnetC's zone. Empty if that zone has no S3 Express One Zone.
    AllowedPattern: "([a-z]+[0-9]+-az[0-9]+)?"
    ConstraintDescription: must be the id of a zone, such as use1-az4, and not its name
  ExpressRouteTableIds:
    Type: String
    Default: ""
    Description: The route tables for the gateway endpoint of S3 Express One Zone. Empty for those of RouteTableIds, or none if they already have one.
    AllowedPattern: "(none|rtb-[0-9a-f]+(,rtb-[0-9a-f]+)*)?"
    ConstraintDescription: must be ids of route tables, separated by commas, or none, or empty
  VolumeThroughput:
    Type: Number
    Default: 125
    MinValue: 125
    MaxValue: 750
    Description: MiB/s of the volume of each broker. It limits what producers can send to a broker, and to those whose WAL replicas it stores.
  ClientCidr:
    Type: String
    Description: The addresses that may use Kafka's ports and read the metrics.
    AllowedPattern: '([0-9]{1,3}\.){3}[0-9]{1,3}/([89]|[12][0-9]|3[0-2])'
    ConstraintDescription: must be an IPv4 network of /8 or smaller, such as 10.0.0.0/16
  PackageBucket:
    Type: String
    Description: Your bucket with Weir's package, in this region. The brokers may read all of it.
    AllowedPattern: "[a-z0-9][a-z0-9.-]{1,61}[a-z0-9]"
    ConstraintDescription: must be the name of a bucket, without s3://
  PackageKey:
    Type: String
    Description: The key of weir-VERSION-linux-x64.tar.gz in that bucket.
    AllowedPattern: '[A-Za-z0-9._/+-]+\.tar\.gz'
    ConstraintDescription: must end with .tar.gz, and have only letters, digits and . _ / + -
  PackageSha256:
    Type: String
    Description: Its checksum from SHA256SUMS.
    AllowedPattern: "[0-9a-f]{64}"
    ConstraintDescription: must be 64 hexadecimal digits in lower case
  SettingsKey:
    Type: String
    Default: ""
    Description: The key of a properties file in that bucket. Its settings win over those of this template.
    AllowedPattern: "[A-Za-z0-9._/+-]*"
    ConstraintDescription: must have only letters, digits and . _ / + -
  ImageId:
    Type: AWS::SSM::Parameter::Value<AWS::EC2::Image::Id>
    Default: /aws/service/ami-amazon-linux-latest/al2023-ami-kernel-default-x86_64
    Description: Amazon Linux 2023 for the package's architecture.
  # The default must stay 1, so that an update gives no stack more brokers, volumes or ports.
  BrokersPerInstance:
    Type: String
    Default: "1"
    AllowedValues: ["1", "2", "4", "8"]
    Description: Half the vCPUs of InstanceTypes is recommended. Each broker has its own volume and ports.
  InstanceTypes:
    Type: CommaDelimitedList
    Default: c6in.large,m6in.large,m6idn.large,r6in.large,r6idn.large,c8in.large,m8in.large,m8idn.large,r8in.large,r8idn.large
    Description: Types of one size, with at least 2 vCPUs and 4 GiB for each broker. Their baseline bandwidth sets the brokers' capacity. More types make interruptions rarer.
  MinBrokersPerZone:
    Type: Number
    Default: 1
    MinValue: 1
    Description: The least number of instances in each zone.
  MaxBrokersPerZone:
    Type: Number
    Default: 10
    MinValue: 1
    Description: The largest number of instances in each zone.
  OnDemandBrokersPerZone:
    Type: Number
    Default: 0
    MinValue: 0
    Description: So many instances of each zone are not spot instances.
  TargetUse:
    Type: Number
    Default: 0.6
    MinValue: 0.1
    MaxValue: 0.9
    Description: The value of weir_cluster_use that the groups aim at.
  # The defaults of ZoneRelay and ZoneSubnets must stay, so that an update redirects no client. Known zones alone change what groups assign
  # to their members.
  ZoneRelay:
    Type: String
    Default: none
    AllowedValues: [none, reads, all]
    Description: all is recommended, with ZoneSubnets. Clients then use brokers in their own zone, on the ports 19100 to 19199, which the stack opens. reads is the same as all.
  ZoneParcels:
    Type: String
    Default: "false"
    AllowedValues: ["true", "false"]
    Description: The setting zone.parcels. With true, relayed records go through a bucket while that is cheaper, and take longer.
  ZoneSubnets:
    Type: String
    Default: ""
    Description: The subnets of clients, which give their zones. auto is recommended, and stands for SubnetA, SubnetB and SubnetC. Add others as in auto,subnet-0123abcd,eu-central-1a=10.8.1.0/24.
    AllowedPattern: "((auto|subnet-[0-9a-f]+|[a-z0-9-]+=[0-9a-f.:]+/[0-9]{1,3})(,(auto|subnet-[0-9a-f]+|[a-z0-9-]+=[0-9a-f.:]+/[0-9]{1,3}))*)?"
    ConstraintDescription: must be auto, ids of subnets or ZONE=NETWORK, separated by commas, or empty

Mappings:
  # The key is BrokersPerInstance.
  Instance:
    "1": { VCpus: 2, MemoryMiB: 4096, LastKafkaPort: 9092, LastPeerPort: 9192, LastHttpPort: 8080, Volumes: /dev/sdf }
    "2": { VCpus: 4, MemoryMiB: 8192, LastKafkaPort: 9093, LastPeerPort: 9193, LastHttpPort: 8081, Volumes: "/dev/sd{f..g}" }
    "4": { VCpus: 8, MemoryMiB: 16384, LastKafkaPort: 9095, LastPeerPort: 9195, LastHttpPort: 8083, Volumes: "/dev/sd{f..i}" }
    "8": { VCpus: 16, MemoryMiB: 32768, LastKafkaPort: 9099, LastPeerPort: 9199, LastHttpPort: 8087, Volumes: "/dev/sd{f..m}" }

Rules:
  LargerTypes:
    RuleCondition: { Fn::Not: [{ Fn::Equals: [{ Ref: BrokersPerInstance }, "1"] }] }
    Assertions:
      - AssertDescription: The default InstanceTypes are too small for several brokers. Name types with 2 vCPUs for each broker.
        Assert: { Fn::Not: [{ Fn::Contains: [{ Ref: InstanceTypes }, c6in.large] }] }
  ZoneBuckets:
    RuleCondition:
      Fn::Or:
        - Fn::Not: [{ Fn::Equals: [{ Ref: ZoneIdA }, ""] }]
        - Fn::Not: [{ Fn::Equals: [{ Ref: ZoneIdB }, ""] }]
        - Fn::Not: [{ Fn::Equals: [{ Ref: ZoneIdC }, ""] }]
    Assertions:
      - AssertDescription: ZoneIdA and ZoneIdB are both needed, because a broker writes to the bucket of another zone.
        Assert:
          Fn::And:
            - Fn::Not: [{ Fn::Equals: [{ Ref: ZoneIdA }, ""] }]
            - Fn::Not: [{ Fn::Equals: [{ Ref: ZoneIdB }, ""] }]
      - AssertDescription: The zone ids must differ.
        Assert:
          Fn::And:
            - Fn::Not: [{ Fn::Equals: [{ Ref: ZoneIdA }, { Ref: ZoneIdB }] }]
            - Fn::Not: [{ Fn::Equals: [{ Ref: ZoneIdA }, { Ref: ZoneIdC }] }]
            - Fn::Not: [{ Fn::Equals: [{ Ref: ZoneIdB }, { Ref: ZoneIdC }] }]
      - AssertDescription: The gateway endpoint of S3 does not cover S3 Express One Zone. Set ExpressRouteTableIds, or a NAT gateway bills each GB.
        Assert:
          Fn::Or:
            - Fn::Not: [{ Fn::Equals: [{ Ref: RouteTableIds }, ""] }]
            - Fn::Not: [{ Fn::Equals: [{ Ref: ExpressRouteTableIds }, ""] }]

Conditions:
  NeedsEndpoint: { Fn::Not: [{ Fn::Equals: [{ Ref: RouteTableIds }, ""] }] }
  HasZoneBuckets: { Fn::And: [{ Fn::Not: [{ Fn::Equals: [{ Ref: ZoneIdA }, ""] }] }, { Fn::Not: [{ Fn::Equals: [{ Ref: ZoneIdB }, ""] }] }] }
  IsAuto: { Fn::Equals: [{ Ref: Wal }, auto] }
  HasRelays: { Fn::Not: [{ Fn::Equals: [{ Ref: ZoneRelay }, none] }] }
  HasVolumes: { Fn::Or: [{ Condition: IsAuto }, { Condition: HasZoneBuckets }] }
  HasSeveralBrokers: { Fn::Not: [{ Fn::Equals: [{ Ref: BrokersPerInstance }, "1"] }] }
  HasTwoVolumes: { Fn::And: [{ Condition: HasVolumes }, { Condition: HasSeveralBrokers }] }
  HasFourVolumes: { Fn::And: [{ Condition: HasTwoVolumes }, { Fn::Not: [{ Fn::Equals: [{ Ref: BrokersPerInstance }, "2"] }] }] }
  HasEightVolumes: { Fn::And: [{ Condition: HasVolumes }, { Fn::Equals: [{ Ref: BrokersPerInstance }, "8"] }] }
  HasThirdBucket: { Fn::And: [{ Condition: HasZoneBuckets }, { Fn::Not: [{ Fn::Equals: [{ Ref: ZoneIdC }, ""] }] }] }
  NeedsExpressEndpoint: { Fn::And: [{ Condition: HasZoneBuckets }, { Fn::Not: [{ Fn::Equals: [{ Ref: ExpressRouteTableIds }, none] }] }] }
  SharesRouteTables: { Fn::Equals: [{ Ref: ExpressRouteTableIds }, ""] }

Resources:
  # The bucket is the cluster, so it outlives the stack. It is kept after a failed creation too: a broker may have written to it, and
  # CloudFormation cannot roll back if it has to delete a bucket that is not empty.
  # It has S3's own encryption, which is free. If you change that to SSE-KMS, enable the Bucket Key: see docs/clouds.md#sse-kms.
  Bucket:
    Type: AWS::S3::Bucket
    DeletionPolicy: Retain
    UpdateReplacePolicy: Retain
    Properties:
      PublicAccessBlockConfiguration: { BlockPublicAcls: true, BlockPublicPolicy: true, IgnorePublicAcls: true, RestrictPublicBuckets: true }

  BucketPolicy:
    Type: AWS::S3::BucketPolicy
    Properties:
      Bucket: { Ref: Bucket }
      PolicyDocument:
        Version: "2012-10-17"
        Statement:
          - Sid: OnlyTls
            Effect: Deny
            Principal: "*"
            Action: s3:*
            Resource: [{ Fn::GetAtt: [Bucket, Arn] }, { Fn::Sub: "${Bucket.Arn}/*" }]
            Condition: { Bool: { "aws:SecureTransport": "false" } }

  # Through a NAT gateway, each GB to and from S3 would be billed.
  GatewayEndpoint:
    Type: AWS::EC2::VPCEndpoint
    Condition: NeedsEndpoint
    Properties:
      VpcId: { Ref: VpcId }
      VpcEndpointType: Gateway
      ServiceName: { Fn::Sub: "com.amazonaws.${AWS::Region}.s3" }
      RouteTableIds: { Fn::Split: [",", { Ref: RouteTableIds }] }

  # These hold acknowledged records that are not uploaded yet, so they outlive the stack too. They must have no lifecycle rule that
  # expires objects. It would delete the fence objects that keep a replaced broker from acknowledging.
  ZoneBucketA:
    Type: AWS::S3Express::DirectoryBucket
    Condition: HasZoneBuckets
    DeletionPolicy: Retain
    UpdateReplacePolicy: Retain
    Properties:
      BucketName: { Fn::Sub: ["weir-${Id}--${ZoneIdA}--x-s3", { Id: { Fn::Select: [2, { Fn::Split: [/, { Ref: "AWS::StackId" }] }] } }] }
      DataRedundancy: SingleAvailabilityZone
      LocationName: { Ref: ZoneIdA }

  ZoneBucketB:
    Type: AWS::S3Express::DirectoryBucket
    Condition: HasZoneBuckets
    DeletionPolicy: Retain
    UpdateReplacePolicy: Retain
    Properties:
      BucketName: { Fn::Sub: ["weir-${Id}--${ZoneIdB}--x-s3", { Id: { Fn::Select: [2, { Fn::Split: [/, { Ref: "AWS::StackId" }] }] } }] }
      DataRedundancy: SingleAvailabilityZone
      LocationName: { Ref: ZoneIdB }

  ZoneBucketC:
    Type: AWS::S3Express::DirectoryBucket
    Condition: HasThirdBucket
    DeletionPolicy: Retain
    UpdateReplacePolicy: Retain
    Properties:
      BucketName: { Fn::Sub: ["weir-${Id}--${ZoneIdC}--x-s3", { Id: { Fn::Select: [2, { Fn::Split: [/, { Ref: "AWS::StackId" }] }] } }] }
      DataRedundancy: SingleAvailabilityZone
      LocationName: { Ref: ZoneIdC }

  # The endpoint of S3 does not cover directory buckets.
  ExpressEndpoint:
    Type: AWS::EC2::VPCEndpoint
    Condition: NeedsExpressEndpoint
    Properties:
      VpcId: { Ref: VpcId }
      VpcEndpointType: Gateway
      ServiceName: { Fn::Sub: "com.amazonaws.${AWS::Region}.s3express" }
      RouteTableIds: { Fn::Split: [",", { Fn::If: [SharesRouteTables, { Ref: RouteTableIds }, { Ref: ExpressRouteTableIds }] }] }

  Role:
    Type: AWS::IAM::Role
    Properties:
      AssumeRolePolicyDocument:
        Version: "2012-10-17"
        Statement:
          - { Effect: Allow, Principal: { Service: ec2.amazonaws.com }, Action: "sts:AssumeRole" }
      Policies:
        - PolicyName: weir
          PolicyDocument:
            Version: "2012-10-17"
            Statement:
              # With the Iceberg tables in weir/tables/.
              - Sid: WeirObjects
                Effect: Allow
                Action: ["s3:GetObject", "s3:PutObject", "s3:DeleteObject"]
                Resource: { Fn::Sub: "${Bucket.Arn}/weir/*" }
              - Sid: WeirList
                Effect: Allow
                Action: s3:ListBucket
                Resource: { Fn::GetAtt: [Bucket, Arn] }
              # Only `weir doctor` reads these.
              - Sid: WeirDoctor
                Effect: Allow
                Action: ["s3:GetLifecycleConfiguration", "s3:GetBucketVersioning"]
                Resource: { Fn::GetAtt: [Bucket, Arn] }
              # Every broker needs every bucket, because it may take over any WAL. Only `weir doctor` reads the lifecycle rules.
              - Fn::If:
                  - HasZoneBuckets
                  - Sid: WeirZoneBuckets
                    Effect: Allow
                    Action: ["s3express:CreateSession", "s3express:GetLifecycleConfiguration"]
                    Resource:
                      - Fn::GetAtt: [ZoneBucketA, Arn]
                      - Fn::GetAtt: [ZoneBucketB, Arn]
                      - Fn::If: [HasThirdBucket, { Fn::GetAtt: [ZoneBucketC, Arn] }, { Ref: "AWS::NoValue" }]
                  - Ref: AWS::NoValue
              - Sid: ReadPackage
                Effect: Allow
                Action: s3:GetObject
                # Not only the present keys. During an update, groups that wait for their turn still start the former package.
                Resource: { Fn::Sub: "arn:${AWS::Partition}:s3:::${PackageBucket}/*" }
              - Sid: PublishUse
                Effect: Allow
                Action: cloudwatch:PutMetricData
                Resource: "*"
                Condition: { StringEquals: { "cloudwatch:namespace": Weir } }
              - Sid: FindOwnGroup
                Effect: Allow
                Action: ec2:DescribeTags
                Resource: "*"
              - Sid: FindOwnBandwidth
                Effect: Allow
                Action: ec2:DescribeInstanceTypes
                Resource: "*"
              - Sid: FindSubnets
                Effect: Allow
                Action: ec2:DescribeSubnets
                Resource: "*"
              - Sid: ReportStart
                Effect: Allow
                Action: cloudformation:SignalResource
                Resource: { Ref: "AWS::StackId" }
              - Sid: SessionManager
                Effect: Allow
                Action:
                  - ssm:UpdateInstanceInformation
                  - ssmmessages:CreateControlChannel
                  - ssmmessages:CreateDataChannel
                  - ssmmessages:OpenControlChannel
                  - ssmmessages:OpenDataChannel
                Resource: "*"

  InstanceProfile:
    Type: AWS::IAM::InstanceProfile
    Properties:
      Roles: [{ Ref: Role }]

  BalancerSecurityGroup:
    Type: AWS::EC2::SecurityGroup
    Properties:
      GroupDescription: The bootstrap address of Weir
      VpcId: { Ref: VpcId }
      SecurityGroupIngress:
        - { Description: Clients, IpProtocol: tcp, FromPort: 9092, ToPort: 9092, CidrIp: { Ref: ClientCidr } }

  BrokerSecurityGroup:
    Type: AWS::EC2::SecurityGroup
    Properties:
      GroupDescription: The brokers of Weir
      VpcId: { Ref: VpcId }
      SecurityGroupIngress:
        - { Description: Clients, IpProtocol: tcp, FromPort: 9092, ToPort: 9092, CidrIp: { Ref: ClientCidr } }
        - { Description: Metrics and console, IpProtocol: tcp, FromPort: 8080, ToPort: 8080, CidrIp: { Ref: ClientCidr } }
        - { Description: Bootstrap, IpProtocol: tcp, FromPort: 9092, ToPort: 9092, SourceSecurityGroupId: { Ref: BalancerSecurityGroup } }
        - { Description: Health checks, IpProtocol: tcp, FromPort: 8080, ToPort: 8080, SourceSecurityGroupId: { Ref: BalancerSecurityGroup } }

  # 9192 is peer.listener. The console and commands on a broker's machine need 9092, or the port of a listener that is added later.
  BetweenBrokers:
    Type: AWS::EC2::SecurityGroupIngress
    Properties:
      GroupId: { Ref: BrokerSecurityGroup }
      SourceSecurityGroupId: { Ref: BrokerSecurityGroup }
      IpProtocol: tcp
      FromPort: 9092
      ToPort: 9192

  # The ports of an instance's further brokers. These rules are resources of their own, because CloudFormation deletes a replaced resource
  # only at the end of an update. So the old instances stay reachable while an update lowers BrokersPerInstance.
  FurtherKafkaPorts:
    Type: AWS::EC2::SecurityGroupIngress
    Condition: HasSeveralBrokers
    Properties:
      GroupId: { Ref: BrokerSecurityGroup }
      CidrIp: { Ref: ClientCidr }
      IpProtocol: tcp
      FromPort: 9093
      ToPort: { Fn::FindInMap: [Instance, { Ref: BrokersPerInstance }, LastKafkaPort] }

  FurtherHttpPorts:
    Type: AWS::EC2::SecurityGroupIngress
    Condition: HasSeveralBrokers
    Properties:
      GroupId: { Ref: BrokerSecurityGroup }
      CidrIp: { Ref: ClientCidr }
      IpProtocol: tcp
      FromPort: 8081
      ToPort: { Fn::FindInMap: [Instance, { Ref: BrokersPerInstance }, LastHttpPort] }

  FurtherPeerPorts:
    Type: AWS::EC2::SecurityGroupIngress
    Condition: HasSeveralBrokers
    Properties:
      GroupId: { Ref: BrokerSecurityGroup }
      SourceSecurityGroupId: { Ref: BrokerSecurityGroup }
      IpProtocol: tcp
      FromPort: 9193
      ToPort: { Fn::FindInMap: [Instance, { Ref: BrokersPerInstance }, LastPeerPort] }

  # The range of zone.relay.ports. The console and commands on a broker's machine are clients too.
  RelayPorts:
    Type: AWS::EC2::SecurityGroupIngress
    Condition: HasRelays
    Properties:
      GroupId: { Ref: BrokerSecurityGroup }
      CidrIp: { Ref: ClientCidr }
      IpProtocol: tcp
      FromPort: 19100
      ToPort: 19199

  RelayPortsBetweenBrokers:
    Type: AWS::EC2::SecurityGroupIngress
    Condition: HasRelays
    Properties:
      GroupId: { Ref: BrokerSecurityGroup }
      SourceSecurityGroupId: { Ref: BrokerSecurityGroup }
      IpProtocol: tcp
      FromPort: 19100
      ToPort: 19199

  # Only for the bootstrap, so the first broker of each instance is enough. Afterwards clients connect to each broker.
  Bootstrap:
    Type: AWS::ElasticLoadBalancingV2::LoadBalancer
    Properties:
      Type: network
      Scheme: internal
      Subnets: [{ Ref: SubnetA }, { Ref: SubnetB }, { Ref: SubnetC }]
      SecurityGroups: [{ Ref: BalancerSecurityGroup }]
      LoadBalancerAttributes:
        - { Key: load_balancing.cross_zone.enabled, Value: "true" }

  BootstrapTargets:
    Type: AWS::ElasticLoadBalancingV2::TargetGroup
    Properties:
      VpcId: { Ref: VpcId }
      Protocol: TCP
      Port: 9092
      HealthCheckProtocol: HTTP
      HealthCheckPort: "8080"
      HealthCheckPath: /readyz
      HealthCheckIntervalSeconds: 5
      HealthCheckTimeoutSeconds: 3
      HealthyThresholdCount: 2
      UnhealthyThresholdCount: 2
      TargetGroupAttributes:
        - { Key: deregistration_delay.timeout_seconds, Value: "10" }

  BootstrapListener:
    Type: AWS::ElasticLoadBalancingV2::Listener
    Properties:
      LoadBalancerArn: { Ref: Bootstrap }
      Protocol: TCP
      Port: 9092
      DefaultActions: [{ Type: forward, TargetGroupArn: { Ref: BootstrapTargets } }]

  LaunchTemplate:
    Type: AWS::EC2::LaunchTemplate
    # DependsOn cannot have a condition.
    Metadata:
      WaitsFor: { Fn::If: [NeedsEndpoint, { Ref: GatewayEndpoint }, nothing] }
      AlsoWaitsFor: { Fn::If: [NeedsExpressEndpoint, { Ref: ExpressEndpoint }, nothing] }
      WaitsForPorts: { Fn::If: [HasSeveralBrokers, [{ Ref: FurtherKafkaPorts }, { Ref: FurtherHttpPorts }, { Ref: FurtherPeerPorts }], nothing] }
      WaitsForRelayPorts: { Fn::If: [HasRelays, [{ Ref: RelayPorts }, { Ref: RelayPortsBetweenBrokers }], nothing] }
    Properties:
      LaunchTemplateData:
        ImageId: { Ref: ImageId }
        IamInstanceProfile: { Arn: { Fn::GetAtt: [InstanceProfile, Arn] } }
        SecurityGroupIds: [{ Ref: BrokerSecurityGroup }]
        MetadataOptions: { HttpEndpoint: enabled, HttpTokens: required, HttpPutResponseHopLimit: 1 }
        BlockDeviceMappings:
          - { DeviceName: /dev/xvda, Ebs: { VolumeType: gp3, Encrypted: true } }
          # Each broker has a volume, with IOPS of its own. It ends with its instance. Other brokers take over from the WAL's remote replica.
          - Fn::If:
              - HasVolumes
              - DeviceName: /dev/sdf
                Ebs: { VolumeType: gp3, VolumeSize: 16, Throughput: { Ref: VolumeThroughput }, Encrypted: true, DeleteOnTermination: true }
              - Ref: AWS::NoValue
          - Fn::If:
              - HasTwoVolumes
              - DeviceName: /dev/sdg
                Ebs: { VolumeType: gp3, VolumeSize: 16, Throughput: { Ref: VolumeThroughput }, Encrypted: true, DeleteOnTermination: true }
              - Ref: AWS::NoValue
          - Fn::If:
              - HasFourVolumes
              - DeviceName: /dev/sdh
                Ebs: { VolumeType: gp3, VolumeSize: 16, Throughput: { Ref: VolumeThroughput }, Encrypted: true, DeleteOnTermination: true }
              - Ref: AWS::NoValue
          - Fn::If:
              - HasFourVolumes
              - DeviceName: /dev/sdi
                Ebs: { VolumeType: gp3, VolumeSize: 16, Throughput: { Ref: VolumeThroughput }, Encrypted: true, DeleteOnTermination: true }
              - Ref: AWS::NoValue
          - Fn::If:
              - HasEightVolumes
              - DeviceName: /dev/sdj
                Ebs: { VolumeType: gp3, VolumeSize: 16, Throughput: { Ref: VolumeThroughput }, Encrypted: true, DeleteOnTermination: true }
              - Ref: AWS::NoValue
          - Fn::If:
              - HasEightVolumes
              - DeviceName: /dev/sdk
                Ebs: { VolumeType: gp3, VolumeSize: 16, Throughput: { Ref: VolumeThroughput }, Encrypted: true, DeleteOnTermination: true }
              - Ref: AWS::NoValue
          - Fn::If:
              - HasEightVolumes
              - DeviceName: /dev/sdl
                Ebs: { VolumeType: gp3, VolumeSize: 16, Throughput: { Ref: VolumeThroughput }, Encrypted: true, DeleteOnTermination: true }
              - Ref: AWS::NoValue
          - Fn::If:
              - HasEightVolumes
              - DeviceName: /dev/sdm
                Ebs: { VolumeType: gp3, VolumeSize: 16, Throughput: { Ref: VolumeThroughput }, Encrypted: true, DeleteOnTermination: true }
              - Ref: AWS::NoValue
        TagSpecifications:
          - { ResourceType: instance, Tags: [{ Key: Name, Value: { Ref: "AWS::StackName" } }] }
        UserData:
          Fn::Base64:
            Fn::Sub:
              - |
                #!/bin/bash
                set -euo pipefail
                export AWS_DEFAULT_REGION=${AWS::Region}
                brokers=${BrokersPerInstance}

                # CloudFormation waits for this report during a creation or an update, and refuses it at other times.
                report() {
                  local instance group
                  instance=$(cloud-init query v1.instance_id)
                  group=$(aws ec2 describe-tags --query 'Tags[0].Value' --output text \
                    --filters "Name=resource-id,Values=$instance" Name=key,Values=aws:cloudformation:logical-id)
                  aws cloudformation signal-resource --stack-name ${AWS::StackName} --logical-resource-id "$group" --unique-id "$instance" --status "$1"
                }
                # The group replaces an instance that is off. The journal goes to the console, where it can still be read.
                give_up() {
                  journalctl --unit weir --lines 20 --no-pager || true
                  report FAILURE || true
                  systemctl poweroff
                }
                describe_type() {
                  aws ec2 describe-instance-types --instance-types "$(cloud-init query ds.meta_data.instance_type)" \
                    --query "InstanceTypes[0].$1" --output text || true
                }
                # The capacity is a third of the bandwidth that this type has without a burst. See docs/scaling.md.
                print_capacity() {
                  local gbits megabytes
                  gbits=$(describe_type 'NetworkInfo.NetworkCards[0].BaselineBandwidthInGbps')
                  # A wrong capacity does less harm than a group that cannot start any broker.
                  if ! [[ $gbits =~ ^[0-9]+(\.[0-9]+)?$ && $gbits =~ [1-9] ]]; then
                    echo "The baseline bandwidth is unknown. Each broker gets the capacity of the default instance types." >&2
                    megabytes=$((130 * brokers))
                  else
                    megabytes=$(($(LC_ALL=C printf %.0f "$gbits"e3) / 8 / 3))
                  fi
                  echo "machine.capacity=$((megabytes * 1000000))"
                }
                # The volumes share the instance's bandwidth to EBS. Without this setting, each broker would find that limit by stalling.
                print_volume_limit() {
                  local megabytes
                  megabytes=$(describe_type EbsInfo.EbsOptimizedInfo.BaselineThroughputInMBps | cut -d . -f 1)
                  if ! [[ $megabytes =~ ^[1-9][0-9]*$ ]]; then
                    echo "The baseline bandwidth to EBS is unknown. The brokers measure it." >&2
                  elif ((megabytes * 1000000 < brokers * ${VolumeThroughput} * 1048576)); then
                    echo "machine.volume.bytes.per.second=$((megabytes * 1000000))"
                  fi
                }
                # A filter finds nothing for a deleted subnet. With --subnet-ids, that would be an error, and no instance could start.
                print_subnet() {
                  local found
                  until found=$(aws ec2 describe-subnets --filters "Name=subnet-id,Values=$1" \
                    --query 'Subnets[?CidrBlock].[AvailabilityZone,CidrBlock]' --output text); do
                    # All brokers must agree on the zone of a client, so none starts with a part of the list.
                    if [ $SECONDS -gt 300 ]; then echo "EC2 has not described $1" >&2; exit 1; fi
                    sleep 5
                  done
                  if [ -z "$found" ]; then
                    echo "$1 does not exist, or has no IPv4 network. It is left out of zone.subnets." >&2
                  else
                    tr '\t' = <<< "$found"
                  fi
                }
                print_subnets() {
                  local entry id
                  for entry in $(tr , ' ' <<< '${ZoneSubnets}'); do
                    case $entry in
                      *=*) echo "$entry" ;;
                      auto) for id in ${SubnetA} ${SubnetB} ${SubnetC}; do print_subnet "$id"; done ;;
                      *) print_subnet "$entry" ;;
                    esac
                  done
                }
                trap give_up EXIT

                folder=$(mktemp -d)
                cd "$folder"
                aws s3 cp --only-show-errors s3://${PackageBucket}/${PackageKey} weir.tar.gz
                echo '${PackageSha256}  weir.tar.gz' | sha256sum --check
                tar -xzf weir.tar.gz --strip-components=1
                id weir > /dev/null 2>&1 || useradd --system --user-group --home-dir /var/lib/weir --no-create-home --shell /usr/sbin/nologin weir
                install -m 0755 weir /usr/bin/weir
                install -m 0644 weir.service /etc/systemd/system/weir.service
                install -d -o root -g weir -m 0750 /etc/weir
                install -d -o weir -g weir -m 0700 /var/lib/weir

                devices=
                for device in ${WalDevices}; do
                  # Amazon Linux links the name in the launch template to the NVMe device.
                  until [ -b "$device" ]; do
                    if [ $SECONDS -gt 300 ]; then echo "$device has not appeared" >&2; exit 1; fi
                    sleep 1
                  done
                  # A new encrypted volume reads as unknown data. A WAL or a file system is never overwritten.
                  weir wal format --if-blank --force "$device"
                  install -d /etc/udev/rules.d
                  cat >> /etc/udev/rules.d/99-weir.rules <<END
                SUBSYSTEM=="block", SYMLINK=="$(basename "$device")", OWNER="weir", GROUP="weir", MODE="0600"
                END
                  udevadm control --reload
                  udevadm trigger --settle "$device"
                  devices+=$device,
                done
                wal=s3:
                if [ -n "$devices" ]; then wal=mirror:block:"$devices"${WalRemote}:; fi

                touch own-settings
                if [ -n '${SettingsKey}' ]; then aws s3 cp --only-show-errors s3://${PackageBucket}/${SettingsKey} - > own-settings; fi
                zone=$(cloud-init query v1.availability_zone)
                subnets=$(print_subnets | paste -s -d ,)
                cat > settings <<END
                object.store=s3://${Bucket}/weir?region=${AWS::Region}
                wal=$wal
                brokers=$brokers
                listeners=PLAINTEXT://:9092
                peer.listener=:9192
                http.listener=0.0.0.0:8080
                broker.rack=$zone
                zone.relay=${ZoneRelay}
                zone.parcels=${ZoneParcels}
                zone.subnets=$subnets
                cloud=aws
                END
                if [ ${ZoneRelay} != none ]; then echo zone.relay.ports=19100-19199 >> settings; fi
                if [ -n '${ZoneBuckets}' ]; then echo 'zone.buckets=${ZoneBuckets}${ThirdBucket}' >> settings; fi
                # The lower of broker.capacity and machine.capacity applies. So the template sets neither if the operator has set one.
                grep -Eq '^\s*(broker|machine)\.capacity\b' own-settings || print_capacity >> settings
                if [[ $devices && $brokers != 1 ]]; then print_volume_limit >> settings; fi
                cat own-settings >> settings
                install -o root -g weir -m 0640 settings /etc/weir/weir.properties
                cd /
                rm -r "$folder"

                # The figure is that of the whole cluster, so one broker of the instance is asked.
                # It is absent while reports of brokers are missing. Nothing is published then, so the groups keep their size.
                cat > /usr/bin/weir-publish-use <<'END'
                #!/bin/bash
                set -euo pipefail
                use=$(curl --silent --show-error --fail --max-time 10 127.0.0.1:8080/metrics | sed -n 's/^weir_cluster_use //p')
                [ -z "$use" ] || aws cloudwatch put-metric-data --region ${AWS::Region} --namespace Weir --metric-name weir_cluster_use \
                  --dimensions Cluster=${AWS::StackName} --value "$use"
                END
                chmod 0755 /usr/bin/weir-publish-use
                cat > /etc/systemd/system/weir-publish-use.service <<END
                [Unit]
                Description=Publish weir_cluster_use to CloudWatch
                [Service]
                Type=oneshot
                User=weir
                Nice=10
                TimeoutStartSec=50
                ExecStart=/usr/bin/weir-publish-use
                END
                cat > /etc/systemd/system/weir-publish-use.timer <<END
                [Timer]
                OnCalendar=minutely
                AccuracySec=1s
                [Install]
                WantedBy=timers.target
                END

                systemctl daemon-reload
                # The loop below limits the wait, and allows for a start that systemd repeats.
                systemctl enable --now --no-block weir
                systemctl enable --now weir-publish-use.timer
                for port in $(seq 8080 $((8079 + brokers))); do
                  until curl --silent --fail --max-time 5 --output /dev/null "127.0.0.1:$port/readyz?strict"; do
                    if systemctl is-failed --quiet weir || [ $SECONDS -gt 600 ]; then exit 1; fi
                    sleep 1
                  done
                done
                trap - EXIT
                report SUCCESS || true
              - WalDevices: { Fn::If: [HasVolumes, { Fn::FindInMap: [Instance, { Ref: BrokersPerInstance }, Volumes] }, ""] }
                WalRemote: { Fn::If: [IsAuto, auto, express] }
                # AWS says which name each bucket's zone has in this account. So no broker takes its own zone's bucket for another one.
                ZoneBuckets:
                  Fn::If:
                    - HasZoneBuckets
                    - Fn::Sub: "${ZoneBucketA.AvailabilityZoneName}=s3://${ZoneBucketA}/weir?region=${AWS::Region},${ZoneBucketB.AvailabilityZoneName}=s3://${ZoneBucketB}/weir?region=${AWS::Region}"
                    - ""
                ThirdBucket:
                  Fn::If:
                    - HasThirdBucket
                    - Fn::Sub: ",${ZoneBucketC.AvailabilityZoneName}=s3://${ZoneBucketC}/weir?region=${AWS::Region}"
                    - ""

  # The three groups differ only in their subnet. Each depends on the one before, so an update replaces one instance at a time.
  # Health is that of EC2, because /readyz fails on all brokers when the buckets of their WALs are unavailable.
  # The brokers see the termination hook in their instance's metadata, and leave. Nobody completes the hook, so it lasts its 60 seconds.
  GroupA:
    Type: AWS::AutoScaling::AutoScalingGroup
    DependsOn: [BetweenBrokers, BootstrapListener]
    CreationPolicy:
      ResourceSignal: { Count: { Ref: MinBrokersPerZone }, Timeout: PT15M }
    UpdatePolicy:
      AutoScalingRollingUpdate:
        MaxBatchSize: 1
        WaitOnResourceSignals: true
        PauseTime: PT15M
        SuspendProcesses: [AlarmNotification, ScheduledActions]
    Properties:
      VPCZoneIdentifier: [{ Ref: SubnetA }]
      MinSize: { Ref: MinBrokersPerZone }
      MaxSize: { Ref: MaxBrokersPerZone }
      CapacityRebalance: true
      DefaultInstanceWarmup: 180
      HealthCheckType: EC2
      TargetGroupARNs: [{ Ref: BootstrapTargets }]
      LifecycleHookSpecificationList:
        - { LifecycleHookName: drain, LifecycleTransition: "autoscaling:EC2_INSTANCE_TERMINATING", HeartbeatTimeout: 60, DefaultResult: CONTINUE }
      MixedInstancesPolicy:
        InstancesDistribution:
          OnDemandBaseCapacity: { Ref: OnDemandBrokersPerZone }
          OnDemandPercentageAboveBaseCapacity: 0
          OnDemandAllocationStrategy: lowest-price
          SpotAllocationStrategy: price-capacity-optimized
        LaunchTemplate:
          LaunchTemplateSpecification:
            LaunchTemplateId: { Ref: LaunchTemplate }
            Version: { Fn::GetAtt: [LaunchTemplate, LatestVersionNumber] }
          Overrides:
            - InstanceRequirements:
                AllowedInstanceTypes: { Ref: InstanceTypes }
                VCpuCount: { Min: { Fn::FindInMap: [Instance, { Ref: BrokersPerInstance }, VCpus] } }
                MemoryMiB: { Min: { Fn::FindInMap: [Instance, { Ref: BrokersPerInstance }, MemoryMiB] } }

  ScalingA:
    Type: AWS::AutoScaling::ScalingPolicy
    Properties:
      AutoScalingGroupName: { Ref: GroupA }
      PolicyType: TargetTrackingScaling
      TargetTrackingConfiguration:
        TargetValue: { Ref: TargetUse }
        CustomizedMetricSpecification:
          Namespace: Weir
          MetricName: weir_cluster_use
          Dimensions: [{ Name: Cluster, Value: { Ref: "AWS::StackName" } }]
          Statistic: Average

  GroupB:
    Type: AWS::AutoScaling::AutoScalingGroup
    DependsOn: GroupA
    CreationPolicy:
      ResourceSignal: { Count: { Ref: MinBrokersPerZone }, Timeout: PT15M }
    UpdatePolicy:
      AutoScalingRollingUpdate:
        MaxBatchSize: 1
        WaitOnResourceSignals: true
        PauseTime: PT15M
        SuspendProcesses: [AlarmNotification, ScheduledActions]
    Properties:
      VPCZoneIdentifier: [{ Ref: SubnetB }]
      MinSize: { Ref: MinBrokersPerZone }
      MaxSize: { Ref: MaxBrokersPerZone }
      CapacityRebalance: true
      DefaultInstanceWarmup: 180
      HealthCheckType: EC2
      TargetGroupARNs: [{ Ref: BootstrapTargets }]
      LifecycleHookSpecificationList:
        - { LifecycleHookName: drain, LifecycleTransition: "autoscaling:EC2_INSTANCE_TERMINATING", HeartbeatTimeout: 60, DefaultResult: CONTINUE }
      MixedInstancesPolicy:
        InstancesDistribution:
          OnDemandBaseCapacity: { Ref: OnDemandBrokersPerZone }
          OnDemandPercentageAboveBaseCapacity: 0
          OnDemandAllocationStrategy: lowest-price
          SpotAllocationStrategy: price-capacity-optimized
        LaunchTemplate:
          LaunchTemplateSpecification:
            LaunchTemplateId: { Ref: LaunchTemplate }
            Version: { Fn::GetAtt: [LaunchTemplate, LatestVersionNumber] }
          Overrides:
            - InstanceRequirements:
                AllowedInstanceTypes: { Ref: InstanceTypes }
                VCpuCount: { Min: { Fn::FindInMap: [Instance, { Ref: BrokersPerInstance }, VCpus] } }
                MemoryMiB: { Min: { Fn::FindInMap: [Instance, { Ref: BrokersPerInstance }, MemoryMiB] } }

  ScalingB:
    Type: AWS::AutoScaling::ScalingPolicy
    Properties:
      AutoScalingGroupName: { Ref: GroupB }
      PolicyType: TargetTrackingScaling
      TargetTrackingConfiguration:
        TargetValue: { Ref: TargetUse }
        CustomizedMetricSpecification:
          Namespace: Weir
          MetricName: weir_cluster_use
          Dimensions: [{ Name: Cluster, Value: { Ref: "AWS::StackName" } }]
          Statistic: Average

  GroupC:
    Type: AWS::AutoScaling::AutoScalingGroup
    DependsOn: GroupB
    CreationPolicy:
      ResourceSignal: { Count: { Ref: MinBrokersPerZone }, Timeout: PT15M }
    UpdatePolicy:
      AutoScalingRollingUpdate:
        MaxBatchSize: 1
        WaitOnResourceSignals: true
        PauseTime: PT15M
        SuspendProcesses: [AlarmNotification, ScheduledActions]
    Properties:
      VPCZoneIdentifier: [{ Ref: SubnetC }]
      MinSize: { Ref: MinBrokersPerZone }
      MaxSize: { Ref: MaxBrokersPerZone }
      CapacityRebalance: true
      DefaultInstanceWarmup: 180
      HealthCheckType: EC2
      TargetGroupARNs: [{ Ref: BootstrapTargets }]
      LifecycleHookSpecificationList:
        - { LifecycleHookName: drain, LifecycleTransition: "autoscaling:EC2_INSTANCE_TERMINATING", HeartbeatTimeout: 60, DefaultResult: CONTINUE }
      MixedInstancesPolicy:
        InstancesDistribution:
          OnDemandBaseCapacity: { Ref: OnDemandBrokersPerZone }
          OnDemandPercentageAboveBaseCapacity: 0
          OnDemandAllocationStrategy: lowest-price
          SpotAllocationStrategy: price-capacity-optimized
        LaunchTemplate:
          LaunchTemplateSpecification:
            LaunchTemplateId: { Ref: LaunchTemplate }
            Version: { Fn::GetAtt: [LaunchTemplate, LatestVersionNumber] }
          Overrides:
            - InstanceRequirements:
                AllowedInstanceTypes: { Ref: InstanceTypes }
                VCpuCount: { Min: { Fn::FindInMap: [Instance, { Ref: BrokersPerInstance }, VCpus] } }
                MemoryMiB: { Min: { Fn::FindInMap: [Instance, { Ref: BrokersPerInstance }, MemoryMiB] } }

  ScalingC:
    Type: AWS::AutoScaling::ScalingPolicy
    Properties:
      AutoScalingGroupName: { Ref: GroupC }
      PolicyType: TargetTrackingScaling
      TargetTrackingConfiguration:
        TargetValue: { Ref: TargetUse }
        CustomizedMetricSpecification:
          Namespace: Weir
          MetricName: weir_cluster_use
          Dimensions: [{ Name: Cluster, Value: { Ref: "AWS::StackName" } }]
          Statistic: Average

Outputs:
  BootstrapServers:
    Value: { Fn::Sub: "${Bootstrap.DNSName}:9092" }
  ObjectStore:
    Value: { Fn::Sub: "s3://${Bucket}/weir?region=${AWS::Region}" }
