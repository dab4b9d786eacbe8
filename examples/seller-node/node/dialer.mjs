/** Outgoing channels, and HTTP requests through the tunnel (§6.3). */
import dns from "node:dns/promises";
import http from "node:http";
import https from "node:https";
import { BlockList } from "node:net";
import { check } from "../protocol/errors.mjs";
import { MAX_ROSTER_PROOF_BYTES } from "../protocol/proofs.mjs";
import { Connection } from "./connection.mjs";
import { dialWebSocket } from "./websocket.mjs";

export const MSGPACK = "application/msgpack";
const HTTP_TIMEOUT_MS = 15000;
const PRIVATE_SUBNETS = {
  ipv4: ["0.0.0.0/8", "10.0.0.0/8", "100.64.0.0/10", "127.0.0.0/8", "169.254.0.0/16", "172.16.0.0/12", "192.168.0.0/16"],
  ipv6: ["::/127", "fc00::/7", "fe80::/10"],
};

const privateAddresses = new BlockList();
for (const [family, subnets] of Object.entries(PRIVATE_SUBNETS)) {
  for (const subnet of subnets) {
    const [address, bits] = subnet.split("/");
    privateAddresses.addSubnet(address, Number(bits), family);
  }
}

const isPrivate = ({ address, family }) => privateAddresses.check(address, `ipv${family}`);
const resolveHost = (url) => dns.lookup(url.hostname.replace(/[[\]]/g, ""), { all: true });

export class Dialer {
  constructor(coopId, ownEndpoint) {
    this.coopId = coopId;
    this.ownUrl = new URL(ownEndpoint);
  }

  /** Only a node whose own address is private dials private addresses (§13). */
  async #resolve(endpoint, path) {
    const url = new URL(endpoint.replace(/\/$/, "") + path);
    const addresses = await resolveHost(url);
    if (addresses.some(isPrivate) && !(await resolveHost(this.ownUrl)).every(isPrivate)) {
      throw new Error(`${url.host} is in a private network`);
    }
    return { url, addresses };
  }

  /** Read a node's public API, which is outside the tunnel (§12.1.2). */
  async getJson(endpoint, path) {
    const { url, addresses } = await this.#resolve(endpoint, path);
    const lookup = (host, options, callback) => callback(null, addresses);
    const options = { lookup, autoSelectFamily: true, signal: AbortSignal.timeout(HTTP_TIMEOUT_MS) };
    const client = url.protocol === "https:" ? https : http;
    const response = await new Promise((resolve, reject) => client.get(url, options, resolve).on("error", reject));
    return JSON.parse(await readResponse(response));
  }

  /** Open a channel. */
  async connect(endpoint, service) {
    const { url, addresses } = await this.#resolve(endpoint, "/gossip/v1");
    const connection = new Connection(await dialWebSocket(url, addresses), this.coopId);
    await connection.dial(service);
    return connection;
  }

  /** Get a response that verifies itself, by default from any listener (§7.2). */
  get(endpoint, path, checkListener = () => {}) {
    return this.#request(endpoint, { path }, undefined, checkListener);
  }

  /** Post a body, unless `checkListener(proof, handshakeHash)` throws (§6.3.2, §6.3.4). */
  post(endpoint, path, body, checkListener) {
    return this.#request(endpoint, { path, method: "POST", headers: { "Content-Type": MSGPACK } }, body, checkListener);
  }

  async #request(endpoint, options, body, checkListener) {
    const connection = await this.connect(endpoint, "http");
    const timer = setTimeout(() => connection.close(), HTTP_TIMEOUT_MS);
    try {
      checkListener(await connection.receive(), connection.channel.handshakeHash);
      const response = await new Promise((resolve, reject) => {
        const request = http.request({ ...options, createConnection: () => connection.toStream() }, resolve);
        request.on("error", reject);
        request.on("close", () => reject(new Error("no response")));
        request.end(body);
      });
      const data = await readResponse(response);
      if (response.statusCode >= 300) throw new Error(`status ${response.statusCode}: ${data.subarray(0, 300)}`);
      return data;
    } finally {
      clearTimeout(timer);
      connection.close();
    }
  }
}

async function readResponse(response) {
  const chunks = [];
  let length = 0;
  for await (const chunk of response) {
    length += chunk.length;
    check(length <= MAX_ROSTER_PROOF_BYTES, "too_large");
    chunks.push(chunk);
  }
  return Buffer.concat(chunks);
}
