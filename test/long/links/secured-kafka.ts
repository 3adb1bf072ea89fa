/** One Apache Kafka with a listener for each kind of login, and the link files that fit them. */
import { pbkdf2Sync, randomBytes } from "node:crypto";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { alterUserScramCredentialsApi } from "../../../src/protocol/messages/alter-user-scram-credentials.ts";
import { type Identity, TestAuthority } from "../../support/certificates.ts";
import { KafkaConnection } from "../../support/kafka-connection.ts";
import { type KafkaPeer, startKafkaPeer } from "../../support/kafka-peer.ts";
import { getFreePorts } from "../../support/ports.ts";
import { TokenIssuer } from "../../support/token-issuer.ts";
import { IAM_REGION, startIamStandIn } from "./iam-stand-in.ts";

export const LOGINS = ["tls", "scram", "plain", "oauth", "iam"] as const;
export type Login = (typeof LOGINS)[number];

export const PASSWORD = "password-of-the-link";
const MODULES = "org.apache.kafka.common.security";
const PROTOCOLS = { tls: "SSL", scram: "SASL_SSL", plain: "SASL_PLAINTEXT", oauth: "SASL_SSL", iam: "PLAINTEXT" } as const;
/** So short that every connection of a link renews its login during the test. */
const SESSION_MS = 3_000;

export interface SecuredKafka extends AsyncDisposable {
  readonly peer: KafkaPeer;
  /** `secret`: the password, or the client's secret at the issuer. */
  makeLinkFile(login: Login, secret?: string): string;
  setScramPassword(password: string): Promise<void>;
}

export async function startSecuredKafka(folder: string): Promise<SecuredKafka> {
  await using stack = new AsyncDisposableStack();
  const write = (name: string, text: string): string => {
    writeFileSync(join(folder, name), text);
    return join(folder, name);
  };
  const writeStore = (name: string, { key, cert }: Identity): string => write(name, `${key}\n${cert}`);
  const authority = new TestAuthority();
  const identity = authority.issue("kafka");
  const [trusted, clientStore] = [write("ca.pem", authority.cert), writeStore("client.pem", authority.issue("link"))];
  const issuer = stack.use(await TokenIssuer.start());
  const [behindIam = 0, ...free] = getFreePorts(LOGINS.length + 1);
  const portOf = (login: Login): number => free[LOGINS.indexOf(login)]!;
  stack.use(startIamStandIn(identity, portOf("iam"), behindIam));
  const listeners = LOGINS.map((login) => {
    return {
      name: login.toUpperCase(),
      protocol: PROTOCOLS[login],
      port: login === "iam" ? behindIam : portOf(login),
      advertisedPort: portOf(login),
    };
  });
  const settings = {
    // The test's records have old timestamps.
    "log.retention.ms": "-1",
    "ssl.keystore.type": "PEM",
    "ssl.keystore.location": writeStore("kafka.pem", identity),
    "ssl.truststore.type": "PEM",
    "ssl.truststore.location": trusted,
    "listener.name.tls.ssl.client.auth": "required",
    "connections.max.reauth.ms": String(SESSION_MS),
    "listener.name.scram.sasl.enabled.mechanisms": "SCRAM-SHA-512",
    "listener.name.scram.scram-sha-512.sasl.jaas.config": `${MODULES}.scram.ScramLoginModule required;`,
    "listener.name.plain.sasl.enabled.mechanisms": "PLAIN",
    "listener.name.plain.plain.sasl.jaas.config": `${MODULES}.plain.PlainLoginModule required user_link="${PASSWORD}";`,
    "listener.name.oauth.sasl.enabled.mechanisms": "OAUTHBEARER",
    "listener.name.oauth.oauthbearer.sasl.jaas.config": `${MODULES}.oauthbearer.OAuthBearerLoginModule required;`,
    "listener.name.oauth.oauthbearer.sasl.server.callback.handler.class": `${MODULES}.oauthbearer.OAuthBearerValidatorCallbackHandler`,
    "sasl.oauthbearer.jwks.endpoint.url": issuer.keysUrl,
    "sasl.oauthbearer.expected.audience": issuer.audience,
    "sasl.oauthbearer.expected.issuer": issuer.name,
  };
  const jvmOptions = `-XX:TieredStopAtLevel=1 -Dorg.apache.kafka.sasl.oauthbearer.allowed.urls=${issuer.keysUrl}`;
  const peer = await startKafkaPeer(join(folder, "kafka"), settings, 256, { listeners, jvmOptions });
  stack.defer(async () => void (await peer.stop()));

  const makeLinkFile = (login: Login, secret = login === "oauth" ? issuer.clientSecret : PASSWORD): string => {
    const user = (module: string) => `sasl.jaas.config=${MODULES}.${module} required username="link" password="${secret}";`;
    const own = {
      tls: ["ssl.keystore.type=PEM", `ssl.keystore.location=${clientStore}`],
      scram: ["sasl.mechanism=SCRAM-SHA-512", user("scram.ScramLoginModule")],
      plain: ["sasl.mechanism=PLAIN", user("plain.PlainLoginModule")],
      oauth: [
        "sasl.mechanism=OAUTHBEARER",
        `sasl.oauthbearer.token.endpoint.url=${issuer.tokenUrl}`,
        "sasl.oauthbearer.client.credentials.client.id=link",
        `sasl.oauthbearer.client.credentials.client.secret=${secret}`,
      ],
      iam: [
        "sasl.mechanism=AWS_MSK_IAM",
        "sasl.jaas.config=software.amazon.msk.auth.iam.IAMLoginModule required;",
        `sasl.aws.region=${IAM_REGION}`,
      ],
    }[login];
    const trust = login === "plain" ? [] : [`ssl.truststore.location=${trusted}`];
    const protocol = login === "iam" ? "SASL_SSL" : PROTOCOLS[login];
    return [`bootstrap.servers=127.0.0.1:${portOf(login)}`, `security.protocol=${protocol}`, ...trust, ...own, ""].join("\n");
  };
  const kept = stack.move();
  return {
    peer,
    makeLinkFile,
    setScramPassword: (password) => setScramPassword(peer, password),
    [Symbol.asyncDispose]: () => kept.disposeAsync(),
  };
}

async function setScramPassword({ port }: KafkaPeer, password: string): Promise<void> {
  using connection = await KafkaConnection.open(port);
  const [salt, iterations] = [randomBytes(16), 4096];
  const upsertions = [
    { name: "link", mechanism: 2, iterations, salt, saltedPassword: pbkdf2Sync(password, salt, iterations, 64, "sha512") },
  ];
  const { results } = await connection.request(alterUserScramCredentialsApi, 0, { deletions: [], upsertions });
  if (results[0]?.errorCode !== 0) throw new Error(`Kafka has refused the password: ${results[0]?.errorMessage}`);
}
