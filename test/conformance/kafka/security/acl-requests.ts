/**
 * Every API and version without an ACL, with one that allows, and with one that denies; answers as lines that can be compared with recorded ones.
 *
 * `bun test/conformance/kafka/security/acl-requests.ts PORT ADMIN_PORT` records the answers of a fresh Apache Kafka 4.4 broker in test/fixtures/acl-answers.json, and those before a login in before-login-answers.json. PORT lets everybody in,
 * as User:ANONYMOUS. ADMIN_PORT asks for SASL/PLAIN, and knows the super user "admin" with the password "admin". `test/conformance/kafka/security/start-acl-peer.sh` starts such a broker.
 */
import { join } from "node:path";
import type { ApiDefinition } from "../../../../src/protocol/api-definition.ts";
import { type AclCreation, createAclsApi, newAclCreation, newCreateAclsRequest } from "../../../../src/protocol/messages/create-acls.ts";
import { deleteAclsApi, newDeleteAclsFilter, newDeleteAclsRequest } from "../../../../src/protocol/messages/delete-acls.ts";
import type { DeleteTopicsRequest } from "../../../../src/protocol/messages/delete-topics.ts";
import { describeAclsApi, newDescribeAclsRequest } from "../../../../src/protocol/messages/describe-acls.ts";
import type { DescribeConfigsRequest } from "../../../../src/protocol/messages/describe-configs.ts";
import type { DescribeShareGroupOffsetsRequest } from "../../../../src/protocol/messages/describe-share-group-offsets.ts";
import { findCoordinatorApi, newFindCoordinatorRequest } from "../../../../src/protocol/messages/find-coordinator.ts";
import { metadataApi, newMetadataRequest, newMetadataRequestTopic } from "../../../../src/protocol/messages/metadata.ts";
import type { ProduceRequest } from "../../../../src/protocol/messages/produce.ts";
import { newSaslAuthenticateRequest, saslAuthenticateApi } from "../../../../src/protocol/messages/sasl-authenticate.ts";
import { newSaslHandshakeRequest, saslHandshakeApi } from "../../../../src/protocol/messages/sasl-handshake.ts";
import { AclResource, CLUSTER_NAME, Operation } from "../../../../src/security/authorizer.ts";
import { ScramClient } from "../../../../src/security/sasl/scram-client.ts";
import { REQUESTS, UNKNOWN_ID } from "../../../support/every-request.ts";
import { KafkaConnection } from "../../../support/kafka-connection.ts";
import { createTopicRaw } from "../../../support/raw-client.ts";
import { apiDefinition } from "../../../unit/protocol/fixtures/messages/index.ts";

export const aclAnswersPath = join(import.meta.dir, "../../../fixtures/acl-answers.json");
export const loginAnswersPath = join(import.meta.dir, "../../../fixtures/before-login-answers.json");
export const KNOWN_TOPIC = "known";
/** The recorded broker receives no metrics of clients, and does not advertise these. */
const TELEMETRY_KEYS = [71, 72];

export type Ask = <Request, Response>(api: ApiDefinition<Request, Response>, version: number, request: Request) => Promise<Response>;

type Grant = `${keyof typeof AclResource} ${keyof typeof Operation}`;

