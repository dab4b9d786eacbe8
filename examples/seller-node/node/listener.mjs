/** Incoming channels, and the HTTP requests inside the tunnel (§6.3, §10.4). */
import { once } from "node:events";
import http from "node:http";
import { EMPTY } from "../protocol/bytes.mjs";
import { HANDSHAKE_TIMEOUT_MS, signListenerProof } from "../protocol/channel.mjs";
import { encode } from "../protocol/encoding.mjs";
import { ProtocolError } from "../protocol/errors.mjs";
import { MAX_PACKET_BATCH_BYTES } from "../protocol/packets.mjs";
import { Connection } from "./connection.mjs";
import { MSGPACK } from "./dialer.mjs";
import { logFailure } from "./log.mjs";
import { acceptWebSocket } from "./websocket.mjs";

const MAX_CONNECTIONS = 256;
const TUNNEL_TIMEOUT_MS = 60000;

function respond(response, status, body = EMPTY, type = MSGPACK) {
  response.writeHead(status, { "Content-Type": type, "Content-Length": body.length });
  response.end(body);
}

/** A request's body, or null if it is too large. The excess is read and dropped, so that the sender sees the status. */
async function readBody(request) {
  const chunks = [];
  let length = 0;
  for await (const chunk of request) {
    length += chunk.length;
    if (length <= MAX_PACKET_BATCH_BYTES) chunks.push(chunk);
  }
  return length <= MAX_PACKET_BATCH_BYTES ? Buffer.concat(chunks) : null;
}

/** §6.3.4, §10.4.2 */
async function serveRequest(routes, request, response) {
  const [path, query] = request.url.split("?");
  const mediaType = request.headers["content-type"]?.split(";")[0].trim().toLowerCase();
  if (request.method !== "POST" || !routes.has(path)) return respond(response, 404);
  if (mediaType !== MSGPACK) return respond(response, 415);
  // An early answer that also closes the connection would not reach a client that is still sending.
  const isTooLarge = Number(request.headers["content-length"]) > MAX_PACKET_BATCH_BYTES;
  if (isTooLarge && response.shouldKeepAlive) return respond(response, 413);
  try {
    const body = await readBody(request);
    if (!body) return respond(response, 413);
    respond(response, 200, encode(await routes.get(path)(body, new URLSearchParams(query))));
  } catch (error) {
    if (error instanceof ProtocolError) return respond(response, 400, Buffer.from(error.reason), "text/plain");
    if (request.complete) logFailure(`answer ${path}`)(error);
    respond(response, 500);
  }
}

function serveTunnel(connection, account, routes) {
  const stream = connection.toStream();
  const timer = setTimeout(() => stream.destroy(), TUNNEL_TIMEOUT_MS);
  stream.on("close", () => clearTimeout(timer));
  connection.send(signListenerProof(account, connection.channel.handshakeHash));
  const server = http.createServer({ requireHostHeader: false }, (request, response) => {
    timer.refresh();
    serveRequest(routes, request, response);
  });
  server.emit("connection", stream);
}

/** Listen for both services (§7.3.1). */
export async function listen({ host, port, account, gossip, inbox, relay }) {
  const routes = new Map([
    ["/coop/v1/messages", (body) => inbox.receiveBatch(body)],
    ["/coop/v1/messages/fetch", (body, query) => relay.fetch(body, Number(query.get("wait")))],
  ]);
  const server = http.createServer({ headersTimeout: HANDSHAKE_TIMEOUT_MS }, (request, response) => {
    respond(response, request.method === "POST" ? 403 : 404); // §6.3.5
  });
  server.maxConnections = MAX_CONNECTIONS;
  server.on("upgrade", async (request, socket, head) => {
    if (!request.url.endsWith("/gossip/v1")) return socket.destroy();
    const connection = new Connection(acceptWebSocket(request, socket, head), account.coopId);
    try {
      await connection.accept();
    } catch {
      return; // Anyone can cause this (§6.2.4).
    }
    if (connection.channel.service === "http") serveTunnel(connection, account, routes);
    else gossip.serve(connection, "listener");
  });
  await once(server.listen(port, host), "listening");
}
