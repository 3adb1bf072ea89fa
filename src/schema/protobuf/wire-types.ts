/** The wire type of each type of Protobuf field. */
import { WireType } from "@bufbuild/protobuf/wire";
import { Type } from "./model.ts";

/** The wire type of one value that is not packed. */
export function getWireType(type: Type): WireType {
  switch (type) {
    case Type.STRING:
    case Type.BYTES:
    case Type.MESSAGE:
      return WireType.LengthDelimited;
    case Type.GROUP:
      return WireType.StartGroup;
    case Type.DOUBLE:
    case Type.FIXED64:
    case Type.SFIXED64:
      return WireType.Bit64;
    case Type.FLOAT:
    case Type.FIXED32:
    case Type.SFIXED32:
      return WireType.Bit32;
    default:
      return WireType.Varint;
  }
}