/** The least permissions with which Kafka serves the requests of `every-request.ts`. Those without an entry need none. */
const GRANTS: Readonly<Record<number, readonly Grant[]>> = {
  0: ["TOPIC WRITE"],
  1: ["TOPIC READ"],
  2: ["TOPIC DESCRIBE"],
  3: ["TOPIC DESCRIBE", "TOPIC CREATE"],
  8: ["GROUP READ", "TOPIC READ"],
  9: ["GROUP DESCRIBE", "TOPIC DESCRIBE"],
  10: ["GROUP DESCRIBE"],
  11: ["GROUP READ"],
  12: ["GROUP READ"],
  13: ["GROUP READ"],
  14: ["GROUP READ"],
  15: ["GROUP DESCRIBE"],
  16: ["GROUP DESCRIBE"],
  19: ["TOPIC CREATE", "TOPIC DESCRIBE_CONFIGS"],
  20: ["TOPIC DELETE"],
  21: ["TOPIC DELETE"],
  22: ["TRANSACTIONAL_ID WRITE", "TOPIC WRITE"],
  23: ["TOPIC DESCRIBE"],
  24: ["TRANSACTIONAL_ID WRITE", "CLUSTER CLUSTER_ACTION", "TOPIC WRITE"],
  25: ["TRANSACTIONAL_ID WRITE", "GROUP READ"],
  26: ["TRANSACTIONAL_ID WRITE"],
  27: ["CLUSTER ALTER"],
  28: ["TRANSACTIONAL_ID WRITE", "GROUP READ", "TOPIC READ"],
  29: ["CLUSTER DESCRIBE"],
  30: ["CLUSTER ALTER"],
  31: ["CLUSTER ALTER"],
  32: ["TOPIC DESCRIBE_CONFIGS", "CLUSTER DESCRIBE_CONFIGS"],
  33: ["TOPIC ALTER_CONFIGS", "CLUSTER ALTER_CONFIGS"],
  34: ["CLUSTER ALTER"],
  35: ["CLUSTER DESCRIBE"],
  37: ["TOPIC ALTER"],
  42: ["GROUP DELETE"],
  43: ["CLUSTER ALTER"],
  44: ["TOPIC ALTER_CONFIGS", "CLUSTER ALTER_CONFIGS"],
  45: ["CLUSTER ALTER"],
  46: ["CLUSTER DESCRIBE"],
  47: ["GROUP DELETE", "TOPIC READ"],
  48: ["CLUSTER DESCRIBE_CONFIGS"],
  49: ["CLUSTER ALTER_CONFIGS"],
  50: ["CLUSTER DESCRIBE"],
  51: ["CLUSTER ALTER"],
  55: ["CLUSTER DESCRIBE"],
  57: ["CLUSTER ALTER"],
  60: ["CLUSTER DESCRIBE"],
  61: ["TOPIC READ"],
  64: ["CLUSTER ALTER"],
  65: ["TRANSACTIONAL_ID DESCRIBE"],
  66: ["TRANSACTIONAL_ID DESCRIBE"],
  68: ["GROUP READ", "TOPIC DESCRIBE"],
  69: ["GROUP DESCRIBE", "TOPIC DESCRIBE"],
  74: ["CLUSTER DESCRIBE_CONFIGS"],
  75: ["TOPIC DESCRIBE"],
  76: ["GROUP READ", "TOPIC DESCRIBE"],
  77: ["GROUP DESCRIBE", "TOPIC DESCRIBE"],
  80: ["CLUSTER ALTER"],
  81: ["CLUSTER ALTER"],
  83: ["CLUSTER CLUSTER_ACTION"],
  84: ["CLUSTER CLUSTER_ACTION"],
  85: ["CLUSTER CLUSTER_ACTION"],
  86: ["CLUSTER CLUSTER_ACTION"],
  87: ["CLUSTER CLUSTER_ACTION"],
  88: ["GROUP READ", "TOPIC DESCRIBE"],
  89: ["GROUP DESCRIBE", "TOPIC DESCRIBE"],
  90: ["GROUP DESCRIBE", "TOPIC DESCRIBE"],
  91: ["GROUP READ", "TOPIC READ"],
  92: ["GROUP DELETE", "TOPIC READ"],
  93: ["GROUP READ"],
  94: ["CLUSTER ALTER"],
};

const ANSWER_WITHIN_MS = 10_000;
const DENY = 2;
const ALLOW = 3;
const ANY = 1;
const SCENARIOS = ["none", "allow", "deny"] as const;

/** "30" for GROUP_AUTHORIZATION_FAILED; other errors depend on what the broker holds, and are told by their own tests. */
const AUTHORIZATION_CODES: ReadonlySet<number> = new Set([29, 30, 31, 53, 54, 65]);

function* listCodes(answer: unknown): Generator<number> {
  if (typeof answer !== "object" || answer === null || answer instanceof Uint8Array) return;
  for (const [name, value] of Object.entries(answer)) {
    if (typeof value === "number" && /errorCode$/i.test(name)) yield value;
    else yield* listCodes(value);
  }
}

function describeCodes(answer: unknown): string {
  const codes = [...listCodes(answer)].map((code) => (AUTHORIZATION_CODES.has(code) ? String(code) : "served"));
  return [...new Set(codes)].sort().join(" ") || "served";
}

/** By "API vVERSION TOPIC": what is answered without an ACL, with an allow, with a deny. */
export type AclAnswers = Record<string, readonly string[]>;

