// Opens a list from a link, and keeps a plan at hand on the way: its ticks, and its address for a reload.
// A list stands behind the "#", which no browser sends: so it is asked for with a form.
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
  // Whoever waits for some seconds sees that something is going on.
  const proving = plan.querySelector("[data-busy]");
  proving?.form.addEventListener("submit", ({ submitter }) => {
    if (submitter === proving) proving.textContent = proving.dataset.busy;
  });
  const print = plan.querySelector("[data-print]");
  print.hidden = false;
  print.addEventListener("click", () => window.print());
}
