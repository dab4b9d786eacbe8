// Opens a shopping list from a link, and preserves a trip's checkboxes and URL across reloads.
// The list is in the URL fragment, which browsers never send, so it is submitted with a form.
"use strict";
const opened = document.querySelector("form[data-opens]");
const [list, said] = location.hash.slice(1).split("?");
if (opened && /^[\w-]+$/.test(list)) {
  for (const one of opened.elements) one.disabled = true;
  for (const [name, value] of [["list", list], ...new URLSearchParams(said)]) {
    const held = document.createElement("input");
    Object.assign(held, { type: "hidden", name, value });
    opened.append(held);
  }
  opened.action = opened.dataset.opens;
  opened.submit();
}

const plan = document.querySelector("[data-plan]");
if (plan) {
  const place = `/list/plan#${plan.dataset.plan}`;
  history.replaceState(null, "", place);
  const ticked = new Set(JSON.parse(localStorage.getItem(place) ?? "[]"));
  for (const box of plan.querySelectorAll("[data-tick]")) {
    box.checked = ticked.has(box.dataset.tick);
    box.addEventListener("change", () => {
      ticked[box.checked ? "add" : "delete"](box.dataset.tick);
      localStorage.setItem(place, JSON.stringify([...ticked]));
    });
  }
  // Show progress during requests that take several seconds.
  const proving = plan.querySelector("[data-busy]");
  proving?.form.addEventListener("submit", ({ submitter }) => {
    if (submitter === proving) proving.textContent = proving.dataset.busy;
  });
  const print = plan.querySelector("[data-print]");
  print.hidden = false;
  print.addEventListener("click", () => window.print());
}