export interface Versions {
  readonly key: number;
  readonly minVersion: number;
  readonly maxVersion: number;
}

export async function askEverything(served: readonly Versions[], ask: Ask, askAsAdmin: Ask): Promise<AclAnswers> {
  const describe = newMetadataRequest({ topics: [newMetadataRequestTopic({ name: KNOWN_TOPIC })], allowAutoTopicCreation: false });
  const topicId = (await askAsAdmin(metadataApi, 12, describe)).topics[0]?.topicId ?? "";
  // What a coordinator answers to a client without permissions depends on whether there is one.
  const find = newFindCoordinatorRequest({ key: "g" });
  while ((await askAsAdmin(findCoordinatorApi, 3, find)).errorCode !== 0) await Bun.sleep(50);
  const answers: Record<string, string[]> = {};
  for (const { key, minVersion, maxVersion } of served) {
    const api = apiDefinition(key);
    const make = REQUESTS.get(key);
    if (api === undefined || make === undefined) throw new Error(`no request for key ${key}`);
    for (const scenario of SCENARIOS) {
      await setAcls(askAsAdmin, GRANTS[key] ?? [], scenario);
      for (let version = minVersion; version <= maxVersion; version++) {
        for (const name of [KNOWN_TOPIC, "unknown"]) {
          // It would remove the only broker.
          if (key === 64 && name === KNOWN_TOPIC) continue;
          const request = withoutOddities(make(version, name, name === KNOWN_TOPIC ? topicId : UNKNOWN_ID));
          const answer = await ask(api as ApiDefinition<unknown, unknown>, version, request).then(describeCodes, () => "closed");
          const row = `${api.name} v${version} ${name}`;
          answers[row] = [...(answers[row] ?? []), answer];
        }
      }
    }
  }
  return answers;
}

/**
 * Every API and version on a connection of its own, before its login: the error codes, or "closed". Each comes from another address, because Weir bans one that fails again and
 * again.
 */
export async function askBeforeLogin(served: readonly Versions[], port: number): Promise<Readonly<Record<string, string>>> {
  const answers: Record<string, string> = {};
  for (const { key, minVersion, maxVersion } of served) {
    const api = apiDefinition(key) as ApiDefinition<unknown, unknown>;
    for (let version = minVersion; version <= maxVersion; version++) {
      const ask = askOverConnections(() => KafkaConnection.open(port, "127.0.0.1", `127.1.${key}.${version + 1}`));
      const answer = ask(api, version, REQUESTS.get(key)?.(version, KNOWN_TOPIC, UNKNOWN_ID));
      answers[`${api.name} v${version}`] = await answer.then(
        (found) => [...listCodes(found)].join(" "),
        () => "closed",
      );
      ask.close();
    }
  }
  return answers;
}

/** What Kafka does not answer (a partition without records, a deletion without time, the share state of no partition), or refuses as a whole (a type of resource that nobody has). */
function withoutOddities(request: unknown): unknown {
  const { topicData, resources, topicNames } = request as Partial<ProduceRequest & DescribeConfigsRequest & DeleteTopicsRequest>;
  for (const topic of (request as Partial<DescribeShareGroupOffsetsRequest>).groups?.flatMap((group) => group.topics ?? []) ?? []) {
    if ("topicName" in topic) topic.partitions = [0];
  }
  if (topicNames !== undefined) return { ...(request as DeleteTopicsRequest), timeoutMs: ANSWER_WITHIN_MS };
  for (const topic of topicData ?? []) topic.partitionData = topic.partitionData.filter(({ records }) => records !== null);
  if (resources === undefined) return request;
  return { ...(request as DescribeConfigsRequest), resources: resources.filter(({ resourceName }) => resourceName !== "?") };
}

