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
proposal?.addEventListener("change", async ({ target }) => {
  if (target.type !== "radio") return;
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
  for (const radio of proposal.querySelectorAll("[type=radio]")) radio.defaultChecked = radio.checked;
  // Saving, editing and sharing the list keep the choices.
  for (const field of document.querySelectorAll("form:not(.proposal) [name=list]")) {
    field.value = page.querySelector("[name=list]").value;
  }
  document.getElementById("share").href = page.getElementById("share").getAttribute("href");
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
