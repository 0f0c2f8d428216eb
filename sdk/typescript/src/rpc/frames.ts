// The framing of streams in the Connect protocol: one byte of flags, four bytes of length, and the message.

const headerBytes = 5
const endOfStream = 2

export function frame(message: Uint8Array): Buffer {
  const framed = Buffer.allocUnsafe(headerBytes + message.length)
  framed[0] = 0
  framed.writeUInt32BE(message.length, 1)
  framed.set(message, headerBytes)
  return framed
}

/** Splits the bytes of a stream into messages. */
export class FrameReader {
  private chunks: Buffer[] = []
  private size = 0
  private needed = headerBytes

  constructor(private readonly receive: (message: Buffer, last: boolean) => void) {}

  push(chunk: Buffer): void {
    this.chunks.push(chunk)
    this.size += chunk.length
    if (this.size < this.needed) return
    let rest = this.chunks.length === 1 ? chunk : Buffer.concat(this.chunks)
    for (;;) {
      this.needed = headerBytes + (rest.length >= headerBytes ? rest.readUInt32BE(1) : 0)
      if (rest.length < this.needed) break
      this.receive(rest.subarray(headerBytes, this.needed), rest[0] === endOfStream)
      rest = rest.subarray(this.needed)
    }
    this.chunks = rest.length > 0 ? [rest] : []
    this.size = rest.length
  }
}
