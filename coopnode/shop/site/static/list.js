// Opens a shared shopping list, and keeps a trip plan's checked items and URL across reloads. The list is in the URL
// fragment, which browsers do not send, so it is submitted with a form.
"use strict";
const listForm = document.querySelector("form[data-shared-link-action]");
const [encodedList, listQuery] = location.hash.slice(1).split("?");
if (listForm && /^[\w-]+$/.test(encodedList)) {
  for (const control of listForm.elements) control.disabled = true;
  for (const [name, value] of [["list", encodedList], ...new URLSearchParams(listQuery)]) {
    const input = document.createElement("input");
    Object.assign(input, { type: "hidden", name, value });
    listForm.append(input);
  }
  listForm.action = listForm.dataset.sharedLinkAction;
  listForm.submit();
}

// Renews a proposal's totals after each choice. If that fails, the "Update total" button stays.
const proposal = document.querySelector("form.proposal");
let latestPreview;
let typingTimer;
const renewProposal = async () => {
  const body = new URLSearchParams([...new FormData(proposal), ["preview", "1"]]);
  latestPreview = body;
  const html = await fetch(proposal.action, { method: "POST", body })
    .then((response) => response.text())
    .catch(() => "");
  const page = new DOMParser().parseFromString(html, "text/html");
  if (latestPreview !== body || !page.getElementById("total")) return;
  for (const part of proposal.querySelectorAll("[data-priced]")) {
    part.replaceChildren(...page.getElementById(part.id).childNodes);
  }
  // Another quantity needs other packs.
  for (const { value, dataset: { line } } of proposal.querySelectorAll("[data-line]")) {
    const options = page.getElementById(`options${line}`);
    const priced = proposal.elements[`priced${line}`];
    if (!options || priced.value === value) continue;
    const proposed = proposal.elements[`proposed${line}`];
    const isChosen = body.get(`pick${line}`).split(":")[0] !== proposed.value;
    if (!isChosen) proposed.value = page.querySelector(`[name=proposed${line}]`).value;
    document.getElementById(options.id).replaceWith(options);
    priced.value = value;
  }
  for (const radio of proposal.querySelectorAll("[type=radio]")) radio.defaultChecked = radio.checked;
  // Saving, editing and sharing the list keep the choices.
  for (const field of document.querySelectorAll("form:not(.proposal) [name=list]")) {
    field.value = page.querySelector("[name=list]").value;
  }
  document.getElementById("share").href = page.getElementById("share").getAttribute("href");
};
proposal?.addEventListener("input", ({ target }) => {
  if (!target.matches("[type=radio], [data-line]")) return;
  latestPreview = undefined;
  clearTimeout(typingTimer);
  if (target.validity.valid) typingTimer = setTimeout(renewProposal, target.type === "radio" ? 0 : 250);
});
// Enter would press the form's first button, which plans a route.
proposal?.addEventListener("keydown", (event) => {
  if (event.key === "Enter" && event.target.matches("[data-line]")) event.preventDefault();
});

const plan = document.querySelector("[data-plan]");
if (plan) {
  // The form's path has the prefix of a hosted shop.
  const planUrl = `${new URL(plan.querySelector("form").action).pathname}#${plan.dataset.plan}`;
  history.replaceState(null, "", planUrl);
  const checkedItems = new Set(JSON.parse(localStorage.getItem(planUrl) ?? "[]"));
  for (const checkbox of plan.querySelectorAll("[data-item]")) {
    checkbox.checked = checkedItems.has(checkbox.dataset.item);
    checkbox.addEventListener("change", () => {
      checkedItems[checkbox.checked ? "add" : "delete"](checkbox.dataset.item);
      localStorage.setItem(planUrl, JSON.stringify([...checkedItems]));
    });
  }
  // Show progress, because this request can take several seconds.
  const busyButton = plan.querySelector("[data-busy]");
  busyButton?.form.addEventListener("submit", ({ submitter }) => {
    if (submitter === busyButton) busyButton.textContent = busyButton.dataset.busy;
  });
}
