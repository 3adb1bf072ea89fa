/** PEM blocks (RFC 7468) as files and settings have them: with text between them, with any line ends, or in one line. */

export interface PemBlock {
  /** Such as "CERTIFICATE". */
  readonly label: string;
  readonly der: Buffer;
  /** The block as the TLS library accepts it. */
  readonly text: string;
}

export const PEM_BEGIN = "-----BEGIN ";

const BLOCK = /-----BEGIN ([A-Z0-9 ]+)-----([\s\S]*?)-----END \1-----/g;
/**
 * Matches the headers of a private key in OpenSSL's traditional encrypted PEM format. DEK-Info has the cipher and the initialization
 * vector, which is 8 bytes for DES and 16 bytes for other ciphers.
 */
const ENCRYPTION_HEADERS = /Proc-Type:\s*4,ENCRYPTED\s*DEK-Info:\s*(DES[\w-]*,[0-9A-F]{16}|[\w-]+,[0-9A-F]{32})/i;

export function findPemBlocks(text: string): readonly PemBlock[] {
  // The two characters \n or \r are treated as a line end, because PEM text in an environment variable often has them in place of real line
  // ends.
  return [...text.replace(/\\[rn]/g, "\n").matchAll(BLOCK)].map(([, label = "", body = ""]) => {
    const cipher = ENCRYPTION_HEADERS.exec(body)?.[1];
    const der = Buffer.from(body.replace(ENCRYPTION_HEADERS, "").replace(/\s+/g, ""), "base64");
    return { label, der, text: toPem(label, der, cipher === undefined ? "" : `Proc-Type: 4,ENCRYPTED\nDEK-Info: ${cipher}\n\n`) };
  });
}

export function toPem(label: string, der: Buffer, headers = ""): string {
  const lines = der.toString("base64").match(/.{1,64}/g) ?? [];
  return `${PEM_BEGIN}${label}-----\n${headers}${lines.join("\n")}\n-----END ${label}-----`;
}
