// Autosaves stock quantities without reloading the page, and enables print buttons.
// Without JavaScript, each quantity has a submit button and printing uses the browser menu.
"use strict";
document.documentElement.classList.add("scripted");
const told = document.getElementById("told");

async function save(form) {
  const input = form.elements.quantity;
  form.classList.remove("done", "wrong");
  try {
    const answer = await fetch(form.action, {
      method: "POST",
      body: new URLSearchParams(new FormData(form)),
      headers: { Accept: "application/json" },
    });
    if (!answer.ok) throw new Error(answer.statusText);
    input.defaultValue = input.value;
    input.setCustomValidity("");
    form.classList.add("done");
    told.textContent = told.dataset.saved;
  } catch {
    form.classList.add("wrong");
    input.setCustomValidity(told.dataset.failed);
    input.reportValidity();
    told.textContent = told.dataset.failed;
  }
}

for (const form of document.querySelectorAll(".count")) {
  const input = form.elements.quantity;
  input.addEventListener("input", () => input.setCustomValidity(""));
  input.addEventListener("change", () => input.value.trim() && save(form));
  form.addEventListener("submit", (submitted) => {
    submitted.preventDefault();
    if (input.value !== input.defaultValue) save(form);
  });
}

for (const button of document.querySelectorAll("button[data-print]")) {
  button.hidden = false;
  button.addEventListener("click", () => print());
}
