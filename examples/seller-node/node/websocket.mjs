/** The part of WebSocket (RFC 6455) that a channel needs: binary messages of up to 65535 bytes. */
import { createHash, randomBytes } from "node:crypto";
import http from "node:http";
import https from "node:https";
import { bigEndian, concat, EMPTY } from "../protocol/bytes.mjs";
import { HANDSHAKE_TIMEOUT_MS, MAX_FRAME_BYTES } from "../protocol/channel.mjs";
import { check } from "../protocol/errors.mjs";

const Opcode = { CONTINUATION: 0, BINARY: 2, CLOSE: 8, PING: 9, PONG: 10 };
const FINAL = 0x80;
const RESERVED = 0x70;
const MASKED = 0x80;
const LENGTH_16_BITS = 126;
const MAX_UNSENT_BYTES = 16 * 2 ** 20;
const CLOSE_TIMEOUT_MS = 2000;

const acceptKey = (key) => createHash("sha1").update(`${key}258EAFA5-E914-47DA-95CA-C5AB0DC85B11`).digest("base64");
const applyMask = (payload, mask) => payload.map((byte, index) => byte ^ mask[index % 4]);

class WebSocket {
  #socket;
  #chunks;
  #buffer;
  #isClient;

  constructor(socket, head, isClient) {
    this.#socket = socket;
    this.#chunks = socket[Symbol.asyncIterator]();
    this.#buffer = head;
    this.#isClient = isClient;
    socket.setNoDelay();
    socket.on("error", () => socket.destroy());
  }

  /** The next binary message. Throws on a text message (§6.2.3), and once the connection is closed. */
  async receive() {
    let message = null;
    for (;;) {
      const { opcode, isFinal, payload } = await this.#readFrame();
      if (opcode === Opcode.CLOSE || !this.#socket.writable) throw new Error("the connection is closed");
      if (opcode === Opcode.PING) this.send(payload, Opcode.PONG);
      if (opcode === Opcode.PING || opcode === Opcode.PONG) continue;
      check(opcode === (message ? Opcode.CONTINUATION : Opcode.BINARY), "malformed");
      message = concat(message ?? EMPTY, payload);
      check(message.length <= MAX_FRAME_BYTES, "too_large");
      if (isFinal) return message;
    }
  }

  send(payload, opcode = Opcode.BINARY) {
    if (this.#socket.writableLength > MAX_UNSENT_BYTES) this.#socket.destroy(); // The peer asks but does not read.
    if (!this.#socket.writable) return;
    const length = payload.length < LENGTH_16_BITS ? [payload.length] : [LENGTH_16_BITS, ...bigEndian(payload.length, 2)];
    if (this.#isClient) {
      const mask = randomBytes(4);
      length[0] |= MASKED;
      payload = concat(mask, applyMask(payload, mask));
    }
    this.#socket.write(concat([FINAL | opcode], length, payload));
  }

  close() {
    this.send(bigEndian(1000, 2), Opcode.CLOSE);
    // Closing both directions would answer the peer's next write with a reset, which discards our last message.
    this.#socket.end();
    setTimeout(() => this.#socket.destroy(), CLOSE_TIMEOUT_MS).unref();
  }

  async #readFrame() {
    const [first, second] = await this.#read(2);
    check(!(first & RESERVED) && Boolean(second & MASKED) !== this.#isClient, "malformed");
    let length = second & ~MASKED;
    check(length <= LENGTH_16_BITS, "too_large");
    if (length === LENGTH_16_BITS) length = (await this.#read(2)).readUInt16BE();
    const mask = this.#isClient ? null : await this.#read(4);
    const data = await this.#read(length);
    return { opcode: first & 0x0f, isFinal: Boolean(first & FINAL), payload: mask ? applyMask(data, mask) : data };
  }

  async #read(length) {
    while (this.#buffer.length < length) {
      const { value, done } = await this.#chunks.next();
      if (done) throw new Error("the connection is closed");
      this.#buffer = Buffer.concat([this.#buffer, value]);
    }
    const data = this.#buffer.subarray(0, length);
    this.#buffer = this.#buffer.subarray(length);
    return data;
  }
}

/** Answer an HTTP server's "upgrade" event. */
export function acceptWebSocket(request, socket, head) {
  socket.write("HTTP/1.1 101 Switching Protocols\r\nUpgrade: websocket\r\nConnection: Upgrade\r\n");
  socket.write(`Sec-WebSocket-Accept: ${acceptKey(request.headers["sec-websocket-key"])}\r\n\r\n`);
  return new WebSocket(socket, head, false);
}

/** Connect to a URL at one of `addresses`, which the caller has resolved and checked. */
export function dialWebSocket(url, addresses) {
  const key = randomBytes(16).toString("base64");
  const headers = { Connection: "Upgrade", Upgrade: "websocket", "Sec-WebSocket-Key": key, "Sec-WebSocket-Version": 13 };
  const lookup = (host, options, callback) => setImmediate(callback, null, addresses);
  const client = url.protocol === "https:" ? https : http;
  return new Promise((resolve, reject) => {
    const request = client.get(url, { headers, lookup, autoSelectFamily: true, agent: false });
    const timer = setTimeout(() => request.destroy(new Error("no answer")), HANDSHAKE_TIMEOUT_MS);
    request.on("error", reject);
    request.on("response", () => request.destroy());
    request.on("upgrade", (response, socket, head) => {
      if (response.headers["sec-websocket-accept"] === acceptKey(key)) resolve(new WebSocket(socket, head, true));
      else socket.destroy();
    });
    request.on("close", () => {
      clearTimeout(timer);
      reject(new Error("the WebSocket was refused"));
    });
  });
}
