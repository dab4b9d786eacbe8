// Admin pages: saves a stock quantity on change without a page load, and enables print buttons. Without JavaScript,
// each quantity has a submit button and printing uses the browser menu.
"use strict";
document.documentElement.classList.add("js");
const statusMessage = document.getElementById("save-status");

async function saveQuantity(form) {
  const input = form.elements.quantity;
  form.classList.remove("done", "invalid");
  try {
    const response = await fetch(form.action, {
      method: "POST",
      body: new URLSearchParams(new FormData(form)),
      headers: { Accept: "application/json" },
    });
    if (!response.ok) throw new Error(response.statusText);
    input.defaultValue = input.value;
    input.setCustomValidity("");
    form.classList.add("done");
    statusMessage.textContent = statusMessage.dataset.saved;
  } catch {
    form.classList.add("invalid");
    input.setCustomValidity(statusMessage.dataset.failed);
    input.reportValidity();
    statusMessage.textContent = statusMessage.dataset.failed;
  }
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

for (const button of document.querySelectorAll("button[data-print]")) {
  button.hidden = false;
  button.addEventListener("click", () => print());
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
