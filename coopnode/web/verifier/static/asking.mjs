// Getting a proof: from the node that shows the offer, or from any other.
//
// Never asks anybody but the node that was named. Errors here are sentences for the buyer.

import { MAX_MESSAGE_BYTES } from "./minutes.mjs";

const ANSWER_MS = 20000;

/** What went wrong, in a sentence for the buyer. */
export class Trouble extends Error {}

/** Read the address of a listing or a reference as a node's pages have it. Returns {node, member, sku or key}. */
export function readAddress(text) {
  const url = readUrl(text);
  const path = isNamed(url.hash) ? new URL(url.hash.slice(1), url) : url;
  const said = /\/reference\/([0-9a-fA-F]{40})\/([0-9a-fA-F]{16})$/.exec(path.pathname);
  if (said) return { node: url.origin, member: said[1].toLowerCase(), key: said[2].toLowerCase() };
  const found = /\/listing\/([0-9a-fA-F]{40})\/(.*)$/.exec(path.pathname);
  if (!found)
    throw new Trouble("This is not the address of an offer. Open the offer, and copy what stands in the address bar.");
  return {
    node: url.origin,
    member: found[1].toLowerCase(),
    sku: decoded(found[2]) || path.searchParams.get("sku") || "",
  };
}

/** Whether the part of an address behind its `#` names what to check. */
export function isNamed(hash) {
  return /^#\/(listing|reference)\//.test(hash);
}

function decoded(text) {
  try {
    return decodeURIComponent(text);
  } catch {
    throw new Trouble("This address is damaged. Copy it again.");
  }
}

/** Read the address of a node; without `https://` it is taken like that of this page. */
export function readUrl(text) {
  const isWhole = /^https?:\/\//i.test(text.trim());
  try {
    return new URL(isWhole ? text.trim() : `${location.protocol === "https:" ? "https" : "http"}://${text.trim()}`);
  } catch {
    throw new Trouble("This is not a web address.");
  }
}

/** Fetch the proof of an offer or a reference. */
export async function fetchProof({ node, member, sku, key }) {
  const host = new URL(node).host;
  let answer;
  try {
    // The sku goes into the query: in a path, one like ".." would mean something else.
    const path = key ? `reference/${member}/${key}` : `listing/${member}/?sku=${encodeURIComponent(sku)}`;
    answer = await fetch(`${node}/api/v1/proof/${path}`, {
      signal: AbortSignal.timeout(ANSWER_MS),
      credentials: "omit",
      redirect: "error",
    });
    if (answer.ok) return await limited(answer);
  } catch (error) {
    if (error instanceof Trouble) throw error;
    if (error.name === "TimeoutError")
      throw new Trouble(`${host} has not answered in time. Try again, or ask another member.`);
    if (location.protocol === "https:" && node.startsWith("http:")) {
      throw new Trouble(
        `Your browser does not let this page ask ${host}, which has no https. Keep this page as a file and open that.`,
      );
    }
    throw new Trouble(
      `${host} cannot be reached. Are you connected, and is the address right? You can also ask another member.`,
    );
  }
  const what = key ? "reference" : "offer";
  if (answer.status === 404) throw new Trouble(`${host} knows nothing of this ${what}, or is no shop of a co-op.`);
  throw new Trouble(`${host} could not give a proof now (status ${answer.status}). Try again, or ask another member.`);
}

async function limited(answer) {
  const data = new Uint8Array(await answer.arrayBuffer());
  if (data.length > MAX_MESSAGE_BYTES) throw new Trouble("The answer is too long for a proof.");
  return data;
}
