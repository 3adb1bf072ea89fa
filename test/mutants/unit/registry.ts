/** Planted bugs of the schema registry that unit tests must notice. */
import type { Mutant } from "../mutant.ts";

const SHARD = "src/registry/cluster/registry-shard.ts";
const FORWARDING = "src/registry/cluster/forwarding.ts";
const SHARD_TESTS = ["test/unit/registry/cluster/registry-shard.test.ts"];
const FORWARDING_TESTS = ["test/unit/registry/cluster/forwarding.test.ts"];

export const REGISTRY_RULES: readonly Mutant[] = [
  {
    name: "registry-changes-run-together",
    harm: "two registrations are checked against the same version",
    file: SHARD,
    find: "this.#lastChange = result.catch(() => {});",
    replace: "",
    also: [{ find: " && this.#log.log.logEndOffset === plannedAt", replace: "" }],
    tests: SHARD_TESTS,
  },
  {
    name: "registry-writes-foreign-topic",
    harm: "two registries assign the same ids",
    file: SHARD,
    find: "topic !== undefined && isRegistryTopic(topic)",
    replace: "topic !== undefined",
    tests: SHARD_TESTS,
  },
  {
    name: "registry-id-not-reserved",
    harm: "the id of a schema that was lost with a WAL is assigned again",
    file: "src/registry/cluster/schema-ids.ts",
    find: "if (id > noted) {",
    replace: "if (id < 0) {",
    tests: SHARD_TESTS,
  },
  {
    name: "registry-deletes-one-key",
    harm: "a deleted schema returns after log compaction",
    file: "src/registry/state/registry-state.ts",
    find: "[...others, Buffer.from(key)]",
    replace: "[Buffer.from(key)]",
    tests: SHARD_TESTS,
  },
  {
    name: "registry-kept-during-purge",
    harm: "another broker serves a schema that was permanently deleted",
    file: SHARD,
    find: "this.#isPurging = true;",
    replace: "",
    tests: FORWARDING_TESTS,
  },
  {
    name: "registry-replaces-other-subject",
    harm: "a registration replaces a version of another subject",
    file: "src/schema/subject-names.ts",
    find: "qualify(subject, DEFAULT_CONTEXT) !== subject",
    replace: "false",
    tests: ["test/unit/registry/routes/subject-routes.test.ts"],
  },
  {
    name: "registry-calls-stay-open",
    harm: "waiting calls block the connection between two brokers",
    file: FORWARDING,
    find: "this.#await(this.#owner.answer(call), call.withinMs)",
    replace: "this.#owner.answer(call)",
    tests: FORWARDING_TESTS,
  },
  {
    name: "registry-answers-unbounded",
    harm: "large answers overflow the connection between two brokers",
    file: FORWARDING,
    find: "this.#takenBytes[queue] + roomBytes > QUEUE_BYTES[queue]",
    replace: 'queue !== "large" && this.#takenBytes[queue] + roomBytes > QUEUE_BYTES[queue]',
    tests: FORWARDING_TESTS,
  },
  {
    name: "registry-repeats-deletion",
    harm: "one request deletes two versions",
    file: FORWARDING,
    find: 'error.retryable && method !== "DELETE"',
    replace: "error.retryable",
    tests: FORWARDING_TESTS,
  },
  {
    name: "registry-drops-map-entry",
    harm: "a Java consumer reads a nested message as the next one",
    file: "src/schema/protobuf/print-text.ts",
    find: "this.#blocks.add(entry)",
    replace: "void entry",
    tests: ["test/unit/registry/work/message-indexes.test.ts"],
  },
  {
    name: "registry-recounts-stored-maps",
    harm: "records of an earlier release are decoded as other messages",
    file: "src/schema/protobuf/protobuf-format.ts",
    find: "countsShortMaps: isOfEarlierRelease(sent)",
    replace: "countsShortMaps: false",
    tests: ["test/unit/registry/earlier-release.test.ts"],
  },
];
