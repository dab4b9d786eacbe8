// Entry point of the verification page: reads a URL or proof file and renders the report.
//
// Displayed values are untrusted, so they are only ever inserted as text, never as markup.

import { UserFacingError, fetchProof, isTargetFragment, parseTargetUrl, parseUrl } from "./api.mjs";
import { fromHex, toHex } from "./bytes.mjs";
import { verifyOfferProof } from "./offer_proof.mjs";
import { buildOfferReport, formatCoopId } from "./offer_report.mjs";
import { loadCoopId, loadLatestVersion, saveCoopId, saveLatestVersion } from "./storage.mjs";
import { isTestimonialProof, verifyTestimonialProof } from "./testimonial.mjs";
import { buildTestimonialReport } from "./testimonial_report.mjs";

const byId = (id) => document.getElementById(id);
const SCREEN_READER_LABELS = { yes: "Passed: ", no: "Failed: ", open: "Needs your attention: " };

let currentProof = null; // Kept so that it can be verified again with another co-op ID.

function createElement(name, properties, ...children) {
  const element = Object.assign(document.createElement(name), properties);
  element.append(...children);
  return element;
}

/** Return the co-op ID from the form, or null if the field is empty. */
function readCoopIdInput() {
  const text = byId("coop").value.replace(/[^0-9a-z]/gi, "");
  const id = text.length === 64 ? fromHex(text) : null;
  if (text && !id) throw new UserFacingError("A co-op ID has 64 characters (0-9 and a-f). Check it and try again.");
  return id;
}

async function verifyAndRender(data, expected) {
  const coopId = readCoopIdInput();
  const nowMs = Date.now();
  const coop = coopId && toHex(coopId);
  const [verifyProof, buildReport] = isTestimonialProof(data)
    ? [verifyTestimonialProof, buildTestimonialReport]
    : [verifyOfferProof, buildOfferReport];
  const verification = await verifyProof(data, {
    coopId,
    expected,
    nowMs,
    getLatestVersion: (member) => coop && loadLatestVersion(coop, member),
  });
  const { results, details } = verification;
  if (coop && results.coop === "yes") saveCoopId(coop);
  if (coop && results.freshness === "yes") saveLatestVersion(coop, toHex(details.head.memberId), details.head);
  currentProof = { data, expected };
  renderReport(buildReport(verification, nowMs), data);
}

function renderReport({ verdict, offer, checks, caveats }, data) {
  byId("banner").className = verdict.status;
  byId("verdict").textContent = verdict.title;
  byId("explanation").textContent = verdict.text;
  byId("offer").hidden = offer === null;
  for (const name of ["title", "price", "seller", "stock"]) byId(name).textContent = offer?.[name] ?? "";
  byId("checks").replaceChildren(...checks.map(renderCheck));
  byId("caveats").hidden = verdict.status === "no";
  byId("caveats")
    .querySelector("ul")
    .replaceChildren(...caveats.map((text) => createElement("li", { textContent: text })));
  URL.revokeObjectURL(byId("save-proof").href);
  byId("save-proof").href = URL.createObjectURL(new Blob([data]));
  byId("result").hidden = false;
  byId("other-node").hidden = false;
  byId("form-title").textContent = "Verify again or enter another listing";
  byId("verdict").focus();
}

function renderCheck({ status, text, reason, coopIdText }) {
  const content = createElement(
    "div",
    {},
    createElement("span", { className: "unseen", textContent: SCREEN_READER_LABELS[status] }),
    text,
  );
  if (reason) content.append(createElement("span", { className: "reason", textContent: ` (${reason})` }));
  if (coopIdText) {
    const confirmButton = createElement("button", { type: "button", className: "small", textContent: "The IDs match" });
    confirmButton.addEventListener("click", () => {
      byId("coop").value = coopIdText;
      runTask(() => verifyAndRender(currentProof.data, currentProof.expected));
    });
    content.append(createElement("span", { className: "number", textContent: coopIdText }), confirmButton);
  }
  return createElement(
    "li",
    { className: status },
    createElement("span", { className: "mark", ariaHidden: "true" }),
    content,
  );
}

/** Run an async UI task with a busy indicator, and display any error. */
async function runTask(task) {
  byId("error").hidden = true;
  document.body.ariaBusy = "true";
  try {
    await task();
  } catch (error) {
    if (!(error instanceof UserFacingError)) console.error(error);
    byId("result").hidden = true;
    byId("error").textContent =
      error instanceof UserFacingError ? error.message : "An unexpected error occurred. Nothing was verified.";
    byId("error").hidden = false;
  } finally {
    document.body.ariaBusy = "false";
  }
}

async function verifyFromUrl() {
  readCoopIdInput(); // Report a mistyped ID before making a request.
  const address = byId("address").value.trim();
  if (!address && currentProof) return verifyAndRender(currentProof.data, currentProof.expected);
  if (!address) throw new UserFacingError("Enter a listing URL or open a saved proof.");
  const expected = parseTargetUrl(address);
  const node = byId("node").value.trim() ? parseUrl(byId("node").value).origin : expected.node;
  return verifyAndRender(await fetchProof({ ...expected, node }), expected);
}

async function verifyFromFile(file) {
  byId("address").value = "";
  return verifyAndRender(new Uint8Array(await file.arrayBuffer()), null);
}

byId("verify-form").addEventListener("submit", (event) => {
  event.preventDefault();
  runTask(verifyFromUrl);
});
byId("file").addEventListener("change", ({ target }) => {
  const [file] = target.files;
  if (file) runTask(() => verifyFromFile(file)).then(() => (target.value = ""));
});
for (const [name, isOver] of [
  ["dragover", true],
  ["dragleave", false],
  ["drop", false],
]) {
  document.addEventListener(name, (event) => {
    event.preventDefault();
    document.querySelector("main").classList.toggle("over", isOver);
  });
}
for (const name of ["drop", "paste"]) {
  document.addEventListener(name, (event) => {
    const [file] = (event.dataTransfer ?? event.clipboardData).files;
    if (file) runTask(() => verifyFromFile(file));
  });
}

/** Verify the listing or testimonial named in this page's URL fragment, if any. */
function verifyFromFragment() {
  if (!isTargetFragment(location.hash)) return;
  byId("address").value = location.origin + location.hash.slice(1);
  runTask(verifyFromUrl);
}

const savedCoopId = loadCoopId();
if (savedCoopId) byId("coop").value = formatCoopId(savedCoopId);
byId("save-page").hidden = location.protocol === "file:";
addEventListener("hashchange", verifyFromFragment);
verifyFromFragment();
