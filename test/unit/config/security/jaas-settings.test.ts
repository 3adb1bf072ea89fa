import { describe, expect, test } from "bun:test";
import { JAAS_KEY, load, PLAIN, plainOptionsOf, refusalOf, SASL, type Setup, warningsOf } from "../config-rig.ts";

const SCRAM = "org.apache.kafka.common.security.scram.ScramLoginModule";
const OAUTH = "org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule";
const TOKENS = [
  "listeners=SASL_PLAINTEXT://a:1",
  "sasl.enabled.mechanisms=OAUTHBEARER",
  "sasl.oauthbearer.jwks.endpoint.url=https://issuer/keys",
  "sasl.oauthbearer.expected.issuer=issuer",
  "sasl.oauthbearer.expected.audience=weir",
];

const inline = (text: string): Setup => ({ lines: SASL, overrides: [`${JAAS_KEY}=${text}`] });
const inFile = (text: string | Uint8Array, lines = SASL): Setup => ({
  lines,
  environment: { KAFKA_OPTS: "-Xmx1G -Dsecret=fromProperty -Djava.security.auth.login.config=/jaas.conf" },
  files: { "/jaas.conf": text },
});

describe("an entry", () => {
  // The results are those of Kafka 4.4 on Java 17.
  test.each([
    ["/* c */ a=b // d\n c=d;", { a: "b", c: "d" }],
    ["a=b /x\n c=d;", { a: "b", c: "d" }],
    ["a=b; // end", { a: "b" }],
    [String.raw`a="x\ty\101\q\"\\";`, { a: 'x\tyAq"\\' }],
    [`a='x y' "b c"=";" d="/* e */"f="=";`, { a: "x y", "b c": ";", d: "/* e */", f: "=" }],
    ["a=b a=c;", { a: "c" }],
  ])("is read as Java reads it: %p", (options, expected) => {
    expect(plainOptionsOf(inline(`${PLAIN} REQUIRED ${options}`))).toEqual(expected);
  });

  test("may have words that Java refuses", () => {
    const options = plainOptionsOf(inline(`${PLAIN} required user_a@b.c=123 /* x */ user_d=p/s{s} user_e="x\ny";`));
    expect(options).toEqual({ "user_a@b.c": "123", user_d: "p/s{s}", user_e: "x\ny" });
  });

  test.each([
    [`${PLAIN} required user_a="s3cret"`, 'does not end with ";"'],
    [`${PLAIN} required // users user_a="s3cret";`, "// hides all that follows"],
    [`${PLAIN} required user_a="s3cret;`, "a quote is not closed"],
    [`${PLAIN} user_a="s3cret";`, 'not followed by "required"'],
    [`${PLAIN} required user_a=my s3cret;`, 'an option has no "="'],
    [`${PLAIN} required user_a="s3cret"; ${PLAIN} required;`, "only one login module"],
    [`${SCRAM} required user_a="s3cret";`, "lists users for ScramLoginModule"],
    ['com.example.LdapLoginModule required bind="s3cret";', "com.example.LdapLoginModule"],
    ['com.example.PlainLoginModule required user_a="s3cret";', "com.example.PlainLoginModule"],
    ["s3cret", "is not a JAAS entry"],
  ])("%p stops the start", (text, reason) => {
    const refusal = refusalOf(inline(text));
    expect(refusal).toContain(JAAS_KEY);
    expect(refusal).toContain(reason);
    expect(refusal).not.toContain("s3cret");
  });

  test.each(["sasl.jaas.config", "listener.name.sasl_plaintext.sasl.jaas.config"])("with users in %s names the right key", (key) => {
    expect(refusalOf({ lines: [...SASL, `${key}=${PLAIN} required user_a="x";`] })).toContain(`set it as ${JAAS_KEY}`);
    expect(warningsOf({ lines: [...SASL, `${key}=${PLAIN} required username="a" password="x";`] })).toContain(`--add-scram: ${key}`);
  });

  test("for SCRAM gives a warning if it lists users", () => {
    const key = "listener.name.sasl_plaintext.scram-sha-512.sasl.jaas.config";
    const lines = ["listeners=SASL_PLAINTEXT://a:1", "sasl.enabled.mechanisms=SCRAM-SHA-512"];
    expect(warningsOf({ lines: [...lines, `${key}=${SCRAM} required user_a="x";`] })).toContain(key);
    expect(warningsOf({ lines: [...lines, `${key}=${SCRAM} required username="a" password="x";`] })).toBe("");
  });
});

describe("options of OAUTHBEARER", () => {
  const withOptions = (options: string): Setup => ({
    lines: [...TOKENS, `listener.name.sasl_plaintext.oauthbearer.sasl.jaas.config=${OAUTH} required ${options};`],
  });

  test.each([
    ["unsecuredValidatorRequiredScope", "ACLs"],
    ["oauth.custom.claim.check", "ACLs"],
    ["oauth.valid.issuer.uri", "sasl.oauthbearer.expected.issuer"],
    ["unsecuredValidatorPrincipalClaimName", "sasl.oauthbearer.sub.claim.name"],
  ])("%s restricts tokens, and stops the start", (option, remedy) => {
    for (const setup of [withOptions(`${option}="x"`), inFile(`KafkaServer { ${OAUTH} required ${option}="x"; };`, TOKENS)]) {
      expect(refusalOf(setup)).toContain(`the option ${option}`);
      expect(refusalOf(setup)).toContain(remedy);
    }
  });

  test("for the broker's own login are harmless", () => {
    const options = 'clientId="a" clientSecret="b" unsecuredLoginStringClaim_sub="c" ssl.truststore.location="/ca.pem"';
    expect(load(withOptions(options)).config.listeners[0]?.security?.sasl?.oauth?.jaas).toContain("/ca.pem");
  });
});

