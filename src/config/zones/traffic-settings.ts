/** The settings for traffic between availability zones. `weir-settings.ts` includes them. */
import { ours } from "../setting.ts";

export const TRAFFIC_SETTINGS = [
  {
    ...ours(
      "zone.relay",
      "string",
      null,
      "With `all`, this broker is a relay: the clients of its zone reach brokers of other zones through its `zone.relay.ports`. Default: `all` if those are set, and otherwise `none`. `reads` is read as `all`. Give all brokers the same value, or set it at run time for the whole cluster.",
      { values: ["none", "reads", "all"] },
    ),
    updateMode: "cluster-wide",
  },
  ours(
    "zone.relay.ports",
    "string",
    "",
    "The ports on which this machine's brokers are relays, such as 19100-19199. Clients must reach them at the advertised hosts. Each port stands for one listener of one broker in another zone, and the brokers of a machine take free ones. Without ports, clients go to each broker directly.",
  ),
  ours(
    "zone.relay.listeners",
    "string",
    "",
    "The names of the listeners that get relay ports, separated by commas. Leave out a listener whose clients cannot reach those ports, as behind a load balancer. Default: all listeners. If one has a login, only those with a login or on loopback, because everybody who reaches the range can use each of its ports.",
  ),
  {
    ...ours(
      "zone.parcels",
      "boolean",
      "false",
      "The default of `weir.zone.parcels`. With `true`, relays send records through the bucket while that is cheaper than the network, which takes about 200 ms on S3 Standard. With `false` they never do. Give all brokers the same value, or set it at run time for the whole cluster.",
    ),
    updateMode: "cluster-wide",
  },
  ours(
    "zone.buckets",
    "string",
    "",
    "A low-latency bucket in each zone, such as a=s3://BUCKET-A/weir,b=s3://BUCKET-B/weir. The zones are values of `broker.rack`, and each URL takes the options of `object.store`. With `express:` in `wal`, a broker writes its WAL to the bucket of another zone. With `auto:` it does so while that is cheaper than a peer. Records that are relayed between zones go through the bucket of the writer's zone. Set the same value on all brokers.",
  ),
  ours(
    "zone.parcel.ms",
    "int",
    "100",
    "Minimum time between two parcels of a broker, unless one is full. A parcel is an object that relays records to other zones through the bucket, while that is cheaper than the network. A lower value means less latency and more requests. With `zone.buckets` the default is 25, and a fallback to the cluster's bucket uses at least 100.",
    { min: 0, max: 1000 },
  ),
  ours(
    "zone.compression",
    "string",
    "auto",
    "Whether this broker compresses its WAL replica and relayed requests on their way to other zones. With `auto`, the replica is not compressed if the cluster has tenants, because the sizes of its packets could tell one tenant about another's records. Relays keep tenants apart. Nothing is compressed if `zone.price` is 0.",
    { values: ["auto", "on", "off"] },
    "low",
  ),
  ours(
    "zone.subnets",
    "string",
    "",
    "The zones of clients by their addresses, such as a=10.0.1.0/24,a=10.0.4.0/24,b=fd00:2::/64. The longest prefix wins. `zone=NAME` in a client id comes first, and then `listener.name.NAME.zone`, the zone of all clients of one listener. Set the same value on all brokers.",
  ),
  ours(
    "zone.price",
    "double",
    "0.02",
    "Dollars for a GB that crosses from one zone to another, including the sender's and the receiver's fees. `weir cluster cost`, `auto:` and relays use it. Default: by the vendor of `object.store`, 0.02 on AWS, 0.01 on Google Cloud, and 0 on Azure and Alibaba Cloud.",
    { min: 0, max: 1000 },
    "low",
  ),
] as const;
