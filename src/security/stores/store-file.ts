/**
 * Reads a key store or trust store from the file or the text that a setting gives. If it is something else, such as a DER certificate, the
 * error says what it is. The content decides the format, not `ssl.keystore.type`, because Java also reads PKCS12 under the type JKS and the
 * reverse. No error quotes the text, which may be a key.
 */

import { decodeLossily } from "../../base/text/text-file.ts";
import { mayBeLate, messageOf } from "../../base/trouble.ts";
import { Asn1 } from "./asn1.ts";
import { readJks } from "./jks.ts";
import { badCertificate, type KeyStore, UnsupportedEncryption } from "./key-store.ts";
import { findPemBlocks, PEM_BEGIN, type PemBlock } from "./pem.ts";
import { readPkcs12 } from "./pkcs12.ts";

export type ReadFile = (path: string) => Uint8Array;

/**
 * The raw content of a key store or trust store. `name` identifies it in error messages, such as
 * "ssl.keystore.location=/etc/weir/broker.pem".
 */
export type StoreContent =
  | { readonly name: string; readonly format: "PEM"; readonly blocks: readonly PemBlock[] }
  | { readonly name: string; readonly format: "JKS" | "PKCS12"; readonly bytes: Buffer };

export interface SettingNames {
  /** The name of the setting that gives the key store or trust store as a file path. */
  readonly ofFile: string;
  /** The name of the setting that gives the key store or trust store as PEM text. */
  readonly ofText: string;
}

const DER_SEQUENCE = 0x30;
const LOOKS_LIKE_PATH = /^(?:[/~]|\.\.?\/|file:|[A-Za-z]:\\)|\.(?:pem|key|crt|cer|der|p12|pfx|jks)$/i;

/**
 * Reads a key store or trust store that a setting gives as PEM text. Throws Trouble "tls-bad-certificate" if the text is something else.
 */
export function readStoreText(text: string, { ofFile, ofText }: SettingNames): StoreContent {
  if (text.includes(PEM_BEGIN)) return { name: ofText, format: "PEM", blocks: findPemBlocks(text) };
  if (LOOKS_LIKE_PATH.test(text.trim()))
    throw badCertificate(`${ofText} holds a path, and it takes PEM text`, `put the path into ${ofFile} instead`);
  throw badCertificate(`${ofText} is not PEM text`, `give the whole text with its -----BEGIN and -----END lines, or a path in ${ofFile}`);
}

export function readStoreFile(path: string, { ofFile, ofText }: SettingNames, readFile: ReadFile): StoreContent {
  if (path.includes("-----BEGIN"))
    throw badCertificate(`${ofFile} holds PEM text, and it takes the path of a file`, `put the text into ${ofText} instead`);
  const name = `${ofFile}=${path}`;
  let bytes: Buffer;
  try {
    bytes = Buffer.from(readFile(path));
  } catch (error) {
    const remedy = "check the path and whether this user may read the file";
    throw mayBeLate(badCertificate(`${name} cannot be read: ${messageOf(error)}`, remedy, error));
  }
  const magic = bytes.toString("hex", 0, 4);
  if (magic === "feedfeed") return { name, format: "JKS", bytes };
  if (magic === "cececece") {
    throw badCertificate(
      `${name} is a Java key store of the type JCEKS, which is not supported`,
      `convert it: keytool -importkeystore -srckeystore ${path} -srcstoretype JCEKS -destkeystore ${path}.p12 -deststoretype PKCS12`,
    );
  }
  const text = decodeLossily(bytes);
  if (text.includes(PEM_BEGIN)) return { name, format: "PEM", blocks: findPemBlocks(text) };
  if (bytes[0] === DER_SEQUENCE) {
    refuseOtherDer(name, path, bytes);
    return { name, format: "PKCS12", bytes };
  }
  if (text.trim() === "") throw badCertificate(`${name} is empty`, "name a PEM, PKCS12 or JKS file");
  // The pattern matches the beginning of a PEM, JKS or DER file that was encoded in base64.
  if (/^\s*(LS0tLS1CRUdJT|\/u3\+7Q|MI[A-I])/.test(text))
    throw badCertificate(`${name} is encoded in base64`, `decode it: base64 -d ${path} > NEW`);
  throw badCertificate(`${name} is neither PEM nor PKCS12 nor JKS`, "name a file of one of these kinds");
}

/**
 * Throws a Trouble if a DER file is not a PKCS12 file, and says what it is instead. A PKCS12 file begins with its version, the integer 3. A
 * certificate, a key or a PKCS7 bundle in DER does not.
 */
function refuseOtherDer(name: string, path: string, bytes: Buffer): void {
  let first: Asn1;
  let count: number;
  try {
    const root = Asn1.parse(bytes);
    first = root.at(0);
    count = root.children.length;
  } catch (error) {
    throw damaged(name, "PKCS12", error);
  }
  if (first.isInteger && first.integer === 3) return;
  const [what, command] =
    first.isSequence && count === 3
      ? ["a certificate", "x509"]
      : first.isSequence || first.isInteger
        ? ["a key", "pkey"]
        : ["a PKCS7 bundle", "pkcs7 -print_certs"];
  throw badCertificate(`${name} is ${what} in DER format, not PEM`, `convert it: openssl ${command} -inform DER -in ${path} -out NEW.pem`);
}

/** The entries of a JKS or PKCS12 file. `passwordSetting` is the name of the setting that has `password`. */
export function openStore(
  { name, format, bytes }: Extract<StoreContent, { bytes: Buffer }>,
  password: string | undefined,
  passwordSetting: string,
): KeyStore {
  let store: KeyStore | undefined;
  try {
    store = format === "JKS" ? readJks(bytes, password) : readPkcs12(bytes, password);
  } catch (error) {
    if (!(error instanceof UnsupportedEncryption)) throw damaged(name, format, error);
    const remedy = "make the file again with the default algorithms of openssl pkcs12 -export or keytool";
    throw badCertificate(`${name} is protected by an algorithm that is not supported (${error.message})`, remedy, error);
  }
  if (store !== undefined) return store;
  throw badCertificate(
    `${name} cannot be read: ${passwordSetting} is wrong or missing${password === undefined ? "" : ", or the file is damaged"}`,
    `set ${passwordSetting} to the password of the file`,
  );
}

function damaged(name: string, format: string, error: unknown): Error {
  const remedy = "copy the file again, in binary mode, or make it again with keytool or openssl pkcs12 -export";
  return badCertificate(`${name} is damaged and cannot be read as ${format}: ${messageOf(error)}`, remedy, error);
}
