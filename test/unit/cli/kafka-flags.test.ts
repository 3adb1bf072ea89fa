/** Kafka's flags on Weir's verbs, as they are typed and as commander reads them. */
import { describe, expect, test } from "bun:test";
import { translateKafkaFlags } from "../../../src/cli/kafka-flags.ts";

const translate = (line: string): string => translateKafkaFlags(line.split(" ")).join(" ");

describe("the same as", () => {
  test.each([
    ["topic --create --topic orders --partitions 4 --config a=b", "topic create --partitions 4 --config a=b orders"],
    ["topic --bootstrap-server h:1 --list --exclude-internal", "topic list --bootstrap-server h:1"],
    ["topic --describe --topic=a,b", "topic describe a b"],
    ["topic --alter --topic orders --partitions 8", "topic add-partitions --total 8 orders"],
    ["topic create --topic orders", "topic create orders"],
    ["produce --topic t --broker-list h:1 --compression-codec --sync", "produce --bootstrap-server h:1 --compression gzip t"],
    ["produce --topic t --property key.separator=: --property parse.key=true", "produce --key-separator : t"],
    ["produce --topic t --property parse.key=TRUE", "produce --key-separator \t t"],
    ["produce --topic t --property key.separator=: --property parse.key=false", "produce t"],
    ["produce --topic t --producer-property acks=1 --producer-property client.id=x", "produce --acks 1 --command-property client.id=x t"],
    ["consume --topic t --from-beginning --property print.key=true", "consume --from beginning --format key-value t"],
    ["consume --offset 17 --partition 0 --topic t", "consume --from 17 --partition 0 t"],
    ["group --describe --group g --members --timeout 9", "group describe --members --command-property request.timeout.ms=9 g"],
    ["consume --topic t --group g", "consume --group g t"],
    ["group --delete-offsets --group g --topic t:0", "group delete-offsets --topic t:0 g"],
    ["group --delete --group g --group h", "group delete g h"],
    ["config --alter --add-config a=1,b=[2,3] --entity-name t --entity-type topics", "config set topic t a=1 b=2,3"],
    ["config --alter --topic t --delete-config a,b", "config unset topic t a b"],
    ["config --describe --entity-type brokers --entity-default --all", "config describe --all broker all"],
    ["features --bootstrap-server h:1 upgrade --feature a=1", "features upgrade --bootstrap-server h:1 a=1"],
    ["features disable --feature a", "features downgrade a=0"],
  ])("%s", (typed, read) => {
    expect(translate(typed)).toBe(read);
  });
});

describe("Weir's own command lines stay as they are", () => {
  test.each([
    "topic create orders --partitions 4 --config a=b",
    "topic",
    "topic --help",
    "consume orders --partition 0 --from 1000 --max-messages 10 --format key-value",
    "config set topic orders retention.ms=1 cleanup.policy=delete",
    "start --config server.properties --override a=b",
    "produce orders --key-separator : -- --topic",
    "constructor",
  ])("%s", (line) => {
    expect(translate(line)).toBe(line);
  });
});

describe("what Weir does not support names another way", () => {
  test.each([
    ["topic --describe --under-replicated-partitions", "the object store replicates"],
    ["group --group g --reset-offsets --to-earliest --execute", "kafka-consumer-groups.sh"],
    ["consume --topic t --property print.timestamp=true", "--format json"],
    ["config --describe --entity-type users", "`weir user`"],
    ["config --alter --topic t --add-config a=1 --delete-config b", "once for each"],
    ["produce --topic t --property parse.key=yes", "true or false"],
    ["topic --create --topic", "--topic VALUE"],
  ])("%s", (line, remedy) => {
    expect(() => translate(line)).toThrow(expect.objectContaining({ code: "usage", exitCode: 2, remedy: expect.stringContaining(remedy) }));
  });
});
