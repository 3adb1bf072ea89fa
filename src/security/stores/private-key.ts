/** Decrypts private keys, and checks that TLS can use their type. All errors have the code "tls-bad-certificate". */
import { createPrivateKey, type KeyObject } from "node:crypto";
import { messageOf } from "../../base/trouble.ts";
import { Asn1 } from "./asn1.ts";
import { badCertificate, type KeyEntry, listSpellings, UnsupportedEncryption } from "./key-store.ts";
import { findPemBlocks, type PemBlock } from "./pem.ts";
import { decryptPkcs8 } from "./pkcs12.ts";

const CURVES: ReadonlySet<string> = new Set(["prime256v1", "secp384r1", "secp521r1"]);
/** The smallest RSA key that is accepted, in bits. A shorter key cannot make the signatures that TLS 1.3 requires. */
const MIN_RSA_BITS = 1024;

/**
 * The key types that the runtime cannot parse, each with its DER-encoded object identifier. A key that fails to parse is searched for
 * these, so that the error can name its type.
 */
const UNKNOWN_TYPES: readonly (readonly [oidHex: string, type: string])[] = [
  ["06092a864886f70d01010a", "RSASSA-PSS"],
  ["06032b6571", "Ed448"],
  ["06052b8104000a", "EC on the curve secp256k1"],
  ["06092b24030302080101", "EC on a Brainpool curve"],
];

/**
 * Returns the function that decrypts the private key of a PEM block with a password. For an unencrypted key, that function ignores the
 * password.
 */
export function toDecrypter({ label, der, text }: PemBlock): KeyEntry["decrypt"] {
  if (label === "ENCRYPTED PRIVATE KEY") return (password) => decryptPkcs8(Asn1.parse(der), password);
  if (!text.includes("DEK-Info")) return () => text;
  return (passphrase) => {
    try {
      return createPrivateKey({ key: text, passphrase }).export({ type: "pkcs8", format: "pem" }) as string;
    } catch (error) {
      if (/UNSUPPORTED_(ENCRYPTION|CIPHER)/.test(messageOf(error))) throw new UnsupportedEncryption(/DEK-Info: ([\w-]+)/.exec(text)?.[1]);
      return undefined;
    }
  };
}

export interface KeyPasswords {
  /** The passwords with which to try to decrypt a private key, in order. */
  readonly passwords: readonly (string | undefined)[];
  /** The name of the setting that the error message blames if none of the passwords is right. */
  readonly setting: string;
}

/** Decrypts and parses a private key, trying each of the passwords. `name` identifies the key store in error messages. */
export function openPrivateKey(decrypt: KeyEntry["decrypt"], { passwords, setting }: KeyPasswords, name: string): KeyObject {
  for (const password of new Set([...passwords.flatMap((each) => (each === undefined ? [] : listSpellings(each))), ""])) {
    let text: string | undefined;
    try {
      text = decrypt(password);
    } catch (error) {
      if (!(error instanceof UnsupportedEncryption)) throw unreadable(name, error);
      const remedy = "encrypt it again: openssl pkcs8 -topk8 -v2 aes-256-cbc -in OLD -out NEW";
      throw badCertificate(`${name}: the private key cannot be read: its encryption is not supported (${error.message})`, remedy, error);
    }
    if (text !== undefined) return parseKey(text, name);
  }
  const remedy = `set ${setting} to the password of the key`;
  throw badCertificate(`${name}: the private key cannot be read: ${setting} is wrong or missing`, remedy);
}

function parseKey(text: string, name: string): KeyObject {
  let key: KeyObject;
  try {
    key = createPrivateKey(text);
  } catch (error) {
    const [block] = findPemBlocks(text);
    if (block?.label === "OPENSSH PRIVATE KEY") throw unsupported(name, "OpenSSH");
    const type = UNKNOWN_TYPES.find(([oidHex]) => block?.der.includes(oidHex, 0, "hex"))?.[1];
    if (type !== undefined || /UNSUPPORTED_ALGORITHM|UNKNOWN_GROUP/.test(messageOf(error))) throw unsupported(name, type ?? "unknown");
    throw unreadable(name, error);
  }
  const { asymmetricKeyType: type = "unknown", asymmetricKeyDetails: { modulusLength = 0, namedCurve = "" } = {} } = key;
  if (type === "rsa" && modulusLength < MIN_RSA_BITS) throw unsupported(name, `RSA with ${modulusLength} bits`);
  if (type === "ec" && !CURVES.has(namedCurve)) throw unsupported(name, `EC on the curve ${namedCurve}`);
  if (type !== "rsa" && type !== "ec" && type !== "ed25519") throw unsupported(name, type.toUpperCase());
  return key;
}

function unsupported(name: string, type: string): Error {
  return badCertificate(
    `${name}: the type of the private key is not supported (${type})`,
    "make a new key and certificate: RSA with 2048 bits or more (keytool -keyalg RSA), EC on P-256, P-384 or P-521, or Ed25519",
  );
}

function unreadable(name: string, error: unknown): Error {
  return badCertificate(`${name}: the private key cannot be read: ${messageOf(error)}`, "replace the key", error);
}
