/** A parsed ASN.1 value (BER or DER). Each accessor throws an Error when the value has another shape. */
import type forge from "node-forge";

/** Loads the ASN.1 parser of node-forge. That happens only on first use, because most brokers have only PEM files and never need it. */
function loadParser(): typeof forge.asn1 {
  return (require("node-forge") as typeof forge).asn1;
}

const INTEGER = 2;
const SEQUENCE = 16;

export class Asn1 {
  readonly #node: forge.asn1.Asn1;

  private constructor(node: forge.asn1.Asn1) {
    this.#node = node;
  }

  static parse(bytes: Uint8Array): Asn1 {
    // The cast is needed because node-forge's type declarations lack the options parameter of `fromDer`.
    const fromDer = loadParser().fromDer as unknown as (bytes: string, options: object) => forge.asn1.Asn1;
    return new Asn1(fromDer(Buffer.from(bytes).toString("latin1"), { parseAllBytes: false, decodeBitStrings: false }));
  }

  get isInteger(): boolean {
    return this.#node.type === INTEGER;
  }

  get isSequence(): boolean {
    return this.#node.type === SEQUENCE;
  }

  get children(): readonly Asn1[] {
    const { value } = this.#node;
    if (typeof value === "string") throw new Error("an ASN.1 structure is missing");
    return value.map((node) => new Asn1(node));
  }

  at(index: number): Asn1 {
    const child = this.children[index];
    if (child === undefined) throw new Error("an ASN.1 structure is incomplete");
    return child;
  }

  /** The content of a string. BER may split it into parts. */
  get bytes(): Buffer {
    const { value } = this.#node;
    return typeof value === "string" ? Buffer.from(value, "latin1") : Buffer.concat(this.children.map((part) => part.bytes));
  }

  get integer(): number {
    return Number.parseInt(this.bytes.toString("hex"), 16);
  }

  get oid(): string {
    const { util } = require("node-forge") as typeof forge;
    return loadParser().derToOid(util.createBuffer(this.bytes.toString("latin1")));
  }

  /** The whole value, with its tag and length. */
  get der(): Buffer {
    return Buffer.from(loadParser().toDer(this.#node).getBytes(), "latin1");
  }
}
