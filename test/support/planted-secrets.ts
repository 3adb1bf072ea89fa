/** Makes secrets for a test, and finds them in a text, also in base64, hex or URL encoding. */
import { createHash } from "node:crypto";

/** A secret is found by each piece of this length, so also when it is cut off. */
const PIECE_BYTES = 12;

export class PlantedSecrets {
  readonly #secrets = new Map<string, string>();

  /** Lower-case letters only, so that it passes every filter that goes by the form of a text. */
  plant(name: string): string {
    const letters = Array.from(createHash("sha256").update(name).digest().subarray(0, 18), (byte) => 97 + (byte % 26));
    return this.add(name, String.fromCharCode(...letters));
  }

  add(name: string, secret: string): string {
    this.#secrets.set(name, secret);
    return secret;
  }

  /** The names of those that `text` has. */
  findIn(text: string): string[] {
    const decoded = text.replace(/%([0-9a-f]{2})/gi, (_, hex: string) => String.fromCharCode(Number.parseInt(hex, 16)));
    const isFound = (piece: Buffer): boolean =>
      [piece.toString(), piece.toHex(), piece.toHex().toUpperCase(), piece.toBase64(), piece.toString("base64url")].some(
        (form) => text.includes(form) || decoded.includes(form),
      );
    return [...this.#secrets].filter(([, secret]) => listPieces(secret).some(isFound)).map(([name]) => name);
  }
}

/** Base64 depends on where a secret begins, so there is a piece at each of the first offsets. A long secret has some more. */
function listPieces(secret: string): Buffer[] {
  const bytes = Buffer.from(secret.replace(/-----[A-Z ]+-----/g, "").trim());
  const starts = Array.from({ length: Math.max(1, bytes.length - PIECE_BYTES + 1) }, (_, at) => at);
  return starts.filter((at) => at % 64 < 7).map((at) => bytes.subarray(at, at + PIECE_BYTES));
}
