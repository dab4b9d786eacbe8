// Shortcuts for the admin pages, all of which also work without JavaScript: saving a stock quantity without a page
// load, applying filters at once, selecting all rows, marking unsaved changes, and printing.
"use strict";
document.documentElement.classList.add("js");
const statusMessage = document.getElementById("save-status");

async function saveQuantity(form) {
  const input = form.elements.quantity;
  if (input.readOnly) return; // Enter fires both "change" and "submit", and +5 must count once.
  input.readOnly = true;
  form.classList.remove("done", "invalid");
  try {
    const response = await fetch(form.action, {
      method: "POST",
      body: new URLSearchParams(new FormData(form)),
      headers: { Accept: "application/json" },
    });
    const result = await response.json();
    if (!response.ok) {
      showProblem(form, result.error ?? statusMessage.dataset.failed);
      return;
    }
    form.elements.counted_at_ms.value = result.counted_at_ms;
    if (!result.saved) {
      input.value = input.defaultValue = "";
      showProblem(form, result.question);
      return;
    }
    input.value = input.defaultValue = result.quantity;
    form.parentElement.dataset.change = result.change;
    input.readOnly = false;
    input.setCustomValidity("");
    form.classList.add("done");
    statusMessage.textContent = `${statusMessage.dataset.saved} ${result.change}`;
  } catch {
    showProblem(form, statusMessage.dataset.failed);
  }
}

function showProblem(form, text) {
  const input = form.elements.quantity;
  input.readOnly = false;
  form.classList.add("invalid");
  input.setCustomValidity(text);
  input.reportValidity();
  statusMessage.textContent = text;
}

for (const form of document.querySelectorAll("form.count")) {
  const input = form.elements.quantity;
  input.addEventListener("input", () => input.setCustomValidity(""));
  input.addEventListener("change", () => input.value.trim() && saveQuantity(form));
  form.addEventListener("submit", (event) => {
    event.preventDefault();
    if (input.value !== input.defaultValue) saveQuantity(form);
  });
}

for (const button of document.querySelectorAll("button[data-copy]")) {
  const input = document.getElementById(button.dataset.copy);
  button.hidden = !navigator.clipboard; // available only with HTTPS or on localhost
  input.addEventListener("focus", () => input.select());
  button.addEventListener("click", async () => {
    await navigator.clipboard.writeText(input.value);
    button.textContent = button.dataset.copied;
  });
}
for (const select of document.querySelectorAll("[data-auto-submit] select")) {
  select.addEventListener("change", () => select.form.requestSubmit());
}

for (const selectAll of document.querySelectorAll("[data-select-all]")) {
  const table = selectAll.closest("table");
  const rows = [...table.querySelectorAll("tbody .select input")];
  selectAll.hidden = false;
  table.addEventListener("change", ({ target }) => {
    if (target === selectAll) for (const row of rows) row.checked = selectAll.checked;
    selectAll.checked = rows.every((row) => row.checked);
    selectAll.indeterminate = !selectAll.checked && rows.some((row) => row.checked);
  });
}

const saveBar = document.querySelector(".save-bar");
if (saveBar) document.getElementById("product").addEventListener("input", () => saveBar.classList.add("unsaved"));

// Ask before edits are lost. A form that the server has sent back is unsaved too.
const editedForms = new Set([...document.querySelectorAll("[aria-invalid=true], .unsaved button[form]")].map(({ form }) => form));
for (const form of document.querySelectorAll("form[data-unsaved]")) editedForms.add(form);
document.addEventListener("input", ({ target }) => {
  if (target.form?.getAttribute("method") === "post" && !target.closest(".count, .select, .bulk-actions, #import-grid")) editedForms.add(target.form);
});
document.addEventListener("submit", ({ target }) => editedForms.delete(target));
addEventListener("beforeunload", (event) => {
  if ([...editedForms].some((form) => form?.getAttribute("method") === "post")) event.preventDefault();
});

document.querySelector("[aria-invalid=true]")?.focus();
