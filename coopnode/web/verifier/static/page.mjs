// The page itself: what is typed, dropped or linked to goes in, sentences come out.
//
// Writes text only, never markup: everything that is shown was chosen by somebody who may not be honest.

import { Trouble, fetchProof, isNamed, readAddress, readUrl } from "./asking.mjs";
import { fromHex, hex } from "./bytes.mjs";
import { latestOf, rememberCoop, rememberLatest, rememberedCoop } from "./memory.mjs";
import { checkOffer } from "./offer.mjs";
import { tellReference } from "./outcome.mjs";
import { checkReference, isOfReference } from "./reference.mjs";
import { grouped, tell } from "./sentences.mjs";

const at = (id) => document.getElementById(id);
const SPOKEN = { yes: "Right: ", no: "Wrong: ", open: "For you to look at: " };

let kept = null; // the proof that is shown, to check it again with another co-op id

function element(name, properties, ...children) {
  const made = Object.assign(document.createElement(name), properties);
  made.append(...children);
  return made;
}

/** Return the co-op id that was typed, or null for none. */
function typedCoop() {
  const text = at("coop").value.replace(/[^0-9a-z]/gi, "");
  const id = text.length === 64 ? fromHex(text) : null;
  if (text && !id)
    throw new Trouble("The number of a co-op has 64 digits and letters from a to f. Please look at it again.");
  return id;
}

async function check(data, wanted) {
  const coopId = typedCoop();
  const nowMs = Date.now();
  const coop = coopId && hex(coopId);
  const [look, say] = isOfReference(data) ? [checkReference, tellReference] : [checkOffer, tell];
  const checked = await look(data, { coopId, wanted, nowMs, latest: (member) => coop && latestOf(coop, member) });
  const { answers, found } = checked;
  if (coop && answers.coop === "yes") rememberCoop(coop);
  if (coop && answers.timely === "yes") rememberLatest(coop, hex(found.head.memberId), found.head);
  kept = { data, wanted };
  show(say(checked, nowMs), data);
}

function show({ verdict, offer, checks, limits }, data) {
  at("banner").className = verdict.mark;
  at("verdict").textContent = verdict.title;
  at("meaning").textContent = verdict.text;
  at("offer").hidden = offer === null;
  for (const name of ["title", "price", "seller", "stock"]) at(name).textContent = offer?.[name] ?? "";
  at("checks").replaceChildren(...checks.map(line));
  at("limits").hidden = verdict.mark === "no";
  at("limits")
    .querySelector("ul")
    .replaceChildren(...limits.map((text) => element("li", { textContent: text })));
  URL.revokeObjectURL(at("keep-proof").href);
  at("keep-proof").href = URL.createObjectURL(new Blob([data]));
  at("result").hidden = false;
  at("another").hidden = false;
  at("ask-title").textContent = "Check again, or another offer";
  at("verdict").focus();
}

function line({ mark, text, reason, number }) {
  const said = element("div", {}, element("span", { className: "unseen", textContent: SPOKEN[mark] }), text);
  if (reason) said.append(element("span", { className: "reason", textContent: ` (${reason})` }));
  if (number) {
    const agree = element("button", { type: "button", className: "small", textContent: "It is the same number" });
    agree.addEventListener("click", () => {
      at("coop").value = number;
      work(() => check(kept.data, kept.wanted));
    });
    said.append(element("span", { className: "number", textContent: number }), agree);
  }
  return element("li", { className: mark }, element("span", { className: "mark", ariaHidden: "true" }), said);
}

/** Do what was asked; say in a sentence what went wrong. */
async function work(task) {
  at("trouble").hidden = true;
  document.body.ariaBusy = "true";
  try {
    await task();
  } catch (error) {
    if (!(error instanceof Trouble)) console.error(error);
    at("result").hidden = true;
    at("trouble").textContent =
      error instanceof Trouble ? error.message : "This page has made a mistake. Nothing was checked.";
    at("trouble").hidden = false;
  } finally {
    document.body.ariaBusy = "false";
  }
}

async function checkAddress() {
  typedCoop(); // a slip of the pen is told before anybody is asked
  const address = at("address").value.trim();
  if (!address && kept) return check(kept.data, kept.wanted);
  if (!address) throw new Trouble("Enter the address of an offer, or open a proof that you have kept.");
  const wanted = readAddress(address);
  const node = at("node").value.trim() ? readUrl(at("node").value).origin : wanted.node;
  return check(await fetchProof({ ...wanted, node }), wanted);
}

async function checkFile(file) {
  at("address").value = "";
  return check(new Uint8Array(await file.arrayBuffer()), null);
}

at("ask").addEventListener("submit", (submitted) => {
  submitted.preventDefault();
  work(checkAddress);
});
at("file").addEventListener("change", ({ target }) => {
  const [file] = target.files;
  if (file) work(() => checkFile(file)).then(() => (target.value = ""));
});
for (const [name, isOver] of [
  ["dragover", true],
  ["dragleave", false],
  ["drop", false],
]) {
  document.addEventListener(name, (dragged) => {
    dragged.preventDefault();
    document.querySelector("main").classList.toggle("over", isOver);
  });
}
for (const name of ["drop", "paste"]) {
  document.addEventListener(name, (given) => {
    const [file] = (given.dataTransfer ?? given.clipboardData).files;
    if (file) work(() => checkFile(file));
  });
}

/** Begin with what a link has named: the address of this page, `#`, and the path of a listing or a reference. */
function begin() {
  if (!isNamed(location.hash)) return;
  at("address").value = location.origin + location.hash.slice(1);
  work(checkAddress);
}

const known = rememberedCoop();
if (known) at("coop").value = grouped(known);
at("keep-page").hidden = location.protocol === "file:";
addEventListener("hashchange", begin);
begin();
