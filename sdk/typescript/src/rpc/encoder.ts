// Encodes the messages of streams. Unlike toBinary, it needs no copy with default values, and reuses its buffer.
import { type DescField, type DescMessage, type MessageInitShape, ScalarType } from '@bufbuild/protobuf'
import { BinaryWriter, WireType } from '@bufbuild/protobuf/wire'
import { FeatureSet_FieldPresence as Presence } from '@bufbuild/protobuf/wkt'

type Write = (value: never) => unknown

/** The buffer is discarded after a larger message, so that it does not stay large. */
const maxKeptBytes = 256 << 10

const compiled = new Map<DescMessage, Write>()
let writer = new BinaryWriter()

/** Returns the binary form of a message. It does not support wrapper types, Struct or recursive messages. */
export function encodeMessage<T extends DescMessage>(type: T, message: MessageInitShape<T>): Uint8Array {
  let bytes: Uint8Array | undefined
  try {
    messageWriter(type)(message as never)
    return (bytes = writer.finish())
  } finally {
    if (!bytes || bytes.length > maxKeptBytes) writer = new BinaryWriter()
  }
}

function messageWriter(type: DescMessage): Write {
  const known = compiled.get(type)
  if (known) return known
  const members = new Map<string, Write>()
  for (const member of type.members) {
    if (member.kind === 'field') {
      members.set(member.localName, fieldWriter(member))
      continue
    }
    const cases = new Map(member.fields.map((field) => [field.localName, fieldWriter(field)]))
    members.set(member.localName, (oneof: { case: string; value: never }) => cases.get(oneof.case)?.(oneof.value))
  }
  const write = (message: Record<string, never>) => {
    for (const name in message) {
      const value = message[name]
      if (value !== undefined && value !== null) members.get(name)?.(value)
    }
  }
  compiled.set(type, write)
  return write
}

function fieldWriter(field: DescField): Write {
  const { number } = field
  if (field.fieldKind === 'map') {
    const [key, value] = [scalarWriter(1, field.mapKey), valueWriter(2, field)]
    return (map: object) => {
      for (const entry of Object.entries(map) as [never, never][]) {
        writer.tag(number, WireType.LengthDelimited).fork()
        key(entry[0])
        value(entry[1])
        writer.join()
      }
    }
  }
  const write = valueWriter(number, field)
  if (field.fieldKind === 'list') return (items: never[]) => items.forEach(write)
  return field.presence === Presence.IMPLICIT ? (value) => value && write(value) : write
}

function valueWriter(number: number, { message, scalar = ScalarType.INT32 }: DescField): Write {
  if (!message) return scalarWriter(number, scalar) // An enum has no scalar type.
  const write = messageWriter(message)
  return (value) => {
    writer.tag(number, WireType.LengthDelimited).fork()
    write(value)
    writer.join()
  }
}

function scalarWriter(number: number, type: ScalarType): Write {
  switch (type) {
    case ScalarType.STRING:
      return (value) => writer.tag(number, WireType.LengthDelimited).string(value)
    case ScalarType.BOOL:
      return (value) => writer.tag(number, WireType.Varint).bool(value)
    case ScalarType.INT32:
      return (value) => writer.tag(number, WireType.Varint).int32(value)
    case ScalarType.UINT32:
      return (value) => writer.tag(number, WireType.Varint).uint32(value)
    case ScalarType.INT64:
      return (value) => writer.tag(number, WireType.Varint).int64(value)
    case ScalarType.UINT64:
      return (value) => writer.tag(number, WireType.Varint).uint64(value)
    case ScalarType.FIXED64:
      return (value) => writer.tag(number, WireType.Bit64).fixed64(value)
    default:
      throw new TypeError(`the encoder does not support fields of type ${ScalarType[type]}`)
  }
}
