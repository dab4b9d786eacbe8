import { Duplex } from "node:stream";
import { split } from "../protocol/bytes.mjs";
import { Channel, HANDSHAKE_TIMEOUT_MS, MAX_TUNNEL_MESSAGE_BYTES } from "../protocol/channel.mjs";

/** A channel over a WebSocket (§6.1, §6.2). Call `dial` or `accept` first. Every failure closes it (§6.2.3). */
export class Connection {
  constructor(socket, coopId) {
    this.socket = socket;
    this.channel = new Channel(coopId);
  }

  dial(service) {
    this.socket.send(this.channel.dial(service));
    return this.#receiveHandshake((frame) => this.channel.finish(frame));
  }

  accept() {
    return this.#receiveHandshake((frame) => this.socket.send(this.channel.accept(frame)));
  }

  send(message) {
    for (const frame of this.channel.encryptMessage(message)) this.socket.send(frame);
  }

  async receive() {
    try {
      for (;;) {
        const message = this.channel.decryptFrame(await this.socket.receive());
        if (message) return message;
      }
    } catch (error) {
      this.close();
      throw error;
    }
  }

  close() {
    this.socket.close();
  }

  /** The remaining messages as a byte stream, which `node:http` can use as a socket (§6.3). */
  toStream() {
    const stream = new Duplex({
      read: () => {
        this.receive().then(
          (message) => stream.push(message),
          () => stream.push(null),
        );
      },
      write: (data, encoding, done) => {
        for (const message of split(data, MAX_TUNNEL_MESSAGE_BYTES)) this.send(message);
        done();
      },
    });
    stream.on("finish", () => this.close());
    stream.on("close", () => this.close());
    return stream;
  }

  /** §6.1.4 */
  async #receiveHandshake(handleFrame) {
    const timer = setTimeout(() => this.close(), HANDSHAKE_TIMEOUT_MS);
    try {
      handleFrame(await this.socket.receive());
    } catch (error) {
      this.close();
      throw error;
    } finally {
      clearTimeout(timer);
    }
  }
}
