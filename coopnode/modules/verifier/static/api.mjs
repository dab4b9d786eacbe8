// Parses listing and testimonial URLs and fetches their proofs.
//
// Only the node that the user named is contacted.

import { MAX_MESSAGE_BYTES } from "./blocks.mjs";

const FETCH_TIMEOUT_MS = 20000;

/** An error whose message is shown to the user. */
export class UserFacingError extends Error {}

/** Parse a listing URL into {node, member, sku}, or a testimonial URL into {node, member, key}. */
export function parseTargetUrl(text) {
  const url = parseUrl(text);
  const path = isTargetFragment(url.hash) ? new URL(url.hash.slice(1), url) : url;
  const testimonialMatch = /\/testimonial\/([0-9a-fA-F]{40})\/([0-9a-fA-F]{16})$/.exec(path.pathname);
  if (testimonialMatch)
    return { node: url.origin, member: testimonialMatch[1].toLowerCase(), key: testimonialMatch[2].toLowerCase() };
  const listingMatch = /\/listing\/([0-9a-fA-F]{40})\/(.*)$/.exec(path.pathname);
  if (!listingMatch)
    throw new UserFacingError("This is not a listing URL. Open the listing and copy the URL from the address bar.");
  return {
    node: url.origin,
    member: listingMatch[1].toLowerCase(),
    sku: decodePathSegment(listingMatch[2]) || path.searchParams.get("sku") || "",
  };
}

/** Return whether a URL fragment names a listing or testimonial. */
export function isTargetFragment(hash) {
  return /^#\/(listing|testimonial)\//.test(hash);
}

function decodePathSegment(text) {
  try {
    return decodeURIComponent(text);
  } catch {
    throw new UserFacingError("This URL is malformed. Copy it again.");
  }
}

/** Parse a URL. The scheme defaults to that of this page. */
export function parseUrl(text) {
  const hasScheme = /^https?:\/\//i.test(text.trim());
  try {
    return new URL(hasScheme ? text.trim() : `${location.protocol === "https:" ? "https" : "http"}://${text.trim()}`);
  } catch {
    throw new UserFacingError("This is not a valid URL.");
  }
}

/** Fetch the proof of a listing or testimonial. Throws UserFacingError on failure. */
export async function fetchProof({ node, member, sku, key }) {
  const host = new URL(node).host;
  let response;
  try {
    // The SKU goes in the query string, because a path segment such as ".." would be normalized away.
    const path = key ? `testimonial/${member}/${key}` : `listing/${member}/?sku=${encodeURIComponent(sku)}`;
    response = await fetch(`${node}/api/v1/proof/${path}`, {
      signal: AbortSignal.timeout(FETCH_TIMEOUT_MS),
      credentials: "omit",
      redirect: "error",
    });
    if (response.ok) return await readProofBody(response);
  } catch (error) {
    if (error instanceof UserFacingError) throw error;
    if (error.name === "TimeoutError") throw new UserFacingError(`${host} timed out. Try again or use another shop.`);
    if (location.protocol === "https:" && node.startsWith("http:")) {
      throw new UserFacingError(
        `Your browser blocks ${host} because it does not use HTTPS. Save this page and open the saved file.`,
      );
    }
    throw new UserFacingError(`${host} cannot be reached. Check your connection and the URL, or use another shop.`);
  }
  const subject = key ? "testimonial" : "listing";
  if (response.status === 404)
    throw new UserFacingError(`${host} does not have this ${subject}, or is not a co-op shop.`);
  throw new UserFacingError(
    `${host} could not provide a proof (HTTP ${response.status}). Try again or use another shop.`,
  );
}

async function readProofBody(response) {
  const data = new Uint8Array(await response.arrayBuffer());
  if (data.length > MAX_MESSAGE_BYTES) throw new UserFacingError("The response is too large to be a proof.");
  return data;
}