/** For User:ANONYMOUS, and no others. */
async function setAcls(ask: Ask, grants: readonly Grant[], scenario: (typeof SCENARIOS)[number]): Promise<void> {
  const every = { resourceTypeFilter: ANY, patternTypeFilter: ANY, operation: ANY, permissionType: ANY };
  await ask(
    deleteAclsApi,
    3,
    newDeleteAclsRequest({
      filters: [newDeleteAclsFilter({ ...every, resourceNameFilter: null, principalFilter: null, hostFilter: null })],
    }),
  );
  const allowed = scenario === "none" ? [] : grants.map((grant) => toCreation(grant, ALLOW));
  // The last one: what comes before it is granted, and the refusal is that of the innermost check.
  const denied = scenario === "deny" ? grants.slice(-1).map((grant) => toCreation(grant, DENY)) : [];
  const creations = [...allowed, ...denied];
  if (creations.length > 0) await ask(createAclsApi, 3, newCreateAclsRequest({ creations }));
  // A broker of Kafka learns of them a moment later.
  for (let count = -1; count !== creations.length;) {
    const present = await ask(
      describeAclsApi,
      3,
      newDescribeAclsRequest({ ...every, resourceNameFilter: null, principalFilter: null, hostFilter: null }),
    );
    count = present.resources.reduce((sum, { acls }) => sum + acls.length, 0);
  }
}

function toCreation(grant: Grant, permissionType: number): AclCreation {
  const [type, operation] = grant.split(" ") as [keyof typeof AclResource, keyof typeof Operation];
  const resourceName = type === "CLUSTER" ? CLUSTER_NAME : "*";
  const fields = { resourceType: AclResource[type], resourceName, resourcePatternType: 3, principal: "User:ANONYMOUS", host: "*" };
  return newAclCreation({ ...fields, operation: Operation[operation], permissionType });
}

/** Kafka closes the connection for what it cannot parse: the next request opens another. */
export function askOverConnections(open: () => Promise<KafkaConnection>): Ask & { close(): void } {
  let connection: KafkaConnection | undefined;
  const ask: Ask = async (api, version, request) => {
    if (connection?.isOpen !== true) connection = await open();
    const { promise, reject } = Promise.withResolvers<never>();
    const timer = setTimeout(() => {
      connection?.close();
      reject(new Error(`${api.name} v${version} is not answered`));
    }, ANSWER_WITHIN_MS);
    return Promise.race([connection.request(api, version, request), promise]).finally(() => clearTimeout(timer));
  };
  return Object.assign(ask, { close: () => connection?.close() });
}

/** A connection that has logged in: by PLAIN, or with a delegation token, whose HMAC in base64 is the password. */
export async function openAs(
  port: number,
  user: string,
  password: string,
  how: "password" | "token" = "password",
): Promise<KafkaConnection> {
  const connection = await KafkaConnection.open(port);
  const mechanism = how === "token" ? "SCRAM-SHA-256" : "PLAIN";
  await connection.request(saslHandshakeApi, 1, newSaslHandshakeRequest({ mechanism }));
  const send = async (authBytes: Uint8Array): Promise<Uint8Array> => {
    const answer = await connection.request(saslAuthenticateApi, 2, newSaslAuthenticateRequest({ authBytes }));
    if (answer.errorCode !== 0) throw new Error(`the login was answered with ${answer.errorCode}: ${answer.errorMessage}`);
    return answer.authBytes;
  };
  if (mechanism === "PLAIN") await send(Buffer.from(`\0${user}\0${password}`));
  else {
    const client = new ScramClient(mechanism, { user, password, isToken: true }, "nonce");
    client.verify(await send(await client.answer(await send(client.first()))));
  }
  return connection;
}

if (import.meta.main) {
  const { ApiHarness } = await import("../../../unit/support/api-harness.ts");
  const [port, adminPort] = process.argv.slice(2).map(Number) as [number, number];
  const ask = askOverConnections(() => KafkaConnection.open(port));
  const askAsAdmin = askOverConnections(() => openAs(adminPort, "admin", "admin"));
  const admin = await openAs(adminPort, "admin", "admin");
  await createTopicRaw(admin, KNOWN_TOPIC, { partitions: 2 });
  admin.close();
  const served = Array.from(new ApiHarness().handlers.values(), ({ api, minVersion, maxVersion }) => ({
    key: api.key,
    minVersion,
    maxVersion,
  })).filter(({ key }) => !TELEMETRY_KEYS.includes(key));
  await Bun.write(loginAnswersPath, `${JSON.stringify(await askBeforeLogin(served, adminPort), null, 1)}\n`);
  await Bun.write(aclAnswersPath, `${JSON.stringify(await askEverything(served, ask, askAsAdmin), null, 1)}\n`);
  ask.close();
  askAsAdmin.close();
}