describe("the file of KAFKA_OPTS", () => {
  const text = `/* users */
    KafkaServer {
      com.sun.security.auth.module.Krb5LoginModule required useKeyTab=true;
      ${SCRAM} required;
      ${PLAIN} required
        user_a="q\\"\\\\ü" // the first
        // user_gone="x"
        user_b="\${secret}";
      ${PLAIN} optional user_a="second" user_c="c";
    };
    outside.KafkaServer { ${PLAIN} required user_d="d"; };
    Client { org.apache.zookeeper.server.auth.DigestLoginModule required username="z" password="\${unset}"; };`;
  const users = { user_a: 'q"\\ü', user_b: "fromProperty", user_c: "c" };

  test("gives each listener its own section, else KafkaServer; an entry among the settings wins", () => {
    const lines = [
      "listeners=INSIDE://a:1,OUTSIDE://a:2,OWN://a:3",
      "listener.security.protocol.map=INSIDE:SASL_PLAINTEXT,OUTSIDE:SASL_PLAINTEXT,OWN:SASL_PLAINTEXT",
      "sasl.enabled.mechanisms=PLAIN",
      `listener.name.own.plain.sasl.jaas.config=${PLAIN} required user_e="e";`,
    ];
    expect([0, 1, 2].map((listener) => plainOptionsOf(inFile(text, lines), listener))).toEqual([users, { user_d: "d" }, { user_e: "e" }]);
  });

  test("as Windows saves it", () => {
    expect(plainOptionsOf(inFile(Buffer.from(`\ufeff${text.replaceAll("\n", "\r\n")}`, "utf16le")))).toEqual(users);
  });

  test.each([
    ["KAFKA_OPTS", '"-Djava.security.auth.login.config=/jaas.conf"'],
    ["KAFKA_OPTS", "-Djava.security.auth.login.config==file:///jaas.conf"],
    ["JAVA_TOOL_OPTIONS", '-Djava.security.auth.login.config="/jaas.conf" -Da=b'],
  ])("%s=%s", (variable, value) => {
    const setup = { ...inFile(`KafkaServer { ${PLAIN} required user_a="a"; };`), environment: { [variable]: value } };
    expect(plainOptionsOf(setup)).toEqual({ user_a: "a" });
  });

  test.each([
    [`KafkaServer {\n${PLAIN} required\nuser_a="s3cret"\n};`, 'line 3: the entry does not end with ";"'],
    [`KafkaServer {\n${PLAIN} required\nuser_a="s3cret";\n}`, 'line 4: a ";" is missing after the "}"'],
    [`KafkaServer { ${PLAIN} required user_a="a"; user_b="s3cret"; };`, "line 1"],
    [`kafkaserver { ${PLAIN} required user_a="s3cret"; };`, "has no section sasl_plaintext.KafkaServer or KafkaServer"],
    [`KafkaSever { ${PLAIN} required user_a="s3cret"; };`, "has no section"],
    [`KafkaServer { ${PLAIN} required user_a="\${s3cret}"; };`, "no system property has that name"],
    [`KafkaServer { ${PLAIN} required; com.example.LdapLoginModule required a="s3cret"; };`, "com.example.LdapLoginModule"],
  ])("%p stops the start", (content, reason) => {
    const refusal = refusalOf(inFile(content));
    expect(refusal).toContain("/jaas.conf");
    expect(refusal).toContain(reason);
    expect(refusal).not.toContain("s3cret");
  });

  test("gives a warning where its users reach no listener", () => {
    const scram = ["listeners=SASL_PLAINTEXT://a:1", "sasl.enabled.mechanisms=SCRAM-SHA-512"];
    expect(warningsOf(inFile(""))).toContain("no section sasl_plaintext.KafkaServer or KafkaServer");
    expect(warningsOf(inFile(`KafkaServer { ${SCRAM} required user_a="a"; };`, scram))).toContain("section KafkaServer of /jaas.conf");
    expect(warningsOf({ ...inFile("", scram), files: {} })).toContain("cannot be read: ENOENT");
  });

  test("must exist only where a listener needs it", () => {
    expect(refusalOf({ ...inFile(""), files: {} })).toContain("/jaas.conf (environment variable KAFKA_OPTS) cannot be read: ENOENT");
    expect(warningsOf({ ...inFile("", []), files: {} })).toContain("no listener has the protocol SASL_SSL or SASL_PLAINTEXT");
    expect(plainOptionsOf(inFile(`KafkaClient { ${PLAIN} required username="a" password="b"; };`))).toEqual({});
  });
});
