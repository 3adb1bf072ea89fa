// Watches: src/api/handlers src/protocol/messages test/conformance/kafka/differential
import { expect } from "bun:test";
import { STANDARD_AUTHORIZER } from "../../../src/config/security/authorizer-settings.ts";
import { Allowances } from "../../conformance/kafka/differential/allowances.ts";
import { listNullableStrings, listTextSequences } from "../../conformance/kafka/differential/empty-strings.ts";
import { missingPeer, Peers, readServedVersions } from "../../conformance/kafka/differential/peers.ts";
import { playBoth, signatureOf } from "../../conformance/kafka/differential/seed-run.ts";
import { testIf } from "../../support/tools.ts";

const missing = missingPeer();

/** The differences that remain. In none of them does Weir reject a request that Kafka accepts. */
const KNOWN = {
  "the message names the server's own cluster id":
    /^\S+-raft-voter v\d clusterId="": \w+ errorMessage: weir "The given id .*, kafka "The given id /,
  "Weir has no voters, and says so before it looks at the voter":
    /^\S+-raft-voter v\d clusterId=null: \w+ error(?:Code: weir 35, kafka 42|Message: )/,
  "Kafka fails with UNKNOWN_SERVER_ERROR on an owner without a type":
    /^create-delegation-token v3 ownerPrincipalType=null: \w+ (?:errorCode: weir 64, kafka -1|principal)/,
  "a response without an error has an empty message, or none": /^describe-acls .* errorMessage: weir null, kafka ""$/,
  "Kafka fails with UNKNOWN_SERVER_ERROR on a topic with neither name nor id":
    /^metadata v1[23] name=null: Metadata (?:brokers|clusterId|controllerId|errorCode: weir 0, kafka -1)/,
};

testIf(missing === undefined, missing ?? "")(
  "an empty string and null get Kafka's responses, in each string of a request that may be null",
  async () => {
    const peers = await Peers.start({ "authorizer.class.name": STANDARD_AUTHORIZER, "super.users": "User:ANONYMOUS" });
    try {
      const { served } = await readServedVersions(peers);
      const sequences = listTextSequences(served);
      const found: string[] = [];
      let comparedCount = 0;
      for (const sequence of sequences) {
        const { divergences, compared } = await playBoth(peers, sequence, served, Allowances.uncounted());
        comparedCount += compared;
        found.push(...divergences.map((divergence) => `${sequence.title}: ${signatureOf(divergence)}`));
      }
      console.log(`${comparedCount} requests compared in ${sequences.length} sequences`);
      const notSent = listNullableStrings().filter((field) => !sequences.some((sequence) => sequence.field === field));
      const unknown = found.filter((line) => !Object.values(KNOWN).some((pattern) => pattern.test(line)));
      const unused = Object.entries(KNOWN).flatMap(([reason, pattern]) => (found.some((line) => pattern.test(line)) ? [] : reason));
      expect({ unknown, unused, notSent }).toEqual({ unknown: [], unused: [], notSent: [] });
    } finally {
      await peers.stop();
    }
  },
  600_000,
);
